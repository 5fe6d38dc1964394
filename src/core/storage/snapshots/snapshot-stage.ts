// A snapshot that is being received. Its rows go into a new generation beside the live one, and
// become the state only when their count and digest match. Received chunks survive a crash.
import { widenHeapHeadroom } from "../../../base/heap-headroom.ts";
import { assert } from "../../../base/assert.ts";
import type { Change, Database } from "../leveldb/database.ts";
import { frame, unframe } from "../codecs/frame.ts";
import { CorruptionError } from "../codecs/corruption.ts";
import {
  allStateRows,
  keyAfter,
  rowOfStateKey,
  stagingKey,
  stateKey,
  type KeyRange,
} from "../codecs/keys.ts";
import { type SnapshotMeta, visitRows, StateTally } from "./snapshot-rows.ts";
import { decodeStaging, encodeStaging, type Staging } from "../codecs/meta-rows.ts";
import { emptyDigest, withRow } from "../codecs/state-digest.ts";

const dropAtOnce = 1000;

export class SnapshotStage {
  readonly meta: SnapshotMeta;
  readonly #database: Database;
  #staging: Staging;
  #isRetired = false;
  /** The operation in progress: writing rows, or installing the snapshot. */
  #underWay: Promise<unknown> = Promise.resolve();

  private constructor(database: Database, meta: SnapshotMeta, staging: Staging) {
    this.#database = database;
    this.meta = meta;
    this.#staging = staging;
  }

  /**
   * Drops a staged snapshot whose rows no longer match its progress row. Call it once after a
   * start: LevelDB's recovery can skip a damaged batch and keep the later ones.
   */
  static async dropIfDamaged(database: Database): Promise<void> {
    const begun = readStaging(database);
    if (begun === undefined || (await isIntact(database, begun))) return;
    await forget(database, begun.generation);
  }

  /**
   * Resumes this snapshot if it is already staged. Otherwise drops any staged rows and starts it.
   */
  static async open(
    database: Database,
    liveGeneration: number,
    meta: SnapshotMeta,
  ): Promise<SnapshotStage> {
    const generation = liveGeneration + 1;
    const begun = readStaging(database);
    if (begun?.snapshotId === meta.snapshotId && begun.generation === generation) {
      return new SnapshotStage(database, meta, begun);
    }
    await forget(database, generation);
    const staging: Staging = {
      snapshotId: meta.snapshotId,
      generation,
      nextChunk: 0,
      digest: emptyDigest,
      rowCount: 0,
    };
    await database.write([put(stagingKey, encodeStaging(staging))]);
    return new SnapshotStage(database, meta, staging);
  }

  get generation(): number {
    return this.#staging.generation;
  }

  get nextChunk(): number {
    return this.#staging.nextChunk;
  }

  /** Stages the next chunk; durable when it resolves. Throws `MalformedBytesError`. */
  async add(chunk: Uint8Array): Promise<void> {
    widenHeapHeadroom();
    const changes: Change[] = [];
    let { digest } = this.#staging;
    visitRows(chunk, (key, payload) => {
      digest = withRow(digest, key, payload);
      changes.push(put(stateKey(this.generation, key), payload));
    });
    const staging: Staging = {
      ...this.#staging,
      nextChunk: this.#staging.nextChunk + 1,
      digest,
      rowCount: this.#staging.rowCount + changes.length,
    };
    changes.push(put(stagingKey, encodeStaging(staging)));
    await this.during(() => this.#database.write(changes));
    this.#staging = staging;
  }

  /** Deletes the staged rows, when they do not match the offer or are no longer needed. */
  async discard(): Promise<void> {
    await this.during(() => forget(this.#database, this.generation));
  }

  /** Makes way for another snapshot. Resolves once this one can no longer write. */
  async retire(): Promise<void> {
    this.#isRetired = true;
    // The operation's own caller receives any error; this only waits for it to end.
    await Promise.allSettled([this.#underWay]);
  }

  get isRetired(): boolean {
    return this.#isRetired;
  }

  /** Runs `work`, making `retire` wait until it has ended. */
  async during(work: () => Promise<void>): Promise<void> {
    assert(!this.#isRetired, "nothing is written for a snapshot that was replaced");
    const underWay = work();
    this.#underWay = underWay;
    await underWay;
  }

  /** Whether the staged rows match the snapshot's row count and digest. */
  isComplete(): boolean {
    const { digest, rowCount } = this.#staging;
    return rowCount === this.meta.rowCount && digest === this.meta.digest;
  }
}

/** Deletes a range of obsolete rows, such as earlier generations, in slices. */
export async function dropRows(database: Database, range: KeyRange): Promise<void> {
  // Resume after the last key: from the start, LevelDB would scan all earlier tombstones again.
  for (let from = range.gte; ;) {
    const rest = { gte: from, lt: range.lt };
    const rows = await database.page(rest, { limit: dropAtOnce, reverse: false, values: false });
    const last = rows.at(-1);
    if (last === undefined) return;
    await database.write(rows.map(([key]) => ({ type: "del", key })));
    from = keyAfter(last[0]);
  }
}

/**
 * Deletes the staging row before the staged rows, so that after a crash in between, the remaining
 * rows are not mistaken for a snapshot that can be resumed.
 */
async function forget(database: Database, generation: number): Promise<void> {
  await database.write([{ type: "del", key: stagingKey }]);
  await dropRows(database, allStateRows(generation));
}

async function isIntact(database: Database, staging: Staging): Promise<boolean> {
  const tally = new StateTally();
  try {
    for await (const [key, framed] of database.scan(allStateRows(staging.generation))) {
      tally.add({ key: rowOfStateKey(key), payload: unframe(key, framed, "a staged row") });
    }
  } catch (error) {
    if (error instanceof CorruptionError) return false;
    throw error;
  }
  return tally.rowCount === staging.rowCount && tally.digest === staging.digest;
}

function readStaging(database: Database): Staging | undefined {
  const framed = database.get(stagingKey);
  return framed === undefined
    ? undefined
    : decodeStaging(unframe(stagingKey, framed, "the staging row"));
}

function put(key: Uint8Array, payload: Uint8Array): Change {
  return { type: "put", key, value: frame(key, payload) };
}
