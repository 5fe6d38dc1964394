// Journals: tables that are written often, mostly by apply as a side effect of changing secrets.
// Their records have no revision, so writing one does not invalidate the nodes' caches of
// principals, keys and regions.
import { textOf, utf8 } from "../../base/bytes.ts";
import type { RecordPlace } from "./record-place.ts";
import type { RowChange, StateView } from "./state-view.ts";

export function isJournal(table: string): boolean {
  return table.startsWith("journal-");
}

/** `undefined` removes the record. */
export function journalRow(place: RecordPlace, content: Uint8Array | undefined): RowChange {
  return { row: "record", place, record: content && { revision: 0, content } };
}

function jsonRow(place: RecordPlace, content: unknown): RowChange {
  return journalRow(place, utf8(JSON.stringify(content)));
}

/** Reads a record that `jsonRow` wrote. The content is not validated. */
function jsonAt(view: Pick<StateView, "record">, place: RecordPlace): unknown {
  const stored = view.record(place);
  return stored && (JSON.parse(textOf(stored.content) ?? "") as unknown);
}

export interface QueuedRecord {
  readonly id: string;
  readonly content: Uint8Array;
}

/** Part of apply: changing either limit needs a new feature level. */
const queueBytes = 16 * 1024 * 1024;
const leastBytes = 256;

type QueueHead = [first: number, next: number, bytes: number];
type QueueSlot = [id: string, bytes: number];

function slotOf(table: string, id: number | "head"): RecordPlace {
  return { table: `${table}-order`, id: String(id) };
}

function headOf(view: Pick<StateView, "record">, table: string): QueueHead {
  return (jsonAt(view, slotOf(table, "head")) ?? [0, 0, 0]) as QueueHead;
}

/** The position that the next record of a queue gets. Positions are never used again. */
export function nextPosition(view: Pick<StateView, "record">, table: string): number {
  return headOf(view, table)[1];
}

/** The record at `position`, or undefined once the queue has evicted it. */
export function queuedAt(
  view: Pick<StateView, "record">,
  table: string,
  position: number,
): QueuedRecord | undefined {
  const [id] = (jsonAt(view, slotOf(table, position)) ?? []) as Partial<QueueSlot>;
  const stored = id === undefined ? undefined : view.record({ table, id });
  return id === undefined ? undefined : stored && { id, content: stored.content };
}

/**
 * Adds records to a table that keeps its newest 16 MiB. A second table holds their order. Call it
 * at most once for each table and command, with IDs that the table does not have.
 */
export function enqueue(
  view: Pick<StateView, "record">,
  table: string,
  records: readonly QueuedRecord[],
): readonly RowChange[] {
  if (records.length === 0) return [];
  const slot = (id: number | "head"): RecordPlace => slotOf(table, id);
  let [first, next, bytes] = headOf(view, table);
  const storedEnd = next;
  const added = records.flatMap(({ id, content }) => {
    const size = Math.max(leastBytes, id.length + content.length);
    bytes += size;
    next += 1;
    return [journalRow({ table, id }, content), jsonRow(slot(next - 1), [id, size])];
  });
  const removed: RowChange[] = [];
  for (; bytes > queueBytes && first < storedEnd; first += 1) {
    const [id, size] = jsonAt(view, slot(first)) as QueueSlot;
    removed.push(journalRow({ table, id }, undefined), journalRow(slot(first), undefined));
    bytes -= size;
  }
  return [...removed, ...added, jsonRow(slot("head"), [first, next, bytes])];
}
