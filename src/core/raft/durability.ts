// Tracks how much of this node's log is durable. The completion of an old write must not mark as
// durable the entries that have since replaced it, even at the same index and term.
import { logIndex, type LogIndex } from "../../base/ids.ts";
import { nextDurability } from "./next-state.ts";

export interface Durability {
  /** Invariant: up to this index, the entries on disk are those of the current log. */
  readonly index: LogIndex;
  /** Writes in flight, in order, each with the last index that its completion makes durable. */
  readonly pending: readonly { readonly sequence: number; readonly last: LogIndex }[];
  readonly nextSequence: number;
}

export function durableUpTo(index: LogIndex): Durability {
  return { index, pending: [], nextSequence: 1 };
}

/** Resets after a snapshot that ends at `index` replaced the log. No write may be in flight. */
export function durableFrom(durability: Durability, index: LogIndex): Durability {
  return nextDurability(durability, { index, pending: [] });
}

/** Records a write that replaces the log from `first` on and ends it at `last`. */
export function issued(durability: Durability, first: LogIndex, last: LogIndex): Durability {
  const beforeFirst = logIndex(first - 1);
  const clip = (index: LogIndex): LogIndex => (index < first ? index : beforeFirst);
  return {
    index: clip(durability.index),
    pending: [
      ...durability.pending.map(({ sequence, last: end }) => ({ sequence, last: clip(end) })),
      { sequence: durability.nextSequence, last },
    ],
    nextSequence: durability.nextSequence + 1,
  };
}

/** Records a write of the hard state only. */
export function issuedWithoutEntries(durability: Durability): Durability {
  return nextDurability(durability, { nextSequence: durability.nextSequence + 1 });
}

/** Records that every write up to and including `sequence` is durable. */
export function madeDurable(durability: Durability, sequence: number): Durability {
  const done = durability.pending.filter((write) => write.sequence <= sequence);
  if (done.length === 0) return durability;
  return nextDurability(durability, {
    index: logIndex(Math.max(durability.index, ...done.map((write) => write.last))),
    pending: durability.pending.filter((write) => write.sequence > sequence),
  });
}
