// The requests of one pass to a destination. This is the only code that sends one, so it enforces
// the rate limits and the two conditions of a write: the writer is confirmed, and has just seen the
// ledger. An error has a response's status, but never its body, which may repeat a value.
import type { z } from "zod";
import type { Clock } from "../../../base/clock.ts";
import { jsonIfAny } from "../../../base/json-object.ts";
import { failureOf, type OutboundResponse } from "../../../base/outbound-http.ts";
import { HostError } from "../../../core/services/outbound-hosts.ts";
import type { Pacer } from "./pacer.ts";
import type { Outgoing, Send } from "./send.ts";

/** A write is sent at most this long after the request that read the ledger. */
const freshMs = 5_000;
/**
 * After this time, every write that an observation has led to has taken effect or never will. It is
 * `freshMs`, a request's deadline of 10 seconds, and 5 seconds for the destination to give up.
 */
export const quietMs = 20_000;

const timeoutMs = 10_000;
const defaultHoldMs = 60_000;
const maxHoldMs = 3_600_000;

/** The message is one or more sentences. */
export class SyncError extends Error {
  override readonly name = "SyncError";
  /** A later attempt may end a `passing` error, and a new credential one of `credential`. */
  readonly kind: "passing" | "credential" | "lasting";

  constructor(kind: SyncError["kind"], message: string) {
    super(message);
    this.kind = kind;
  }
}

/** A write was not sent. The pass must observe the destination again before it goes on. */
export class Interruption extends Error {}

export interface Request {
  /** Completes the words "the sync tried to …", such as "list the secrets". */
  readonly purpose: string;
  readonly method: string;
  readonly url: URL;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: string | undefined;
  /** The caller handles these statuses, as it does those of success. */
  readonly accepts?: readonly number[];
}

/** The pattern matches the maker's code for an error, and the sentence gives its cause. */
export type KnownError =
  | readonly [pattern: RegExp, kind: "throttled"]
  | readonly [pattern: RegExp, kind: SyncError["kind"], cause: string];

export interface ErrorTable {
  /** Messages call the destination by this name, such as GitHub. */
  readonly title: string;
  readonly knownErrors: readonly KnownError[];
  /** The result is never shown, because it may repeat a value. */
  readonly findErrorCode: (json: unknown, body: string) => string | undefined;
}

export interface ConnectionDeps extends ErrorTable, Pick<Outgoing, "ca" | "signal"> {
  /** No request outlasts this time on the monotonic clock. */
  readonly deadlineMs?: number | undefined;
  /** This digest tells the credential from others of the same account. */
  readonly credentialId: string;
  readonly send: Send;
  readonly clock: Clock;
  readonly pacer: Pacer;
  readonly sleep: (ms: number) => Promise<void>;
  /** A request fails rather than wait for the rate limits for longer than this. */
  readonly maxWaitMs: number;
  /** Throws unless this node may still send the request. For a write, a quorum confirms that. */
  readonly confirm: (kind: "read" | "write") => Promise<void>;
}

export class Connection {
  readonly #deps: ConnectionDeps;
  #lastReadMs = -Infinity;
  #observedMs = -Infinity;
  /** No write may follow before this time, because one may still be on its way. */
  quietAtMs = 0;
  credentialExpiresAt: number | undefined;

  constructor(deps: ConnectionDeps) {
    this.#deps = deps;
  }

  /** Whether the last write may have taken effect, although it has failed. */
  get isInDoubt(): boolean {
    return this.quietAtMs > 0;
  }

  async read(request: Request): Promise<OutboundResponse> {
    const { pacer, confirm, clock, credentialId } = this.#deps;
    await this.#wait(pacer.delayMs(credentialId, [request.method]));
    await confirm("read");
    this.#lastReadMs = clock.monotonicMs();
    return this.#judge(request, await this.#send(request));
  }

  /** Call it after an observation, whose last request has read the ledger. */
  noteObservation(): void {
    this.#observedMs = this.#lastReadMs;
  }

  async write(request: Request): Promise<OutboundResponse> {
    const { pacer, confirm, clock, credentialId } = this.#deps;
    await confirm("write");
    const isStale = clock.monotonicMs() - this.#observedMs > freshMs;
    if (isStale || pacer.delayMs(credentialId, [request.method]) > 0) throw new Interruption();
    // This time stands if the request throws, or if the destination reports a fault of its own.
    this.quietAtMs = this.#observedMs + quietMs;
    const response = await this.#send(request);
    if (response.status < 500) this.quietAtMs = 0;
    return this.#judge(request, response);
  }

  /** Waits until the rate limits have room for this many writes. Returns whether it has waited. */
  async awaitRoom(count: number): Promise<boolean> {
    const { pacer, credentialId } = this.#deps;
    const delayMs = pacer.delayMs(credentialId, ["POST", "PUT", "PATCH", "DELETE"], count);
    await this.#wait(delayMs);
    return delayMs > 0;
  }

  async #wait(delayMs: number): Promise<void> {
    const { sleep, title, maxWaitMs } = this.#deps;
    if (delayMs > maxWaitMs) {
      const minutes = Math.ceil(delayMs / 60_000);
      const rest = minutes === 1 ? "for up to a minute" : `for ${minutes} more minutes`;
      throw new SyncError("passing", `${title} limits the rate of requests ${rest}.`);
    }
    if (delayMs > 0) await sleep(delayMs);
  }

  parse<Shape>(schema: z.ZodType<Shape>, { body }: OutboundResponse): Shape {
    try {
      return schema.parse(JSON.parse(body));
    } catch {
      // Both errors would quote the body.
      throw new SyncError("passing", `The response is not in the format of ${this.#deps.title}.`);
    }
  }

  #throttled(ms = defaultHoldMs): SyncError {
    const { pacer, credentialId, title } = this.#deps;
    pacer.hold(credentialId, Math.min(Math.max(ms, 1_000), maxHoldMs));
    return new SyncError("passing", `${title} limits the rate of requests.`);
  }

  async #send({ method, url, headers, body }: Request): Promise<OutboundResponse> {
    const { send, pacer, ca, signal, clock, deadlineMs = Infinity } = this.#deps;
    const limitMs = Math.min(timeoutMs, deadlineMs - clock.monotonicMs());
    pacer.note(method);
    try {
      return await send({ method, url, headers, body, ca, signal, timeoutMs: limitMs });
    } catch (error) {
      if (error instanceof HostError) {
        throw new SyncError(
          error.kind === "restricted" ? "lasting" : "passing",
          `${error.message}.`,
        );
      }
      const cause = failureOf(error);
      const said = /abort|^\d+$/i.test(cause) ? "no response in time" : cause;
      const trust = /CERT|SELF_SIGNED|VERIFY/.test(said)
        ? ' If it has a private CA, an administrator gives that to "sync allow" with --trust.'
        : "";
      throw new SyncError("passing", `The request to ${url.host} failed: ${said}.${trust}`);
    }
  }

  #judge(request: Request, response: OutboundResponse): OutboundResponse {
    const { status } = response;
    if ((status >= 200 && status < 300) || request.accepts?.includes(status)) return response;
    throw this.explain(request, response);
  }

  /** Classifies a failure. `json` is the part of the response that describes it. */
  explain(
    { purpose }: Request,
    { status, headers, body }: OutboundResponse,
    json = jsonIfAny(body),
  ): SyncError {
    const { title, clock, knownErrors, findErrorCode } = this.#deps;
    const code = findErrorCode(json, body) ?? "";
    const known = knownErrors.find(([pattern]) => pattern.test(code)) ?? explainStatus(status);
    const isSpent = headers["x-ratelimit-remaining"] === "0";
    if (known[1] === "throttled" || (status === 403 && (isSpent || "retry-after" in headers))) {
      const resetMs = isSpent ? Number(headers["x-ratelimit-reset"]) * 1_000 - clock.now() : NaN;
      return this.#throttled(Number(headers["retry-after"]) * 1_000 || resetMs || undefined);
    }
    const failure = `${title} responded with HTTP ${status} when the sync tried to ${purpose}.`;
    return new SyncError(known[1], `${failure} ${known[2]}`);
  }
}

/** Says what HTTP's status alone tells, if the maker's table does not have the error. */
function explainStatus(status: number): KnownError {
  const any = /^/;
  if (status === 429) return [any, "throttled"];
  if (status === 401) return [any, "credential", "The credential is wrong, or has expired."];
  if (status >= 500) return [any, "passing", "The fault is at the destination."];
  if (status < 300 || status >= 400) return [any, "lasting", "Holdfast does not know this error."];
  const advice =
    "If the destination was renamed, delete the sync, and create it again with --adopt.";
  return [any, "lasting", `A redirect is not followed. ${advice}`];
}
