// Computes the effect of a batch: what it would change in each environment that it reaches. For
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
import { Outline } from "./outline.ts";
import { PlannedBatch } from "./planned-batch.ts";
import { isProblem } from "./problems.ts";
import type { Link } from "./resolution.ts";
import { foldersNamedBy, ownFolder, type Target } from "./snapshot.ts";
import { compareVariables } from "./variable-effects.ts";
import type { ResponseOf } from "../../contract/operations.ts";
import { type Author, recordQuoted } from "./quoted-values.ts";
import { type Break, type Unreadable, findBreaks, isProtectedIn, listProblems } from "./breaks.ts";
import { ReaderEffects } from "./reader-effects.ts";
import { findOpeningShares, findUnusedShares } from "./share-effects.ts";
import { areExempt } from "./write-steps.ts";
import { countHiddenCrossings, findReachedSyncs } from "./reached-syncs.ts";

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

/** These limits are documented in docs/reference/limits.md. */
const limits = { environments: 200, variables: 200, problems: 5, bytes: 1024 * 1024 };

export async function computeEffect(
  call: OperationCall,
  planned: ReadonlyMap<string, PlannedSecret>,
  { lists, unreadable = "peek", author = "caller" }: EffectOptions,
): Promise<Effect> {
  const { clock } = call.deps;
  const batch = new PlannedBatch(call, planned);
  const reached = await batch.findReached(lists);
  const steps = [...planned.values()].flatMap((each) => each.steps);
  const { breaks, unchecked } = areExempt(call.deps.group.view, steps)
    ? { breaks: [], unchecked: [] }
    : await findBreaks(batch, reached, unreadable);

  const readers = new ReaderEffects(batch);
  const search = new LeftoverSearch(call);
  const unlisted = new Map(breaks.map((each) => [each.target, each]));
  const environments: EnvironmentEffect[] = [];
  const quoted: Link[] = [];
  let bytes = 0;
  let unevaluatedCount = 0;
  // An environment counts as omitted until it has been checked and its findings fit the response.
  let omitted = reached.targets.length;
  for (const target of selectTargets(reached.targets, breaks, unchecked)) {
    const broken = unlisted.get(target);
    const isLate = clock.monotonicMs() > batch.untilMs;
    const comparison = isLate ? undefined : await tryToCompare(batch, target, readers);
    if (!comparison && !broken) {
      if (!isLate) unevaluatedCount += 1;
      continue;
    }
    const problems = describeBreak(broken);
    const definition = classifyDefinitionChange(batch, target);
    const shares = await findAffectedShares(call, planned, target, definition);
    const leftovers = definition === "created" ? await search.find(String(target)) : [];
    const findings = { ...comparison?.findings, ...problems.findings, ...shares, leftovers };
    bytes += Buffer.byteLength(JSON.stringify(findings));
    if (bytes > limits.bytes) break;
    omitted -= 1;
    unlisted.delete(target);

    // Deleting a definition ends the environment for AWS clients, even if no variable changes.
    if (!hasAnyFinding(findings) && definition !== "deleted") continue;
    const isProtected = isProtectedIn(batch.before, target) || undefined;
    environments.push({ folders: foldersNamedBy(target), definition, isProtected, ...findings });
    quoted.push(...(comparison?.quoted ?? []), ...problems.quoted);
  }
  recordQuoted(call, quoted, author);
  const crossings = await countHiddenCrossings(batch, [...reached.targets, ...reached.hidden]);
  return {
    environments,
    hiddenEnvironments: reached.hidden.length + reached.hiddenLists,
    omittedEnvironments: omitted,
    uncheckedEnvironments: unchecked.length + unevaluatedCount,
    ...(crossings > 0 && { hiddenSyncCrossings: crossings }),
    ...(unreadable === "peek" && countUnlisted([...unlisted.values()])),
  };
}

async function findAffectedShares(
  call: OperationCall,
  planned: ReadonlyMap<string, PlannedSecret>,
  target: Target,
  change: EnvironmentEffect["definition"],
): Promise<Pick<EnvironmentEffect, "openingShares" | "unusedShares">> {
  if (typeof target !== "string" || change === undefined) return {};
  return change === "created"
    ? { openingShares: await findOpeningShares(call, target) }
    : { unusedShares: await findUnusedShares(call, planned, target) };
}

/** Selects the environments to describe. If there are too many, the broken ones take precedence. */
function selectTargets(
  targets: readonly Target[],
  breaks: readonly Break[],
  unchecked: readonly Target[],
): readonly Target[] {
  const broken = breaks.filter(({ isHidden }) => !isHidden).map(({ target }) => target);
  const selected = new Set([...broken, ...targets]);
  for (const each of unchecked) selected.delete(each);
  return [...selected].slice(0, limits.environments);
}

function countUnlisted(breaks: readonly Break[]): Effect {
  const hidden = breaks.filter(({ isHidden }) => isHidden);
  return {
    hiddenBreaks: hidden.filter(({ read }) => read.length > 0).length,
    hiddenRunBreaks: hidden.filter(({ read, run }) => read.length === 0 && run.length > 0).length,
    unlistedProtectedBreaks: breaks.filter(({ isProtected }) => isProtected).length,
  };
}

function describeBreak(broken: Break | undefined) {
  const all = broken ?? { read: [], run: [], protection: [] };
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

/** Returns undefined if the environment fails as a whole, for example because it is too large. */
function tryToCompare(batch: PlannedBatch, target: Target, readers: ReaderEffects) {
  return compareStates(batch, target, readers).catch((error: unknown) => {
    if (!isProblem(error)) throw error;
    return undefined;
  });
}

/** Returns whether any field is a list with entries, a count above zero, or true. */
function hasAnyFinding(findings: object): boolean {
  return Object.values(findings).some((each) =>
    Array.isArray(each) ? each.length > 0 : Boolean(each),
  );
}

/**
 * Compares one environment before and after the batch. In the result, `findings` has fields of the
 * response, and `quoted` has the values of which those fields reveal a part.
 */
async function compareStates(batch: PlannedBatch, target: Target, readers: ReaderEffects) {
  const before = await Outline.build(batch.before, target);
  const after = await Outline.build(batch.after, target);
  const { reports, hidden, unchecked } = compareVariables(before, after);
  const listed = reports.slice(0, limits.variables);
  const { quoted: quotedBySources, ...findingsOnReaders } = await readers.find(before, after);
  const moves = findNewlyMovedDatabases(before, after).slice(0, limits.problems);
  const changed = reports.map(({ effect }) => effect);
  // A sync writes nothing once its environment has no definition.
  const isSynced = typeof target === "string" && batch.after.has(target);
  const quotedByVariables = [...listed, ...moves].flatMap((each) => each.quoted);
  return {
    quoted: [...quotedBySources, ...quotedByVariables],
    findings: {
      variables: listed.map(({ effect }) => effect),
      omittedVariables: hidden + reports.length - listed.length,
      uncheckedValues: unchecked,
      movedDatabases: moves.map(({ sentence }) => sentence),
      syncs: isSynced ? await findReachedSyncs(batch.before.call, target, changed) : [],
      ...findingsOnReaders,
    },
  };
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
