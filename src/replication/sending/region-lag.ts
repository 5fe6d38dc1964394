// How far another region is behind this one, as its leader knows it.
import { epochMs, type EpochMs } from "../../base/ids.ts";
import type { QueryView } from "../../machine/state-view.ts";
import { owedTerm } from "../../secrets/queries/index-entries.ts";
import { failedReplicas, maxNamedFailures } from "./failed-replicas.ts";

export interface RegionLag {
  /** Secrets that it is to hear of; nobody counts beyond ten thousand. */
  readonly owed: number;
  /** What was done to them since it heard last; one for each that is new to it or not looked at. */
  readonly changes: number;
  /** Secrets whose replica there has failed; at most 10,000 are counted. */
  readonly failed: number;
  /** The first of them. */
  readonly failedSecrets: readonly string[];
  /** Since when it has been behind, failed replicas included; absent when it is not. */
  readonly behindSince: EpochMs | undefined;
}

/** More are not looked at to tell how long the longest has waited. */
const lookedAt = 1_000;
const countedMost = 10_000;

export async function lagOf(
  region: string,
  view: Pick<QueryView, "indexed" | "secret">,
): Promise<RegionLag> {
  const range = { index: "owed", prefix: owedTerm(region), direction: "ascending" } as const;
  const owed = await view.indexed({ ...range, after: undefined, limit: countedMost });
  const failed = await failedReplicas(view, region);
  const pending = owed.slice(0, lookedAt).map(({ name }) => name);
  const behind = [...new Set([...pending, ...failed.slice(0, lookedAt)])].flatMap((name) => {
    const { copies = [], generation = 0 } = view.secret(name)?.placement ?? {};
    const copy = copies.find((each) => each.region === region);
    if (copy === undefined) return [];
    const unheard = generation - (copy.answered?.generation ?? generation);
    return { since: copy.behindSince, further: Math.max(0, unheard - 1) };
  });
  const since = behind.flatMap((each) => each.since ?? []);
  const changes = behind.reduce((sum, { further }) => sum + further, owed.length);
  const behindSince = since.length === 0 ? undefined : epochMs(Math.min(...since));
  const failedSecrets = failed.slice(0, maxNamedFailures);
  return { owed: owed.length, changes, failed: failed.length, failedSecrets, behindSince };
}
