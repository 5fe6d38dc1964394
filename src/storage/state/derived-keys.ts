// What derived rows are called within their make: keys.ts draws where they stand.
import { byteText } from "../../base/bytes.ts";
import { logIndex, type LogIndex } from "../../base/ids.ts";
import type { IndexPlace, IndexRange } from "../../machine/state-view.ts";
import { termIn, type IndexName } from "../../secrets/queries/index-entries.ts";
import {
  afterAllTexts,
  textInKey,
  u64AtEnd,
  u64Text,
  type KeyText,
  type KeyTextRange,
} from "../codecs/key-text.ts";
import { CorruptionError } from "../corruption.ts";

const eventTag = "e";
const afterEvents = "f";

/** What the keys of each index begin with. */
const indexes: Readonly<Record<IndexName, KeyText>> = {
  name: "in",
  changed: "ic",
  accessed: "ia",
  deletion: "id",
  rotation: "ir",
  "rotation-failed": "if",
  description: "it",
  word: "iw",
  "tag-key": "ik",
  "tag-value": "iv",
  owed: "io",
  "replica-failed": "ix",
  key: "is",
};

/** The tag and the index before a term; the zero byte and the order after it. */
const headLength = 2;
const tailLength = 9;

/**
 * By the bytes of the term, then by order. No term holds a zero byte (`termIn`), so none can be
 * taken for the beginning of another one with its order.
 */
export function indexRowKey(index: IndexName, { term, order }: IndexPlace): KeyText {
  return `${indexes[index]}${byteText(term)}\0${u64Text(order)}`;
}

/** Throws `CorruptionError` for a key that `indexRowKey` does not make. */
export function placeOfIndexRow(key: KeyText): IndexPlace {
  const end = key.length - tailLength;
  const term = end < headLength ? undefined : textInKey(key.slice(headLength, end));
  if (term === undefined || key[end] !== "\0") {
    throw new CorruptionError("the search index", "a row's key is malformed");
  }
  return { term, order: u64AtEnd(key) };
}

/** The keys that a page of an index may be read from. */
export function indexRowsOf({ index, prefix, direction, after }: IndexRange): KeyTextRange {
  const gte = indexes[index] + byteText(termIn(index, prefix));
  const lt = gte + afterAllTexts;
  if (after === undefined) return { gte, lt };
  const { term, order } = after;
  // Whoever goes on from a place that the prefix does not reach is given no more for it.
  if (direction === "descending") {
    const before = indexRowKey(index, { term, order });
    return { gte, lt: before < lt ? before : lt };
  }
  const next = indexRowKey(index, { term, order: order + 1 });
  return { gte: next > gte ? next : gte, lt };
}

export function eventRowKey(index: LogIndex): KeyText {
  return eventTag + u64Text(index);
}

export function indexOfEventRow(key: KeyText): LogIndex {
  return logIndex(u64AtEnd(key));
}

export function eventRowsAfter(after: LogIndex): KeyTextRange {
  return { gte: eventRowKey(logIndex(after + 1)), lt: afterEvents };
}
