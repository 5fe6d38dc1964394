// Lowers the priority of LevelDB's single background thread, in favour of request handling.
//
// The thread writes tables for seconds at a time, and at equal priority it delays the event loop on
// machines with few CPUs. RocksDB has a setting for this. Here the thread is identified as the one
// that starts last: LevelDB starts it with the first table, and a node starts no threads of its
// own. This works only on Linux, which lists threads and gives each a priority.
import { readdir } from "node:fs/promises";
import { getPriority, setPriority } from "node:os";

/** Gives a third of a normal thread's CPU share. No less, because writes wait when LevelDB lags. */
const moreNice = 5;
const nicest = 19;
/** Bytes written between two searches for the thread. */
const checkEveryBytes = 8 * 1024 * 1024;

export class CompactionThread {
  /** The threads that existed before the database opened. `undefined` once the search is over. */
  #earlier: readonly number[] | undefined;
  #writtenBytes = 0;

  private constructor(earlier: readonly number[]) {
    this.#earlier = earlier.length === 0 ? undefined : earlier;
  }

  /** To be called before the database is opened. */
  static async toCome(): Promise<CompactionThread> {
    return new CompactionThread(await threadIds());
  }

  /** Never rejects: if the thread cannot be identified or changed, it keeps its priority. */
  async noteWritten(bytes: number): Promise<void> {
    this.#writtenBytes += bytes;
    if (this.#earlier === undefined || this.#writtenBytes < checkEveryBytes) return;
    this.#writtenBytes = 0;
    this.#lowerAmong(await threadIds());
  }

  #lowerAmong(threads: readonly number[]): void {
    const [thread, ...others] = threads.filter((id) => this.#earlier?.includes(id) === false);
    if (thread === undefined) return;
    this.#earlier = undefined;
    try {
      if (others.length === 0) setPriority(thread, Math.min(getPriority() + moreNice, nicest));
    } catch {
      // A sandbox may forbid this. The only consequence is less even latency.
    }
  }
}

/** Empty without /proc. Reads asynchronously, so Node's thread pool is started and included. */
async function threadIds(): Promise<readonly number[]> {
  const names = await readdir("/proc/self/task").catch(() => []);
  return names.map(Number);
}
