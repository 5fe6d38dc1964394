// The key layout of the node's database. LevelDB sorts keys as bytes, so numbers are fixed-width
// and big-endian. In memory, a key is a string with one character for each byte (`KeyText`), which
// works as a map key and sorts the same way.
//
//   0x01                          identity: the node that owns this database
//   0x02                          head: term, vote, ends of the log, count of batches
//   0x04                          address book: last known addresses of other nodes; a hint
//   0x05                          which generation of state rows is live
//   0x06 <log index u64> <key>    purge record: data that older files may hold (remains.ts)
//   0x10 <index u64>              log entry
//   0x20 <generation u32> …       state rows:
//          's' <name>               secret
//          'v' <name> 0x00 <id>     value of one version
//          'p' <name>               resource policy
//          'o' <order u64>          name of a secret, by order of creation
//          'k'                      keyring
//          'c'                      counters
//          'm' <node>               member: its addresses, when it joined
//          'x' <node>               removed node: its ID cannot be reused
//          'j'                      join tokens
//          'r' <table> 0x00 <id>    record of one of the region's tables
//          'l'                      lineage: the clusters the state was part of before
//   0x21 <generation u32>         applied: index, digest, configuration
//   0x22 <generation u32> <make u32> …   rows that this node derives for queries; each
//                                        rebuild has a new make number:
//          'i' <index> <term> 0x00 <order u64>   search index: name of a secret with this term
//          'e' <log index u64>                   change events of one entry
//   0x23 <generation u32>         progress of the derived rows
//   0x30                          staging: ID and progress of the snapshot being received
//
// Snapshots are received into the next generation and become live by one write.
import { latin1Text, textOf, writeLatin1, byteText, setU32, setU64 } from "../../../base/bytes.ts";
import { logIndex, type LogIndex, type NodeId } from "../../../base/ids.ts";
import { recordKey, type RecordPlace } from "../../machine/record-place.ts";

/** One character for each byte of the key, so none is above 0xff. */
export type KeyText = string;

/** From `gte` (inclusive) to `lt` (exclusive). */
export interface KeyTextRange {
  readonly gte: KeyText;
  readonly lt: KeyText;
}

/** UTF-8 never contains this byte, so a prefix plus it sorts after all strings with that prefix. */
export const afterAllTexts: KeyText = "\xff";

const nothing = new Uint8Array();

export function keyText(key: Uint8Array): KeyText {
  return latin1Text(key, 0, key.length);
}

/** Returns `prefix` followed by the key's bytes. The result may share a pooled buffer. */
export function keyBytes(key: KeyText, prefix: Uint8Array = nothing): Uint8Array {
  const bytes = Buffer.allocUnsafe(prefix.length + key.length);
  bytes.set(prefix);
  writeLatin1(bytes, key, prefix.length);
  return bytes;
}

/** The inverse of `byteText`. Returns `undefined` if the bytes are not valid UTF-8. */
export function textInKey(part: KeyText): string | undefined {
  return /[\x80-\xff]/.test(part) ? textOf(keyBytes(part)) : part;
}

/** Encodes an integer up to `Number.MAX_SAFE_INTEGER` as eight big-endian bytes. */
export function u64Text(value: number): KeyText {
  return u32Text(Math.floor(value / 2 ** 32)) + u32Text(value >>> 0);
}

function u32Text(value: number): KeyText {
  return String.fromCharCode(value >>> 24, (value >>> 16) & 255, (value >>> 8) & 255, value & 255);
}

/** The number that `u64Text` put at the end of a key. */
export function u64AtEnd(key: KeyText): number {
  let value = 0;
  for (let at = key.length - 8; at < key.length; at += 1) value = 256 * value + key.charCodeAt(at);
  return value;
}

export interface KeyRange {
  readonly gte: Uint8Array;
  readonly lt: Uint8Array;
}

export const identityKey: Uint8Array = Uint8Array.of(0x01);
export const headKey: Uint8Array = Uint8Array.of(0x02);
export const addressBookKey: Uint8Array = Uint8Array.of(0x04);
export const generationKey: Uint8Array = Uint8Array.of(0x05);
export const stagingKey: Uint8Array = Uint8Array.of(0x30);

export const remainsTag = 0x06;
const entryTag = 0x10;
const stateTag = 0x20;
const appliedTag = 0x21;
const derivedTag = 0x22;
const progressTag = 0x23;

const tags = {
  secret: 0x73,
  value: 0x76,
  policy: 0x70,
  order: 0x6f,
  keyring: 0x6b,
  counters: 0x63,
  member: 0x6d,
  removed: 0x78,
  joinTokens: 0x6a,
  lineage: 0x6c,
  record: 0x72,
} as const;
export type RowKind = keyof typeof tags;

/** The first key that comes after this one. */
export function keyAfter(key: Uint8Array): Uint8Array {
  const next = new Uint8Array(key.length + 1);
  next.set(key);
  return next;
}

/** The first generation of state rows a node has. */
export const firstGeneration = 1;

export function entryKey(index: LogIndex): Uint8Array {
  const key = Buffer.allocUnsafe(9);
  key[0] = entryTag;
  setU64(key, 1, index);
  return key;
}

/**
 * The range of log entries from `first` on. Never seek from the start of the log's key space:
 * LevelDB would scan the tombstones of all compacted entries.
 */
export function entriesFrom(first: LogIndex): KeyRange {
  return { gte: entryKey(first), lt: Uint8Array.of(entryTag + 1) };
}

/** The range of log entries up to `last`, including compacted ones. */
export function entriesUpTo(last: LogIndex): KeyRange {
  return { gte: Uint8Array.of(entryTag), lt: entryKey(logIndex(last + 1)) };
}

export function appliedKey(generation: number): Uint8Array {
  return withGeneration(appliedTag, generation, 0);
}

const kindsByTag = new Map<number | undefined, RowKind>(
  Object.entries(tags).map(([kind, tag]) => [tag, kind as RowKind]),
);

/** Returns `undefined` for a kind that a later release introduced. */
export function rowKindOf(key: KeyText | Uint8Array): RowKind | undefined {
  return kindsByTag.get(typeof key === "string" ? key.charCodeAt(0) : key[0]);
}

/** A state row's key within its generation, which is the same on every node. */
function rowKey(kind: RowKind, name: KeyText = ""): KeyText {
  return String.fromCharCode(tags[kind]) + name;
}

export function secretRowKey(name: string): KeyText {
  return rowKey("secret", byteText(name));
}

export function memberRowKey(node: NodeId): KeyText {
  return rowKey("member", byteText(node));
}

export function removedRowKey(node: NodeId | ""): KeyText {
  return rowKey("removed", byteText(node));
}

export function policyRowKey(name: string): KeyText {
  return rowKey("policy", byteText(name));
}

/** Names contain no zero byte, so the key identifies the name and version unambiguously. */
export function valueRowKey(name: string, versionId: string): KeyText {
  return rowKey("value", `${byteText(name)}\0${byteText(versionId)}`);
}

/** No table's name holds a zero byte; an id may. */
export function recordRowKey(place: RecordPlace): KeyText {
  return rowKey("record", byteText(recordKey(place)));
}

export function recordIdOfRowKey(key: KeyText): string {
  return textInKey(key.slice(key.indexOf("\0") + 1)) ?? "";
}

export function orderRowKey(order: number): KeyText {
  return rowKey("order", u64Text(order));
}

export const keyringRowKey: KeyText = rowKey("keyring");
export const countersRowKey: KeyText = rowKey("counters");
export const joinTokensRowKey: KeyText = rowKey("joinTokens");
export const lineageRowKey: KeyText = rowKey("lineage");

const generationPrefix = 5;

export function statePrefix(generation: number): Uint8Array {
  return withGeneration(stateTag, generation, 0);
}

/** The full database key of a state row. */
export function stateKey(generation: number, row: KeyText | Uint8Array): Uint8Array {
  if (typeof row === "string") return keyBytes(row, statePrefix(generation));
  // A small array of its own would be moved out of V8's heap for the checksum.
  const key = Buffer.allocUnsafe(generationPrefix + row.length);
  key[0] = stateTag;
  setU32(key, 1, generation);
  key.set(row, generationPrefix);
  return key;
}

export function rowOfStateKey(key: Uint8Array): Uint8Array {
  return key.subarray(generationPrefix);
}

/** Every state row of one generation. */
export function allStateRows(generation: number): KeyRange {
  return stateRowsOf({ from: generation, below: generation + 1 });
}

/** Every state row of several generations. */
export function stateRowsOf(range: { readonly from: number; readonly below: number }): KeyRange {
  return {
    gte: withGeneration(stateTag, range.from, 0),
    lt: withGeneration(stateTag, range.below, 0),
  };
}

/** The state rows from row key `from` (inclusive) to `below` (exclusive). */
function stateRange(generation: number, from: Uint8Array, below: Uint8Array): KeyRange {
  return { gte: stateKey(generation, from), lt: stateKey(generation, below) };
}

/** The state rows of one kind. */
export function stateRowsOfKind(generation: number, kind: RowKind): KeyRange {
  return stateRange(generation, Uint8Array.of(tags[kind]), Uint8Array.of(tags[kind] + 1));
}

/** Identifies one build ("make") of the derived rows for a generation of state rows. */
export interface DerivedMake {
  readonly generation: number;
  readonly make: number;
}

export function derivedPrefix({ generation, make }: DerivedMake): Uint8Array {
  const key = withGeneration(derivedTag, generation, 4);
  new DataView(key.buffer).setUint32(generationPrefix, make);
  return key;
}

export function derivedRowsOf({ generation, make }: DerivedMake): KeyRange {
  return {
    gte: derivedPrefix({ generation, make }),
    lt: derivedPrefix({ generation, make: make + 1 }),
  };
}

/** The derived rows of all builds before `live`, in any generation. */
export function derivedRowsBefore(live: DerivedMake): KeyRange {
  return { gte: derivedPrefix({ generation: 0, make: 0 }), lt: derivedPrefix(live) };
}

export function progressKey(generation: number): Uint8Array {
  return withGeneration(progressTag, generation, 0);
}

export function progressRowsBefore(generation: number): KeyRange {
  return { gte: progressKey(0), lt: progressKey(generation) };
}

function withGeneration(tag: number, generation: number, extra: number): Uint8Array {
  const key = new Uint8Array(generationPrefix + extra);
  key[0] = tag;
  setU32(key, 1, generation);
  return key;
}
