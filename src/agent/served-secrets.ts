// The secrets that the agent has served, and whether it may still read them. `/ready` asks here.
//
// Only a secret that was served counts, so a client's request for another one cannot make the agent
// unready. A secret stops counting once clients have gone on to use only others. That is measured
// from the latest request and not from now, because an unready agent may get no requests at all.
import { systemClock, type Clock } from "../base/clock.ts";
import type { ValueRequest } from "../client/cache-store.ts";
import type { CachedSecret } from "../client/cached-secret.ts";
import { codeOf, HoldfastError, isOutage, isUnauthenticated } from "../client/call-errors.ts";
import type { SecretCache } from "../client/secret-cache.ts";

export interface SecretRequest extends ValueRequest {
  readonly roleArn?: string | undefined;
}

interface Served {
  readonly request: SecretRequest;
  /** When a client last requested it, in milliseconds on the monotonic clock. */
  requestedAt: number;
  isDenied: boolean;
}

export interface ServedSecretsDeps {
  readonly cacheFor: (roleArn: string | undefined) => Promise<SecretCache>;
  /** Returns those of the secrets that the agent's own identity may not read. */
  readonly findUnreadable: (secretIds: readonly string[]) => Promise<readonly string[]>;
  readonly maxEntries: number;
  readonly clock?: Clock;
}

const inUseMs = 5 * 60_000;

export class ServedSecrets {
  readonly #deps: Required<ServedSecretsDeps>;
  /** The secret that was read longest ago, by a client or by `recheck`, comes first. */
  readonly #served = new Map<string, Served>();

  constructor(deps: ServedSecretsDeps) {
    this.#deps = { clock: systemClock, ...deps };
  }

  /** Whether the latest read of a secret in use was denied. */
  get isAnyDenied(): boolean {
    return this.#listInUse().some(({ isDenied }) => isDenied);
  }

  /** Reads a secret for a client. `method` names the cache's method to call. */
  read(request: SecretRequest, method: "get" | "refresh" = "get"): Promise<CachedSecret> {
    const served = this.#served.get(keyOf(request)) ?? { request, requestedAt: 0, isDenied: false };
    served.requestedAt = this.#deps.clock.monotonicMs();
    return this.#read(served, method);
  }

  /**
   * Reads the doubtful secrets until one is denied, and then the next secret in turn. Only a read
   * judges a role's secret, a key or an environment's sources. So a call usually costs the server
   * one check of permissions and one read, however many secrets are in use.
   */
  async recheck(): Promise<void> {
    const inUse = this.#listInUse();
    const own = inUse.flatMap(({ request }) => (request.roleArn ? [] : request.secretId));
    try {
      const unreadable = own.length > 1 ? await this.#deps.findUnreadable(own) : [];
      const doubtful = inUse.filter(
        ({ isDenied, request }) => isDenied || unreadable.includes(request.secretId),
      );
      for (const served of new Set([...doubtful, ...inUse.slice(0, 1)])) {
        (await this.#read(served, "get")).dispose();
      }
    } catch (error) {
      if (!(error instanceof HoldfastError)) throw error;
    }
  }

  async #read(served: Served, method: "get" | "refresh"): Promise<CachedSecret> {
    const { roleArn, secretId, versionId, versionStage } = served.request;
    const key = keyOf(served.request);
    try {
      const cache = await this.#deps.cacheFor(roleArn);
      const secret = await cache[method](secretId, { versionId, versionStage });
      served.isDenied = false;
      this.#served.delete(key);
      this.#served.set(key, served);
      const [oldest = key] = this.#served.keys();
      if (this.#served.size > this.#deps.maxEntries) this.#served.delete(oldest);
      return secret;
    } catch (error) {
      if (error instanceof HoldfastError && error.awsType === "AccessDeniedException") {
        served.isDenied = true;
      } else if (!isOutage(codeOf(error)) && !isUnauthenticated(error)) {
        // The secret or the version is gone or broken, which is no matter of access.
        this.#served.delete(key);
      }
      throw error;
    }
  }

  #listInUse(): readonly Served[] {
    const all = [...this.#served.values()];
    const latest = Math.max(...all.map(({ requestedAt }) => requestedAt));
    return all.filter(({ requestedAt }) => latest - requestedAt <= inUseMs);
  }
}

function keyOf({ roleArn, secretId, versionId, versionStage }: SecretRequest): string {
  return JSON.stringify([roleArn, secretId, versionId, versionStage]);
}
