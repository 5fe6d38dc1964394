// Replicas that a region could not apply, such as while their key is disabled. They leave the
// backlog so that they do not block it, which is why they are counted, named and retried here.
import { epochMs, type EpochMs } from "../../base/ids.ts";
import type { QueryView } from "../../machine/state-view.ts";
import type { PlacementChange } from "../../secrets/commands/place-secret.ts";
import { isOwed } from "../../secrets/placement.ts";
import { owedTerm } from "../../secrets/queries/index-entries.ts";
import type { SecretRecord } from "../../secrets/secret.ts";
import type { OperationCall } from "../../services/operation-call.ts";
import { placeSecrets } from "../../services/secrets/place-secrets.ts";

/** How many are named in a status and in an offer. */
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

/** Puts them back into the backlog. Returns how many have failed. */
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

/** The secret is sent to `region` again. A failure stays on record until that succeeds. */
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

// How far another region is behind this one, as this region's leader knows it.

export interface RegionLag {
  /** Secrets pending replication; at most 10,000 are counted. */
  readonly owed: number;
  /** Their unreplicated changes; one for each secret that is new there or was not examined. */
  readonly changes: number;
  /** Secrets whose replica there has failed; at most 10,000 are counted. */
  readonly failed: number;
  /** The first of them. */
  readonly failedSecrets: readonly string[];
  /** Since when it has been behind, failed replicas included; absent when it is not. */
  readonly behindSince: EpochMs | undefined;
}

/** How many are examined to find the oldest pending change. */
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
