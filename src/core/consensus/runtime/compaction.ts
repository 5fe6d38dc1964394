// Decides how much of the log to keep: enough for followers that lag slightly, but bounded, so that
// a dead follower cannot make it grow. A follower that is further behind gets a snapshot.
import { logIndex, type LogIndex } from "../../../base/ids.ts";
import type { RaftState } from "../../raft/state.ts";
import type { LogStore } from "../../storage/log-store.ts";

export interface CompactionLimits {
  /** Entries retained for a follower that is briefly absent. */
  readonly count: number;
  readonly sizeBytes: number;
  /** The most entries retained for followers that are active but slow. */
  readonly countMax: number;
  readonly sizeBytesMax: number;
  /** Entries dropped per step: fewer are not worth a write, more would delay other work. */
  readonly stepMin: number;
  readonly stepMax: number;
}

const mebibyte = 1024 * 1024;

export const compactionLimits: CompactionLimits = {
  count: 10_000,
  sizeBytes: 64 * mebibyte,
  countMax: 100_000,
  sizeBytesMax: 256 * mebibyte,
  stepMin: 1_000,
  stepMax: 5_000,
};

export interface CompactionView {
  readonly log: LogStore;
  /** The last index whose applied state is on disk. */
  readonly appliedDurably: LogIndex;
  readonly state: RaftState;
  /** The index of a snapshot whose transfer is progressing. Later entries must be kept. */
  readonly snapshotHeld: LogIndex | undefined;
  /** Entries up to here may hold purged values: drop them once no active follower needs them. */
  readonly purged: LogIndex;
}

/** The index up to which the log may be dropped now; undefined if it is not worth a write. */
export function compactionTarget(
  { log, appliedDurably, state, snapshotHeld, purged }: CompactionView,
  limits: CompactionLimits,
): LogIndex | undefined {
  const wanted = Math.max(log.firstWithin(limits.count, limits.sizeBytes) - 1, purged);
  const tolerated = log.firstWithin(limits.countMax, limits.sizeBytesMax) - 1;
  const needed = Math.min(wanted, slowestActive(state));
  // Dropping the entries after a snapshot in transfer would force one snapshot after another.
  const upTo = Math.min(appliedDurably, snapshotHeld ?? Infinity, Math.max(tolerated, needed));
  const step = upTo - log.start.index;
  const stepMin = log.start.index < purged ? 1 : limits.stepMin;
  if (step < stepMin) return firstStep(log, appliedDurably);
  return logIndex(log.start.index + Math.min(step, limits.stepMax));
}

/**
 * Drops the first entry as soon as anything is applied, so that a new node always gets a snapshot.
 * The log alone would not give it the configuration, which is stored in the state.
 */
function firstStep(log: LogStore, appliedDurably: LogIndex): LogIndex | undefined {
  return log.start.index === 0 && appliedDurably > 0 ? logIndex(1) : undefined;
}

/** The lowest match index among active followers; `Infinity` unless this node is the leader. */
function slowestActive({ role }: RaftState): number {
  if (role.kind !== "leader") return Infinity;
  const active = [...role.progress.values()].filter(({ isActive }) => isActive);
  return Math.min(...active.map(({ matchIndex }) => matchIndex));
}
