// One node's durable data: its log and its state, in one database, written one batch at a time.
// What a batch holds is decided when it is written, so whatever came up meanwhile goes with it:
// that is group commit.
import { assert } from "../base/assert.ts";
import { logIndex, type LogIndex } from "../base/ids.ts";
import type { HardState } from "../raft/effect.ts";
import type { LogTerms } from "../raft/log-terms.ts";
import { encodeApplied, encodeHead, encodeGeneration } from "./codecs/meta-rows.ts";
import { CorruptionError } from "./codecs/corruption.ts";
import { type Database, PendingBatch } from "./leveldb/database.ts";
import type { Floor } from "./floor-file.ts";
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
import type { MemoryPlan } from "../base/memory-plan.ts";

/** A write failed. Whether it is on the disk cannot be known: only a restart can tell. */
export class StorageWriteError extends Error {
  override readonly name = "StorageWriteError";
}

const shreddedAtOnce = 10_000;

export class NodeStore implements AsyncDisposable {
  /** What the log looked like when the data was opened, for the core to start from. */
  readonly recoveredLog: LogTerms;
  readonly recoveredHardState: HardState;
  /** Changes of the membership that the log holds and the state does not, ascending. */
  readonly recoveredMemberships: readonly LogIndex[];
  /** Whether the state rows were read when the data was opened. If not, `walk` has to, soon. */
  readonly isWalked: boolean;

  readonly #database: Database;
  readonly #floor: Floor;
  readonly #onCorruption: (error: unknown) => void;
  #log: LogStore;
  readonly #state: StateStore;
  #batch: number;
  #isClosed = false;
  #addressBook: AddressBook;
  #isAddressBookNew = false;
  /** Where the log begins as the disk knows it. */
  #startOnDisk: LogIndex;
  /** The snapshot that is being received. Each waits until the one before has let go. */
  #staging: Promise<SnapshotStage | undefined> = Promise.resolve(undefined);

  private constructor(
    recovered: RecoveredData,
    onCorruption: (error: unknown) => void,
    memory?: MemoryPlan,
  ) {
    const { database, floor, head, log, generation, applied, entrySizes } = recovered;
    this.#database = database;
    this.#floor = floor;
    this.#batch = head.batch;
    this.recoveredLog = log;
    this.recoveredHardState = head.hardState;
    this.recoveredMemberships = recovered.unappliedMemberships;
    this.isWalked = recovered.isWalked;
    this.#addressBook = recovered.addressBook;
    this.#onCorruption = (error) => {
      // Who reads when the node has closed its data finds no database: that damages nothing.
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

  /** Over data that was recovered already, from wherever. Takes the database and the floor over. */
  static over(recovered: RecoveredData, onCorruption: (error: unknown) => void): NodeStore {
    return new NodeStore(recovered, onCorruption);
  }

  /**
   * Writes everything that is not durable yet as one batch, and resolves when it is. One at a time.
   *
   * Throws `StorageWriteError`, after which the process must end: LevelDB refuses every later
   * write, and yet the failed one may be there when the database is opened again.
   */
  async flush({
    hardState,
    commitIndex,
    hasState = true,
  }: {
    readonly hardState: HardState;
    readonly commitIndex: LogIndex;
    /** Without it the state stays on the disk as it was, all of it: the log can bring it on. */
    readonly hasState?: boolean;
  }): Promise<void> {
    const pending = new PendingBatch();
    this.log.writeTo(pending);
    const landed = hasState ? this.state.writeTo(pending) : undefined;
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
    landed?.();
  }

  /** Up to where the disk has let the log go: the log itself may have done so further. */
  get startOnDisk(): LogIndex {
    return this.#startOnDisk;
  }

  /** Where other nodes were when they were last heard of: no more than a hint. */
  get addressBook(): AddressBook {
    return this.#addressBook;
  }

  /** Remembered with the next batch, whenever that comes. */
  rememberAddresses(book: AddressBook): void {
    this.#addressBook = book;
    this.#isAddressBookNew = true;
  }

  /** The state as it is on the disk now. Throws `CorruptionError`. */
  openSnapshot(snapshotId: string, chunkBytes?: number): SnapshotSource {
    return SnapshotSource.open(this.#database, { snapshotId, chunkBytes });
  }

  /**
   * Goes on receiving a snapshot, or begins to. Its rows are nobody's state until `install`. One
   * that is being received is retired, so that no row of it comes between those of this one.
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
   * Makes a complete snapshot the state, and its position the start of an empty log, by one write.
   * Nothing else may be under way. Throws `StorageWriteError`.
   */
  async install(stage: SnapshotStage, hardState: HardState): Promise<void> {
    assert(stage.isComplete(), "only a whole snapshot becomes the state");
    const { position, chain, configuration, digest, rowCount } = stage.meta;
    const former = this.#state.generation;
    const applied = { position, digest, rowCount, configuration };
    const pending = new PendingBatch();
    // What was compacted since the last batch goes as well.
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

  /** Reads all entries and state rows again, against chain and digest. Throws `CorruptionError`. */
  scrub(pace: Pace): Promise<Scrubbed> {
    return scrubRows(this.#database, pace);
  }

  /**
   * Removes what snapshots have replaced, and what was derived before it was made anew, a slice at
   * a time. Writes may go on meanwhile.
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
      // The next start goes on with it.
      if (!this.#isClosed) throw error;
    }
  }

  /** Some of what entries up to `last` have purged, and what may be in older files yet. */
  purgedUpTo(last: LogIndex): Promise<readonly Remains[]> {
    return remainsUpTo(this.#database, last, shreddedAtOnce);
  }

  /**
   * Takes out of all files what was purged. The entries that removed it must have left the log, on
   * the disk as well. Writes may go on meanwhile.
   */
  async shred(remains: readonly Remains[]): Promise<void> {
    const last = logIndex(Math.max(...remains.map(({ removedAt }) => removedAt)));
    assert(this.#startOnDisk >= last, "what is shredded is not in the log any more");
    await this.dropFormerState();
    const ranges = remains.map(({ range }) => range);
    // Not together: what lies between the log and the state is most of the database.
    await this.#database.shred([entriesUpTo(last)]);
    await this.#database.shred(ranges);
    await forgetRemains(this.#database, remains);
  }

  /** Makes the floor outlast a power cut. Called every few seconds, never with each batch. */
  syncFloor(): Promise<void> {
    return this.#floor.sync();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    try {
      this.#floor[Symbol.dispose]();
    } finally {
      await this.#database.close();
    }
  }

  async #write(pending: PendingBatch): Promise<void> {
    try {
      await this.#database.write(pending.changes());
      this.#floor.write(this.#batch);
    } catch (cause) {
      // What the batch was to replace was read first, for a view.
      if (cause instanceof CorruptionError) throw cause;
      const message =
        "Cannot write to the data directory. Check its disk and free space, and restart the node";
      throw new StorageWriteError(message, { cause });
    }
  }
}
