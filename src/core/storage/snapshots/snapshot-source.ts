// A snapshot of the live state: a point-in-time view, read in key order while writes continue. A
// view yields the same chunks each time it is read, so an interrupted transfer can resume.
import { widenHeapHeadroom } from "../../../base/heap-headroom.ts";
import { CorruptionError } from "../codecs/corruption.ts";
import { decodeApplied, decodeHead } from "../codecs/meta-rows.ts";
import { needRow, readGeneration } from "../state/checked-rows.ts";
import type { Database, DatabaseView } from "../leveldb/database.ts";
import { decodeEntry } from "../codecs/entry-codec.ts";
import { unframe } from "../codecs/frame.ts";
import { allStateRows, appliedKey, entryKey, headKey, rowOfStateKey } from "../codecs/keys.ts";
import { type SnapshotMeta, ChunkPacker } from "./snapshot-rows.ts";

const chunkBytesMax = 256 * 1024;

export interface SnapshotOptions {
  readonly snapshotId: string;
  readonly chunkBytes?: number | undefined;
}

export class SnapshotSource implements AsyncDisposable {
  readonly meta: SnapshotMeta;
  readonly #view: DatabaseView;
  readonly #generation: number;
  readonly #chunkBytes: number;

  private constructor(
    view: DatabaseView,
    generation: number,
    { meta, chunkBytes }: { readonly meta: SnapshotMeta; readonly chunkBytes: number },
  ) {
    this.#view = view;
    this.#generation = generation;
    this.#chunkBytes = chunkBytes;
    this.meta = meta;
  }

  /** Throws `CorruptionError`. */
  static open(database: Database, options: SnapshotOptions): SnapshotSource {
    const view = database.view();
    try {
      return SnapshotSource.#over(view, options);
    } catch (error) {
      void view.close();
      throw error;
    }
  }

  static #over(
    view: DatabaseView,
    { snapshotId, chunkBytes = chunkBytesMax }: SnapshotOptions,
  ): SnapshotSource {
    const generation = readGeneration(view);
    const applied = decodeApplied(needRow(view, appliedKey(generation), "the applied index"));
    const { start } = decodeHead(needRow(view, headKey, "the head"));
    const { position, configuration, digest, rowCount } = applied;
    const chain =
      position.index === start.index
        ? start.chain
        : decodeEntry(needRow(view, entryKey(position.index), `log entry ${position.index}`)).chain;
    view.narrow(allStateRows(generation));
    const meta = { snapshotId, position, chain, configuration, digest, rowCount };
    return new SnapshotSource(view, generation, { meta, chunkBytes });
  }

  /** The packed rows, by default a quarter of a mebibyte at a time. Throws `CorruptionError`. */
  async *chunks(): AsyncGenerator<Uint8Array> {
    const packer = new ChunkPacker(this.#chunkBytes);
    let rowCount = 0;
    const slices = this.#view.visit(allStateRows(this.#generation), (key, framed) => {
      packer.add(rowOfStateKey(key), unframe(key, framed, "a state row"));
      rowCount += 1;
    });
    for await (const _ of slices) {
      widenHeapHeadroom();
      yield* packer.chunks.splice(0);
    }
    if (rowCount !== this.meta.rowCount) {
      throw new CorruptionError(
        "the state",
        `found ${rowCount} rows, expected ${this.meta.rowCount}`,
      );
    }
    yield* packer.chunks;
    if (rowCount > 0) yield packer.finish();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#view.close();
  }
}
