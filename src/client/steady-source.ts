// Keeps a running application from reverting to an old value. A lagging replica and a restored
// region serve an earlier version, as a deliberate rollback does. The difference is that after a
// rollback the region still has the later version.
import type {
  GetSecretValueRequest,
  GetSecretValueResponse,
} from "../generated/public-contract.ts";
import { LruCache } from "../base/lru-cache.ts";
import { codeOf, isOutage } from "./call-errors.ts";
import type { SecretSource } from "./secret-cache.ts";

interface Seen {
  readonly response: GetSecretValueResponse;
  isReported?: true;
}

const maxCached = 2_000;

export class SeenVersions {
  readonly #seen = new LruCache<string, Seen>(maxCached);
  readonly #onKept: (message: string) => void;

  /** `onKept` is called once for each version that stays in use although the region lacks it. */
  constructor(onKept: (message: string) => void) {
    this.#onKept = onKept;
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
    const response = await source.getSecretValue(request);
    const seen = this.#seen.get(key);
    if (
      seen === undefined ||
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
