// Warns of each key whose scheduled destruction would take secrets or applications' data with it.
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { RefusedError } from "../../contract/errors/errors.ts";
import { notChecked, warningOf, type Problem } from "../../contract/health/finding.ts";
import { contentsOf } from "../../core/services/all-records.ts";
import type { Evidence } from "../../core/services/extensions.ts";
import {
  findDependents,
  type DependentSecret,
  type KeyDependents,
} from "../../core/services/keys/key-dependents.ts";
import { nameVisibleTo } from "../../core/services/listing/visible-secrets.ts";
import { WorkSlices } from "../../core/services/work-slices.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";

/** The search reads every secret while the index is being built, and the check must not wait. */
const maxSearchMs = 2_000;
const maxNamed = 5;
const maxCounted = 1_000;

export async function warnOfDeletions(evidence: Evidence): Promise<readonly Problem[]> {
  const { deps } = evidence;
  const slices = new WorkSlices(deps.clock, deps.clock.monotonicMs() + maxSearchMs);
  const problems: Problem[] = [];
  for await (const [key] of contentsOf(deps.group.view, recordTables.key)) {
    if (key.deletion === undefined) continue;
    const name = key.aliases[0] ?? key.id;
    const day = new Date(key.deletion.scheduledFor).toISOString().slice(0, 10);
    try {
      const search = { slices, most: maxCounted, isWanted: isKept };
      const dependents = await findDependents(deps, key, search);
      const losses = describeLosses(dependents, nameVisibleTo(evidence));
      if (losses.length === 0) continue;
      problems.push(
        warningOf(
          `${name} will be destroyed on ${day}, and ${losses.join(" and ")} will be unreadable.`,
          `To keep the key, run ${quotedCommand("key restore", name)}.`,
        ),
      );
    } catch (error) {
      if (!(error instanceof RefusedError) || error.refusal.code !== "timed_out") throw error;
      const why = `${name} will be destroyed on ${day}, and the search for its secrets took too long`;
      problems.push(notChecked(why));
    }
  }
  return problems;
}

/** Nobody means to keep a secret that is scheduled for deletion too. */
function isKept({ isDeleted }: DependentSecret): boolean {
  return !isDeleted;
}

function describeLosses(
  { secrets, hasData }: KeyDependents,
  isVisible: (name: string) => boolean,
): readonly string[] {
  const names = secrets.map(({ name }) => name);
  const named = names.filter(isVisible).slice(0, maxNamed);
  const unnamed = names.length - named.length;
  const count = `${secrets.length === maxCounted ? "at least " : ""}${unnamed}`;
  const noun = `${named.length > 0 ? "other " : ""}${unnamed === 1 ? "secret" : "secrets"}`;
  return [
    ...(named.length > 0 ? [named.join(", ")] : []),
    ...(unnamed > 0 ? [`${count} ${noun}`] : []),
    ...(hasData ? ["the data that applications have encrypted with it"] : []),
  ];
}
