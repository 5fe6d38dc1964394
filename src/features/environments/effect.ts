// Computes the effect of a batch: what it would change in each environment that it reaches. For
// example, a dry run that writes `shared/HOST` reports that HOST and URL change in `shop/prod/`.
//
// The effect gives three guarantees:
//
// 1. It depends only on values that the caller may read. The one exception is the report that a
//    variable would stop resolving.
// 2. If it quotes part of a value, such as a JSON key or a reference, the read is audited. This
//    does not cover the broken references of an environment that is too large to compare.
// 3. It counts every environment that it leaves out for lack of permission, time or space, so that
//    an incomplete effect does not look like a harmless one.
import { unmintedArn } from "../../base/arn.ts";
import { definitionName } from "../../contract/environment-definition.ts";
import type { PlannedSecret } from "../../core/services/extensions.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { findNewProblems } from "./check-batch.ts";
import { LockOuts } from "./lock-outs.ts";
import { findAddressMismatches, type AddressMismatch } from "./logins.ts";
import { Outline } from "./outline.ts";
import { PlannedBatch } from "./planned-batch.ts";
import { isProblem } from "./problems.ts";
import type { Link } from "./resolution.ts";
import { foldersNamedBy, ownFolder, type Target } from "./snapshot.ts";
import { compareVariables } from "./variable-effects.ts";
import type { ResponseOf } from "../../contract/operations.ts";

export type Effect = NonNullable<ResponseOf<"ChangeSecrets">["effect"]>;

export interface EffectOptions {
  /**
   * Each list of folders is an environment without a definition, which only the client knows of.
   */
  readonly lists: readonly (readonly string[])[];
  /**
   * Says how the search for variables that would stop resolving treats values that the caller may
   * not read. With `peek`, the default, the search decrypts those values too. With `skip`, it
   * leaves out each environment whose folders hold such a value.
   */
  readonly unreadable?: "peek" | "skip";
  /** Says who wrote the batch's values. Pass "proposer" if the caller only reviews them. */
  readonly author?: "caller" | "proposer";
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
  // Stop after half of the remaining time, so that the response arrives before the deadline.
  const untilMs = (clock.monotonicMs() + call.caller.deadlineMs) / 2;
  const batch = new PlannedBatch(call, planned);
  const { targets, hidden } = await batch.findReached(lists);
  const lockOuts = new LockOuts(batch);
  const environments: EnvironmentEffect[] = [];
  const quoted: Link[] = [];
  let bytes = 0;
  // An environment counts as omitted until it has been checked and its findings fit the response.
  let omitted = targets.length;
  for (const target of targets.slice(0, limits.environments)) {
    if (clock.monotonicMs() > untilMs) break;
    const problems = await findNewProblems(batch, target, unreadable);
    const comparison = await compareStates(batch, target, lockOuts).catch((error: unknown) => {
      if (!isProblem(error)) throw error;
    });
    if (!comparison && problems.size === 0) continue;
    const findings = {
      ...comparison?.findings,
      problems: [...problems.values()].slice(0, limits.problems),
      omittedProblems: Math.max(0, problems.size - limits.problems),
    };
    bytes += Buffer.byteLength(JSON.stringify(findings));
    if (bytes > limits.bytes) break;
    omitted -= 1;

    const definition = classifyDefinitionChange(batch, target);
    // Deleting a definition ends the environment for AWS clients, even if no variable changes.
    if (!hasAnyFinding(findings) && definition !== "deleted") continue;
    environments.push({ folders: foldersNamedBy(target), definition, ...findings });
    if (!comparison) continue;
    const brokenVariables = [...problems.keys()].slice(0, limits.problems);
    const quotedByProblems = brokenVariables.flatMap((name) => comparison.after.referrersOf(name));
    quoted.push(...comparison.quoted, ...quotedByProblems);
  }
  recordReads(call, quoted, author);
  return { environments, hiddenEnvironments: hidden, omittedEnvironments: omitted };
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
async function compareStates(batch: PlannedBatch, target: Target, lockOuts: LockOuts) {
  const before = await Outline.build(batch.before, target);
  const after = await Outline.build(batch.after, target);
  const { reports, hidden, unchecked } = compareVariables(before, after);
  const listed = reports.slice(0, limits.variables);
  const { quoted: quotedBySources, ...findingsOnReaders } = await lockOuts.find(before, after);
  const moves = findNewlyMovedDatabases(before, after).slice(0, limits.problems);
  const quotedByVariables = [...listed, ...moves].flatMap((each) => each.quoted);
  return {
    after,
    quoted: [...quotedBySources, ...quotedByVariables],
    findings: {
      variables: listed.map(({ effect }) => effect),
      omittedVariables: hidden + reports.length - listed.length,
      uncheckedValues: unchecked,
      movedDatabases: moves.map(({ sentence }) => sentence),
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

/**
 * Reports the quoted values to the call pipeline, which audits them before it responds. A new value
 * that the caller has sent in this batch is left out, because the caller already knows it.
 */
function recordReads(
  { deps, caller: { subject } }: OperationCall,
  quoted: readonly Link[],
  author: EffectOptions["author"],
): void {
  // Each `Link` stands for one quoted secret or JSON key, and `isOpen` says that it was decrypted.
  // If its version is unknown, the read is reported with an empty version ID.
  const reads = quoted.flatMap(({ name, versionId = "", isOpen }) => {
    const stored = deps.group.view.secret(name);
    if (!isOpen) return [];
    const isCallersOwn = author === "caller" && !stored?.versions.has(versionId);
    if (isCallersOwn) return [];
    return { arn: stored?.arn ?? unmintedArn(deps.identity, name), versionId };
  });
  if (subject === undefined || reads.length === 0) return;
  const all = [...(subject.reads ?? []), ...reads];
  const distinct = new Map(all.map((each) => [`${each.arn} ${each.versionId}`, each]));
  subject.reads = [...distinct.values()];
}
