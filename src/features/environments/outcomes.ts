// Finds the outcome of a batch in each environment that it reaches. This is the only judgement of a
// write: effect.ts reports the outcomes, and check-batch.ts rejects a write for them.
//
// A break is a problem that an environment would have after the batch and does not have now, so an
// environment that is already broken can still be changed and repaired. Environments that the
// caller may not see are checked too. Code that reports a break must only count those.
//
// Protected environments are checked first, and the least deeply nested of each kind before the
// others. If time runs out, `shop/previews/42/` is therefore left out rather than `shop/prod/`.
import type { Target } from "./snapshot.ts";
import { inspect, isProblem, type Problem, type Problems } from "./problems.ts";
import { compareStates, type Comparison } from "./comparison.ts";
import { ReaderSearch } from "./lock-outs.ts";
import { maxDetailed } from "./shared/reach.ts";
import { Sources } from "./sources.ts";
import { testForPlainWrite } from "./plain-writes.ts";
import { PlannedBatch, type Reached, State } from "./planned-batch.ts";
import { type ProtectionProblem, ProtectionRules } from "./protection-rules.ts";
import { findDefinition } from "./definitions.ts";

/**
 * Says how to treat an environment whose folders have a secret that the caller may not read. With
 * `peek`, the server decrypts that secret to check it. With `skip`, the environment is not checked.
 */
export type Unreadable = "peek" | "skip";

export interface Outcome extends NewProblems {
  readonly target: Target;
  readonly isHidden: boolean;
  readonly isProtected: boolean;
  /** The environment was left out for lack of time. */
  readonly isLate: boolean;
}

interface NewProblems {
  /** These problems would stop the server from delivering the environment. */
  readonly read: readonly Problem[];
  /** These problems, of other variables, would stop only `holdfast run`. */
  readonly run: readonly Problem[];
  /** These changes count as breaks only because the environment is protected. */
  readonly protection: readonly ProtectionProblem[];
}

const noProblems: NewProblems = { read: [], run: [], protection: [] };

export class Judgement {
  readonly batch: PlannedBatch;
  /** Until `findBreaks` has run, no outcome has a problem. */
  readonly outcomes: Outcome[];
  readonly #readers: ReaderSearch;
  readonly #rules: ProtectionRules;

  constructor(batch: PlannedBatch, { targets, hidden }: Pick<Reached, "targets" | "hidden">) {
    this.batch = batch;
    this.#readers = new ReaderSearch(batch);
    this.#rules = new ProtectionRules(batch, this.#readers);
    this.outcomes = [...targets, ...hidden].map((target, at) => ({
      ...noProblems,
      target,
      isHidden: at >= targets.length,
      isProtected: isProtectedIn(batch.before, target),
      isLate: false,
    }));
  }

  /** This is true if the check of some protected environment is incomplete. */
  get isProtectionUnchecked(): boolean {
    return this.#rules.isIncomplete || this.outcomes.some((it) => it.isProtected && it.isLate);
  }

  /** Returns the outcomes that have a problem. */
  async findBreaks(unreadable: Unreadable = "peek"): Promise<readonly Outcome[]> {
    const { batch, outcomes } = this;
    const depthOf = ({ target }: Outcome) =>
      typeof target === "string" ? target.split("/").length : 0;
    const queue = [...outcomes.entries()]
      .filter(([, { isHidden }]) => unreadable === "peek" || !isHidden)
      .sort(([, one], [, other]) => byProtection(one, other) || depthOf(one) - depthOf(other));
    const onlyResizes = queue.length > maxDetailed ? testForPlainWrite(batch) : undefined;
    const breaks: Outcome[] = [];
    for (const [position, [at, outcome]] of queue.entries()) {
      const { target, isProtected } = outcome;
      if (this.isLate()) {
        outcomes[at] = { ...outcome, isLate: true };
        continue;
      }
      const isFurther = position >= maxDetailed && !isProtected && typeof target === "string";
      if (isFurther && (await onlyResizes?.(target))) continue;
      if (unreadable === "skip" && !(await isReadable(batch, target))) continue;
      const problems = await findNewProblems(batch, target, isProtected ? this.#rules : undefined);
      if (!isBroken(problems) || !(await batch.concerns(target))) continue;
      outcomes[at] = { ...outcome, ...problems };
      breaks.push(outcomes[at]);
    }
    return breaks;
  }

  /** Selects the environments to compare. Broken ones come first, and then protected ones. */
  selectDetailed(): readonly Outcome[] {
    const visible = this.outcomes.filter(({ isHidden, isLate }) => !isHidden && !isLate);
    if (visible.length > maxDetailed) visible.sort(byProtection);
    return [...new Set([...visible.filter(isBroken), ...visible])].slice(0, maxDetailed);
  }

  compare({ target }: Outcome): Promise<Comparison | undefined> {
    return compareStates(this.batch, target, this.#readers);
  }

  isLate(): boolean {
    return this.batch.before.call.deps.clock.monotonicMs() > this.batch.untilMs;
  }
}

function isProtectedIn({ call }: State, target: Target): boolean {
  return (
    typeof target === "string" && findDefinition(call, target)?.definition?.isProtected === true
  );
}

function byProtection(one: Outcome, other: Outcome): number {
  return Number(other.isProtected) - Number(one.isProtected);
}

export function isBroken(problems: NewProblems): boolean {
  return listProblems(problems).length > 0;
}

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
  if (!rules && after.read.size + after.run.size === 0) return noProblems;
  const before = await inspect(batch.before, target, purpose);
  // If only `run` can read the environment now, as with a leased login, only its readers can lose.
  const isOnlyForRun = [...before.read.keys()].some((key) => !before.run.has(key));
  const isLoss = (key: string): boolean => !rules || !isOnlyForRun || after.run.has(key);
  const read = new Map([...subtract(after.read, before.read)].filter(([key]) => isLoss(key)));
  const protection =
    (await rules?.findProblems(target, { before, after, isStopped: read.size > 0 })) ?? [];
  // The environment could not be evaluated before, so its old problems would all look new.
  if (rules && before.graph === undefined) return { ...noProblems, protection };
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
