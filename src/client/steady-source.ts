// Keeps a running application from reverting to an old value. A lagging replica and a restored
// region serve an earlier version, as a deliberate rollback does. The difference is that after a
// rollback the region still has the later version. Also paces the move to a new leased login.
import type {
  GetEnvironmentResponse,
  GetSecretValueRequest,
  GetSecretValueResponse,
} from "../generated/public-contract.ts";
import { systemClock, type Clock } from "../base/clock.ts";
import { systemEntropy } from "../base/entropy.ts";
import { LruCache } from "../base/lru-cache.ts";
import { codeOf, isOutage } from "./call-errors.ts";
import { keepsEnvironment, stampOfSources, stampOfValue, type Stamp } from "./environment-stamp.ts";
import {
  lastLoginNotice,
  loginExpiry,
  moveDelayMs,
  recheckMs,
  type TimedVersion,
} from "./leased-login.ts";
import type { CacheWorld, SecretSource } from "./secret-cache.ts";

interface Seen<Response = GetSecretValueResponse> {
  readonly response: Response;
  readonly stamp: Stamp | undefined;
  isReported?: true;
  isExpiryReported?: true;
}

const maxCached = 2_000;
const minRecheckMs = 5_000;

export class SeenVersions {
  readonly #seen = new LruCache<string, Seen>(maxCached);
  readonly #onKept: (message: string) => void;
  readonly #clock: Clock;
  readonly #turn: number;
  /** When each leased login needs another read, in epoch milliseconds. */
  readonly #dueAt = new Map<string, number>();
  #environment: Seen<GetEnvironmentResponse> | undefined;

  /** `onKept` is called once for a version in use that the region lacks, or whose login ends. */
  constructor(
    onKept: (message: string) => void,
    { clock, entropy }: Pick<CacheWorld, "entropy"> & { readonly clock: Clock } = {
      clock: systemClock,
      entropy: systemEntropy,
    },
  ) {
    this.#onKept = onKept;
    this.#clock = clock;
    this.#turn = entropy.below(1_000) / 1_000;
  }

  /** How long the next pass may wait: `intervalMs`, or less for the sake of a leased login. */
  pauseMs(intervalMs: number): number {
    const now = this.#clock.now();
    const pauses = Array.from(this.#dueAt.values(), (at) => (at > now ? at - now : minRecheckMs));
    return Math.min(intervalMs, ...pauses);
  }

  /** `source`, except that it returns the version seen before in place of an outdated one. */
  steady(source: SecretSource): SecretSource {
    return { getSecretValue: (request) => this.#read(source, request) };
  }

  /** Returns `response`, or all of an earlier one that is newer. It follows one environment. */
  environment(response: GetEnvironmentResponse): GetEnvironmentResponse {
    const [seen, stamp] = [this.#environment, stampOfSources(response)];
    if (seen !== undefined && keepsEnvironment(seen.stamp, stamp)) {
      return this.#keep(seen, response.folders.at(-1)?.prefix);
    }
    this.#environment = { response, stamp };
    return response;
  }

  async #read(
    source: SecretSource,
    request: GetSecretValueRequest,
  ): Promise<GetSecretValueResponse> {
    const key = JSON.stringify([request.secretId, request.versionStage, request.versionId]);
    const response = await source.getSecretValue(request).catch((error: unknown) => {
      this.#reportExpiry(this.#seen.get(key), error);
      throw error;
    });
    const seen = this.#seen.get(key);
    const held = seen?.response ?? response;
    if (this.#keepsLogin(key, held, response)) return held;
    const stamp = stampOfValue(response);
    if (seen !== undefined && loginExpiry(held) > this.#clock.now()) {
      const isKept =
        stamp?.clusterId === undefined
          ? isOlder(response, held) && !(await knows(source, request, seen))
          : keepsEnvironment(seen.stamp, stamp);
      if (isKept) return this.#keep(seen, response.name);
    }
    this.#seen.set(key, { response, stamp });
    this.#reportLastLogin(response, seen);
    return response;
  }

  #keep<Response>(seen: Seen<Response>, name = ""): Response {
    if (seen.isReported === undefined) {
      this.#onKept(
        `The region has only an older version of ${name}. The newer one stays in use until the next change or start.`,
      );
    }
    seen.isReported = true;
    return seen.response;
  }

  /** Whether it is too early to move to `current`. Schedules the next read of a leased login. */
  #keepsLogin(key: string, held: GetSecretValueResponse, current: GetSecretValueResponse): boolean {
    const now = this.#clock.now();
    const delayMs = moveDelayMs(timed(held), timed(current), now, this.#turn);
    const pauseMs = delayMs > 0 ? delayMs : Math.max(recheckMs(timed(current), now), minRecheckMs);
    if (pauseMs !== Infinity) this.#dueAt.set(key, now + pauseMs);
    return delayMs > 0;
  }

  #reportLastLogin(response: GetSecretValueResponse, before: Seen | undefined): void {
    const notice = lastLoginNotice(response);
    if (notice !== undefined && notice !== lastLoginNotice(before?.response ?? {})) {
      this.#onKept(notice);
    }
  }

  #reportExpiry(seen: Seen | undefined, error: unknown): void {
    if (seen === undefined || seen.isExpiryReported === true) return;
    const expiry = loginExpiry(seen.response);
    const hasExpired = this.#clock.now() >= expiry;
    if (!hasExpired && (expiry === Infinity || codeOf(error) !== "access_denied")) return;
    seen.isExpiryReported = true;
    const end = hasExpired ? `expired at ${new Date(expiry).toJSON()}` : "may have been revoked";
    this.#onKept(`The login from ${seen.response.name ?? ""} ${end}, and no new one can be read.`);
  }
}

function timed(response: GetSecretValueResponse): TimedVersion {
  const { versionId, createdDate } = response;
  return { versionId, createdDate, validUntil: loginExpiry(response) };
}

/** A recreated secret has another ARN suffix and may have imported dates, so it is never older. */
function isOlder(one: GetSecretValueResponse, other: GetSecretValueResponse): boolean {
  const isSameSecret = one.arn?.slice(-6) === other.arn?.slice(-6);
  return isSameSecret && (one.createdDate ?? 0) < (other.createdDate ?? 0);
}

/**
 * Whether the region has the version seen before; false during an outage. A caller that may read
 * only by label cannot check, so it gets true and accepts the region's version.
 */
async function knows(
  source: SecretSource,
  { secretId }: GetSecretValueRequest,
  { response }: Seen,
): Promise<boolean> {
  try {
    await source.getSecretValue({ secretId, versionId: response.versionId });
    return true;
  } catch (error) {
    const code = codeOf(error);
    return code !== "version_not_found" && !isOutage(code);
  }
}
