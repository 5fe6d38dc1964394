// Replicas that a region could not apply, for example while their key is disabled. They leave the
// backlog so that they do not block it, and are counted, listed and retried here instead.
import { epochMs, type EpochMs } from "../../../base/ids.ts";
import type { QueryView } from "../../../core/machine/state-view.ts";
import type { PlacementChange } from "../../../core/secrets/commands/place-secret.ts";
import { isOwed } from "../../../core/secrets/placement.ts";
import { owedTerm } from "../../../core/secrets/queries/index-entries.ts";
import type { SecretRecord } from "../../../core/secrets/secret.ts";
import type { OperationCall } from "../../../core/services/operation-call.ts";
import { placeSecrets } from "../../../core/services/secrets/place-secrets.ts";

/** The maximum number of failed replicas listed by name in a status or an offer. */
export const maxNamedFailures = 100;
const maxCounted = 10_000;
const batchSize = 200;

/** Names of the secrets whose replica in `region` has failed, oldest secret first. */
export async function failedReplicas(
  view: Pick<QueryView, "indexed">,
  region: string,
  limit = maxCounted,
): Promise<readonly string[]> {
  const range = { index: "replica-failed", prefix: owedTerm(region), after: undefined } as const;
  const found = await view.indexed({ ...range, direction: "ascending", limit });
  return found.map(({ name }) => name);
}

/** Returns the region's failed replicas to the backlog, and reports how many there were. */
export async function retryFailedReplicas(
  call: Pick<OperationCall, "deps" | "caller">,
  region: string,
): Promise<number> {
  const names = await failedReplicas(call.deps.group.view, region);
  for (let at = 0; at < names.length; at += batchSize) {
    await placeSecrets(call, names.slice(at, at + batchSize), (secret) =>
      pendingAgain(secret, region),
    );
  }
  return names.length;
}

/** Queues the secret for `region` again. Its failure stays recorded until a delivery succeeds. */
export function pendingAgain(
  { placement, changedAt }: SecretRecord,
  region: string,
): PlacementChange | undefined {
  const sent = placement?.copies.find((copy) => copy.region === region);
  if (placement === undefined || sent === undefined || isOwed(sent, placement)) return undefined;
  const again = { ...sent, answered: undefined, behindSince: sent.behindSince ?? changedAt };
  const copies = placement.copies.map((copy) => (copy === sent ? again : copy));
  return { kind: "placed", placement: { ...placement, copies } };
}

// Another region's replication lag, as this region's leader sees it.

export interface RegionLag {
  /** Secrets pending replication; at most 10,000 are counted. */
  readonly owed: number;
  /** Unreplicated changes. A secret that is new to the region or was not examined counts as one. */
  readonly changes: number;
  /** Secrets whose replica there has failed; at most 10,000 are counted. */
  readonly failed: number;
  /** The names of the first `maxNamedFailures` of those secrets. */
  readonly failedSecrets: readonly string[];
  /** When the region fell behind, counting failed replicas; undefined if it is up to date. */
  readonly behindSince: EpochMs | undefined;
}

/** How many pending secrets, and how many failed ones, are read to find the oldest change. */
const maxExamined = 1_000;

export async function lagOf(
  region: string,
  view: Pick<QueryView, "indexed" | "secret">,
): Promise<RegionLag> {
  const range = { index: "owed", prefix: owedTerm(region), direction: "ascending" } as const;
  const owed = await view.indexed({ ...range, after: undefined, limit: maxCounted });
  const failed = await failedReplicas(view, region);
  const pending = owed.slice(0, maxExamined).map(({ name }) => name);
  const behind = [...new Set([...pending, ...failed.slice(0, maxExamined)])].flatMap((name) => {
    const { copies = [], generation = 0 } = view.secret(name)?.placement ?? {};
    const copy = copies.find((each) => each.region === region);
    if (copy === undefined) return [];
    const missing = generation - (copy.answered?.generation ?? generation);
    return { since: copy.behindSince, further: Math.max(0, missing - 1) };
  });
  const since = behind.flatMap((each) => each.since ?? []);
  const changes = behind.reduce((sum, { further }) => sum + further, owed.length);
  const behindSince = since.length === 0 ? undefined : epochMs(Math.min(...since));
  const failedSecrets = failed.slice(0, maxNamedFailures);
  return { owed: owed.length, changes, failed: failed.length, failedSecrets, behindSince };
}
