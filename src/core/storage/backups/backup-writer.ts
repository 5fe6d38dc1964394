// Streams a snapshot as a backup file, holding only the current piece in memory.
import { createHash, type Hash } from "node:crypto";
import {
  encodeHeader,
  encodeTrailer,
  type BackupHeader,
  backupMagic,
  encodeRecord,
} from "./backup-format.ts";
import type { NodeIdentity } from "../recovery.ts";
import { type SnapshotMeta, RowCounts } from "../snapshots/snapshot-rows.ts";

/** A state in packed rows: a `SnapshotSource`. */
export interface RowSource {
  readonly meta: SnapshotMeta;
  chunks(): AsyncIterable<Uint8Array>;
}

/** Describes a backup once its last piece has been written. */
export interface BackupSummary extends BackupHeader {
  readonly secretCount: number;
  readonly valueCount: number;
  readonly sizeBytes: number;
  /** Of the whole file. */
  readonly sha256: Uint8Array;
}

export class BackupWriter {
  readonly header: BackupHeader;
  readonly #source: RowSource;
  readonly #tally = new RowCounts();
  readonly #whole: Hash = createHash("sha256");
  #sizeBytes = 0;

  constructor(
    source: RowSource,
    {
      identity,
      ...fields
    }: { readonly identity: NodeIdentity } & Pick<BackupHeader, "createdAt" | "settings">,
  ) {
    const { position, chain, configuration, rowCount, digest } = source.meta;
    this.header = { ...identity, ...fields, position, chain, configuration, rowCount, digest };
    this.#source = source;
  }

  /** The file from its first byte to its last. Throws `CorruptionError` for a damaged state. */
  async *pieces(): AsyncGenerator<Uint8Array> {
    const payload = encodeHeader(this.header);
    yield this.#count(backupMagic);
    yield this.#count(encodeRecord({ kind: "header", number: 0, payload }));
    let chunkCount = 0;
    for await (const chunk of this.#source.chunks()) {
      this.#tally.addPacked(chunk);
      chunkCount += 1;
      yield this.#count(encodeRecord({ kind: "chunk", number: chunkCount, payload: chunk }));
    }
    const { rowCount, secretCount, valueCount } = this.#tally;
    const trailer = encodeTrailer({
      chunkCount,
      rowCount,
      secretCount,
      valueCount,
      sizeBytes: this.#sizeBytes,
      sha256: this.#whole.copy().digest(),
      // The state's digest. Readers verify the rows against it, so they are not hashed here.
      digest: this.header.digest,
    });
    yield this.#count(encodeRecord({ kind: "trailer", number: chunkCount + 1, payload: trailer }));
  }

  /** Covers the pieces yielded so far, which is the whole file once `pieces` has ended. */
  summary(): BackupSummary {
    const { secretCount, valueCount } = this.#tally;
    const sha256 = this.#whole.copy().digest();
    return { ...this.header, secretCount, valueCount, sizeBytes: this.#sizeBytes, sha256 };
  }

  #count(piece: Uint8Array): Uint8Array {
    this.#whole.update(piece);
    this.#sizeBytes += piece.length;
    return piece;
  }
}
