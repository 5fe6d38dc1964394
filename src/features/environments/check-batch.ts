// Rejects a batch that would stop an environment, for example by deleting `shared/HOST` while
// `shop/prod/URL` refers to it. An error names the environments that the caller may see, and counts
// the others.
import { maxNamedProblems, type Problem } from "./problems.ts";
import { type Outcome, type Unreadable, Judgement, listProblems } from "./outcomes.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { PlannedBatch, type Reached } from "./planned-batch.ts";
import type { PlannedSecret } from "../../core/services/extensions.ts";
import type { ProtectionOutcome } from "../../core/consensus/raft-group.ts";
import { foldersNamedBy } from "./snapshot.ts";
import { formatCount } from "./shared/effect-findings.ts";
import { maySeeDefinition } from "./definitions.ts";
import { recordQuoted } from "./quoted-values.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import { unlessEmpty } from "../../base/unless-empty.ts";
import type { Comparison } from "./comparison.ts";
import { keepsNeeds } from "./plain-writes.ts";
import { nameReaders } from "./lock-outs.ts";
import { isShared } from "./needs.ts";
import { hiddenLoss } from "./shared/effect-hazards.ts";
import type { PlannedWrite } from "./write-steps.ts";

type Planned = ReadonlyMap<string, PlannedSecret>;

/** Checking one takes about a millisecond, and other writes wait. See docs/reference/limits.md. */
const maxProtectedReached = 1_000;

/**
 * Throws `environments_broken` if an environment would no longer resolve on the server, or
 * `environment_protected` if it is protected and the request does not override that. Each entry
 * of `folderLists`, such as `["shared/", "shop/prod/"]`, counts as an environment too. Returns the
 * number of environments that were not checked.
 */
export async function checkBatch(
  call: OperationCall,
  planned: Planned,
  folderLists: readonly (readonly string[])[],
  unreadable: Unreadable = "peek",
): Promise<number> {
  const batch = new PlannedBatch(call, planned);
  const reached = await batch.findReached(folderLists);
  const judgement = new Judgement(batch, reached);
  const breaks = await judgement.findBreaks(unreadable);
  const unresolved = breaks.filter(({ read }) => read.length > 0);
  // The author of a proposal cannot override protection, and so gets the ordinary error.
  const stopped = unresolved.filter(({ isProtected }) => isProtected && unreadable === "peek");
  if (call.deps.writeOptions?.overrideProtection !== true) rejectProtected(call, stopped, 0);
  throwIfBroken(
    call,
    unresolved.filter((each) => !stopped.includes(each)),
    ({ read }) => read,
  );
  return judgement.outcomes.filter(({ isLate }) => isLate).length + reached.hiddenLists;
}

/**
 * Checks a write against the protected environments `folders`, and against all others if the
 * request has `rejectBreaks`. Throws `environment_protected` and `environments_broken`. Returns
 * what the write's audit record must say, if anything.
 */
export async function checkPlannedWrite(
  call: OperationCall,
  { secrets, keyWrites }: PlannedWrite,
  folders: readonly string[],
): Promise<ProtectionOutcome | undefined> {
  const {
    overrideProtection,
    rejectBreaks: checksAll,
    plainEnvironments = [],
  } = call.deps.writeOptions ?? {};
  if (folders.length === 0 && !checksAll) return undefined;
  if (folders.length > maxProtectedReached) {
    const overriddenEnvironments = folders.slice(0, maxProtectedReached);
    if (overrideProtection) return { overriddenEnvironments, isProtectionUnchecked: true };
    const problem = `This write reaches ${folders.length} protected environments, and the server checks at most ${maxProtectedReached}.`;
    throw refuseCall("environment_protected", { problems: [problem] });
  }
  const batch = new PlannedBatch(call, secrets, keyWrites);
  const lists = plainEnvironments.map((each) => each.folders ?? []);
  const others = checksAll ? await batch.findReached(lists) : undefined;
  const judgement = new Judgement(batch, joinReached(call, folders, others));
  const breaks = await judgement.findBreaks();
  const stopped = breaks.filter(({ isProtected }) => isProtected);
  const late = judgement.outcomes.filter(({ isLate, isProtected }) => isLate && isProtected);
  if (!overrideProtection) rejectProtected(call, stopped, late.length);
  if (checksAll) await rejectUnprotected(call, judgement, breaks);
  const { isProtectionUnchecked } = judgement;
  if (stopped.length === 0 && !isProtectionUnchecked) return undefined;
  return {
    overriddenEnvironments: unlessEmpty([...stopped, ...late].map(({ target }) => String(target))),
    isProtectionUnchecked: isProtectionUnchecked || undefined,
  };
}

/**
 * Throws `environments_broken` if a write that is exempt from protection, such as a change of tags,
 * would lock a reader out of one of the protected environments `folders`. Our clients then ask, and
 * repeat the write without `rejectBreaks`.
 */
export async function checkExemptWrite(
  call: OperationCall,
  { secrets, keyWrites }: PlannedWrite,
  folders: readonly string[],
): Promise<undefined> {
  const batch = new PlannedBatch(call, secrets, keyWrites);
  const judgement = new Judgement(batch, joinReached(call, folders.slice(0, maxProtectedReached)));
  const breaks = await judgement.findBreaks();
  const lockOutsOf = ({ protection }: Outcome) => protection.filter(({ isLockOut }) => isLockOut);
  throwIfBroken(call, breaks, lockOutsOf, { isLockOut: true });
  if (judgement.isProtectionUnchecked) {
    const problem = "The readers of a protected environment cannot be checked now.";
    throw refuseCall("environments_broken", { problems: [problem], count: 0 });
  }
}

/** Only `folders` has the environments that a write reaches through a leased login's superuser. */
function joinReached(
  call: OperationCall,
  folders: readonly string[],
  others?: Reached,
): Pick<Reached, "targets" | "hidden"> {
  const targets = new Set(others?.targets);
  const hidden = new Set(others?.hidden);
  for (const each of folders) (maySeeDefinition(call, each) ? targets : hidden).add(each);
  return { targets: [...targets], hidden: [...hidden] };
}

/** Rejects the breaks and the lock-outs that the effect of a dry run would have reported. */
async function rejectUnprotected(
  call: OperationCall,
  judgement: Judgement,
  breaks: readonly Outcome[],
): Promise<void> {
  const isUnprotected = ({ isProtected }: Outcome): boolean => !isProtected;
  throwIfBroken(call, breaks.filter(isUnprotected), listProblems);
  const lateCount = judgement.outcomes.filter(({ isLate }) => isLate).length;
  if (lateCount > 0) {
    const problem = `${formatCount(lateCount, "environment")} could not be checked before the deadline.`;
    throw refuseCall("environments_broken", { problems: [problem], count: 0 });
  }
  if (keepsNeeds(judgement.batch)) return;
  for (const outcome of judgement.selectDetailed().filter(isUnprotected)) {
    const comparison = judgement.isLate() ? undefined : await judgement.compare(outcome);
    const problems = comparison ? describeLockOuts(call, comparison) : [];
    throwIfBroken(call, [outcome], () => problems, { isLockOut: true });
  }
}

/** Of a reader whom the caller may not see, an effect tells only if a new source is not shared. */
function describeLockOuts(call: OperationCall, comparison: Comparison): readonly Problem[] {
  const { lockOuts, newSources, after, quoted } = comparison;
  const known = lockOuts.filter(
    ({ isHidden, source }) =>
      !isHidden || (newSources.includes(source) && !isShared(call, after.home, source)),
  );
  return Array.from(
    Map.groupBy(known, ({ source }) => source),
    ([source, readers]) => {
      const named = readers.filter(({ isHidden }) => !isHidden);
      return { message: `${nameReaders(named)} could not read ${source}`, quoted };
    },
  );
}

function throwIfBroken(
  call: OperationCall,
  all: readonly Outcome[],
  select: (broken: Outcome) => readonly Problem[],
  facts: { readonly isLockOut?: true } = {},
): void {
  const breaks = all.filter((each) => select(each).length > 0);
  if (breaks.length === 0) return;
  const problems = nameProblems(call, breaks, select).flatMap(({ where, messages }) =>
    messages.map((each) => `In ${where}: ${each}.`),
  );
  const hidden = breaks.filter(({ isHidden }) => isHidden).length;
  if (hidden > 0) {
    problems.push(`${formatCount(hidden, "environment")} that you may not see would stop working.`);
  }
  throw refuseCall("environments_broken", { ...facts, problems, count: breaks.length });
}

function rejectProtected(
  call: OperationCall,
  stopped: readonly Outcome[],
  uncheckedCount: number,
): void {
  const named = nameProblems(call, stopped, listProblems);
  const problems = named.map(
    ({ where, messages, isCertain }) =>
      `${where} is protected, and this ${isCertain ? "would" : "could"} stop it: ${messages.join("; ")}.`,
  );
  const hidden = stopped.filter(({ isHidden }) => isHidden);
  const hiddenStopping = hidden.filter(({ read, run }) => read.length + run.length > 0).length;
  const count = (amount: number, predicate: string): void => {
    if (amount > 0) problems.push(`${formatCount(amount, "protected environment")} ${predicate}.`);
  };
  count(stopped.length - hidden.length - named.length, "besides these would stop working");
  count(hiddenStopping, "that you may not see would stop working");
  count(hidden.length - hiddenStopping, hiddenLoss);
  count(uncheckedCount, "could not be checked before the deadline");
  if (problems.length === 0) return;
  throw refuseCall("environment_protected", {
    problems,
    ...(stopped.length === 1 && named[0] && { environment: named[0].where }),
  });
}

/** Selects a few problems of the visible environments for an error, and audits what they quote. */
function nameProblems(
  call: OperationCall,
  breaks: readonly Outcome[],
  select: (broken: Outcome) => readonly Problem[],
): readonly {
  readonly where: string;
  readonly messages: readonly string[];
  readonly isCertain: boolean;
}[] {
  const visible = breaks.filter(({ isHidden }) => !isHidden).slice(0, maxNamedProblems);
  const perEnvironment = Math.floor(maxNamedProblems / visible.length);
  return visible.map((broken) => {
    const problems = select(broken).slice(0, perEnvironment);
    recordQuoted(
      call,
      problems.flatMap(({ quoted }) => quoted),
      "caller",
    );
    const messages = [...new Set(problems.map(({ message }) => message))];
    const isCertain = listProblems(broken).length > 1 || !broken.protection[0]?.isUncertain;
    return { where: foldersNamedBy(broken.target).join(" + "), messages, isCertain };
  });
}
