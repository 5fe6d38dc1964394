// The audit log's hash chain. Each record holds the hash of its predecessor and its own, so a
// changed, removed, inserted or moved record breaks the chain at that point.
//
// A record is a line of JSON that ends with its place in the chain:
//   …,"chainId":"n1/6f…","seq":42,"prev":"<hash of 41>","hash":"<SHA-256>"}
// where the hash is of `holdfast/audit/v1`, `prev`, and the line without its member `hash`.
import { hash as digest } from "node:crypto";
import { writeLatin1 } from "../base/bytes.ts";
import type { AuditEvent } from "./audit-event.ts";

/** The last record of a chain, or the place before the first. */
export interface ChainHead {
  /** The node and a UUID: one for as long as the node keeps its files. */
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

/** An event as it waits for its place in the chain. */
export function eventText(event: AuditEvent): string {
  return JSON.stringify(event);
}

const hashLabel = "holdfast/audit/v1";
/** What stands before and behind the members of every event. */
const opening = Buffer.from('{"eventVersion":"1",');
const closing = ',"managementEvent":true,"eventCategory":"Management"';
const labelBytes = Buffer.from(hashLabel);
const prevMember = Buffer.from(',"prev":"');
const hashMember = Buffer.from(',"hash":"');
const lastMemberEnd = Buffer.from('"}\n');
const lineAt = hashLabel.length + noHash.length;
/** More than a line and its hash need besides the event and the id of the chain. */
const aroundBytes = 512;

/** Where one line after the other is put together and hashed; a longer one has its own. */
const usualRoom = Buffer.alloc(16 * 1024);

/**
 * Lines that follow a record and each other. They are made as bytes: every request has one, and
 * text would be copied anew for the hash, the line and the file.
 */
export class ChainedLines {
  /** The same in each of them, from the end of the event to its number. */
  readonly #beforeSeq: Buffer;
  #head: ChainHead;
  #bytes: Buffer;
  #length = 0;

  /** `expectedBytes`: a guess, which spares copies. */
  constructor(before: ChainHead, expectedBytes = 0) {
    this.#beforeSeq = Buffer.from(`${closing},"chainId":"${before.chainId}","seq":`);
    this.#head = before;
    this.#bytes = Buffer.allocUnsafe(expectedBytes);
  }

  get head(): ChainHead {
    return this.#head;
  }

  /** Each line with its end. */
  get bytes(): Uint8Array {
    return this.#bytes.subarray(0, this.#length);
  }

  /** `text` as `eventText` makes it. */
  add(text: string): void {
    const { chainId, hash: prev } = this.#head;
    const seq = this.#head.seq + 1;
    const mostBytes = 3 * (text.length + chainId.length) + aroundBytes;
    const room = mostBytes <= usualRoom.length ? usualRoom : Buffer.alloc(mostBytes);
    writeLatin1(room, prev, lay(room, labelBytes, 0));
    // Each part is written over the brace of its neighbour.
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

/** Gives the place behind them. */
function lay(room: Uint8Array, bytes: Uint8Array, at: number): number {
  room.set(bytes, at);
  return at + bytes.length;
}

// Inside a text of JSON every quotation mark has a backslash before it: nobody can write this end
// into a name.
const ending =
  /,"chainId":"([\w./-]{1,200})","seq":([1-9]\d{0,15}),"prev":"([0-9a-f]{64})","hash":"([0-9a-f]{64})"\}$/;
const hashMemberLength = `,"hash":"${noHash}"}`.length;

/** The place of a line in its chain; nothing when it is not a whole record, or was changed. */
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
  /** Without its end of line. */
  readonly text: string;
  /** Where it begins in the file, and where the next one would. */
  readonly start: number;
  readonly end: number;
  /** The last line of a file may lack its end: then it is not whole. */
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

export interface WholeBeginning {
  /** How many bytes of the file are records, each of which follows the one before. */
  readonly bytes: number;
  readonly last: ChainedRecord | undefined;
}

/** What a node takes up again after a crash, which leaves anything at the end of a file. */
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
