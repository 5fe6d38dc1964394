// The requests of one pass to a destination. This is the only code that sends one, so it enforces
// the rate limits and the two conditions of a write: the writer is confirmed, and has just seen the
// ledger. An error has a response's status, but never its body, which may repeat a value.
import type { z } from "zod";
import type { Clock } from "../../../base/clock.ts";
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
  /** Completes the sentence "The sync could not …", such as "list the secrets". */
  readonly purpose: string;
  readonly method: string;
  readonly url: URL;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: string | undefined;
  /** The caller handles these statuses, as it does those of success. */
  readonly accepts?: readonly number[];
}

export interface ConnectionDeps extends Pick<Outgoing, "ca" | "signal"> {
  /** Messages call the destination by this name, such as GitHub. */
  readonly title: string;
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

  throttled(ms = defaultHoldMs): SyncError {
    const { pacer, credentialId, title } = this.#deps;
    pacer.hold(credentialId, Math.min(Math.max(ms, 1_000), maxHoldMs));
    return new SyncError("passing", `${title} limits the rate of requests.`);
  }

  async #send({ method, url, headers, body }: Request): Promise<OutboundResponse> {
    const { send, pacer, ca, signal } = this.#deps;
    pacer.note(method);
    try {
      return await send({ method, url, headers, body, ca, signal });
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

  #judge({ purpose, accepts = [] }: Request, response: OutboundResponse): OutboundResponse {
    const { status, headers } = response;
    const { title, clock } = this.#deps;
    const isSpent = headers["x-ratelimit-remaining"] === "0";
    if (status === 429 || (status === 403 && (isSpent || "retry-after" in headers))) {
      const resetMs = isSpent ? Number(headers["x-ratelimit-reset"]) * 1_000 - clock.now() : NaN;
      throw this.throttled(Number(headers["retry-after"]) * 1_000 || resetMs || undefined);
    }
    if ((status >= 200 && status < 300) || accepts.includes(status)) return response;
    const failure = `The sync could not ${purpose}: ${title} responded with HTTP ${status}.`;
    if (status >= 500) throw new SyncError("passing", failure);
    if (status < 400) {
      const advice =
        "A redirect is not followed. If the destination was renamed, delete the sync, and create it again with --adopt.";
      throw new SyncError("lasting", `${failure} ${advice}`);
    }
    if (status === 401) {
      throw new SyncError(
        "credential",
        `The credential is wrong, or has expired: ${title} responded with HTTP 401.`,
      );
    }
    const cause = credentialCauses.get(status);
    throw cause
      ? new SyncError("credential", `${failure} ${cause}`)
      : new SyncError("lasting", failure);
  }
}

const credentialCauses = new Map([
  [403, "The credential lacks a permission, or has expired."],
  [404, "The destination does not exist, or the credential has no access to it."],
]);
