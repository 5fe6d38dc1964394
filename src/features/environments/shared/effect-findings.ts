// Turns the server's account of what a batch of changes does to one environment into messages,
// called findings. Two kinds of finding need the user's consent. A "break" means that the
// environment would no longer resolve. A "lock-out" means that a principal who can read the
// environment now would, or might, be denied afterwards.
//
// A client prints each finding after the environment's name, as in "shop/prod/  DB_URL changes".
//
// The server shortens long lists, but that never hides the need for consent. If it omits three
// locked-out readers, the finding "3 more readers may be locked out" is itself a lock-out.
import { someOf } from "../../../base/text.ts";
import { quotedCommand } from "../../../contract/commands/remedy.ts";
import type { ReachedSync } from "../../../generated/public-contract.ts";
import type {
  AffectedEnvironment,
  AffectedVariable,
  LockedOutReader,
} from "./affected-environments.ts";
import type { EffectRow } from "./effect.ts";
import { isServiceTokenUser } from "../../../base/service-token-names.ts";
import { shareHolder } from "../../../base/share-holders.ts";

export type Finding = Omit<EffectRow, "label">;

const maxListedNames = 12;

/** The change `moved` has no verb here, because `describeDetails` words it. */
const verbs = [
  { change: "added", singular: "is added", plural: "are added" },
  { change: "removed", singular: "is removed", plural: "are removed" },
  { change: "changed", singular: "changes", plural: "change" },
  { change: "may_change", singular: "may change", plural: "may change" },
];

export function* describeBreaks(environment: AffectedEnvironment): Generator<Finding> {
  const { problems, runProblems, protectionProblems, omittedProblems = 0 } = environment;
  for (const each of problems) yield { kind: "break", text: `would no longer resolve: ${each}` };
  for (const each of runProblems) {
    yield { kind: "break", text: `would no longer start with ${quotedCommand("run")}: ${each}` };
  }
  for (const { message } of protectionProblems) {
    yield { kind: "break", text: `is protected, and ${message}` };
  }
  if (omittedProblems > 0) {
    yield { kind: "break", text: `has ${formatCount(omittedProblems, "more problem")}` };
  }
}

/** Yields one finding for each secret or folder that some readers lack, and names those readers. */
export function* describeLockOuts(environment: AffectedEnvironment): Generator<Finding> {
  const { lockedOut, omittedLockOuts = 0, uncheckedValues } = environment;
  for (const [needed, readers] of groupByNeed(lockedOut)) {
    const [first] = readers;
    const isPlural = readers.length > 1;
    const who = formatList(readers.map(({ principal, shownName }) => shownName ?? principal));
    const verb = uncheckedValues ? "may" : "will";
    // A service token cannot be given a second grant, so only a share lets it in.
    const hasToken = readers.some(({ principal }) => isServiceTokenUser(principal));
    const named = isPlural ? "WHO" : first.principal;
    const holder = hasToken ? shareHolder(environment.shareFolder) : named;
    const grant = quotedCommand("access grant", holder, "read", first.source);
    const text = `${who} ${verb} be locked out unless they can also read ${needed}. If they should see it, run ${grant}`;
    yield { kind: "lock-out", text };
  }
  if (omittedLockOuts > 0) {
    const text = `${formatCount(omittedLockOuts, "more reader")} may be locked out`;
    yield { kind: "lock-out", text };
  }
}

type ReaderGroup = [LockedOutReader, ...LockedOutReader[]];

function groupByNeed(readers: readonly LockedOutReader[]): Map<string, ReaderGroup> {
  const groups = new Map<string, ReaderGroup>();
  for (const reader of readers) {
    // The server names the missing secret only if the caller may describe it.
    const needed = reader.secret ?? reader.source;
    const group = groups.get(needed);
    if (group === undefined) groups.set(needed, [reader]);
    else group.push(reader);
  }
  return groups;
}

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
    } else if (hasUncheckedReaders) {
      // Any reader that the server did not check could lack the source, so the user must consent.
      yield { kind: "lock-out", text };
    } else {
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
  for (const text of environment.movedDatabases) yield { kind: "warning", text };
  if (omittedVariables > 0) {
    yield { kind: "change", text: `${formatCount(omittedVariables, "more variable")} may change` };
  }
  if (uncheckedValues > 0) {
    const values = formatCount(uncheckedValues, "value");
    yield { kind: "change", text: `not checked: ${values} that you cannot read in full` };
  }
}

export function* describeSyncs({ syncs }: AffectedEnvironment): Generator<Finding> {
  for (const sync of syncs) {
    const { name, destination, isStopped, deleted } = sync;
    const deletions = deleted.length > 0 ? `, and deletes ${formatList(deleted)} there` : "";
    const text = isStopped
      ? `the sync ${name} has stopped, so ${destination} does not get this change yet`
      : `the sync ${name} copies this change to ${destination}${deletions}`;
    yield { kind: "change", text };
    for (const each of describeCrossings(sync)) yield { kind: "warning", text: each };
  }
}

function* describeCrossings({ name, exposed, dropped }: ReachedSync): Generator<string> {
  if (exposed.length > 0) {
    yield `the sync ${name} will copy ${formatList(exposed)}, although it leaves out a variable that this change removes`;
  }
  if (dropped.length > 0) {
    yield `the sync ${name} will not copy ${formatList(dropped)}, because it selects variables by name`;
  }
}

function describeVariable(variable: AffectedVariable): Finding {
  const { name, change, cut, staysWith } = variable;
  const verb = verbs.find((each) => each.change === change);
  const details = describeDetails(variable);
  const clauses = verb === undefined ? details : [verb.singular, ...details];
  // The user is warned if the variable ignores an override, or if it stops referring to a rotated
  // secret and so will miss the next password.
  const isHarmful = staysWith.length > 0 || cut.some(({ isRotated }) => isRotated);
  return { kind: isHarmful ? "warning" : "change", text: `${name} ${clauses.join(", and ")}` };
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

export function formatCount(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}

/** Joins names as "A, B and C". A long list is cut short, and ends as in "and 3 more". */
export function formatList(names: readonly string[]): string {
  if (names.length < 2 || names.length > maxListedNames) return someOf(names, maxListedNames);
  const allButLast = names.slice(0, -1).join(", ");
  return [allButLast, names.at(-1)].join(" and ");
}
