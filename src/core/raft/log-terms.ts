// The core's view of the log: the term of each entry, without payloads. A million entries are a few
// runs of equal terms, so the core stays small, synchronous and cheap to copy.
import { assert } from "../../base/assert.ts";
import { logIndex, term, type LogIndex, type Term } from "../../base/ids.ts";

export interface LogTerms {
  /** The position before the first retained entry. Entries up to it are applied and compacted. */
  readonly start: LogPosition;
  /** One run per term, ascending in both fields. Invariant: all begin after `start`. */
  readonly runs: readonly TermRun[];
  readonly lastIndex: LogIndex;
}

export interface TermRun {
  readonly term: Term;
  readonly firstIndex: LogIndex;
}

/** Identifies an entry. Logs that share a position are identical up to it (thesis 3.5). */
export interface LogPosition {
  readonly index: LogIndex;
  readonly term: Term;
}

export const beforeLog: LogPosition = { index: logIndex(0), term: term(0) };

export const emptyLog: LogTerms = { start: beforeLog, runs: [], lastIndex: logIndex(0) };

export function lastPosition(log: LogTerms): LogPosition {
  return { index: log.lastIndex, term: termAt(log, log.lastIndex) };
}

/** Whether the term of `index` is known: it is neither compacted away nor past the end. */
export function holds(log: LogTerms, index: LogIndex): boolean {
  return index >= log.start.index && index <= log.lastIndex;
}

export function termAt(log: LogTerms, index: LogIndex): Term {
  assert(holds(log, index), "only an entry of the log has a term");
  return log.runs.findLast((run) => run.firstIndex <= index)?.term ?? log.start.term;
}

export function positionAt(log: LogTerms, index: LogIndex): LogPosition {
  return { index, term: termAt(log, index) };
}

/** Adds `count` entries of one term after the last. */
export function extend(log: LogTerms, inTerm: Term, count: number): LogTerms {
  assert(inTerm >= lastPosition(log).term, "terms never go back along the log");
  if (count === 0) return log;
  const isNewTerm = log.runs.at(-1)?.term !== inTerm;
  const run = { term: inTerm, firstIndex: logIndex(log.lastIndex + 1) };
  return {
    start: log.start,
    runs: isNewTerm ? [...log.runs, run] : log.runs,
    lastIndex: logIndex(log.lastIndex + count),
  };
}

/** Drops entries up to and including `position`, which the state or a snapshot covers. */
export function startAt(log: LogTerms, position: LogPosition): LogTerms {
  assert(position.index >= log.start.index, "what was dropped does not come back");
  if (position.index >= log.lastIndex) {
    return { start: position, runs: [], lastIndex: position.index };
  }
  const first = logIndex(position.index + 1);
  const current = termAt(log, first);
  const later = log.runs.filter((run) => run.firstIndex > first);
  return {
    start: position,
    runs: [{ term: current, firstIndex: first }, ...later],
    lastIndex: log.lastIndex,
  };
}

/** Drops `index` and everything after it. */
export function truncateFrom(log: LogTerms, index: LogIndex): LogTerms {
  assert(index > log.start.index, "what is in the state is never dropped");
  if (index > log.lastIndex) return log;
  return {
    start: log.start,
    runs: log.runs.filter((run) => run.firstIndex < index),
    lastIndex: logIndex(index - 1),
  };
}

/**
 * The last position at or before `index` whose term is at most `atMost`: the latest point where two
 * conflicting logs can match. Each probe thus skips a whole term (thesis 3.5, the optimization
 * after the consistency check).
 */
export function lastAtMost(log: LogTerms, index: LogIndex, atMost: Term): LogPosition {
  const from = logIndex(Math.min(index, log.lastIndex));
  if (from <= log.start.index) return log.start;
  const above = log.runs.find((run) => run.term > atMost);
  if (above === undefined || above.firstIndex > from) return positionAt(log, from);
  const before = logIndex(Math.max(above.firstIndex - 1, log.start.index));
  return positionAt(log, before);
}

/** Whether a log ending at `ours` is at least as up to date as one at `theirs` (thesis 3.6.1). */
export function isAtLeastAsComplete(ours: LogPosition, theirs: LogPosition): boolean {
  if (ours.term !== theirs.term) return ours.term > theirs.term;
  return ours.index >= theirs.index;
}
