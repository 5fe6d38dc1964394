// Turns the server's account of what a batch of changes does to one environment into messages,
// called findings. A client prints each after the environment's name, as in "shop/prod/  DB_URL
// changes". No finding needs a decision: effect-hazards.ts has the outcomes that do.
import { someOf } from "../../../base/text.ts";
import type { AffectedEnvironment, AffectedVariable } from "./affected-environments.ts";
import type { EffectRow } from "./effect.ts";

export type Finding = Omit<EffectRow, "label">;

const maxListedNames = 12;

/** The change `moved` has no verb here, because `describeDetails` words it. */
const verbs = [
  { change: "added", singular: "is added", plural: "are added" },
  { change: "removed", singular: "is removed", plural: "are removed" },
  { change: "changed", singular: "changes", plural: "change" },
  { change: "may_change", singular: "may change", plural: "may change" },
];

/**
 * Describes the sources that the environment's readers need after the batch and did not need
 * before. A source is a folder or a secret outside the environment from which it takes values.
 */
export function* describeNewSources(environment: AffectedEnvironment): Generator<Finding> {
  const { newSources, lockedOut, hasUncheckedReaders, definition, isPreview } = environment;
  const which = isPreview ? "it" : environment.home;
  for (const { source, isShared } of newSources) {
    const text = `nobody will be able to start ${which} unless they can also read ${source}`;
    if (isShared) {
      if (!hasUncheckedReaders) continue;
      // A share opens the source only to principals who have a grant on the environment's folder.
      // It does not help a reader whose access comes from a policy. For a preview such as
      // `shop/previews/42/`, the grant must cover all of `shop/previews/`.
      const others = isPreview ? "through a policy or to only one preview" : "through a policy";
      yield {
        kind: "change",
        text: `now needs ${source}, which is already shared; check that people who have access ${others} can read it too`,
      };
    } else if (!hasUncheckedReaders) {
      // Even if every present reader has the source, a reader who is added later will need it too.
      const isReported = lockedOut.some((each) => each.source === source);
      if (definition !== "created" && !isReported) yield { kind: "warning", text };
    }
  }
}

/**
 * Describes how the environment's variables change. Variables with the same simple change are
 * listed together, as in "HOST and URL change". A variable with further details gets its own
 * finding.
 */
export function* describeChanges(environment: AffectedEnvironment): Generator<Finding> {
  const { variables, definition, omittedVariables = 0, uncheckedValues = 0 } = environment;
  if (definition === "deleted") yield { kind: "change", text: "is no longer an environment" };
  const simple = variables.filter((each) => !hasDetails(each));
  for (const { change, singular, plural } of verbs) {
    const names = simple.filter((each) => each.change === change).map(({ name }) => name);
    if (names.length === 0) continue;
    yield { kind: "change", text: `${formatList(names)} ${names.length > 1 ? plural : singular}` };
  }
  yield* variables.filter(hasDetails).map(describeVariable);
  if (omittedVariables > 0) {
    yield { kind: "change", text: `${formatCount(omittedVariables, "more variable")} may change` };
  }
  if (uncheckedValues > 0) {
    const values = formatCount(uncheckedValues, "value");
    yield { kind: "change", text: `not checked: ${values} that you cannot read in full` };
  }
}

export function* describeSyncs({ syncs }: AffectedEnvironment): Generator<Finding> {
  for (const { name, destination, isStopped, deleted, problem, exposed } of syncs) {
    // A hazard already says what becomes of this sync.
    if (problem !== undefined || exposed.length > 0) continue;
    const deletions = deleted.length > 0 ? `, and deletes ${formatList(deleted)} there` : "";
    const text = isStopped
      ? `the sync ${name} has stopped, so ${destination} gets this change only once it goes on`
      : `the sync ${name} copies this change to ${destination}${deletions}`;
    yield { kind: "change", text };
  }
}

function describeVariable(variable: AffectedVariable): Finding {
  const { name, change, staysWith } = variable;
  const verb = verbs.find((each) => each.change === change);
  const details = describeDetails(variable);
  const clauses = verb === undefined ? details : [verb.singular, ...details];
  return {
    kind: staysWith.length > 0 ? "warning" : "change",
    text: `${name} ${clauses.join(", and ")}`,
  };
}

/**
 * Returns whether there is more to say about a variable than that it is added, removed or changed.
 */
export function hasDetails(variable: AffectedVariable): boolean {
  return describeDetails(variable).length > 0;
}

function describeDetails(variable: AffectedVariable): string[] {
  const { change, cut, deletedInherited, staysWith } = variable;
  const details: string[] = [];
  if (change === "moved") {
    // The server omits the name of a secret that the caller may not see.
    const { originBefore = "another secret", originAfter = "another secret" } = variable;
    details.push(`comes from ${originAfter} instead of ${originBefore}`);
  }
  if (cut.length > 0) {
    const names = cut.map(({ name, isRotated }) => (isRotated ? `the rotated ${name}` : name));
    details.push(`no longer follows ${formatList(names)}`);
  }
  if (deletedInherited !== undefined) {
    details.push(`stays, although ${deletedInherited}, which it overrides, is deleted`);
  }
  if (staysWith.length > 0) {
    details.push(
      `still uses ${formatList(staysWith)} and ignores this environment's override; to use the override, write the reference as {{holdfast:./NAME}}`,
    );
  }
  return details;
}

export function describeProtection(folder: string): string {
  return `${folder} gets protection: the server rejects a write that would remove or break a variable.`;
}

export function formatCount(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}

/** Joins names as "A, B and C". A long list is cut short, and ends as in "and 3 more". */
export function formatList(names: readonly string[]): string {
  if (names.length < 2 || names.length > maxListedNames) return someOf(names, maxListedNames);
  const allButLast = names.slice(0, -1).join(", ");
  return [allButLast, names.at(-1)].join(" and ");
}
