// Which changes of an acknowledged step the product has listed as lost. Only a step that was made
// after the link was cut is asked about, so the loss of any other one is a difference.
import assert from "node:assert/strict";
import type { Listing } from "./operator.ts";
import type { Step } from "./workload.ts";

export function listedAsLost(step: Step, at: number, listing: Listing): readonly string[] {
  const { failover, orphans, replacedIdentities } = listing;
  if (failover !== undefined) return listedBySurvivor(step, at, failover);
  for (const [name, value] of Object.entries(step.values ?? {})) {
    const own = orphans.filter((orphan) => orphan.name === name);
    const isRetained = own.length === 0 || own.some(({ secretString }) => secretString === value);
    assert.ok(isRetained || own.some(isDeletion), `${name} has orphans, but none holds ${value}`);
  }
  const orphaned = orphans.map(({ name }) => `secret ${name}`);
  const replaced = step.isRevocation === true ? [] : replacedIdentities;
  return step.changes.filter((change) => [...orphaned, ...replaced].includes(change));
}

/** A batch is lost as a whole, unless it is named as torn. */
function listedBySurvivor(
  { changes }: Step,
  at: number,
  { heardAt = Infinity, announced, tornBatches }: NonNullable<Listing["failover"]>,
): readonly string[] {
  const among = (names: readonly string[]) =>
    changes.filter((change) => names.some((name) => change === `secret ${name}`));
  const torn = tornBatches.find(({ appliedAt }) => appliedAt === at);
  if (torn !== undefined) return among(torn.missingSecrets);
  return at > heardAt || among(announced).length > 0 ? changes : [];
}

/** The settings of a secret that its client purged, with its values, before the failover. */
function isDeletion({ versionId, labels }: Listing["orphans"][number]): boolean {
  return versionId === undefined && labels.length === 0;
}

/** Whether a failback named a secret of the step as one that stays in the other region. */
export function isLeftBehind({ values = {} }: Step, { problems }: Listing): boolean {
  const words = problems.flatMap((problem) => problem.split(/[ (),]/));
  return Object.keys(values).some((name) => words.includes(name));
}
