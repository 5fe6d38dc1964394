// Finds the changes that count as breaks only in a protected environment. After each of them the
// environment may still resolve, but a program that reads it would not get what it gets now:
//
// 1. The definition is deleted, or loses its tag.
// 2. A variable is removed, or gets a value that the write does not supply: one that it has
//    overridden, or one of a new include. A rename removes one. See also recent-additions.ts.
// 3. A present reader may not use a secret or key that a read would need. For example, a share does
//    not help a role that reads the environment through a policy.
// 4. A value begins to refer to a secret that the definition does not list, so that later changes
//    of that secret would not be checked.
// 5. The loss would come with the next rotation, or in another region: see later-losses.ts.
// 6. The environment cannot be evaluated, and the write is no repair: see repairs.ts.
import { type Target, ownFolder, foldersNamedBy } from "./snapshot.ts";
import type { Inspection, Problem } from "./problems.ts";
import { Sources } from "./sources.ts";
import { type Graph, findUndeclared, findVisible, traceChain } from "./graph.ts";
import { PlannedBatch } from "./planned-batch.ts";
import { nameReaders, type ReaderSearch } from "./lock-outs.ts";
import { type Variable, formatOrigin } from "./shared/variables.ts";
import { isGuardedInEnvironment } from "./shared/guarded-names.ts";
import { isShared, visibleUses } from "./needs.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { shareHolder, sharedFolderOf } from "../../base/share-holders.ts";
import { findLaterLosses } from "./later-losses.ts";
import { undoesRecentAddition } from "./recent-additions.ts";
import { concernsDefinition } from "../../contract/environment-definition.ts";
import { isRepair } from "./repairs.ts";

export interface ProtectionProblem extends Problem {
  /** The source is present if sharing it with the environment's readers would solve the problem. */
  readonly source?: string | undefined;
  readonly isLockOut?: true;
  /** The check could not tell whether the write does harm. */
  readonly isUncertain?: true;
}

interface Change {
  readonly before: Inspection;
  readonly after: Inspection;
  /** The write has already been found to stop the server's read. */
  readonly isStopped: boolean;
}

/** One instance serves all protected environments of a batch. */
export class ProtectionRules {
  /** This becomes true if some rule could not be checked. */
  isIncomplete = false;
  readonly #batch: PlannedBatch;
  readonly #readers: ReaderSearch;

  constructor(batch: PlannedBatch, readers: ReaderSearch) {
    this.#batch = batch;
    this.#readers = readers;
  }

  async findProblems(target: Target, change: Change): Promise<readonly ProtectionProblem[]> {
    const { before, after } = change;
    if (!this.#batch.after.has(target)) return [problem("it would no longer be an environment")];
    const home = foldersNamedBy(target).join();
    const later = findLaterLosses(this.#batch, home, before.graph, after.graph);
    const problems = [...later, ...(await this.#compare(change))];
    if (before.obstacle === undefined) return problems;
    this.isIncomplete = true;
    if (problems.length > 0 || isRepair(this.#batch, home)) return problems;
    const message = `${before.obstacle}, so this write cannot be checked. Repair that first`;
    return [{ ...problem(message), isUncertain: true }];
  }

  async #compare({ before, after, isStopped }: Change): Promise<readonly ProtectionProblem[]> {
    if (before.graph === undefined || after.graph === undefined) return [];
    const losses = findLosses(this.#batch, before, before.graph, after.graph);
    const isUndo =
      losses.length > 0 && undoesRecentAddition(this.#batch, before.graph, after.graph);
    const removed = isUndo ? [] : losses;
    // A reference that does not resolve is already reported, and sharing its target would not help.
    if (isStopped) return removed;
    const undeclared = findUndeclared(before.graph);
    if ([...findUndeclared(after.graph)].some((name) => !undeclared.has(name))) {
      return [
        ...removed,
        problem("a value would refer to a secret that its definition does not list"),
      ];
    }
    return [...removed, ...(await this.#findLockOuts(before.graph, after.graph))];
  }

  async #findLockOuts(before: Graph, after: Graph): Promise<readonly ProtectionProblem[]> {
    const { call } = before.state;
    const home = ownFolder(after.snapshot).prefix;
    const { secrets, changesKeys } = this.#batch;
    const mayDecideDifferently = (name: string): boolean => {
      const planned = secrets.get(name);
      return planned !== undefined && (changesKeys || planned.before?.tags !== planned.after?.tags);
    };
    const { lockOuts, newSources, isComplete } = await this.#readers.search(before, after, {
      mayDecideDifferently,
    });
    if (!isComplete) this.isIncomplete = true;

    // If some callers were not tried, a source that is not shared may lock one of them out.
    const unshared = newSources.filter(
      (source) =>
        !isShared(call, home, source) &&
        (!isComplete || lockOuts.some((each) => each.source === source && each.isLiftedByShare)),
    );
    const problems: ProtectionProblem[] = [];
    for (const source of unshared) {
      const lifted = lockOuts.filter((each) => each.source === source && each.isLiftedByShare);
      problems.push(describeUnshared(after, source, nameReaders(lifted)));
    }
    const remaining = lockOuts.filter(
      ({ source, isLiftedByShare }) => !isLiftedByShare || !unshared.includes(source),
    );
    const [first] = remaining;
    if (first !== undefined) {
      const readers = nameReaders(remaining);
      const needed = first.secret ?? "a secret that it needs";
      problems.push(problem(`${readers} could not read ${needed}`));
    }
    return problems.map((each) => ({ ...each, isLockOut: true }));
  }
}

function describeUnshared(after: Graph, source: string, readers: string): ProtectionProblem {
  const { snapshot, state } = after;
  const declared = [
    ...snapshot.folders.map(({ prefix }) => prefix),
    ...visibleUses(state.call, snapshot),
  ];
  if (!declared.includes(source)) {
    return problem(
      `it would need a secret that is not shared with its readers, so ${readers} could not read it`,
    );
  }
  const holder = shareHolder(sharedFolderOf(ownFolder(snapshot).prefix));
  const share = quotedCommand("access grant", holder, "read", source);
  const message = `it would need ${source}, which is not shared with its readers (${share} shares it), so ${readers} could not read it`;
  return { ...problem(message), source };
}

function problem(message: string): Problem {
  return { message, quoted: [] };
}

function findLosses(
  batch: PlannedBatch,
  { read, run }: Inspection,
  before: Graph,
  after: Graph,
): readonly Problem[] {
  // Removing a variable that stops every reader repairs the environment. Removing one with a
  // guarded name still counts, because a project file may allow it.
  const isBroken = (name: string): boolean =>
    read.has(name) && run.has(name) && !isGuardedInEnvironment(name);
  const home = ownFolder(before.snapshot).prefix;
  const changesFolders = [...batch.secrets.keys()].some(concernsDefinition);
  return [...before.variables.values()].flatMap((variable) => {
    const successor = after.variables.get(variable.name);
    if (isBroken(variable.name)) return [];
    if (successor === undefined) return describeLoss(before, variable, "be removed");
    if (fallsBack(variable, successor, home)) {
      return describeLoss(before, variable, "fall back on another value");
    }
    return changesFolders && isReplaced(batch, before, after, variable.name)
      ? describeLoss(before, variable, "get another folder's value")
      : [];
  });
}

/**
 * Including `shop/dev/` after `shared/` gives production the DB_HOST of dev, and so changes every
 * value that refers to `./DB_HOST`. A variable that the batch itself sets is meant to change.
 */
function isReplaced({ secrets }: PlannedBatch, before: Graph, after: Graph, name: string): boolean {
  const listSecrets = (graph: Graph) =>
    Array.from(traceChain(graph, name).values(), (link) => link.name);
  const former = listSecrets(before);
  const chain = listSecrets(after);
  const { contains, used } = before.snapshot;
  const isSet = chain.some((each) => secrets.has(each) && (contains(each) || used.has(each)));
  return !isSet && chain.some((each) => !former.includes(each));
}

/**
 * Deleting `shop/prod/DB_HOST` leaves the variable, if `shared/DB_HOST` exists, but production then
 * connects to another database. Swapping two includes can do the same. The values are not compared,
 * because the outcome would let a writer guess a value that they may not read.
 */
function fallsBack(before: Variable, after: Variable, home: string): boolean {
  const wasOverridden = before.covered.map(formatOrigin).includes(formatOrigin(after));
  return wasOverridden || (before.prefix === home && after.prefix !== home);
}

function describeLoss(before: Graph, { name, secret, key }: Variable, loss: string): Problem {
  const { call, cache } = before.state;
  const record = findVisible(before.state, secret.name);
  if (record === undefined) return problem(`a variable that you may not see would ${loss}`);
  if (key === undefined) return problem(`${name} would ${loss}`);
  // The name DB_PASSWORD reveals that the value of `db` has the key `password`.
  if (!new Sources(call, cache).mayRead(record)) {
    return problem(`a variable of ${secret.name} would ${loss}`);
  }
  return {
    message: `${name} would ${loss}`,
    quoted: [...traceChain(before, name).values()].slice(0, 1),
  };
}
