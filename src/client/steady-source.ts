// Keeps a running application from reverting to an old value. A lagging replica and a restored
// region serve an earlier version, as a deliberate rollback does. The difference is that after a
// rollback the region still has the later version. Also paces the move to a new leased login.
import type {
  GetSecretValueRequest,
  GetSecretValueResponse,
} from "../generated/public-contract.ts";
import { systemClock } from "../base/clock.ts";
import { systemEntropy } from "../base/entropy.ts";
import { LruCache } from "../base/lru-cache.ts";
import { codeOf, isOutage } from "./call-errors.ts";
import { loginExpiry, moveDelayMs, recheckMs } from "./leased-login.ts";
import type { CacheWorld, SecretSource } from "./secret-cache.ts";

interface Seen {
  readonly response: GetSecretValueResponse;
  isReported?: true;
  isExpiryReported?: true;
}

const maxCached = 2_000;
const minRecheckMs = 5_000;

export class SeenVersions {
  readonly #seen = new LruCache<string, Seen>(maxCached);
  readonly #onKept: (message: string) => void;
  readonly #clock: CacheWorld["clock"];
  readonly #turn: number;
  /** When a leased login needs another read, in epoch milliseconds. */
  #dueAt = Infinity;

  /** `onKept` is called once for a version in use that the region lacks, or that has expired. */
  constructor(
    onKept: (message: string) => void,
    { clock, entropy }: Omit<CacheWorld, "wait"> = { clock: systemClock, entropy: systemEntropy },
  ) {
    this.#onKept = onKept;
    this.#clock = clock;
    this.#turn = entropy.below(1_000) / 1_000;
  }

  /** How long the next pass may wait: `intervalMs`, or less for the sake of a leased login. */
  pauseMs(intervalMs: number): number {
    const leftMs = this.#dueAt - this.#clock.now();
    return Math.min(intervalMs, leftMs > 0 ? leftMs : minRecheckMs);
  }

  /** `source`, except that it returns the version seen before in place of an outdated one. */
  steady(source: SecretSource): SecretSource {
    return { getSecretValue: (request) => this.#read(source, request) };
  }

  async #read(
    source: SecretSource,
    request: GetSecretValueRequest,
  ): Promise<GetSecretValueResponse> {
    const key = JSON.stringify([request.secretId, request.versionStage, request.versionId]);
    const response = await source.getSecretValue(request).catch((error: unknown) => {
      this.#noteFailure(this.#seen.get(key));
      throw error;
    });
    const seen = this.#seen.get(key);
    const now = this.#clock.now();
    const held = seen?.response ?? response;
    const delayMs = moveDelayMs(held, response, now, this.#turn);
    this.#readAgainIn(delayMs > 0 ? delayMs : Math.max(recheckMs(response, now), minRecheckMs));
    if (delayMs > 0) return held;
    if (
      seen === undefined ||
      loginExpiry(held) <= now ||
      !isOlder(response, seen.response) ||
      (await knows(source, request, seen))
    ) {
      this.#seen.set(key, { response });
      return response;
    }
    if (seen.isReported === undefined) {
      this.#onKept(
        `The region has only an older version of ${response.name ?? ""}. The newer one stays in use until the next change or start.`,
      );
    }
    seen.isReported = true;
    return seen.response;
  }

  #noteFailure(seen: Seen | undefined): void {
    if (seen === undefined) return;
    const { response, isExpiryReported } = seen;
    const leftMs = recheckMs(response, this.#clock.now());
    this.#readAgainIn(Math.max(leftMs, minRecheckMs));
    if (leftMs > 0 || isExpiryReported === true) return;
    seen.isExpiryReported = true;
    const time = new Date(loginExpiry(response)).toJSON();
    this.#onKept(`The login from ${response.name ?? ""} expired at ${time}, and no new one can be read.`);
  }

  /** The earliest time that has not passed counts. */
  #readAgainIn(ms: number): void {
    if (ms === Infinity) return;
    const now = this.#clock.now();
    this.#dueAt = Math.min(this.#dueAt > now ? this.#dueAt : Infinity, now + ms);
  }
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
