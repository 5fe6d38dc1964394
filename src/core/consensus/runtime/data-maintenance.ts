// Background maintenance of a node's own data. It removes the state that a snapshot replaced,
// builds a missing search index in short slices, and shreds purged values: first from the log, then
// from the tables. Shredding waits some minutes, so that a briefly absent follower still gets
// entries instead of a snapshot.
import { setTimeout as pause } from "node:timers/promises";
import type { NodeStore } from "../../storage/node-store.ts";
import { buildIndexStep } from "../../storage/state/build-index.ts";
import type { StateStore } from "../../storage/state/state-store.ts";
import { logIndex, type LogIndex } from "../../../base/ids.ts";
import type { RaftDriver } from "./driver.ts";
import { Rounds } from "../../../base/rounds.ts";
import { later } from "../../../base/clock.ts";

export interface DataMaintenanceDeps {
  readonly store: NodeStore;
  readonly monotonicMs: () => number;
  readonly driver: () => Pick<RaftDriver, "writeRows" | "dropPurged">;
  /** Whether the disk has enough free space for deferrable work. */
  readonly hasRoom: () => boolean;
  /** The interval between checks for purged values. */
  readonly shredEveryMs: number | undefined;
  readonly onFatal: (error: unknown) => void;
}

const usualShredEveryMs = 5 * 60_000;

export class DataMaintenance {
  readonly #deps: DataMaintenanceDeps;
  readonly #indexing: IndexBuilding;
  readonly #shredding: Shredding;

  constructor(deps: DataMaintenanceDeps) {
    this.#deps = deps;
    const { store, driver, shredEveryMs = usualShredEveryMs } = deps;
    this.#indexing = new IndexBuilding({
      ...deps,
      state: store.state,
      write: () => {
        driver().writeRows();
      },
    });
    this.#shredding = new Shredding({
      ...deps,
      everyMs: shredEveryMs,
      dropPurged: (purged) => {
        driver().dropPurged(purged);
      },
    });
  }

  start(): void {
    this.onReplaced();
    this.#shredding.start();
  }

  /** Called after a snapshot has replaced the state. */
  onReplaced(): void {
    const { store, onFatal } = this.#deps;
    store.dropFormerState().catch(onFatal);
    this.#indexing.start();
  }

  /** Resolves when no background job reads the store any more. */
  async close(): Promise<void> {
    await Promise.all([this.#indexing.close(), this.#shredding.close()]);
  }
}

export interface IndexBuildingDeps {
  readonly state: StateStore;
  readonly monotonicMs: () => number;
  /** Schedules a write of the next batch. */
  readonly write: () => void;
  /** Whether the disk has enough free space for deferrable work. */
  readonly hasRoom: () => boolean;
  readonly onFatal: (error: unknown) => void;
}

/** The length of one slice of index building. */
const sliceMs = 4;
/** Limits building to a quarter of one CPU, and leaves time for a batch to be flushed. */
const restPerWork = 3;
const restMsMin = 10;
/** The interval between checks while the disk is low on space. */
const lowSpaceRestMs = 250;
/** Building pauses while this many rows are unflushed. */
const maxUnflushed = 10_000;

export class IndexBuilding {
  readonly #deps: IndexBuildingDeps;
  readonly #rounds: Rounds;

  constructor(deps: IndexBuildingDeps) {
    this.#deps = deps;
    this.#rounds = roundsOf(() => this.#slice(), deps);
  }

  /** Called when the state may lack its search index. */
  start(): void {
    this.#rounds.wake(0);
  }

  /** Resolves when the build no longer reads the store. */
  close(): Promise<void> {
    return this.#rounds.close();
  }

  /** Returns the rest before the next slice. */
  async #slice(): Promise<number> {
    const { state, monotonicMs, write, hasRoom } = this.#deps;
    if (state.isIndexComplete()) return Infinity;
    if (!hasRoom()) return lowSpaceRestMs;
    const begunMs = monotonicMs();
    if (state.unflushedCount < maxUnflushed) {
      await buildIndexStep(state, () => monotonicMs() - begunMs >= sliceMs);
      if (!this.#rounds.isClosed) write();
    }
    return Math.max(restMsMin, restPerWork * (monotonicMs() - begunMs));
  }
}

/** An error ends the rounds, and stops the node unless it is already stopping. */
function roundsOf(
  round: () => Promise<number>,
  { onFatal }: Pick<DataMaintenanceDeps, "onFatal">,
): Rounds {
  const rounds: Rounds = new Rounds(later, () =>
    round().catch((error: unknown) => {
      if (!rounds.isClosed) onFatal(error);
      return Infinity;
    }),
  );
  return rounds;
}

export interface ShreddingDeps {
  readonly store: NodeStore;
  /** The interval between passes. Each pass shreds what was purged before the interval began. */
  readonly everyMs: number;
  /** Compacts the log up to `purged`, unless an active follower still needs those entries. */
  readonly dropPurged: (purged: LogIndex) => void;
  readonly onFatal: (error: unknown) => void;
}

/** The interval between attempts to drop entries that a follower still needs. */
const logRestMs = 1_000;

export class Shredding {
  readonly #deps: ShreddingDeps;
  readonly #ending = new AbortController();
  readonly #rounds: Rounds;
  /** The applied index when the current interval began. */
  #before: LogIndex | undefined;

  constructor(deps: ShreddingDeps) {
    this.#deps = deps;
    this.#rounds = roundsOf(() => this.#pass(), deps);
  }

  start(): void {
    this.#rounds.runNow();
  }

  /** Resolves when shredding will make no more store calls. LevelDB may still be busy with one. */
  async close(): Promise<void> {
    const closing = this.#rounds.close();
    this.#ending.abort();
    await closing;
  }

  async #pass(): Promise<number> {
    if (this.#before !== undefined) await this.#shredUpTo(this.#before);
    this.#before = this.#deps.store.state.appliedIndex;
    return this.#deps.everyMs;
  }

  async #shredUpTo(last: LogIndex): Promise<void> {
    const { store } = this.#deps;
    for (;;) {
      this.#ending.signal.throwIfAborted();
      const purged = await store.purgedUpTo(last);
      if (purged.length === 0) return;
      await this.#untilDropped(logIndex(Math.max(...purged.map(({ removedAt }) => removedAt))));
      await this.#unlessStopped(store.shred(purged));
      await pause(logRestMs, undefined, { signal: this.#ending.signal });
    }
  }

  /** Shutdown does not wait for LevelDB: the next start shreds what is still recorded as purged. */
  async #unlessStopped(work: Promise<void>): Promise<void> {
    const { signal } = this.#ending;
    let stop = (): void => undefined;
    const stopped = new Promise<void>((resolve) => {
      stop = resolve;
    });
    signal.addEventListener("abort", stop);
    await Promise.race([work, stopped]).finally(() => {
      signal.removeEventListener("abort", stop);
    });
    signal.throwIfAborted();
  }

  async #untilDropped(purged: LogIndex): Promise<void> {
    const { store, everyMs, dropPurged } = this.#deps;
    const { signal } = this.#ending;
    while (store.startOnDisk < purged) {
      dropPurged(purged);
      await pause(Math.min(logRestMs, everyMs), undefined, { signal });
    }
  }
}
