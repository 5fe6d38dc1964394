// The audit log's hash chain. Each record holds the hash of its predecessor and its own, so a
// changed, removed, inserted or moved record breaks the chain at that point.
//
// A record is a line of JSON that ends with its position in the chain:
//   …,"chainId":"n1/6f…","seq":42,"prev":"<hash of 41>","hash":"<SHA-256>"}
// where the hash is of `holdfast/audit/v1`, `prev`, and the line without its `hash` field.
import { hash as digest } from "node:crypto";
import { writeLatin1 } from "../../base/bytes.ts";
import type { AuditEvent } from "./audit-event.ts";

/** The last record of a chain, or the position before the first. */
export interface ChainHead {
  /** The node ID and a UUID. Stays the same for as long as the node keeps its files. */
  readonly chainId: string;
  /** The first record is 1. */
  readonly seq: number;
  /** 64 lower-case hexadecimal digits. */
  readonly hash: string;
}

export interface ChainedRecord extends ChainHead {
  readonly prev: string;
}

const noHash = "0".repeat(64);

export function emptyChain(chainId: string): ChainHead {
  return { chainId, seq: 0, hash: noHash };
}

/** Serializes an event, without the chain fields that `ChainedLines.add` appends. */
export function eventText(event: AuditEvent): string {
  if (event.sourcesJson === undefined) return JSON.stringify(event);
  const others = JSON.stringify({ ...event, sourcesJson: undefined });
  return `${others.slice(0, -1)},"sources":${event.sourcesJson}}`;
}

const hashLabel = "holdfast/audit/v1";
/** The constant fields before and after those of every event. */
const opening = Buffer.from('{"eventVersion":"1",');
const closing = ',"managementEvent":true,"eventCategory":"Management"';
const labelBytes = Buffer.from(hashLabel);
const prevMember = Buffer.from(',"prev":"');
const hashMember = Buffer.from(',"hash":"');
const lastMemberEnd = Buffer.from('"}\n');
const lineAt = hashLabel.length + noHash.length;
/** An upper bound on the bytes needed to build and hash a line, besides the event and chain ID. */
const aroundBytes = 512;

/** A shared scratch buffer for building and hashing a line. A longer line gets its own. */
const usualRoom = Buffer.alloc(192 * 1024);

/**
 * Builds consecutive records of a chain. It works on bytes because every request produces a record,
 * and a string would be copied for the hash, for the line and for the file.
 */
export class ChainedLines {
  /** The bytes between the event's fields and the sequence number, the same in every line. */
  readonly #beforeSeq: Buffer;
  #head: ChainHead;
  #bytes: Buffer;
  #length = 0;

  /** `expectedBytes` is the initial capacity; a good estimate avoids copies. */
  constructor(before: ChainHead, expectedBytes = 0) {
    this.#beforeSeq = Buffer.from(`${closing},"chainId":"${before.chainId}","seq":`);
    this.#head = before;
    this.#bytes = Buffer.allocUnsafe(expectedBytes);
  }

  get head(): ChainHead {
    return this.#head;
  }

  /** The lines so far, each terminated by a newline. */
  get bytes(): Uint8Array {
    return this.#bytes.subarray(0, this.#length);
  }

  /** Appends a record. `text` must come from `eventText`. */
  add(text: string): void {
    const { chainId, hash: prev } = this.#head;
    const seq = this.#head.seq + 1;
    const maxBytes = 3 * (text.length + chainId.length) + aroundBytes;
    const room = maxBytes <= usualRoom.length ? usualRoom : Buffer.alloc(maxBytes);
    writeLatin1(room, prev, lay(room, labelBytes, 0));
    // Each part overwrites the adjacent JSON brace, so the parts merge into one object.
    let end = lineAt + opening.length - 1;
    end += room.write(text, end) - 1;
    room.set(opening, lineAt);
    end = writeLatin1(room, String(seq), lay(room, this.#beforeSeq, end));
    end = lay(room, lastMemberEnd, writeLatin1(room, prev, lay(room, prevMember, end))) - 1;
    const hash = digest("sha256", room.subarray(0, end), "hex");
    end = lay(room, lastMemberEnd, writeLatin1(room, hash, lay(room, hashMember, end - 1)));
    this.#append(room.subarray(lineAt, end));
    this.#head = { chainId, seq, hash };
  }

  #append(line: Uint8Array): void {
    const length = this.#length + line.length;
    if (length > this.#bytes.length) this.#bytes = Buffer.concat([this.bytes], 2 * length);
    this.#bytes.set(line, this.#length);
    this.#length = length;
  }
}

/** Copies `bytes` to offset `at`, and returns the offset after them. */
function lay(room: Uint8Array, bytes: Uint8Array, at: number): number {
  room.set(bytes, at);
  return at + bytes.length;
}

// Quotation marks are escaped inside JSON strings, so a caller cannot forge this suffix in a name.
const ending =
  /,"chainId":"([\w./-]{1,200})","seq":([1-9]\d{0,15}),"prev":"([0-9a-f]{64})","hash":"([0-9a-f]{64})"\}$/;
const hashMemberLength = `,"hash":"${noHash}"}`.length;

/** Parses a line's chain fields. Undefined if the line is malformed or its hash does not match. */
export function readLink(line: string): ChainedRecord | undefined {
  const [, chainId = "", seq = "", prev = "", hash] = ending.exec(line) ?? [];
  if (hash === undefined || !line.startsWith("{")) return undefined;
  if (hashOf(prev, `${line.slice(0, -hashMemberLength)}}`) !== hash) return undefined;
  return { chainId, seq: Number(seq), prev, hash };
}

export function follows(record: ChainedRecord, before: ChainHead): boolean {
  return (
    record.chainId === before.chainId &&
    record.seq === before.seq + 1 &&
    record.prev === before.hash
  );
}

function hashOf(prev: string, entry: string): string {
  return digest("sha256", hashLabel + prev + entry, "hex");
}

export interface RecordLine {
  /** Without the newline. */
  readonly text: string;
  /** The byte offsets of this line and of the next. */
  readonly start: number;
  readonly end: number;
  /** False for a last line without a newline, which is an incomplete record. */
  readonly isEnded: boolean;
}

const newline = 0x0a;

export function* recordLines(bytes: Uint8Array): Generator<RecordLine> {
  const file = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  for (let start = 0; start < file.length;) {
    const at = file.indexOf(newline, start);
    const isEnded = at !== -1;
    const textEnd = isEnded ? at : file.length;
    const end = isEnded ? at + 1 : textEnd;
    yield { text: file.toString("utf8", start, textEnd), start, end, isEnded };
    start = end;
  }
}

/** The first intact record among complete lines. */
export function firstLink(lines: Buffer): ChainedRecord | undefined {
  for (const { text } of recordLines(lines)) {
    const link = readLink(text);
    if (link !== undefined) return link;
  }
  return undefined;
}

/** The last intact record among complete lines. */
export function lastLink(lines: Buffer): ChainedRecord | undefined {
  for (let end = lines.length - 1; end > 0;) {
    const before = lines.lastIndexOf(newline, end - 1);
    const link = readLink(lines.toString("utf8", before + 1, end));
    if (link !== undefined) return link;
    end = before;
  }
  return undefined;
}

export interface WholeBeginning {
  /** The length of the file's prefix of intact, correctly chained records. */
  readonly bytes: number;
  readonly last: ChainedRecord | undefined;
}

/** Finds a file's intact prefix, for recovery: a crash can leave arbitrary bytes at the end. */
export function wholeBeginning(file: Uint8Array): WholeBeginning {
  let whole: WholeBeginning = { bytes: 0, last: undefined };
  for (const { text, end, isEnded } of recordLines(file)) {
    const record = isEnded ? readLink(text) : undefined;
    if (record === undefined) break;
    if (whole.last !== undefined && !follows(record, whole.last)) break;
    whole = { bytes: end, last: record };
  }
  return whole;
}
