// Converts a change to one secret into rows: its record, values, creation order, policy, and
// derived index entries and events. Also updates the region's counters.
import type { EpochMs } from "../../base/ids.ts";
import { indexChange } from "../secrets/queries/index-entries.ts";
import { secretEventsOf } from "../secrets/secret-event.ts";
import type { SecretChange, SecretRecord } from "../secrets/secret.ts";
import type { RecordPlace } from "./record-place.ts";
import type { Counters, RowChange } from "./state-view.ts";

/** A name and the secret that had it before the change, if any. */
export interface FoundSecret {
  readonly name: string;
  readonly before: SecretRecord | undefined;
}

/** The rows to write for `change`. Empty if nothing changed. */
export function changedRows(
  { name, before }: FoundSecret,
  change: SecretChange,
  at: EpochMs,
): readonly RowChange[] {
  const rows = recordRows(name, before, change.secret);
  for (const { versionId, value } of change.putValues) {
    const isNew = before?.versions.has(versionId) !== true;
    rows.push({ row: "value", name, versionId, value, isNew });
  }
  for (const versionId of change.dropValues) {
    rows.push({ row: "value", name, versionId, value: undefined });
  }
  const { policy } = change;
  if (policy !== undefined) rows.push({ row: "policy", name, policy: policy ?? undefined });
  return rows.concat(derivedRows({ name, before }, change, at));
}

/** The counters after a secret changes from `before` to `after`. */
export function countersAfter(
  counters: Counters,
  before: SecretRecord | undefined,
  after: SecretRecord | undefined,
): Counters {
  const { nextOrder, secretCount } = counters;
  if (before === undefined && after !== undefined) {
    return { ...counters, nextOrder: nextOrder + 1, secretCount: secretCount + 1 };
  }
  if (before !== undefined && after === undefined) {
    return { ...counters, secretCount: secretCount - 1 };
  }
  return counters;
}

/** Writes the change's rotation history, if any. Like any record write, it takes a new revision. */
export function historyRows(
  { secret, rotationHistory: content }: SecretChange,
  counters: Counters,
): { readonly changes: readonly RowChange[]; readonly counters: Counters } {
  if (secret === undefined || content === undefined) return { changes: [], counters };
  const revision = (counters.recordRevision ?? 0) + 1;
  const place = historyPlace(secret);
  return {
    changes: [{ row: "record", place, record: { revision, content } }],
    counters: { ...counters, recordRevision: revision },
  };
}

function historyPlace({ arn }: SecretRecord): RecordPlace {
  return { table: "rotation-history", id: arn };
}

function recordRows(
  name: string,
  before: SecretRecord | undefined,
  after: SecretRecord | undefined,
): RowChange[] {
  // A command signals that the record is unchanged by returning the same object.
  if (before === after) return [];
  const record: RowChange = { row: "secret", name, record: after };
  if (before === undefined && after !== undefined) {
    return [record, { row: "order", order: after.order, name }];
  }
  if (before !== undefined && after === undefined) {
    const order: RowChange = { row: "order", order: before.order, name: undefined };
    if (before.rotation === undefined) return [record, order];
    return [record, order, { row: "record", place: historyPlace(before), record: undefined }];
  }
  return [record];
}

function derivedRows(
  { name, before }: FoundSecret,
  change: SecretChange,
  at: EpochMs,
): readonly RowChange[] {
  const after = change.secret;
  const order = after?.order ?? before?.order;
  if (order === undefined || before === after) return [];
  const { added, dropped } = indexChange(before, after);
  const rows: RowChange[] = [];
  if (added.length + dropped.length > 0) rows.push({ row: "index", name, order, added, dropped });
  for (const event of secretEventsOf(before, change, at)) rows.push({ row: "event", event });
  return rows;
}
