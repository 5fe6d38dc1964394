// Fills the caches at startup with the secrets that the configuration names.
import { setTimeout as sleep } from "node:timers/promises";
import type { Logger } from "pino";
import { systemEntropy } from "../base/entropy.ts";
import { HoldfastError, isOutage } from "../client/call-errors.ts";
import { leaseService } from "../contract/leases.ts";
import type { ServiceConfig } from "./config.ts";
import { TooManyRoles, type Identities, type Identity } from "./identities.ts";
import type { ServedSecrets } from "./served-secrets.ts";
import { pagesOf } from "../contract/pages.ts";

interface PrefetchDeps {
  readonly config: ServiceConfig;
  readonly identities: Identities;
  readonly served: ServedSecrets;
  readonly log: Logger;
}

const concurrentReads = 20;
const watchWaitMs = 2_000;
const retryMs = 2_000;

/** Waits out an outage. A secret that is missing or denied is logged and skipped, as in AWS. */
export async function prefetch(deps: PrefetchDeps, signal: AbortSignal): Promise<void> {
  const { secrets, filter_tags: tags, max_jitter_seconds: jitter } = deps.config.prefetch;
  const roles = new Set([...secrets, ...tags].map(({ role_arn: role }) => role));
  if (roles.size === 0 || deps.config.cache.ttl_seconds === 0) return;
  let pauseMs = systemEntropy.below(jitter * 1_000 + 1);
  for (;;) {
    await sleep(pauseMs, undefined, { signal }).catch(() => undefined);
    pauseMs = retryMs;
    if (signal.aborted) return;
    try {
      for (const role of roles) {
        await skipIfRejected(prefetchAs(role, deps), { role }, deps.log);
        roles.delete(role);
      }
      return;
    } catch (error) {
      if (!(error instanceof HoldfastError)) throw error;
      deps.log.warn({ reason: error.message }, "Failed to prefetch; retrying");
    }
  }
}

async function prefetchAs(
  role: string | undefined,
  { config, identities, served, log }: PrefetchDeps,
): Promise<void> {
  const { secrets, filter_tags: tags, cache_buffer_ratio: ratio } = config.prefetch;
  const limit = Math.max(Math.floor(config.cache.cache_size * ratio), 1);
  const identity = await identities.for(role);
  const ids = new Set(
    secrets.filter((each) => each.role_arn === role).map((each) => each.secret_id),
  );
  for (const { key } of tags.filter((each) => each.role_arn === role)) {
    await skipIfRejected(addTagged(identity, key, ids, limit), { role, tag: key }, log);
  }
  if (ids.size > limit) log.warn({ role, limit }, "Prefetching only as many secrets as fit");
  const read = async (secretId: string): Promise<void> => {
    (await served.read({ secretId, roleArn: role })).dispose();
  };
  const [first] = ids;
  if (first === undefined) return;
  // The first read starts the watch. A principal that may not watch waits for the time limit.
  await read(first).catch(() => undefined);
  await Promise.race([identity.watching, sleep(watchWaitMs, undefined, { ref: false })]);
  for (const left = [...ids].slice(0, limit); left.length > 0;) {
    const batch = left.splice(0, concurrentReads);
    await Promise.all(batch.map((secret) => skipIfRejected(read(secret), { role, secret }, log)));
  }
}

async function addTagged(
  { client }: Identity,
  key: string,
  ids: Set<string>,
  limit: number,
): Promise<void> {
  const filters = [{ key: "tag-key", values: [key] }];
  for await (const page of pagesOf((nextToken) =>
    client.listSecrets({ filters, nextToken, maxResults: 100 }),
  )) {
    for (const { name = "", owningService } of page.secretList) {
      // Reading a leased secret creates a database user, so it has to be named.
      if (owningService !== leaseService) ids.add(name);
    }
    if (ids.size > limit) break;
  }
}

async function skipIfRejected(work: Promise<void>, what: object, log: Logger): Promise<void> {
  try {
    await work;
  } catch (error) {
    const isRejection = error instanceof HoldfastError && !isOutage(error.code);
    if (!(isRejection || error instanceof TooManyRoles)) throw error;
    log.warn({ ...what, reason: error.message }, "Skipped in prefetching");
  }
}
