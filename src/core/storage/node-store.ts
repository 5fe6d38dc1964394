// A node's durable data: its log and its state, in one database, written one batch at a time. A
// batch includes everything that is pending when its write starts (group commit).
import { assert } from "../../base/assert.ts";
import { logIndex, type LogIndex } from "../../base/ids.ts";
import type { HardState } from "../raft/effect.ts";
import type { LogTerms } from "../raft/log-terms.ts";
import { encodeApplied, encodeHead, encodeGeneration } from "./codecs/meta-rows.ts";
import { CorruptionError } from "./codecs/corruption.ts";
import { type Database, PendingBatch } from "./leveldb/database.ts";
import type { Watermark } from "./watermark-file.ts";
import { frame } from "./codecs/frame.ts";
import {
  addressBookKey,
  appliedKey,
  derivedRowsBefore,
  entriesUpTo,
  entryKey,
  generationKey,
  headKey,
  progressRowsBefore,
  stagingKey,
  stateRowsOf,
} from "./codecs/keys.ts";
import { LogStore } from "./log-store.ts";
import { encodeAddressBook, type AddressBook } from "./codecs/member-fields.ts";
import { type Pace, scrubRows, scrubState, type Scrubbed } from "./scrub.ts";
import { forgetRemains, noteRemains, remainsUpTo, type Remains } from "./state/remains.ts";
import { recoverData, type OpenOptions, type RecoveredData } from "./recovery.ts";
import type { SnapshotMeta } from "./snapshots/snapshot-rows.ts";
import { SnapshotSource } from "./snapshots/snapshot-source.ts";
import { dropRows, SnapshotStage } from "./snapshots/snapshot-stage.ts";
import { StateStore } from "./state/state-store.ts";
import type { MemoryPlan } from "../../base/memory-plan.ts";

/** A write failed. Whether it reached the disk is unknown until the node restarts. */
export class StorageWriteError extends Error {
  override readonly name = "StorageWriteError";
}

const shreddedAtOnce = 10_000;

export class NodeStore implements AsyncDisposable {
  /** The log as it was when the data was opened. The Raft core starts from it. */
  readonly recoveredLog: LogTerms;
  readonly recoveredHardState: HardState;
  /** The indexes of membership entries that are in the log but not applied, ascending. */
  readonly recoveredMemberships: readonly LogIndex[];
  /** Whether opening verified the state rows. If not, the caller must run `walk` soon. */
  readonly isWalked: boolean;

  readonly #database: Database;
  readonly #watermark: Watermark;
  readonly #onCorruption: (error: unknown) => void;
  #log: LogStore;
  readonly #state: StateStore;
  #batch: number;
  #isClosed = false;
  #addressBook: AddressBook;
  #isAddressBookNew = false;
  #startOnDisk: LogIndex;
  /** The snapshot being received. Each new stage waits until the previous one is retired. */
  #staging: Promise<SnapshotStage | undefined> = Promise.resolve(undefined);

  private constructor(
    recovered: RecoveredData,
    onCorruption: (error: unknown) => void,
    memory?: MemoryPlan,
  ) {
    const { database, floor, head, log, generation, applied, entrySizes } = recovered;
    this.#database = database;
    this.#watermark = floor;
    this.#batch = head.batch;
    this.recoveredLog = log;
    this.recoveredHardState = head.hardState;
    this.recoveredMemberships = recovered.unappliedMemberships;
    this.isWalked = recovered.isWalked;
    this.#addressBook = recovered.addressBook;
    this.#onCorruption = (error) => {
      // Reads fail once the store is closed, which does not indicate corruption.
      if (!this.#isClosed) onCorruption(error);
    };
    this.#log = new LogStore(database, { ...head, entrySizes });
    this.#startOnDisk = head.start.index;
    this.#state = new StateStore(database, {
      generation,
      applied,
      onCorruption: this.#onCorruption,
      memory,
    });
  }

  get log(): LogStore {
    return this.#log;
  }

  get state(): StateStore {
    return this.#state;
  }

  /** Throws `CorruptionError` or `IdentityMismatchError`: see recovery.ts. */
  static async open(
    options: OpenOptions,
    onCorruption: (error: unknown) => void,
  ): Promise<NodeStore> {
    return new NodeStore(await recoverData(options), onCorruption, options.memory);
  }

  /** Wraps data that is already recovered. Takes ownership of its database and watermark. */
  static over(recovered: RecoveredData, onCorruption: (error: unknown) => void): NodeStore {
    return new NodeStore(recovered, onCorruption);
  }

  /**
   * Writes all pending changes as one batch, and resolves when it is durable. Calls must not
   * overlap.
   *
   * Throws `StorageWriteError`, after which the process must exit: the database rejects every later
   * write, and the failed one may still be present when it is reopened.
   */
  async flush({
    hardState,
    commitIndex,
    hasState = true,
  }: {
    readonly hardState: HardState;
    readonly commitIndex: LogIndex;
    /** If false, the batch omits all state changes. Replaying the log can reproduce them. */
    readonly hasState?: boolean;
  }): Promise<void> {
    const pending = new PendingBatch();
    this.log.writeTo(pending);
    const durable = hasState ? this.state.writeTo(pending) : undefined;
    this.#batch += 1;
    const { start, lastIndex, lastChain } = this.log;
    const batch = this.#batch;
    const head = encodeHead({ batch, hardState, start, lastIndex, lastChain, commitIndex });
    pending.put(headKey, frame(headKey, head));
    if (this.#isAddressBookNew) {
      pending.put(addressBookKey, frame(addressBookKey, encodeAddressBook(this.#addressBook)));
      this.#isAddressBookNew = false;
    }
    await this.#write(pending);
    this.#startOnDisk = start.index;
    durable?.();
  }

  /** The index up to which the log is compacted on disk. In memory it may be compacted further. */
  get startOnDisk(): LogIndex {
    return this.#startOnDisk;
  }

  /** The last known addresses of other nodes. Only a hint. */
  get addressBook(): AddressBook {
    return this.#addressBook;
  }

  /** Persisted with the next batch; does not trigger one. */
  rememberAddresses(book: AddressBook): void {
    this.#addressBook = book;
    this.#isAddressBookNew = true;
  }

  /** Opens a snapshot of the state that is currently on disk. Throws `CorruptionError`. */
  openSnapshot(snapshotId: string, chunkBytes?: number): SnapshotSource {
    return SnapshotSource.open(this.#database, { snapshotId, chunkBytes });
  }

  /**
   * Starts or resumes receiving a snapshot. Its rows are not live until `install`. Any previous
   * stage is retired first, so that the rows of two snapshots never mix.
   */
  stageSnapshot(meta: SnapshotMeta): Promise<SnapshotStage> {
    const opening = this.#staging.then(async (former) => {
      await (former === undefined ? SnapshotStage.dropIfDamaged(this.#database) : former.retire());
      return SnapshotStage.open(this.#database, this.#state.generation, meta);
    });
    this.#staging = opening.catch(() => undefined);
    return opening;
  }

  /**
   * Atomically replaces the state with a complete snapshot, and starts an empty log at its
   * position. No other operation may be in progress. Throws `StorageWriteError`.
   */
  async install(stage: SnapshotStage, hardState: HardState): Promise<void> {
    assert(stage.isComplete(), "only a whole snapshot becomes the state");
    const { position, chain, configuration, digest, rowCount } = stage.meta;
    const former = this.#state.generation;
    const applied = { position, digest, rowCount, configuration };
    const pending = new PendingBatch();
    // Also delete the entries that were compacted since the last batch.
    this.#log.writeTo(pending);
    const put = (key: Uint8Array, payload: Uint8Array): void => {
      pending.put(key, frame(key, payload));
    };
    for (let index = this.#log.start.index + 1; index <= this.#log.lastIndex; index += 1) {
      pending.del(entryKey(logIndex(index)));
    }
    this.#batch += 1;
    const start = { ...position, chain };
    const end = { start, lastIndex: position.index, lastChain: chain };
    const commitIndex = position.index;
    put(headKey, encodeHead({ batch: this.#batch, hardState, commitIndex, ...end }));
    put(appliedKey(stage.generation), encodeApplied(applied));
    put(generationKey, encodeGeneration(stage.generation));
    pending.del(appliedKey(former));
    const formerRows = stateRowsOf({ from: former, below: stage.generation });
    noteRemains(pending, { range: formerRows, removedAt: position.index });
    pending.del(stagingKey);
    await stage.during(() => this.#write(pending));
    this.#log = new LogStore(this.#database, { ...end, entrySizes: [] });
    this.#startOnDisk = position.index;
    this.#state.replace({ generation: stage.generation, applied });
  }

  /**
   * Checks the state rows against their digest. Opening has checked the log, and derived rows have
   * only checksums, which every read checks. Throws `CorruptionError`.
   */
  walk(pace: Pace): Promise<number> {
    return scrubState(this.#database, pace);
  }

  /** Verifies all entries and rows against the chain and the digest. Throws `CorruptionError`. */
  scrub(pace: Pace): Promise<Scrubbed> {
    return scrubRows(this.#database, pace);
  }

  /**
   * Deletes, in slices, the state generations that snapshots have replaced and the derived rows of
   * earlier builds. Writes may continue meanwhile.
   */
  async dropFormerState(): Promise<void> {
    const { generation, derived } = this.#state;
    const former = [
      stateRowsOf({ from: 0, below: generation }),
      derivedRowsBefore(derived.live),
      progressRowsBefore(generation),
    ];
    try {
      for (const range of former) await dropRows(this.#database, range);
    } catch (error) {
      // If the store was closed, the next start resumes the deletion.
      if (!this.#isClosed) throw error;
    }
  }

  /** A limited number of the ranges that entries up to `last` purged and files may still hold. */
  purgedUpTo(last: LogIndex): Promise<readonly Remains[]> {
    return remainsUpTo(this.#database, last, shreddedAtOnce);
  }

  /**
   * Erases purged data from all database files. The entries that purged it must already be
   * compacted out of the log on disk. Writes may continue meanwhile.
   */
  async shred(remains: readonly Remains[]): Promise<void> {
    const last = logIndex(Math.max(...remains.map(({ removedAt }) => removedAt)));
    assert(this.#startOnDisk >= last, "what is shredded is not in the log any more");
    await this.dropFormerState();
    const ranges = remains.map(({ range }) => range);
    // Two calls, because a range that spans the log and the state would cover most of the database.
    await this.#database.shred([entriesUpTo(last)]);
    await this.#database.shred(ranges);
    await forgetRemains(this.#database, remains);
  }

  /** Syncs the durability watermark to disk. Called every few seconds, not for each batch. */
  syncFloor(): Promise<void> {
    return this.#watermark.sync();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    try {
      this.#watermark[Symbol.dispose]();
    } finally {
      await this.#database.close();
    }
  }

  async #write(pending: PendingBatch): Promise<void> {
    try {
      await this.#database.write(pending.changes());
      this.#watermark.write(this.#batch);
    } catch (cause) {
      // An open view first reads the rows that the batch replaces, which can find corruption.
      if (cause instanceof CorruptionError) throw cause;
      const message =
        "Cannot write to the data directory. Check its disk and free space, and restart the node";
      throw new StorageWriteError(message, { cause });
    }
  }
}
