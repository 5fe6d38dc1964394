// Steps through the entries of one of LevelDB's table files, in two buffers that it reuses.
import { open, type FileHandle } from "node:fs/promises";
import { join } from "node:path";
import { ByteReader, suffixLength, UnexpectedEndError } from "./encoding.ts";
import type { LiveTable } from "./manifest.ts";
import {
  footerLength,
  handleFrom,
  putKind,
  rowReader,
  rowsIn,
  type BlockHandle,
} from "./table-files.ts";

/** Adjacent blocks are read together, up to this size. */
const windowBytes = 256 * 1024;

/** The methods throw `UnexpectedEndError` for a malformed table, and the file system's errors. */
export class TableCursor {
  /** The entry's key is the first `keyLength` bytes. LevelDB's suffix follows it. */
  key: Uint8Array = new Uint8Array(1024);
  keyLength = 0;
  /** Undefined for a deletion. Valid until the next `load`. */
  value: Uint8Array | undefined;
  readonly #file: FileHandle;
  readonly #fileLength: number;
  #window = new Uint8Array();
  /** The blocks that are not read yet, and (below) those in the window that are not begun. */
  #unread: BlockHandle[] = [];
  #loaded: Uint8Array[] = [];
  #block = new ByteReader(this.#window);

  private constructor(file: FileHandle, length: number) {
    this.#file = file;
    this.#fileLength = length;
  }

  /** Positions the cursor before the first block that has a key from `from` on. */
  static async open(folder: string, table: LiveTable, from: Uint8Array): Promise<TableCursor> {
    const cursor = new TableCursor(await open(join(folder, table.fileName)), table.length);
    try {
      await cursor.#readIndex(from);
      return cursor;
    } catch (error) {
      await cursor.close();
      throw error;
    }
  }

  /** Moves to the next entry. False if that needs a `load`. */
  step(): boolean {
    while (this.#block.isAtEnd) {
      const next = this.#loaded.shift();
      if (next === undefined) return false;
      this.#block = rowReader(next);
    }
    const block = this.#block;
    const shared = block.varint();
    const ownLength = block.varint();
    const valueLength = block.varint();
    this.#setKey(shared, block.slice(ownLength));
    const value = block.slice(valueLength);
    this.value = this.key[this.keyLength] === putKind ? value : undefined;
    return true;
  }

  /** Reads more blocks, and moves to their first entry. False at the end of the table. */
  async load(): Promise<boolean> {
    const start = this.#unread[0]?.offset;
    if (start === undefined) return false;
    const beyond = this.#unread.findIndex(({ offset }) => offset - start >= windowBytes);
    const blocks = this.#unread.splice(0, beyond === -1 ? Infinity : beyond);
    const end = Math.max(...blocks.map(({ offset, length }) => offset + length));
    const bytes = await this.#read({ offset: start, length: end - start });
    this.#loaded = blocks.map(({ offset, length }) =>
      bytes.subarray(offset - start, offset - start + length),
    );
    return this.step();
  }

  /** Compares the entry's key with the first `length` bytes of `other`. */
  compare(other: Uint8Array, length: number = other.length): number {
    const { key, keyLength } = this;
    const common = Math.min(keyLength, length);
    let at = 0;
    while (at < common && key[at] === other[at]) at += 1;
    return at === common ? keyLength - length : (key[at] ?? 0) - (other[at] ?? 0);
  }

  /** LevelDB's order: by key, and the newest write of a key first. */
  precedes(other: TableCursor): boolean {
    const order = this.compare(other.key, other.keyLength);
    return order === 0 ? this.#sequence() > other.#sequence() : order < 0;
  }

  close(): Promise<void> {
    return this.#file.close();
  }

  #sequence(): bigint {
    return new DataView(this.key.buffer).getBigUint64(this.keyLength, true);
  }

  /** A key is stored without the `shared` bytes that it has in common with the previous one. */
  #setKey(shared: number, own: Uint8Array): void {
    const length = shared + own.length;
    if (shared > this.keyLength + suffixLength || length < suffixLength) {
      throw new UnexpectedEndError("Cannot read a block: a key is malformed");
    }
    if (length > this.key.length) {
      const former = this.key;
      this.key = new Uint8Array(length);
      this.key.set(former);
    }
    this.key.set(own, shared);
    this.keyLength = length - suffixLength;
  }

  async #readIndex(from: Uint8Array): Promise<void> {
    const offset = this.#fileLength - footerLength;
    const footer = new ByteReader(await this.#read({ offset, length: footerLength }));
    handleFrom(footer);
    // A key of the index is at least the last key of its block.
    this.#unread = [...rowsIn(await this.#read(handleFrom(footer)))]
      .filter(([key]) => Buffer.compare(key.subarray(0, -suffixLength), from) >= 0)
      .map(([, handle]) => handleFrom(new ByteReader(handle)));
  }

  async #read({ offset, length }: BlockHandle): Promise<Uint8Array> {
    if (offset + length <= this.#fileLength) {
      if (length > this.#window.length) this.#window = new Uint8Array(Math.ceil(1.25 * length));
      const { bytesRead } = await this.#file.read(this.#window, 0, length, offset);
      if (bytesRead === length) return this.#window.subarray(0, length);
    }
    throw new UnexpectedEndError("Cannot read a block: it extends past the end of the table");
  }
}
