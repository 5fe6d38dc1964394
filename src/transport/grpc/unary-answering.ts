// One call of a unary method of ours, which nearly all calls are: what grpc-js has between a call
// and its handler would take longer than most handlers do. What is decided about the call is
// decided where it is for every other (`CallGuard`, `answerUnary`).
import { status as code } from "@grpc/grpc-js";
import { CallEnd } from "../../base/call-end.ts";
import type { Message } from "../../base/message-shape.ts";
import type { CallGuard, CallHead } from "./guarded-calls.ts";
import { RefusedMessage } from "./strict-decoding.ts";
import { answerUnary, type ServedUnary, type UnaryOutcome } from "./unary.ts";
import type { GrpcCall } from "../../http2/grpc-call.ts";

export interface UnaryServing {
  readonly guard: CallGuard;
  readonly served: ServedUnary;
}

export class UnaryAnswering {
  readonly #call: GrpcCall;
  readonly #head: CallHead;
  readonly #serving: UnaryServing;
  readonly #end = new CallEnd();
  readonly #leave: () => void;
  #request: Message | undefined;

  constructor(call: GrpcCall, head: CallHead, serving: UnaryServing) {
    this.#call = call;
    this.#head = head;
    this.#serving = serving;
    this.#leave = serving.guard.begin(head.peer);
  }

  begin(): void {
    this.#call.start(this, this.#head.metadata);
  }

  /** Nothing is read of the body before it is known who asks. */
  onReceiveMetadata(): void {
    try {
      const waiting = this.#serving.guard.letIn(this.#head);
      if (waiting === undefined) this.#call.startRead();
      else {
        waiting.then(
          () => {
            this.#call.startRead();
          },
          (error: unknown) => {
            this.#refuse(error);
          },
        );
      }
    } catch (error) {
      this.#refuse(error);
    }
  }

  onReceiveMessage(message: unknown): void {
    if (message instanceof RefusedMessage) this.#refuse(message.refused);
    else if (this.#request === undefined) {
      this.#request = message as Message;
      this.#call.startRead();
    } else this.#refuseCount("a second request message");
  }

  onReceiveHalfClose(): void {
    const request = this.#request;
    if (request === undefined) {
      this.#refuseCount("no request message");
      return;
    }
    const { peer, metadata, method } = this.#head;
    const deadline = this.#call.getDeadline();
    answerUnary(
      { path: method.path, peer, metadata, request, deadline, signal: this.#end },
      this.#serving.served,
      (outcome) => {
        this.#settle(outcome);
      },
    );
  }

  /** Also of a call that was answered. */
  onCancel(): void {
    this.#leave();
    this.#end.abort();
  }

  #settle(outcome: UnaryOutcome): void {
    if (outcome.ok) this.#call.answer(outcome.reply, outcome.trailers);
    else this.#call.sendStatus(outcome.status);
  }

  #refuse(error: unknown): void {
    this.#call.sendStatus(this.#serving.guard.refusal(error, this.#head));
  }

  /** In the words of grpc-js. */
  #refuseCount(received: string): void {
    const details = `Received ${received} for server streaming method ${this.#head.method.path}`;
    this.#call.sendStatus({ code: code.UNIMPLEMENTED, details });
  }
}
