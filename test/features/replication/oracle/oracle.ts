// The oracle: a script is run with its disasters, and again without them and without the steps that
// the product listed as lost, except where it repeated them. Clients must not be able to tell the
// two runs apart.
import type { StateKind } from "../../../../src/contract/stored-state.ts";
import { from, to } from "../protected-fleet.ts";
import { Run, type Observation } from "./run.ts";
import type { Entry } from "./script.ts";

export interface Verdict {
  /** Those of the first step or observation that differs. */
  readonly differences: readonly string[];
  readonly trace: readonly string[];
  readonly counts: Counts;
  /** The kinds of which a step succeeded in both runs. */
  readonly kinds: readonly StateKind[];
}

interface Counts {
  /** Outcomes and facts that were compared. */
  compared: number;
  /** Steps that the product listed as lost. */
  lost: number;
  /** Facts that differ where the product said that it does not know. */
  unsure: number;
}

export async function judge(script: readonly Entry[]): Promise<Verdict> {
  const regions = script[0]?.kind === "regions" ? script[0].regions : [from, to];
  await using stricken = await Run.open(regions);
  await using calm = await Run.open(regions);
  const { trace, replacements } = stricken;
  const counts = { compared: 0, lost: 0, unsure: 0 };
  try {
    await stricken.play(script);
  } catch (error) {
    return { differences: [String(error)], trace, counts, kinds: [] };
  }
  counts.lost = stricken.lost;
  const isOmitted = (entry: Entry) => replacements.has(entry) && !replacements.get(entry);
  const kept = script.flatMap((entry) => [
    ...(entry.kind === "disaster" || isOmitted(entry) ? [] : [entry]),
    ...(stricken.repeats.get(entry) ?? []).toSorted((one, other) => one.at - other.at),
  ]);
  await calm.play(kept, replacements);
  const [differences = []] = kept
    .map((entry) => differencesAt(entry, [stricken, calm], counts))
    .filter((found) => found.length > 0);
  // Pruning takes a hundred writes, and does not depend on the script.
  await calm
    .checkRoutine({ withPruning: script.length % 16 === 0 })
    .catch((error: unknown) => differences.push(String(error)));
  const kinds = kept.flatMap((entry) =>
    entry.kind === "step" && calm.outcomes.get(entry) === "ok" ? (entry.state ?? []) : [],
  );
  return { differences, trace, counts, kinds };
}

function differencesAt(entry: Entry, runs: readonly [Run, Run], counts: Counts): string[] {
  const time = new Date(entry.at).toISOString().slice(11, 16);
  const [seen, expected] = runs.map((run) => run.observations.get(entry));
  if (seen !== undefined && expected !== undefined) {
    return compareFacts(seen, expected, counts).map((each) => `${time} ${each}`);
  }
  const [outcome, wanted] = runs.map((run) => run.outcomes.get(entry));
  if (outcome === undefined || wanted === undefined) return [];
  counts.compared += 1;
  return outcome === wanted ? [] : [difference(`${time} the step's outcome`, outcome, wanted)];
}

function compareFacts(seen: Observation, expected: Observation, counts: Counts): string[] {
  return [...new Map([...expected.facts, ...seen.facts])].flatMap(([name, { about, isUnsure }]) => {
    if (about.some((subject) => seen.excused.has(subject))) return [];
    const [value, wanted] = [seen, expected].map(({ facts }) => facts.get(name)?.value);
    counts.compared += 1;
    if (value === wanted) return [];
    if (value === undefined || isUnsure !== true) return [difference(name, value, wanted)];
    counts.unsure += 1;
    return [];
  });
}

function difference(name: string, seen = "(no)", expected = "(no)"): string {
  return `${name}: ${seen} with disasters, ${expected} without`;
}
