// Writes down what callers ask and what it comes to: the one place that every operation of both
// wires passes on its way out. Whoever has signed in is answered once the record is on the disk;
// nobody waits for the records of strangers.
import type { AuditTrail } from "../audit/audit-trail.ts";
import type { AuditEvent } from "../audit/audit-event.ts";
import { refuseCall, RefusedError } from "../contract/errors/errors.ts";
import { TokenBuckets } from "../base/token-buckets.ts";
import type { Clock } from "../base/clock.ts";
import { callerOf, type Caller, type Origin } from "../services/authorization/caller.ts";
import {
  isRevealing,
  operationKind,
  policyAction,
  publicOperationNamed,
  type DraftOf,
  type OperationName,
  type PublicOperationName,
  type ResponseOf,
} from "../contract/operations.ts";
import { callerNetwork } from "./auth/caller-network.ts";
import { answeredWith, askedBy, sourceOf } from "./audited-fields.ts";
import {
  requestEvent,
  type AuditedRequest,
  type RequestOutcome,
  type EventParts,
} from "./audited-event.ts";

export interface AuditedCallsParts extends EventParts {
  readonly trail: Pick<AuditTrail, "isWritable" | "record" | "recordFirst" | "miss">;
  readonly clock: Clock;
}

/** Does one operation. Refusals are thrown as a `RefusedError`. */
export type CallOperation = <Name extends PublicOperationName>(
  operation: Name,
  caller: Caller,
  draft: DraftOf<Name>,
) => Promise<ResponseOf<Name>>;

interface Answering {
  readonly asked: AuditedRequest;
  readonly caller: Caller;
  readonly onAnswered?: ((operation: PublicOperationName) => void) | undefined;
}

/** What a wire knows of a request that did not come as far as its operation. */
export type RejectedRequest = Origin &
  Pick<AuditedRequest, "eventName" | "requestId" | "principal">;

/**
 * Strangers, and callers who ask too often, could fill a disk with records: of one network so many
 * are written, and of all together; the next that is says how many were not.
 */
const network = { capacity: 100, perSecond: 1, keys: 10_000 };
const everybody = { capacity: 1_000, perSecond: 20, keys: 1 };

export class AuditedCalls {
  readonly #parts: AuditedCallsParts;
  /** Errors of operations, which are on record when the wire meets them. */
  readonly #recorded = new WeakSet<object>();
  readonly #ofNetwork = new TokenBuckets(network);
  readonly #ofAll = new TokenBuckets(everybody);
  #leftOut = 0;

  constructor(parts: AuditedCallsParts) {
    this.#parts = parts;
  }

  /**
   * The same operations, recorded. Refuses `audit_unavailable` before anything is done.
   * `onAnswered` is told of each whose answer may leave.
   */
  wrap(call: CallOperation, onAnswered?: Answering["onAnswered"]): CallOperation {
    return (operation, caller, draft) => {
      const answering = { asked: askedBy(operation, caller, draft), caller, onAnswered };
      return this.#answered(operation, answering, (told) => call(operation, told, draft));
    };
  }

  /** One operation that a part of this program asks for, for itself or in somebody's name. */
  recorded<Name extends PublicOperationName>(
    operation: Name,
    caller: Caller,
    draft: DraftOf<Name>,
    run: (caller: Caller) => Promise<ResponseOf<Name>>,
  ): Promise<ResponseOf<Name>> {
    const asked = { ...askedBy(operation, caller, draft), invokedBy: sourceOf(operation) };
    return this.#answered(operation, { asked, caller }, run);
  }

  async #answered<Name extends PublicOperationName>(
    operation: Name,
    { asked, caller, onAnswered }: Answering,
    run: (caller: Caller) => Promise<ResponseOf<Name>>,
  ): Promise<ResponseOf<Name>> {
    const isFirst = operationKind(operation) === "write" || isRevealing(operation);
    if (isFirst) this.#requireTrail();
    let allowedBy: string | undefined;
    const onAllowed = (action: string, by: string): void => {
      // An operation may need more than its own action; that one says why it was answered.
      if (action === policyAction(operation)) allowedBy ??= by;
    };
    let response: ResponseOf<Name>;
    try {
      response = await run(callerOf(caller, caller, onAllowed));
    } catch (error) {
      await this.#recordRefused(asked, error);
      throw error;
    }
    const answered = answeredWith({ ...asked, allowedBy }, response);
    const events = answered.map(([request, cameTo]) => this.#event(request, cameTo));
    try {
      await (isFirst
        ? this.#parts.trail.recordFirst(...events)
        : this.#recordIfWritable(...events));
    } catch (error) {
      throw this.#unrecorded(operation, error);
    }
    onAnswered?.(operation);
    return response;
  }

  /** The same stream: its record is on the disk before its first message leaves. */
  async *stream<Message>(
    caller: Caller,
    { eventName, parameters }: Pick<AuditedRequest, "eventName" | "parameters">,
    messages: AsyncIterable<Message>,
  ): AsyncGenerator<Message> {
    const asked: AuditedRequest = {
      ...caller,
      eventName,
      parameters,
      readOnly: true,
      source: "holdfast",
    };
    this.#requireTrail();
    let cameTo: RequestOutcome | undefined = {};
    try {
      for await (const message of messages) {
        if (cameTo !== undefined) {
          cameTo = undefined;
          await this.#parts.trail.recordFirst(this.#event(asked, {}));
        }
        yield message;
      }
    } catch (error) {
      if (cameTo !== undefined) cameTo = { error };
      this.#markRecorded(error);
      throw error;
    } finally {
      // It ended before anything left.
      if (cameTo !== undefined) await this.#recordIfWritable(this.#event(asked, cameTo));
    }
  }

  /** A request was turned away. Those that an operation refused are on record already. */
  turnedAway(error: unknown, turned: RejectedRequest): void {
    if (isObject(error) && this.#recorded.has(error)) return;
    const { eventName } = turned;
    const name = publicOperationNamed(eventName ?? "");
    const readOnly = name === undefined || operationKind(name) !== "write";
    this.#markRecorded(error);
    const event = this.#refusedEvent({ ...turned, readOnly, source: sourceOf(name) }, error);
    if (event !== undefined) this.#parts.trail.record(event);
  }

  #requireTrail(): void {
    const { trail } = this.#parts;
    if (trail.isWritable) return;
    trail.miss();
    const refused = refuseCall("audit_unavailable", {});
    this.#markRecorded(refused);
    throw refused;
  }

  async #recordRefused(asked: AuditedRequest, error: unknown): Promise<void> {
    this.#markRecorded(error);
    const event = this.#refusedEvent(asked, error);
    if (event !== undefined) await this.#recordIfWritable(event);
  }

  /** Nothing, for one of too many. */
  #refusedEvent(asked: AuditedRequest, error: unknown): AuditEvent | undefined {
    if (isCheap(asked, error) && !this.#isWithinRate(asked.sourceIp)) {
      this.#leftOut += 1;
      return undefined;
    }
    const leftOut = this.#leftOut;
    this.#leftOut = 0;
    const additionalEventData = leftOut === 0 ? undefined : { refusalsLeftOutBefore: leftOut };
    return this.#event(asked, { error, additionalEventData });
  }

  /**
   * For an answer without a value in it: while the disk does not take the trail, people have to
   * find out why. The trail keeps the record, and writes it when it can.
   */
  async #recordIfWritable(...events: readonly AuditEvent[]): Promise<void> {
    try {
      await this.#parts.trail.recordFirst(...events);
    } catch (error) {
      if (!(error instanceof RefusedError)) throw error;
    }
  }

  /** What a caller hears in place of an answer whose record is not on the disk. */
  #unrecorded(operation: OperationName, error: unknown): unknown {
    // A write is done, and nobody could be told that it is on record.
    const isDone = operationKind(operation) === "write";
    const told = isDone ? refuseCall("outcome_unknown", { reason: "audit_unavailable" }) : error;
    this.#markRecorded(told);
    return told;
  }

  #event(asked: AuditedRequest, cameTo: RequestOutcome): AuditEvent {
    return requestEvent(this.#parts, asked, cameTo);
  }

  #isWithinRate(address: string | undefined): boolean {
    const nowMs = this.#parts.clock.monotonicMs();
    return this.#ofNetwork.take(callerNetwork(address), nowMs) && this.#ofAll.take("", nowMs);
  }

  #markRecorded(error: unknown): void {
    if (isObject(error)) this.#recorded.add(error);
  }
}

function isObject(value: unknown): value is object {
  return typeof value === "object" && value !== null;
}

/** Whether it costs the caller nothing to be refused like this again and again. */
function isCheap({ principal }: AuditedRequest, error: unknown): boolean {
  const code = error instanceof RefusedError ? error.refusal.code : undefined;
  return principal === undefined || code === "rate_exceeded";
}
