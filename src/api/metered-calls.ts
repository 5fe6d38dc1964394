// Counts what callers ask, what it comes to, and the limits that they run into, around what is
// written down of them.
import { RefusedError } from "../contract/errors/errors.ts";
import type { DeadlineLimit } from "../observability/limit-names.ts";
import type { NodeMetrics } from "../observability/node-metrics.ts";
import type { Caller } from "../services/authorization/caller.ts";
import type { AuditedCalls, CallOperation, RejectedRequest } from "./audited-calls.ts";
import type { AuditedRequest } from "./audited-event.ts";
import { refusedLimits } from "./refused-limit.ts";

type Counts = Pick<NodeMetrics, "countRequest" | "countLimit">;

export class MeteredCalls {
  readonly #audited: Pick<AuditedCalls, "wrap" | "stream" | "turnedAway">;
  readonly #metrics: Counts;

  constructor(audited: Pick<AuditedCalls, "wrap" | "stream" | "turnedAway">, metrics: Counts) {
    this.#audited = audited;
    this.#metrics = metrics;
  }

  /** The same operations. Those that fail are counted where they are turned away. */
  readonly wrap = (call: CallOperation): CallOperation =>
    this.#audited.wrap(call, (operation) => {
      this.#metrics.countRequest(operation, "ok");
    });

  /** The same stream, counted when its first message leaves or when it ends without any. */
  async *stream<Message>(
    caller: Caller,
    asked: Pick<AuditedRequest, "eventName" | "parameters">,
    messages: AsyncIterable<Message>,
  ): AsyncGenerator<Message> {
    let isCounted = false;
    const count = (): void => {
      if (!isCounted) this.#metrics.countRequest(asked.eventName ?? "unknown", "ok");
      isCounted = true;
    };
    for await (const message of this.#audited.stream(caller, asked, messages)) {
      count();
      yield message;
    }
    count();
  }

  /** A request was not answered with what it asked for. A stranger may ask for anything. */
  turnedAway(
    error: unknown,
    { deadline = "deadline", ...turned }: RejectedRequest & { readonly deadline?: DeadlineLimit },
  ): void {
    const refusal = error instanceof RefusedError ? error.refusal : undefined;
    this.#metrics.countRequest(turned.eventName ?? "unknown", refusal?.code ?? "internal_error");
    for (const limit of refusal === undefined ? [] : refusedLimits(refusal)) {
      this.#metrics.countLimit(limit === "deadline" ? deadline : limit);
    }
    this.#audited.turnedAway(error, turned);
  }
}
