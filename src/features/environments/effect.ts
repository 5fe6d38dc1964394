// Reports the effect of a batch: what it would change in each environment that it reaches. For
// example, a dry run that writes `shared/HOST` reports that HOST and URL change in `shop/prod/`.
//
// The effect gives three guarantees:
//
// 1. It depends only on values that the caller may read. The one exception is the report that a
//    variable would stop resolving.
// 2. If it quotes part of a value, such as a JSON key or a reference, the read is audited.
// 3. It counts every environment that it leaves out for lack of permission, time or space, so that
//    an incomplete effect does not look like a harmless one.
import { definitionName } from "../../contract/environment-definition.ts";
import type { PlannedSecret } from "../../core/services/extensions.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { LeftoverSearch } from "./leftovers.ts";
import { findAddressMismatches, type AddressMismatch } from "./logins.ts";
import type { Outline } from "./outline.ts";
import { PlannedBatch } from "./planned-batch.ts";
import type { Link } from "./resolution.ts";
import { foldersNamedBy, ownFolder, type Target } from "./snapshot.ts";
import { compareVariables } from "./variable-effects.ts";
import type { ResponseOf } from "../../contract/operations.ts";
import { type Author, recordQuoted } from "./quoted-values.ts";
import { type Outcome, type Unreadable, isBroken, Judgement, listProblems } from "./outcomes.ts";
import type { Comparison } from "./comparison.ts";
import { isShared } from "./needs.ts";
import { without } from "../../base/objects.ts";
import { findAccessEffects } from "./access-effects.ts";
import { areExempt } from "./write-steps.ts";
import { countHiddenSyncs, findReachedSyncs } from "./reached-syncs.ts";
import { findStrandedLogins } from "./stranded-logins.ts";

export type Effect = NonNullable<ResponseOf<"ChangeSecrets">["effect"]>;

export interface EffectOptions {
  /**
   * Each list of folders is an environment without a definition, which only the client knows of.
   */
  readonly lists: readonly (readonly string[])[];
  readonly unreadable?: Unreadable;
  readonly author?: Author;
}

type EnvironmentEffect = NonNullable<Effect["environments"]>[number];
type VariableEffect = NonNullable<EnvironmentEffect["variables"]>[number];

/** These limits are documented in docs/reference/limits.md. */
const limits = { variables: 200, problems: 5, lockOuts: 1_000, bytes: 1024 * 1024 };

export async function computeEffect(
  call: OperationCall,
  planned: ReadonlyMap<string, PlannedSecret>,
  { lists, unreadable = "peek", author = "caller" }: EffectOptions,
): Promise<Effect> {
  const batch = new PlannedBatch(call, planned);
  const reached = await batch.findReached(lists);
  const judgement = new Judgement(batch, reached);
  const steps = [...planned.values()].flatMap((each) => each.steps);
  if (!areExempt(call.deps.group.view, steps)) await judgement.findBreaks(unreadable);

  const search = new LeftoverSearch(call);
  // An environment stays unlisted until it has been checked and its findings fit the response.
  const unlisted = new Set(judgement.outcomes);
  const environments: EnvironmentEffect[] = [];
  const quoted: Link[] = [];
  let bytes = 0;
  let unchecked = judgement.outcomes.filter(({ isLate }) => isLate).length;
  let late = unchecked;
  for (const outcome of judgement.selectDetailed()) {
    const isLate = judgement.isLate();
    late += Number(isLate);
    const comparison = isLate ? undefined : await judgement.compare(outcome);
    if (!comparison && !isBroken(outcome)) {
      if (!isLate) unchecked += 1;
      continue;
    }
    const { target, isProtected } = outcome;
    const changes = comparison && (await describeChanges(batch, target, comparison));
    const problems = describeProblems(outcome);
    const definition = classifyDefinitionChange(batch, target);
    const access = await findAccessEffects(call, planned, { target, definition }, search);
    const findings = { ...changes?.findings, ...problems.findings, ...access };
    bytes += Buffer.byteLength(JSON.stringify(findings));
    if (bytes > limits.bytes) break;
    unlisted.delete(outcome);

    // Deleting a definition ends the environment for AWS clients, even if no variable changes.
    if (!hasAnyFinding(findings) && definition !== "deleted") continue;
    const folders = foldersNamedBy(target);
    environments.push({ folders, definition, isProtected: isProtected || undefined, ...findings });
    quoted.push(...(changes?.quoted ?? []), ...problems.quoted);
  }
  recordQuoted(call, quoted, author);
  const { problems: stranded, folders: users } = await findStrandedLogins(call, planned);
  const hiddenSyncs = await countHiddenSyncs(batch, [...reached.targets, ...reached.hidden]);
  return {
    environments,
    hiddenEnvironments: reached.hidden.length + reached.hiddenLists,
    omittedEnvironments: [...unlisted].filter(({ isHidden }) => !isHidden).length,
    uncheckedEnvironments: unchecked,
    ...(late > 0 && { lateEnvironments: late }),
    ...hiddenSyncs,
    ...countHeirs(environments, judgement.outcomes),
    ...(stranded.length > 0 && {
      strandedLogins: stranded.join(" "),
      strandsProtected: users.length > 0,
    }),
    ...(unreadable === "peek" && countUnlisted([...unlisted].filter(isBroken))),
  };
}

/** A hidden environment is not compared, so it may inherit any loss of a listed one. */
function countHeirs(listed: readonly EnvironmentEffect[], all: readonly Outcome[]): Effect {
  const hasLoss = listed.some(({ variables = [] }) => variables.some(({ loses }) => loses));
  const count = all.filter(({ isHidden, isProtected }) => isHidden && isProtected).length;
  return hasLoss && count > 0 ? { hiddenProtectedHeirs: count } : {};
}

function countUnlisted(breaks: readonly Outcome[]): Effect {
  const hidden = breaks.filter(({ isHidden }) => isHidden);
  return {
    hiddenBreaks: hidden.filter(({ read }) => read.length > 0).length,
    hiddenRunBreaks: hidden.filter(({ read, run }) => read.length === 0 && run.length > 0).length,
    unlistedProtectedBreaks: breaks.filter(({ isProtected }) => isProtected).length,
  };
}

function describeProblems(all: Outcome) {
  const read = all.read.slice(0, limits.problems);
  const run = all.run.slice(0, limits.problems);
  const protection = all.protection.slice(0, limits.problems);
  const shown = listProblems({ read, run, protection });
  return {
    quoted: shown.flatMap(({ quoted }) => quoted),
    findings: {
      problems: read.map(({ message }) => message),
      runProblems: run.map(({ message }) => message),
      protectionProblems: protection.map(({ message, source }) => ({ message, source })),
      omittedProblems: listProblems(all).length - shown.length,
    },
  };
}

/** Returns whether any field is a list with entries, a count above zero, or true. */
function hasAnyFinding(findings: object): boolean {
  return Object.values(findings).some((each) =>
    Array.isArray(each) ? each.length > 0 : Boolean(each),
  );
}

/**
 * In the result, `findings` has fields of the response, and `quoted` has the values of which those
 * fields reveal a part.
 */
async function describeChanges(batch: PlannedBatch, target: Target, comparison: Comparison) {
  const { before, after, lockOuts, newSources, isComplete } = comparison;
  const named = lockOuts.filter(({ isHidden }) => !isHidden);
  const { reports, hidden, unchecked } = compareVariables(before, after);
  // The limit must not hide a hazard, so the harmless variables are the first to be left out.
  const { harmful = [], harmless = [] } = Object.groupBy(reports, ({ effect }) =>
    isHarmful(effect) ? "harmful" : "harmless",
  );
  const kept = new Set([...harmful, ...harmless].slice(0, limits.variables));
  const listed = reports.filter((each) => kept.has(each));
  const moves = findNewlyMovedDatabases(before, after).slice(0, limits.problems);
  const changed = reports.map(({ effect }) => effect);
  // A sync writes nothing once its environment has no definition.
  const isSynced = typeof target === "string" && batch.after.has(target);
  const quotedByVariables = [...listed, ...moves].flatMap((each) => each.quoted);
  return {
    quoted: [...comparison.quoted, ...quotedByVariables],
    findings: {
      variables: listed.map(({ effect }) => effect),
      omittedVariables: hidden + reports.length - listed.length,
      uncheckedValues: unchecked,
      movedDatabases: moves.map(({ sentence }) => sentence),
      syncs: isSynced ? await findReachedSyncs(comparison, changed) : [],
      newSources: newSources.map((source) => ({
        source,
        isShared: isShared(batch.before.call, after.home, source),
      })),
      lockedOut: named.slice(0, limits.lockOuts).map((each) => without(each, "isHidden")),
      omittedLockOuts: Math.max(0, named.length - limits.lockOuts),
      hasUncheckedReaders: !isComplete || named.length < lockOuts.length,
    },
  };
}

function isHarmful({ loses, cut = [], deletedInherited }: VariableEffect): boolean {
  return (loses ?? deletedInherited) !== undefined || cut.some(({ isRotated }) => isRotated);
}

function findNewlyMovedDatabases(before: Outline, after: Outline): readonly AddressMismatch[] {
  const known = new Set(findMovedDatabases(before).map(({ sentence }) => sentence));
  return findMovedDatabases(after).filter(({ sentence }) => !known.has(sentence));
}

/** Finds the variables that use a rotated login's password, but connect to another address. */
function findMovedDatabases(outline: Outline): readonly AddressMismatch[] {
  const { members } = ownFolder(outline.snapshot);
  const rotated = members.filter(({ rotation }) => rotation?.isEnabled);
  return findAddressMismatches(outline, rotated);
}

function classifyDefinitionChange(
  { before, after, secrets }: PlannedBatch,
  target: Target,
): EnvironmentEffect["definition"] {
  if (typeof target !== "string" || !secrets.has(definitionName(target))) return undefined;
  if (!after.has(target)) return "deleted";
  return before.has(target) ? "updated" : "created";
}
