// Reads a backup from a file, pipe or socket. It accounts for every byte, or reports what is wrong
// and where. No row may be trusted until the last one has been read.
import { createHash, type Hash } from "node:crypto";
import { hasSameBytes } from "../../../base/bytes.ts";
import { dataLevelOf, ownFeatureLevel, preReleaseReason } from "../../machine/feature-level.ts";
import { RowCounts, unpackRows, type SnapshotRow, StateTally } from "../snapshots/snapshot-rows.ts";
import { rowKindOf } from "../codecs/keys.ts";
import { decodeMember } from "../codecs/member-fields.ts";
import {
  decodeHeader,
  decodeTrailer,
  inBackup,
  type BackupCounts,
  type BackupHeader,
  type BackupTrailer,
  BackupError,
  RecordReader,
  type ByteSource,
  type ReadRecord,
} from "./backup-format.ts";

/** Reading the header or the rows throws `BackupError`, or any error from the source. */
export interface BackupReading {
  readonly header: BackupHeader;
  /**
   * The rows in key order; iterate once. The backup is verified only if this ends without error.
   */
  readonly rows: () => AsyncGenerator<SnapshotRow>;
}

export async function readBackup(source: ByteSource): Promise<BackupReading> {
  const reader = new RecordReader(source);
  const whole = createHash("sha256").update(await reader.start());
  const first = await reader.next();
  if (first.kind !== "header") throw new BackupError("it does not begin with a header");
  whole.update(first.bytes);
  const header = decodeHeader(first.payload);
  return { header, rows: () => readRows(reader, header, whole) };
}

/** Verifies a whole backup, and returns its header and counts. Throws `BackupError`. */
export async function checkBackup(
  source: ByteSource,
  onRow: (row: SnapshotRow) => void = () => undefined,
): Promise<{ readonly header: BackupHeader } & BackupCounts> {
  const reading = await readBackup(source);
  const tally = new RowCounts();
  for await (const row of reading.rows()) {
    tally.count(row.key);
    onRow(row);
  }
  const { rowCount, secretCount, valueCount } = tally;
  return { header: reading.header, rowCount, secretCount, valueCount };
}

async function* readRows(
  reader: RecordReader,
  header: BackupHeader,
  whole: Hash,
): AsyncGenerator<SnapshotRow> {
  const tally = new StateTally();
  const memberLevels: (number | undefined)[] = [];
  let lastKey: Uint8Array | undefined;
  for (;;) {
    const sizeBytes = reader.offset;
    const record = await reader.next();
    if (record.kind === "header") throw new BackupError(`${placeOf(record)} is a second header`);
    if (record.kind === "trailer") {
      const chunkCount = record.number - 1;
      const trailer = decodeTrailer(record.payload);
      checkSums({ header, trailer, tally, sizeBytes, chunkCount, sha256: whole.digest() });
      await reader.end();
      requireSupportedLevel(memberLevels);
      return;
    }
    whole.update(record.bytes);
    for (const row of rowsOf(record)) {
      if (lastKey !== undefined && Buffer.compare(lastKey, row.key) >= 0) {
        throw new BackupError(`${placeOf(record)} has a row out of order`);
      }
      lastKey = row.key;
      tally.add(row);
      if (rowKindOf(row.key) === "member") {
        memberLevels.push(inBackup(placeOf(record), () => decodeMember(row.payload)).featureLevel);
      }
      yield row;
    }
  }
}

function requireSupportedLevel(announced: readonly (number | undefined)[]): void {
  const tooOld = preReleaseReason(announced);
  if (tooOld !== undefined) throw new BackupError(`it ${tooOld}`);
  const level = dataLevelOf(announced);
  if (level <= ownFeatureLevel) return;
  throw new BackupError(
    `it is at feature level ${level}, but this release of Holdfast supports only up to level ${ownFeatureLevel}. Use the newer release that wrote it`,
  );
}

function rowsOf(record: ReadRecord): readonly SnapshotRow[] {
  return inBackup(placeOf(record), () => unpackRows(record.payload));
}

function placeOf({ number, offset }: ReadRecord): string {
  return `record ${number} at byte ${offset}`;
}

interface Sums {
  readonly header: BackupHeader;
  readonly trailer: BackupTrailer;
  readonly tally: StateTally;
  readonly sizeBytes: number;
  readonly chunkCount: number;
  readonly sha256: Uint8Array;
}

function checkSums({ header, trailer, tally, sizeBytes, chunkCount, sha256 }: Sums): void {
  const isWhole =
    hasSameBytes(trailer.sha256, sha256) &&
    trailer.sizeBytes === sizeBytes &&
    trailer.chunkCount === chunkCount;
  if (!isWhole) {
    throw new BackupError("it was modified: its SHA-256 does not match the one in its trailer");
  }
  const { rowCount, secretCount, valueCount, digest } = tally;
  const isComplete =
    [header.rowCount, trailer.rowCount].every((count) => count === rowCount) &&
    [header.digest, trailer.digest].every((each) => each === digest) &&
    trailer.secretCount === secretCount &&
    trailer.valueCount === valueCount;
  if (!isComplete) {
    throw new BackupError(
      `its rows do not match their digest: found ${rowCount} rows, expected ${header.rowCount}`,
    );
  }
}

export class ChunkReader implements ByteSource, AsyncDisposable {
  readonly #chunks: AsyncIterator<Uint8Array, unknown>;
  #buffer: Uint8Array = new Uint8Array(0);

  constructor(chunks: AsyncIterable<Uint8Array>) {
    this.#chunks = chunks[Symbol.asyncIterator]();
  }

  async read(count: number): Promise<Uint8Array> {
    const parts: Uint8Array[] = [];
    let missing = count;
    while (missing > 0) {
      if (this.#buffer.length === 0) {
        const next = await this.#chunks.next();
        if (next.done === true) break;
        this.#buffer = next.value;
      }
      const part = this.#buffer.subarray(0, missing);
      this.#buffer = this.#buffer.subarray(part.length);
      missing -= part.length;
      parts.push(part);
    }
    const [only, ...others] = parts;
    return others.length === 0 ? (only ?? new Uint8Array(0)) : Buffer.concat(parts);
  }

  /** Closes the stream. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.#chunks.return?.();
  }
}
