// The backup file format: a magic string, then numbered and checksummed records.
//
//   "HFBACKUP" | u8 format = 1
//   record: u8 kind | u32 number | u32 length | payload | u32 crc32(everything of it before)
//
//   number 0: header · 1 to n: chunks of packed rows (snapshot-rows.ts) · n + 1: trailer, the last
//
// Numbers are big-endian. The trailer has the SHA-256 of everything before it.
import { crc32 } from "node:zlib";
import { concat, utf8 } from "../../../base/bytes.ts";
import { checksumOf } from "../codecs/frame.ts";
import {
  clusterId,
  epochMs,
  logIndex,
  nodeId,
  term,
  type ClusterId,
  type EpochMs,
  type NodeId,
} from "../../../base/ids.ts";
import type { LogPosition } from "../../raft/log-terms.ts";
import type { Configuration } from "../../raft/configuration.ts";
import { configurationFrom, configurationTo } from "../codecs/meta-rows.ts";
import { chainLength } from "../codecs/entry-codec.ts";
import {
  counterOf,
  decodeAs,
  encodeAs,
  idOf,
  internal,
  MalformedBytesError,
} from "../codecs/internal-codec.ts";
import { digestBytes, digestLength, digestOf, type StateDigest } from "../codecs/state-digest.ts";

/** A backup that cannot be used. The message says what is wrong, and where. */
export class BackupError extends Error {
  override readonly name = "BackupError";
}

export type BackupRecordKind = "header" | "chunk" | "trailer";

export interface BackupRecord {
  readonly kind: BackupRecordKind;
  readonly number: number;
  readonly payload: Uint8Array;
}

const kindCodes: Readonly<Record<BackupRecordKind, number>> = { header: 1, chunk: 2, trailer: 3 };

/** Maximum payload sizes in bytes: a length is used before its checksum can be verified. */
const payloadLimits: Readonly<Record<BackupRecordKind, number>> = {
  header: 64 * 1024,
  // Chunks are of a quarter of a mebibyte, or one row that is larger.
  chunk: 8 * 1024 * 1024,
  trailer: 1024,
};

const formatVersion = 1;
const headLength = 9;
const checksumLength = 4;

export const backupMagic: Uint8Array = concat([utf8("HFBACKUP"), Uint8Array.of(formatVersion)]);

export function encodeRecord({ kind, number, payload }: BackupRecord): Uint8Array {
  const bytes = new Uint8Array(headLength + payload.length + checksumLength);
  const view = new DataView(bytes.buffer);
  view.setUint8(0, kindCodes[kind]);
  view.setUint32(1, number);
  view.setUint32(5, payload.length);
  bytes.set(payload, headLength);
  const end = headLength + payload.length;
  view.setUint32(end, crc32(bytes.subarray(0, end)));
  return bytes;
}

/** Returns exactly `count` bytes, or fewer at the end of the file. */
export interface ByteSource {
  read(count: number): Promise<Uint8Array>;
}

/** A record, with its raw bytes and their offset in the file. */
export interface ReadRecord extends BackupRecord {
  readonly bytes: Uint8Array;
  readonly offset: number;
}

/**
 * Reads a file's records in order. Throws `BackupError` for a record that is damaged, truncated or
 * out of sequence.
 */
export class RecordReader {
  readonly #source: ByteSource;
  #offset = 0;
  #next = 0;

  constructor(source: ByteSource) {
    this.#source = source;
  }

  /** What has been read so far, in bytes. */
  get offset(): number {
    return this.#offset;
  }

  /** Reads and verifies the magic string. Call it first. */
  async start(): Promise<Uint8Array> {
    const found = await this.#source.read(backupMagic.length);
    this.#offset = found.length;
    const name = backupMagic.length - 1;
    const isOurs = Buffer.compare(found.subarray(0, name), backupMagic.subarray(0, name)) === 0;
    if (!isOurs || found.length < backupMagic.length) {
      throw new BackupError("it is not a Holdfast backup: the file signature is missing");
    }
    if (found[name] !== formatVersion) {
      throw new BackupError(
        `it has format ${found[name] ?? 0}, but this release reads only format ${formatVersion}. Use the release that wrote it`,
      );
    }
    return found;
  }

  async next(): Promise<ReadRecord> {
    const offset = this.#offset;
    const number = this.#next;
    const where = `record ${number} at byte ${offset}`;
    const head = await this.#take(headLength, where);
    const view = new DataView(head.buffer, head.byteOffset, head.byteLength);
    const kind = kindOf(view.getUint8(0));
    const length = view.getUint32(5);
    if (kind === undefined || length > payloadLimits[kind]) {
      throw new BackupError(`${where} is damaged: its type or length is invalid`);
    }
    const rest = await this.#take(length + checksumLength, where);
    const payload = rest.subarray(0, length);
    const stored = new DataView(rest.buffer, rest.byteOffset, rest.byteLength).getUint32(length);
    if (stored !== checksumOf(head, payload)) {
      throw new BackupError(`${where} is damaged: it does not match its checksum`);
    }
    if (view.getUint32(1) !== number) {
      throw new BackupError(`${where} is out of order: it has the number ${view.getUint32(1)}`);
    }
    this.#next += 1;
    return { kind, number, payload, bytes: concat([head, rest]), offset };
  }

  /** Verifies that no data follows the last record. */
  async end(): Promise<void> {
    const more = await this.#source.read(1);
    if (more.length === 0) return;
    throw new BackupError(`it has extra data after its end, at byte ${this.#offset}`);
  }

  async #take(count: number, where: string): Promise<Uint8Array> {
    const bytes = await this.#source.read(count);
    this.#offset += bytes.length;
    if (bytes.length === count) return bytes;
    throw new BackupError(
      `it is truncated: the file ends at byte ${this.#offset}, within ${where}`,
    );
  }
}

function kindOf(code: number): BackupRecordKind | undefined {
  const kinds = Object.keys(kindCodes) as BackupRecordKind[];
  return kinds.find((kind) => kindCodes[kind] === code);
}

export interface BackupHeader {
  readonly clusterId: ClusterId;
  readonly region: string;
  /** The node that wrote it. */
  readonly nodeId: NodeId;
  /** The last entry that the state includes. */
  readonly position: LogPosition;
  /** The log's chain hash at `position`. */
  readonly chain: Uint8Array;
  readonly configuration: Configuration;
  readonly createdAt: EpochMs;
  readonly rowCount: number;
  readonly digest: StateDigest;
  /** The region's settings, opaque to this layer. Absent in backups of 0.2.0 and earlier. */
  readonly settings?: string;
}

export interface BackupTrailer extends BackupCounts {
  readonly chunkCount: number;
  /** The size of the file before the trailer. `sha256` covers the same bytes. */
  readonly sizeBytes: number;
  readonly sha256: Uint8Array;
  readonly digest: StateDigest;
}

export interface BackupCounts {
  readonly rowCount: number;
  readonly secretCount: number;
  /** Values, one for each version of each secret. */
  readonly valueCount: number;
}

const sha256Length = 32;

export function encodeHeader(header: BackupHeader): Uint8Array {
  const { position, configuration, createdAt, digest, ...fields } = header;
  return encodeAs(internal.BackupHeader, {
    ...fields,
    index: position.index,
    term: position.term,
    configuration: configurationTo(configuration),
    createdAtMs: createdAt,
    digest: digestBytes(digest),
  });
}

/** Throws `BackupError`. */
export function decodeHeader(bytes: Uint8Array): BackupHeader {
  return inBackup("its header", () => {
    const row = decodeAs(internal.BackupHeader, bytes, "the header");
    return {
      clusterId: clusterId(idOf(row.clusterId, "the cluster")),
      region: idOf(row.region, "the region"),
      nodeId: nodeId(idOf(row.nodeId, "the node")),
      position: {
        index: logIndex(counterOf(row.index, "the index")),
        term: term(counterOf(row.term, "the term")),
      },
      chain: ofLength(row.chain, chainLength),
      configuration: configurationFrom(row.configuration),
      createdAt: epochMs(counterOf(row.createdAtMs, "the time")),
      rowCount: counterOf(row.rowCount, "the count of rows"),
      digest: digestOf(ofLength(row.digest, digestLength)),
      ...(row.settings !== "" && { settings: row.settings }),
    };
  });
}

export function encodeTrailer(trailer: BackupTrailer): Uint8Array {
  const digest = digestBytes(trailer.digest);
  return encodeAs(internal.BackupTrailer, { ...trailer, digest });
}

/** Throws `BackupError`. */
export function decodeTrailer(bytes: Uint8Array): BackupTrailer {
  return inBackup("its trailer", () => {
    const row = decodeAs(internal.BackupTrailer, bytes, "the trailer");
    return {
      chunkCount: counterOf(row.chunkCount, "the count of chunks"),
      rowCount: counterOf(row.rowCount, "the count of rows"),
      secretCount: counterOf(row.secretCount, "the count of secrets"),
      valueCount: counterOf(row.valueCount, "the count of values"),
      sizeBytes: counterOf(row.sizeBytes, "the size"),
      sha256: ofLength(row.sha256, sha256Length),
      digest: digestOf(ofLength(row.digest, digestLength)),
    };
  });
}

/** Converts a `MalformedBytesError` into a `BackupError` that names the part of the backup. */
export function inBackup<Result>(where: string, read: () => Result): Result {
  try {
    return read();
  } catch (cause) {
    if (!(cause instanceof MalformedBytesError)) throw cause;
    throw new BackupError(`${where} is malformed`, { cause });
  }
}

function ofLength(bytes: Uint8Array, length: number): Uint8Array {
  if (bytes.length === length) return bytes;
  throw new MalformedBytesError("Cannot read a digest: its length is wrong");
}
