// Writes records atomically, with optimistic concurrency control. The proposer lists the revisions
// that it read; if any has changed, nothing is written and the proposer plans again. A service can
// therefore check a rule over several records once, and it holds as if the change ran in isolation.
import { accept, refuse } from "../../contract/errors/errors.ts";
import type { AppliedAndCounted } from "./applied.ts";
import { isJournal } from "./journal.ts";
import type { RecordPlace } from "./record-place.ts";
import type { Counters, RowChange, StateView } from "./state-view.ts";

export interface ChangeRecords {
  readonly kind: "change_records";
  readonly expected: readonly RecordExpectation[];
  /** At most one write for each record. */
  readonly writes: readonly RecordWrite[];
}

export interface RecordExpectation extends RecordPlace {
  /** 0 if the record did not exist. */
  readonly revision: number;
}

export interface RecordWrite extends RecordPlace {
  /** `undefined` removes the record. */
  readonly content: Uint8Array | undefined;
}

export interface ChangeRecordsReply {
  readonly revision: number;
}

/** Rejects with `records_changed` if any record is not at its expected revision. */
export function changeRecords(
  view: StateView,
  { expected, writes }: ChangeRecords,
  counters: Counters,
): AppliedAndCounted {
  const isAsRead = expected.every(
    (place) => (view.record(place)?.revision ?? 0) === place.revision,
  );
  if (!isAsRead) return { changes: [], counters, outcome: refuse("records_changed", {}) };
  const revision = (counters.recordRevision ?? 0) + 1;
  const changes = writes.map(({ table, id, content }): RowChange => ({
    row: "record",
    place: { table, id },
    record: content && { revision: isJournal(table) ? 0 : revision, content },
  }));
  if (writes.length > 0 && writes.every(({ table }) => isJournal(table))) {
    return { changes, counters, outcome: accept(undefined, { revision: 0 }) };
  }
  return {
    changes,
    counters: { ...counters, recordRevision: revision },
    outcome: accept(undefined, { revision }),
  };
}
