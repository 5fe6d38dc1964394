// A change to one secret as rows: the record, its values, its place in the order of creation, its
// policy, and what is derived of it; and what it does to what the region counts.
import type { EpochMs } from "../base/ids.ts";
import { indexChange } from "../secrets/queries/index-entries.ts";
import { secretEventsOf } from "../secrets/secret-event.ts";
import type { SecretChange, SecretRecord } from "../secrets/secret.ts";
import type { RecordPlace } from "./record-place.ts";
import type { Counters, RowChange } from "./state-view.ts";

/** What was found under a name. */
export interface FoundSecret {
  readonly name: string;
  readonly before: SecretRecord | undefined;
}

/** The rows by which `change` differs from what was found; maybe none. */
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

/** What the region counts once `before` has become `after`. */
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

/** A change that tells of a rotation writes a record besides, as any change of records does. */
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
  // The very same record is how a command says that nothing is to be written.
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
