// What is purged is out of this node's files some minutes later: out of its log first, then out of
// the tables of the database. Not at once, and not up to the end of the log: a follower that was
// away for a moment is brought the entries it lacks, and no snapshot.
import { setTimeout as pause } from "node:timers/promises";
import { logIndex, type LogIndex } from "../base/ids.ts";
import type { NodeStore } from "../storage/node-store.ts";

export interface ShreddingParts {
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
  readonly #parts: ShreddingParts;
  readonly #ending = new AbortController();
  #running: Promise<void> = Promise.resolve();

  constructor(parts: ShreddingParts) {
    this.#parts = parts;
  }

  start(): void {
    this.#running = this.#run().catch((error: unknown) => {
      if (!this.#ending.signal.aborted) this.#parts.onFatal(error);
    });
  }

  /** Resolves when nothing more will be asked of the data; LevelDB may be at something yet. */
  async close(): Promise<void> {
    this.#ending.abort();
    await this.#running;
  }

  async #run(): Promise<void> {
    const { store, everyMs } = this.#parts;
    const { signal } = this.#ending;
    while (!signal.aborted) {
      const before = store.state.appliedIndex;
      await pause(everyMs, undefined, { signal });
      await this.#shredUpTo(before);
    }
  }

  async #shredUpTo(last: LogIndex): Promise<void> {
    const { store } = this.#parts;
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
    const { store, everyMs, dropPurged } = this.#parts;
    const { signal } = this.#ending;
    while (store.startOnDisk < purged) {
      dropPurged(purged);
      await pause(Math.min(logRestMs, everyMs), undefined, { signal });
    }
  }
}
