// Finds the environments that a batch would stop. Every check of a write uses this one judgement.
//
// A break is a problem that an environment would have after the batch and does not have now, so an
// environment that is already broken can still be changed and repaired. Environments that the
// caller may not see are checked too. Code that reports a break must only count those.
//
// Protected environments are checked first, and the least deeply nested of each kind before the
// others. If time runs out, `shop/previews/42/` is therefore left out rather than `shop/prod/`.
import type { Target } from "./snapshot.ts";
import { inspect, isProblem, type Problem, type Problems } from "./problems.ts";
import { Sources, findVersionId } from "./sources.ts";
import { PlannedBatch, type Reached, State } from "./planned-batch.ts";
import { type ProtectionProblem, ProtectionRules } from "./protection-rules.ts";
import { findDefinition } from "./definitions.ts";

/**
 * Says how to treat an environment whose folders have a secret that the caller may not read. With
 * `peek`, the server decrypts that secret to check it. With `skip`, the environment is not checked.
 */
export type Unreadable = "peek" | "skip";

export interface Break {
  readonly target: Target;
  readonly isHidden: boolean;
  readonly isProtected: boolean;
  /** These problems would stop the server from delivering the environment. */
  readonly read: readonly Problem[];
  /** These problems, of other variables, would stop only `holdfast run`. */
  readonly run: readonly Problem[];
  /** These changes count as breaks only because the environment is protected. */
  readonly protection: readonly ProtectionProblem[];
}

export interface Breaks {
  readonly breaks: readonly Break[];
  /** Lists the environments that were left out, for lack of time or at `maxForPlainText`. */
  readonly unchecked: readonly Target[];
  /** Counts those of `unchecked` that were left out for lack of time. */
  readonly lateCount: number;
  /** This is true if the check of some protected environment is incomplete. */
  readonly isProtectionUnchecked: boolean;
}

/**
 * Most writes replace one plain text with another of about the same length, as a new API key does.
 * That changes no name, key or reference, so it can break only an environment that has almost
 * reached a size limit. Such a write is checked against this many environments, and against all
 * protected ones.
 */
const maxForPlainText = 200;
const maxPlainTextGrowth = 100;

export function isProtectedIn({ call }: State, target: Target): boolean {
  return (
    typeof target === "string" && findDefinition(call, target)?.definition?.isProtected === true
  );
}

export async function findBreaks(
  batch: PlannedBatch,
  { targets, hidden }: Pick<Reached, "targets" | "hidden">,
  unreadable: Unreadable = "peek",
): Promise<Breaks> {
  const { deps } = batch.before.call;
  const rules = new ProtectionRules(batch);
  const hiddenTargets = new Set<Target>(unreadable === "peek" ? hidden : []);
  const all = [...targets, ...hiddenTargets].map((target) => ({
    target,
    isHidden: hiddenTargets.has(target),
    isProtected: isProtectedIn(batch.before, target),
    depth: typeof target === "string" ? target.split("/").length : 0,
  }));
  all.sort(
    (one, other) => Number(other.isProtected) - Number(one.isProtected) || one.depth - other.depth,
  );

  const breaks: Break[] = [];
  const unchecked: Target[] = [];
  let lateCount = 0;
  const isLimited = all.length > maxForPlainText && replacesOnlyPlainText(batch);
  for (const [position, { target, isHidden, isProtected }] of all.entries()) {
    const isBeyondLimit = isLimited && !isProtected && position >= maxForPlainText;
    if (isBeyondLimit || deps.clock.monotonicMs() > batch.untilMs) {
      unchecked.push(target);
      if (!isBeyondLimit) lateCount += 1;
    } else if (unreadable === "peek" || (await isReadable(batch, target))) {
      const problems = await findNewProblems(batch, target, isProtected ? rules : undefined);
      if (listProblems(problems).length > 0) {
        breaks.push({ target, isHidden, isProtected, ...problems });
      }
    }
  }
  const isProtectionUnchecked =
    rules.isIncomplete || unchecked.some((each) => isProtectedIn(batch.before, each));
  return { breaks, unchecked, lateCount, isProtectionUnchecked };
}

/** Only values that the caller may read count, because the result shows in the response. */
function replacesOnlyPlainText({ before, after, secrets }: PlannedBatch): boolean {
  const measurePlainText = ({ call, cache }: State, name: string): number | undefined => {
    const secret = call.deps.group.view.secret(name);
    const versionId = secret && findVersionId(secret);
    const sources = new Sources(call, cache);
    if (secret === undefined || versionId === undefined || !sources.mayRead(secret)) {
      return undefined;
    }
    const { value } = sources.open(secret, versionId);
    const isPlain = typeof value === "string" && !value.includes("{") && !value.includes("\0");
    return isPlain ? value.length : undefined;
  };
  try {
    return [...secrets].every(([name, { steps }]) => {
      if (steps.some(({ kind }) => kind === "update_version_stage")) return false;
      const oldLength = measurePlainText(before, name);
      if (oldLength === undefined) return false;
      return (measurePlainText(after, name) ?? Infinity) <= oldLength + maxPlainTextGrowth;
    });
  } catch (error) {
    if (isProblem(error)) return false;
    throw error;
  }
}

type NewProblems = Pick<Break, "read" | "run" | "protection">;

export function listProblems({ read, run, protection }: NewProblems): readonly Problem[] {
  return [...read, ...run, ...protection];
}

/** `rules` is present if the environment is protected. */
async function findNewProblems(
  batch: PlannedBatch,
  target: Target,
  rules: ProtectionRules | undefined,
): Promise<NewProblems> {
  const purpose = rules ? "protection" : "plan";
  const after = await inspect(batch.after, target, purpose);
  if (!rules && after.read.size + after.run.size === 0) {
    return { read: [], run: [], protection: [] };
  }
  const before = await inspect(batch.before, target, purpose);
  // If only `run` can read the environment now, as with a leased login, only its readers can lose.
  const isOnlyForRun = [...before.read.keys()].some((key) => !before.run.has(key));
  const isLoss = (key: string): boolean => !rules || !isOnlyForRun || after.run.has(key);
  const read = new Map([...subtract(after.read, before.read)].filter(([key]) => isLoss(key)));
  const protection =
    (await rules?.findProblems(target, { before, after, isStopped: read.size > 0 })) ?? [];
  // The environment could not be evaluated before, so its old problems would all look new.
  if (rules && before.graph === undefined) return { read: [], run: [], protection };
  const newForRun = subtract(after.run, before.run);
  const run = subtract(newForRun, read);
  return { read: [...read.values()], run: [...run.values()], protection };
}

function subtract(all: Problems, known: Problems): Problems {
  return new Map([...all].filter(([key]) => !known.has(key)));
}

/** Returns whether the caller may read every secret of the environment, now and after the batch. */
async function isReadable({ before, after }: PlannedBatch, target: Target): Promise<boolean> {
  try {
    for (const state of [before, after].filter((each) => each.has(target))) {
      const { folders } = await state.snapshot(target);
      const sources = new Sources(state.call, state.cache);
      if (!folders.every(({ members }) => members.every((each) => sources.mayRead(each)))) {
        return false;
      }
    }
    return true;
  } catch (error) {
    if (isProblem(error)) return false;
    throw error;
  }
}
