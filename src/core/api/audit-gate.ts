// Records each request and its outcome in the audit trail. An authenticated caller gets a response
// only after the record is on disk. Nothing waits for the records of unauthenticated callers.
import type { AuditEvent, AuditFields } from "../audit/audit-event.ts";
import type { AuditTrail } from "../audit/audit-trail.ts";
import type { Clock } from "../../base/clock.ts";
import { TokenBuckets } from "../../base/token-buckets.ts";
import { refuseCall, RefusedError, type RefusalCode } from "../../contract/errors/errors.ts";
import {
  isRevealing,
  operationKind,
  policyAction,
  publicOperationNamed,
  type DraftOf,
  type PublicOperationName,
  type ResponseOf,
} from "../../contract/operations.ts";
import { callerOf, type Caller, type Origin } from "../services/authorization/caller.ts";
import {
  respondedWith,
  askedBy,
  reportOf,
  requestEvent,
  sourceOf,
  type AuditedRequest,
  type EventDeps,
  type RequestOutcome,
  attemptsOf,
  quotedBy,
} from "./audited-event.ts";
import {
  compactEvents,
  environmentRecords,
  FirstReads,
  fullEvents,
  sourcesRead,
  type CompactableRead,
} from "./first-reads.ts";
import type { ApiErrors } from "./api-request.ts";
import { callerNetwork } from "./auth/client-address.ts";
import { accessRequestIn } from "../services/authorization/authorization.ts";
import type { ExpectedRead } from "../services/secrets/expected-read.ts";

export interface AuditGateDeps extends EventDeps {
  readonly trail: Pick<AuditTrail, "isWritable" | "record" | "recordFirst" | "miss">;
  readonly clock: Clock;
  /** Whether the node may write compact records. By default it may not. */
  readonly isCompact?: boolean;
}

/** The audit record of a call in progress. End it with either `succeeded` or `failed`. */
export interface CallRecord {
  /** The caller to run the handler as: it reports which statement allowed the call. */
  readonly caller: Caller;
  /**
   * Starts to write the record of the read that `predict` expects, before the handler runs. If the
   * call ends in any other way, its record supersedes that one.
   */
  anticipate(predict: (caller: Caller) => ExpectedRead | undefined): void;
  /**
   * Returns how many reads the rate limit counts besides the call: none for a repeated read of an
   * environment. Call it just before `succeeded`, which otherwise records every source.
   */
  countReads(): number;
  /** Rejects if the response must be withheld because its record is not on disk. */
  succeeded(response: object): Promise<void>;
  failed(error: unknown, errors?: ApiErrors): Promise<void>;
}

/**
 * Unauthenticated and rate-limited callers could fill the disk with records, so these are sampled
 * per network and in total. The next record says how many were dropped.
 */
const perNetwork = { capacity: 100, perSecond: 1, keys: 10_000 };
const inTotal = { capacity: 1_000, perSecond: 20, keys: 1 };

/**
 * A prediction saves waiting but costs CPU time, which is what limits a node with more reads in
 * progress than this. It also bounds the records that one failed quorum round supersedes.
 */
const maxAnticipatedReads = 4;
/**
 * How many reads in a row must be within that limit before predictions resume. A busy node's reads
 * come in bursts, and predicting the first few of each would add an fsync to every burst.
 */
const calmReads = 32;

/** These errors can name a reference, which is part of a value. */
const quotingErrors: ReadonlySet<RefusalCode> = new Set([
  "environments_broken",
  "environment_protected",
]);

/** The record of an expected read. */
interface EarlyRecord {
  readonly expected: ExpectedRead;
  readonly allowedBy: string | undefined;
  readonly eventId: string;
  readonly durable: Promise<void>;
}

export class AuditGate {
  readonly #deps: AuditGateDeps;
  readonly #perNetwork = new TokenBuckets(perNetwork);
  readonly #inTotal = new TokenBuckets(inTotal);
  readonly #firstReads = new FirstReads();
  #dropped = 0;
  #readsInProgress = 0;
  #readsSinceBurst = Infinity;

  constructor(deps: AuditGateDeps) {
    this.#deps = deps;
  }

  /** Throws `audit_unavailable` before a call changes or reveals anything. */
  begin(operation: PublicOperationName, caller: Caller, draft: object): CallRecord {
    return this.#begin(operation, caller, askedBy(operation, caller, draft));
  }

  /** Records an operation that the node runs for itself or on a principal's behalf. */
  async recorded<Name extends PublicOperationName>(
    operation: Name,
    caller: Caller,
    draft: DraftOf<Name>,
    run: (caller: Caller) => Promise<ResponseOf<Name>>,
  ): Promise<ResponseOf<Name>> {
    const request = { ...askedBy(operation, caller, draft), invokedBy: sourceOf(operation) };
    const record = this.#begin(operation, caller, request);
    let response: ResponseOf<Name>;
    try {
      response = await run(record.caller);
    } catch (error) {
      await record.failed(error);
      throw error;
    }
    await record.succeeded(response);
    return response;
  }

  #begin(operation: PublicOperationName, caller: Caller, request: AuditedRequest): CallRecord {
    if (needsRecord(operation)) this.#requireTrail();
    return new PendingRecord(this, operation, caller, request);
  }

  /** Wraps a stream so that its record is on disk before the first message is sent. */
  async *stream<Message>(
    caller: Caller,
    eventName: string,
    messages: AsyncIterable<Message>,
  ): AsyncGenerator<Message> {
    const request: AuditedRequest = { ...caller, eventName, readOnly: true, source: "holdfast" };
    this.#requireTrail();
    let unrecorded: RequestOutcome | undefined = {};
    try {
      for await (const message of messages) {
        if (unrecorded !== undefined) {
          unrecorded = undefined;
          await this.#deps.trail.recordFirst(requestEvent(this.#deps, request, {}));
        }
        yield message;
      }
    } catch (error) {
      if (unrecorded !== undefined) unrecorded = { error };
      throw error;
    } finally {
      if (unrecorded !== undefined) {
        await this.#recordIfWritable([requestEvent(this.#deps, request, unrecorded)]);
      }
    }
  }

  /** Resolves when the record of a console sign-in is on disk. */
  login(caller: Caller, parameters: AuditFields): Promise<void> {
    this.#requireTrail();
    const known = { eventName: "ConsoleLogin", readOnly: false, source: "holdfast" } as const;
    return this.#deps.trail.recordFirst(
      requestEvent(this.#deps, { ...caller, ...known, parameters }, {}),
    );
  }

  /** Records a request that did not reach its operation. */
  rejected(
    error: unknown,
    known: Origin & Pick<AuditedRequest, "eventName" | "requestId" | "errors">,
  ): void {
    const name = publicOperationNamed(known.eventName ?? "");
    const readOnly = name === undefined || operationKind(name) !== "write";
    const event = this.#failureEvent({ ...known, readOnly, source: sourceOf(name) }, error);
    if (event !== undefined) this.#deps.trail.record(event);
  }

  /** For `CallRecord`: returns whether the load is light enough to predict this read. */
  beginRead(): boolean {
    this.#readsInProgress += 1;
    this.#readsSinceBurst += 1;
    if (this.#readsInProgress > maxAnticipatedReads) this.#readsSinceBurst = 0;
    return this.#readsSinceBurst > calmReads;
  }

  /** For `CallRecord`. */
  endRead(): void {
    this.#readsInProgress -= 1;
  }

  /** For `CallRecord`. */
  recordEarly(request: AuditedRequest, expected: ExpectedRead): EarlyRecord {
    const event = requestEvent(this.#deps, request, reportOf(request, expected));
    const durable = this.#deps.trail.recordFirst(event);
    // It may reject before the call awaits it, and a superseded record is never awaited.
    durable.catch(() => undefined);
    return { expected, allowedBy: request.allowedBy, eventId: event.eventID, durable };
  }

  /** For `CallRecord`. */
  findRead(request: AuditedRequest): CompactableRead | undefined {
    const { isCompact, clock } = this.#deps;
    const reads = sourcesRead(request);
    if (!reads?.length || isCompact !== true) return undefined;
    return request.principal && this.#firstReads.find(request.principal, reads, clock.now());
  }

  /** For `CallRecord`. */
  recordSuccess(
    operation: PublicOperationName,
    request: AuditedRequest,
    response: object,
    read: CompactableRead | undefined,
  ): Promise<void> {
    const reads = sourcesRead(request);
    const isCompact = operation === "ChangeSecrets" && this.#deps.isCompact;
    const described = isCompact ? { ...request, isCompact } : request;
    const records = (reads === undefined ? respondedWith : environmentRecords)(described, response);
    const events = records.map(([each, outcome]) => requestEvent(this.#deps, each, outcome));
    if (reads !== undefined && events[0] !== undefined) {
      const compact = read?.first && compactEvents(events[0], read.list);
      const uuid = (): string => this.#deps.entropy.uuid();
      events.splice(0, 1, ...(compact ?? fullEvents(events[0], reads, uuid)));
    }
    if (!needsRecord(operation)) return this.#recordIfWritable(events);
    const recorded = this.#deps.trail.recordFirst(...events);
    if (read?.first !== undefined) return recorded.then(() => read.first);
    if (read !== undefined) this.#firstReads.remember(read, recorded);
    return operationKind(operation) === "write" ? recorded.catch(failCommittedWrite) : recorded;
  }

  /** For `CallRecord`. */
  async recordFailure(request: AuditedRequest, error: unknown): Promise<void> {
    const event = this.#failureEvent(request, error);
    if (event === undefined) return;
    const isRateLimited = error instanceof RefusedError && error.refusal.code === "rate_exceeded";
    const attempts = isRateLimited ? [] : attemptsOf(request);
    const quotes = error instanceof RefusedError && quotingErrors.has(error.refusal.code);
    const quoted = quotes ? quotedBy(request, {}) : [];
    await this.#recordIfWritable([
      event,
      ...attempts.map((each) => requestEvent(this.#deps, each, { error })),
      ...quoted.map(([each, outcome]) => requestEvent(this.#deps, each, outcome)),
    ]);
  }

  #requireTrail(): void {
    const { trail } = this.#deps;
    if (trail.isWritable) return;
    trail.miss();
    throw refuseCall("audit_unavailable", {});
  }

  /** Returns undefined if sampling drops the record. */
  #failureEvent(request: AuditedRequest, error: unknown): AuditEvent | undefined {
    const isRateLimited = error instanceof RefusedError && error.refusal.code === "rate_exceeded";
    // The holder of a public issuer's token may be anyone.
    const { principal } = request;
    const isSampled = principal === undefined || principal.kind === "web_identity" || isRateLimited;
    if (isSampled && !this.#isWithinRate(request.sourceIp)) {
      this.#dropped += 1;
      return undefined;
    }
    const dropped = this.#dropped;
    this.#dropped = 0;
    const additionalEventData = dropped === 0 ? undefined : { refusalsLeftOutBefore: dropped };
    return requestEvent(this.#deps, request, { error, additionalEventData });
  }

  /**
   * Responses without a secret are still sent while the trail cannot be written, so that operators
   * can diagnose the fault. The trail keeps the record and writes it later.
   */
  async #recordIfWritable(events: readonly AuditEvent[]): Promise<void> {
    try {
      await this.#deps.trail.recordFirst(...events);
    } catch (error) {
      if (!(error instanceof RefusedError)) throw error;
    }
  }

  #isWithinRate(address: string | undefined): boolean {
    const nowMs = this.#deps.clock.monotonicMs();
    return this.#perNetwork.take(callerNetwork(address), nowMs) && this.#inTotal.take("", nowMs);
  }
}

class PendingRecord implements CallRecord {
  readonly caller: Caller;
  readonly #gate: AuditGate;
  readonly #operation: PublicOperationName;
  readonly #request: AuditedRequest;
  #allowedBy: string | undefined;
  #isAnticipated = false;
  #early: EarlyRecord | undefined;
  #read: CompactableRead | undefined;

  constructor(
    gate: AuditGate,
    operation: PublicOperationName,
    caller: Caller,
    request: AuditedRequest,
  ) {
    this.#gate = gate;
    this.#operation = operation;
    this.#request = request;
    this.caller = callerOf(
      caller,
      caller,
      (action, by) => {
        // An operation may need further actions; the record names the statement for its own,
        // unless one of them depends on an access request.
        if (accessRequestIn(by) !== undefined) this.#allowedBy = by;
        else if (action === policyAction(operation)) this.#allowedBy ??= by;
      },
      request.subject,
    );
  }

  anticipate(predict: (caller: Caller) => ExpectedRead | undefined): void {
    this.#isAnticipated = true;
    if (!this.#gate.beginRead()) return;
    const expected = predict(this.caller);
    if (expected !== undefined) {
      const request = this.#described(this.#allowedBy);
      const predicted = this.#readsKey ? { ...request, subject: { key: expected } } : request;
      this.#early = this.#gate.recordEarly(predicted, expected);
    }
    this.#allowedBy = undefined;
  }

  countReads(): number {
    this.#read = this.#gate.findRead(this.#request);
    return this.#read?.first === undefined ? (this.#request.subject?.reads?.length ?? 0) : 0;
  }

  succeeded(response: Partial<ExpectedRead>): Promise<void> {
    if (this.#isAnticipated) this.#gate.endRead();
    const early = this.#early;
    const read = this.#request.subject?.key ?? response;
    const isAsRecorded =
      early !== undefined &&
      early.expected.arn === read.arn &&
      early.expected.versionId === read.versionId &&
      early.allowedBy === this.#allowedBy;
    if (isAsRecorded) return early.durable;
    const request = this.#described(this.#allowedBy);
    return this.#gate.recordSuccess(this.#operation, request, response, this.#read);
  }

  failed(error: unknown, errors?: ApiErrors): Promise<void> {
    if (this.#isAnticipated) this.#gate.endRead();
    const { subject } = this.#request;
    // A search that finds the early record by its ARN must find this one too.
    const arn = this.#early?.expected.arn;
    if (subject !== undefined && arn !== undefined) {
      if (this.#readsKey) subject.key ??= { arn };
      else subject.secret ??= arn;
    }
    return this.#gate.recordFailure({ ...this.#described(undefined), errors }, error);
  }

  get #readsKey(): boolean {
    return this.#operation === "Decrypt";
  }

  #described(allowedBy: string | undefined): AuditedRequest {
    const accessRequestId = accessRequestIn(this.#allowedBy);
    return { ...this.#request, allowedBy, accessRequestId, supersedes: this.#early?.eventId };
  }
}

/** Whether the operation must fail when its record cannot be written. */
function needsRecord(operation: PublicOperationName): boolean {
  return operationKind(operation) === "write" || isRevealing(operation);
}

/** The write is committed, but must not be acknowledged without its record. */
function failCommittedWrite(): never {
  throw refuseCall("outcome_unknown", { reason: "audit_unavailable" });
}
