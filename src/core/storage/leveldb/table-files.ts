// Verifies LevelDB's tables before LevelDB reads them. LevelDB ignores the block checksums, so on a
// damaged block it returns wrong rows, misses rows, or aborts the process. A node that aborts at
// every start cannot report the cause.
import { open, readFile } from "node:fs/promises";
import { join } from "node:path";
import { concat } from "../../../base/bytes.ts";
import { ByteReader, suffixLength, UnexpectedEndError, maskedCrc32c } from "./encoding.ts";
import { damagedFile } from "../codecs/corruption.ts";
import type { LiveTable } from "./manifest.ts";

export const footerLength = 48;
/** After every block: its compression type, and a checksum over the block and that type. */
const trailerLength = 5;

export interface BlockHandle {
  readonly offset: number;
  readonly length: number;
}

/** Tables read concurrently, so that disk reads overlap with verification. */
const readers = 4;

/**
 * Verifies all tables, in any order, and passes each to `onChecked`. The bytes are valid only until
 * it returns. Throws a `CorruptionError` if a table is missing or damaged.
 */
export async function checkTables(
  databasePath: string,
  tables: readonly LiveTable[],
  onChecked: (bytes: Uint8Array) => void,
): Promise<void> {
  const left = tables.toReversed();
  const readOn = async (): Promise<void> => {
    const reader = new FileReader();
    for (let table = left.pop(); table !== undefined; table = left.pop()) {
      const path = join(databasePath, table.fileName);
      const bytes = await unlessMissing(reader.read(path));
      if (bytes === undefined) throw damagedFile(path, "a table is missing");
      const fault = faultOf(bytes, table);
      if (fault !== undefined) throw damagedFile(path, fault);
      onChecked(bytes);
    }
  };
  try {
    await Promise.all(Array.from({ length: readers }, readOn));
  } finally {
    left.length = 0;
  }
}

/** Reuses one buffer, because garbage-collecting gigabytes takes longer than verifying them. */
class FileReader {
  #room = new Uint8Array();

  async read(path: string): Promise<Uint8Array> {
    await using file = await open(path, "r");
    const { size } = await file.stat();
    if (size > this.#room.length) this.#room = new Uint8Array(size);
    let length = 0;
    while (length < size) {
      const { bytesRead } = await file.read(this.#room, length, size - length);
      if (bytesRead === 0) break;
      length += bytesRead;
    }
    return this.#room.subarray(0, length);
  }
}

/** Returns `undefined` if the file does not exist. */
export function bytesOf(path: string): Promise<Uint8Array | undefined> {
  return unlessMissing(readFile(path));
}

async function unlessMissing(reading: Promise<Uint8Array>): Promise<Uint8Array | undefined> {
  try {
    return await reading;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}

/** A row's value, with LevelDB's sequence number for the write. */
export interface TableRow {
  readonly sequence: bigint;
  readonly value: Uint8Array;
}

/** The type of a put, in a key's suffix. */
export const putKind = 1;

/**
 * The newest write of `key` in a verified table; `undefined` if there is none or it is a deletion.
 * Throws `UnexpectedEndError` if LevelDB itself wrote a malformed table.
 */
export function newestInTable(bytes: Uint8Array, key: Uint8Array): TableRow | undefined {
  const footer = new ByteReader(bytes.subarray(bytes.length - footerLength));
  handleFrom(footer);
  for (const handle of handlesIn(blockAt(bytes, handleFrom(footer)))) {
    // Versions of one key are ordered newest first.
    for (const [internalKey, value] of rowsIn(blockAt(bytes, handle))) {
      const rowKey = internalKey.subarray(0, -suffixLength);
      const order = Buffer.compare(rowKey, key);
      if (order < 0) continue;
      if (order > 0) return undefined;
      const suffix = new DataView(internalKey.buffer).getBigUint64(rowKey.length, true);
      if (Number(suffix & 0xffn) !== putKind) return undefined;
      return { sequence: suffix >> 8n, value: Uint8Array.from(value) };
    }
  }
  return undefined;
}

function faultOf(bytes: Uint8Array, table: LiveTable): string | undefined {
  const steps = tableSteps(bytes, table);
  for (;;) {
    const { done, value } = steps.next();
    if (done === true) return value;
  }
}

/** Verifies one block at a time and yields its size. Returns what is wrong, if anything. */
export function* tableSteps(
  bytes: Uint8Array,
  { length }: LiveTable,
): Generator<number, string | undefined> {
  if (bytes.length !== length) {
    return `a table has ${bytes.length} bytes instead of ${length}`;
  }
  try {
    const footer = new ByteReader(bytes.subarray(bytes.length - footerLength));
    const metaIndex = handleFrom(footer);
    const index = handleFrom(footer);
    for (const block of [metaIndex, index]) {
      checkBlock(bytes, block);
      for (const handle of handlesIn(blockAt(bytes, block))) {
        checkBlock(bytes, handle);
        yield handle.length;
      }
    }
    return undefined;
  } catch (error) {
    if (error instanceof DamagedBlockError) return error.message;
    if (error instanceof UnexpectedEndError) return "the table's index is malformed";
    throw error;
  }
}

class DamagedBlockError extends Error {
  override readonly name = "DamagedBlockError";
}

function checkBlock(bytes: Uint8Array, block: BlockHandle): void {
  const checked = blockAt(bytes, { offset: block.offset, length: block.length + 1 });
  const trailer = block.offset + block.length + 1;
  const stored = new DataView(bytes.buffer, bytes.byteOffset).getUint32(trailer, true);
  if (maskedCrc32c(checked) === stored) return;
  throw new DamagedBlockError(`the table's block at ${block.offset} does not match its checksum`);
}

function blockAt(bytes: Uint8Array, { offset, length }: BlockHandle): Uint8Array {
  if (offset + length + trailerLength - 1 > bytes.length) {
    throw new UnexpectedEndError("Cannot read a block: it extends past the end of the table");
  }
  return bytes.subarray(offset, offset + length);
}

export function handleFrom(reader: ByteReader): BlockHandle {
  return { offset: reader.varint(), length: reader.varint() };
}

/** The block handles that are an index block's values. Its keys are skipped. */
function* handlesIn(block: Uint8Array): Generator<BlockHandle> {
  const reader = rowReader(block);
  while (!reader.isAtEnd) {
    reader.varint();
    const ownLength = reader.varint();
    reader.varint();
    reader.slice(ownLength);
    yield handleFrom(reader);
  }
}

/** A block's keys and values. Each key omits the prefix that it shares with the previous one. */
export function* rowsIn(
  block: Uint8Array,
): Generator<readonly [key: Uint8Array, value: Uint8Array]> {
  const reader = rowReader(block);
  let key: Uint8Array = new Uint8Array();
  while (!reader.isAtEnd) {
    const shared = reader.varint();
    const ownLength = reader.varint();
    const valueLength = reader.varint();
    key = concat([key.subarray(0, shared), reader.slice(ownLength)]);
    yield [key, reader.slice(valueLength)];
  }
}

/** Reads a block up to the list of restarts at its end. */
export function rowReader(block: Uint8Array): ByteReader {
  if (block.length < 4) throw new UnexpectedEndError("Cannot read a block: it is too short");
  const view = new DataView(block.buffer, block.byteOffset, block.byteLength);
  const restarts = view.getUint32(block.length - 4, true);
  const end = block.length - 4 * (restarts + 1);
  if (end < 0) throw new UnexpectedEndError("Cannot read a block: its restart count is invalid");
  return new ByteReader(block.subarray(0, end));
}
