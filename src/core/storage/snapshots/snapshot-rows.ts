// The contents of a snapshot: metadata, sent first, and rows, which must add up to it before they
// become the state. Rows travel in checksummed chunks of `u32 length, key, u32 length, payload`.
import { crc32 } from "node:zlib";
import type { Configuration } from "../../raft/configuration.ts";
import type { LogPosition } from "../../raft/log-terms.ts";
import { type StateDigest, emptyDigest, withRow } from "../codecs/state-digest.ts";
import { setU32, u32At } from "../../../base/bytes.ts";
import { MalformedBytesError } from "../codecs/internal-codec.ts";
import { rowKindOf, type KeyText } from "../codecs/keys.ts";

export interface SnapshotMeta {
  /** Identifies one snapshot of one sender. An interrupted transfer resumes only with this ID. */
  readonly snapshotId: string;
  /** The last entry that the state includes. */
  readonly position: LogPosition;
  /** The log's chain hash at `position`, which the next entry continues. */
  readonly chain: Uint8Array;
  readonly configuration: Configuration;
  readonly digest: StateDigest;
  readonly rowCount: number;
}

/** A state row without its generation and its frame: the same on every node. */
export interface SnapshotRow {
  readonly key: Uint8Array;
  readonly payload: Uint8Array;
}

const lengthBytes = 4;
const checksumBytes = 4;

/** Copies rows into chunks whose keys and payloads have at most `maxBytes`, or one larger row. */
export class ChunkPacker {
  /** The finished chunks. The caller removes them. */
  readonly chunks: Uint8Array[] = [];
  readonly #maxBytes: number;
  #buffer = new Uint8Array(checksumBytes);
  #length = checksumBytes;
  #rowBytes = 0;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  add(key: Uint8Array, payload: Uint8Array): void {
    const rowBytes = key.length + payload.length;
    if (this.#rowBytes > 0 && this.#rowBytes + rowBytes > this.#maxBytes) {
      this.chunks.push(this.finish());
    }
    this.#rowBytes += rowBytes;
    this.#put(key);
    this.#put(payload);
  }

  /** Returns the current chunk, and begins another. */
  finish(): Uint8Array {
    const chunk = this.#buffer.slice(0, this.#length);
    setU32(chunk, 0, crc32(chunk.subarray(checksumBytes)));
    [this.#length, this.#rowBytes] = [checksumBytes, 0];
    return chunk;
  }

  #put(part: Uint8Array): void {
    const end = this.#length + lengthBytes + part.length;
    if (end > this.#buffer.length) {
      const former = this.#buffer;
      this.#buffer = new Uint8Array(2 * end);
      this.#buffer.set(former);
    }
    setU32(this.#buffer, this.#length, part.length);
    this.#buffer.set(part, this.#length + lengthBytes);
    this.#length = end;
  }
}

/** Throws `MalformedBytesError` for bytes that `ChunkPacker` did not make, or that were altered. */
export function unpackRows(chunk: Uint8Array): readonly SnapshotRow[] {
  const rows: SnapshotRow[] = [];
  visitRows(chunk, (key, payload) => rows.push({ key, payload }));
  return rows;
}

/** Like `unpackRows`, without retaining the rows. It may throw after it has visited some. */
export function visitRows(
  chunk: Uint8Array,
  visit: (key: Uint8Array, payload: Uint8Array) => unknown,
): void {
  const { buffer, byteOffset, length } = chunk;
  if (length < checksumBytes) throw malformed();
  if (u32At(chunk, 0) !== crc32(chunk.subarray(checksumBytes))) throw malformed();
  let offset = checksumBytes;
  const take = (): Uint8Array => {
    const start = offset + lengthBytes;
    if (start > length) throw malformed();
    offset = start + u32At(chunk, offset);
    if (offset > length) throw malformed();
    return new Uint8Array(buffer, byteOffset + start, offset - start);
  };
  while (offset < length) visit(take(), take());
}

function malformed(): MalformedBytesError {
  return new MalformedBytesError("Cannot read a chunk of a snapshot: it is malformed");
}

export class RowCounts {
  rowCount = 0;
  secretCount = 0;
  valueCount = 0;

  /** Counts the rows of a chunk that this process packed, without unpacking or checking them. */
  addPacked(chunk: Uint8Array): void {
    for (let at = checksumBytes; at < chunk.length;) {
      const keyAt = at + lengthBytes;
      const keyEnd = keyAt + u32At(chunk, at);
      this.count(String.fromCharCode(chunk[keyAt] ?? 0));
      at = keyEnd + lengthBytes + u32At(chunk, keyEnd);
    }
  }

  /** The first byte of the key is enough. */
  count(key: KeyText | Uint8Array): void {
    this.rowCount += 1;
    const kind = rowKindOf(key);
    if (kind === "secret") this.secretCount += 1;
    if (kind === "value") this.valueCount += 1;
  }
}

export class StateTally extends RowCounts {
  digest: StateDigest = emptyDigest;

  add(row: SnapshotRow): void {
    this.count(row.key);
    this.digest = withRow(this.digest, row.key, row.payload);
  }
}
