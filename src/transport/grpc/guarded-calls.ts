// What every call passes on its way to a handler and back: who asks is known before a byte of the
// body is decoded, and whatever is refused is refused with its details.
import {
  ServerInterceptingCall,
  type Metadata,
  type ServerInterceptor,
  type ServerMethodDefinition,
  type StatusObject,
} from "@grpc/grpc-js";
import { refuseCall, RefusedError } from "../../contract/errors/errors.ts";
import { inFull, type BareStatus } from "./bare-status.ts";
import { shownToken } from "./bearer-token.ts";
import { CallLimits } from "./call-limits.ts";
import { callOrigin } from "./call-origin.ts";
import { isUnknown } from "./unknown-methods.ts";
import { RefusedMessage } from "./strict-decoding.ts";
import { signIn, requireKeys, requireSmall, toStatus, type UnaryParts } from "./unary.ts";

/** Anybody may ask these; the second is there only in development. */
const openServices = ["/grpc.health.v1.Health/", "/grpc.reflection."];

/** A call of which no more than its head has come. */
export interface CallHead {
  readonly method: ServerMethodDefinition<unknown, unknown>;
  readonly metadata: Metadata;
  /** The address and the port, with a colon between. */
  readonly peer: string;
}

type RefusedHead = Omit<CallHead, "metadata"> & { readonly metadata: Metadata | undefined };

/** For every service of a server: refuses who may not call, and what cannot be decoded. */
export class CallGuard {
  readonly #parts: UnaryParts;
  readonly #limits: CallLimits;

  constructor(parts: UnaryParts) {
    this.#parts = parts;
    this.#limits = new CallLimits(parts.onLimit ?? (() => undefined));
  }

  /** To be called for each call when it begins. Returns what is to be called when it is over. */
  begin(peer: string): () => void {
    return this.#limits.begin(peer);
  }

  /** Gives something to wait for where it cannot tell at once. Throws or rejects with a refusal. */
  letIn({ method, metadata, peer }: CallHead): Promise<void> | undefined {
    const { path } = method;
    requireSmall(metadata);
    if (openServices.some((prefix) => path.startsWith(prefix))) {
      requireKnown(method);
      return undefined;
    }
    requireKeys(path, this.#parts);
    const enter = (): Promise<void> | undefined => {
      const held = this.#signIn(metadata, peer);
      if (held === undefined) requireKnown(method);
      return held;
    };
    const proving = proofOf(metadata, this.#parts);
    return proving === undefined ? enter() : proving.then(enter);
  }

  /** What a call is answered with that was not let in, or sent what is no message. */
  refusal(error: unknown, { method, metadata, peer }: RefusedHead): StatusObject {
    const origin = callOrigin(peer, metadata, this.#parts);
    const requestId = this.#parts.entropy.uuid();
    return toStatus(error, { path: method.path, requestId, ...origin }, this.#parts);
  }

  /** Any status that does not say all is well, with the details that every refusal has. */
  readonly completed = (bare: BareStatus): BareStatus => {
    this.#limits.noteStatus(bare);
    return inFull(bare, this.#parts.entropy);
  };

  /** The same around the calls of grpc-js, or of whatever looks like them. */
  readonly interceptor: ServerInterceptor = (method, call) => {
    const send = call.sendStatus.bind(call);
    // It has to be the call that grpc-js made, and not one around it: what grpc-js sends by itself
    // passes no interceptor.
    call.sendStatus = (bare) => {
      send(this.completed(bare));
    };
    const peer = call.getPeer();
    const end = this.begin(peer);
    let told: Metadata | undefined;
    const refuse = (error: unknown): void => {
      guarded.sendStatus(this.refusal(error, { method, metadata: told, peer }));
    };
    const guarded = new ServerInterceptingCall(call, {
      start: (begin) => {
        begin({
          // Nothing is read of the body before the handler has been told of the metadata.
          onReceiveMetadata: (metadata, pass) => {
            told = metadata;
            const goOn = (): void => {
              pass(metadata);
            };
            try {
              const waiting = this.letIn({ method, metadata, peer });
              if (waiting === undefined) goOn();
              else waiting.then(goOn, refuse);
            } catch (error) {
              refuse(error);
            }
          },
          onReceiveMessage: (message: unknown, pass) => {
            if (message instanceof RefusedMessage) refuse(message.refused);
            else pass(message);
          },
          // Also of a call that was answered.
          onCancel: end,
        });
      },
    });
    return guarded;
  };

  /** Who fails to sign in too often is made to wait. */
  #signIn(metadata: Metadata, peer: string): Promise<never> | undefined {
    const { failedSignIns, refusedSignIns } = this.#parts;
    try {
      signIn(metadata, peer, this.#parts);
      return undefined;
    } catch (error) {
      if (!(error instanceof RefusedError)) throw error;
      const explained = (refused: RefusedError): unknown =>
        refusedSignIns?.explained(refused, { token: shownToken(metadata), peer }) ?? refused;
      if (failedSignIns === undefined) throw explained(error);
      const address = callOrigin(peer, metadata, this.#parts).sourceIp;
      return failedSignIns
        .hold({ address, accessKeyId: undefined, refused: error })
        .then((refused) => {
          throw explained(refused);
        });
    }
  }
}

/** What has to be waited for before it can be told whose the token is. */
function proofOf(metadata: Metadata, { prove }: UnaryParts): Promise<void> | undefined {
  if (prove === undefined) return undefined;
  const [shown, ...more] = metadata.get("authorization");
  const isProvable = typeof shown === "string" && /^(?:[Bb]earer|BEARER) eyJ/.test(shown);
  if (!isProvable || more.length > 0) return undefined;
  return prove(shown.slice("Bearer ".length));
}

function requireKnown(method: CallHead["method"]): void {
  if (isUnknown(method)) throw refuseCall("unknown_operation", {});
}
