// Background maintenance of a node's own data. It removes the state that a snapshot replaced,
// builds a missing search index in short slices, and shreds purged values: first from the log, then
// from the tables. Shredding waits some minutes, so that a briefly absent follower still gets
// entries instead of a snapshot.
import { setTimeout as pause } from "node:timers/promises";
import type { NodeStore } from "../../storage/node-store.ts";
import { buildIndexStep } from "../../storage/state/build-index.ts";
import type { StateStore } from "../../storage/state/state-store.ts";
import { logIndex, type LogIndex } from "../../base/ids.ts";
import type { RaftDriver } from "./driver.ts";

export interface DataUpkeepDeps {
  readonly store: NodeStore;
  readonly monotonicMs: () => number;
  readonly driver: () => Pick<RaftDriver, "writeRows" | "dropPurged">;
  /** Whether the disk has room for what can wait. */
  readonly hasRoom: () => boolean;
  /** Between two looks for what was purged. */
  readonly shredEveryMs: number | undefined;
  readonly onFatal: (error: unknown) => void;
}

const usualShredEveryMs = 5 * 60_000;

export class DataUpkeep {
  readonly #deps: DataUpkeepDeps;
  readonly #indexing: IndexBuilding;
  readonly #shredding: Shredding;

  constructor(deps: DataUpkeepDeps) {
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

  /** A snapshot has become the state. */
  onReplaced(): void {
    const { store, onFatal } = this.#deps;
    store.dropFormerState().catch(onFatal);
    this.#indexing.start();
  }

  /** Resolves when nothing reads the data any more. */
  async close(): Promise<void> {
    await Promise.all([this.#indexing.close(), this.#shredding.close()]);
  }
}

export interface IndexBuildingDeps {
  readonly state: StateStore;
  readonly monotonicMs: () => number;
  /** Has the next batch written soon. */
  readonly write: () => void;
  /** Whether the disk has room for what can wait. */
  readonly hasRoom: () => boolean;
  readonly onFatal: (error: unknown) => void;
}

/** Work for this long at a time. */
const sliceMs = 4;
/** A quarter of one processor, and time for a batch to land. */
const restPerWork = 3;
const restMsMin = 10;
/** Between two looks at a disk that is low on space. */
const lowSpaceRestMs = 250;
/** What waits for the disk: more is not added to it. */
const unlandedMax = 10_000;

export class IndexBuilding {
  readonly #deps: IndexBuildingDeps;
  readonly #ending = new AbortController();
  #isBuilding = false;
  #building: Promise<void> = Promise.resolve();

  constructor(deps: IndexBuildingDeps) {
    this.#deps = deps;
  }

  /** Called when the state may have come without its index. */
  start(): void {
    if (this.#isBuilding) return;
    this.#isBuilding = true;
    this.#building = this.#build().catch((error: unknown) => {
      if (!this.#ending.signal.aborted) this.#deps.onFatal(error);
    });
  }

  /** Resolves when nothing reads the data any more. */
  async close(): Promise<void> {
    this.#ending.abort();
    await this.#building;
  }

  async #build(): Promise<void> {
    const { state, monotonicMs, write, hasRoom } = this.#deps;
    const { signal } = this.#ending;
    while (!state.isIndexComplete()) {
      if (!hasRoom()) {
        await pause(lowSpaceRestMs, undefined, { signal });
        continue;
      }
      const begunMs = monotonicMs();
      if (state.unlandedCount < unlandedMax) {
        await buildIndexStep(state, () => monotonicMs() - begunMs >= sliceMs);
        signal.throwIfAborted();
        write();
      }
      const restMs = Math.max(restMsMin, restPerWork * (monotonicMs() - begunMs));
      await pause(restMs, undefined, { signal });
    }
    // In the turn of the last look: whoever starts it after that is not taken for too early.
    this.#isBuilding = false;
  }
}

export interface ShreddingDeps {
  readonly store: NodeStore;
  /** Between two looks. What was purged before the last one is shredded. */
  readonly everyMs: number;
  /** Has the log dropped up to there, if nobody near needs it. */
  readonly dropPurged: (purged: LogIndex) => void;
  readonly onFatal: (error: unknown) => void;
}

/** Between two looks at a log that somebody still needs. */
const logRestMs = 1_000;

export class Shredding {
  readonly #deps: ShreddingDeps;
  readonly #ending = new AbortController();
  #running: Promise<void> = Promise.resolve();

  constructor(deps: ShreddingDeps) {
    this.#deps = deps;
  }

  start(): void {
    this.#running = this.#run().catch((error: unknown) => {
      if (!this.#ending.signal.aborted) this.#deps.onFatal(error);
    });
  }

  /** Resolves when nothing more will be asked of the data; LevelDB may be at something yet. */
  async close(): Promise<void> {
    this.#ending.abort();
    await this.#running;
  }

  async #run(): Promise<void> {
    const { store, everyMs } = this.#deps;
    const { signal } = this.#ending;
    while (!signal.aborted) {
      const before = store.state.appliedIndex;
      await pause(everyMs, undefined, { signal });
      await this.#shredUpTo(before);
    }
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

  /** A stop does not wait for LevelDB: the next start goes on with what is noted still. */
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
