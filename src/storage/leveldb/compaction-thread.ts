// Has LevelDB's one background thread give way to those that answer callers.
//
// It writes tables for seconds on end, and with as much right to a processor as the event loop it
// holds that up wherever processors are few. RocksDB has a setting for this. Here the thread is
// told from the others by coming last: LevelDB starts it with the first table, and a node starts
// none of its own. Only Linux shows threads, and has a priority for each.
import { readdir } from "node:fs/promises";
import { getPriority, setPriority } from "node:os";

/** A third of the share that others have. No less: when LevelDB is behind, writes wait for it. */
const moreNice = 5;
const nicest = 19;
/** Between two looks for it. */
const lookEveryBytes = 8 * 1024 * 1024;

export class CompactionThread {
  /** Nothing once there is no more to look for. */
  #earlier: readonly number[] | undefined;
  #writtenBytes = 0;

  private constructor(earlier: readonly number[]) {
    this.#earlier = earlier.length === 0 ? undefined : earlier;
  }

  /** To be called before the database is opened. */
  static async toCome(): Promise<CompactionThread> {
    return new CompactionThread(await threadIds());
  }

  /** Never rejects: a thread that cannot be told from others, or be lowered, stays as it is. */
  async noteWritten(bytes: number): Promise<void> {
    this.#writtenBytes += bytes;
    if (this.#earlier === undefined || this.#writtenBytes < lookEveryBytes) return;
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
      // A sandbox may forbid it. Everything works without, only less evenly.
    }
  }
}

/** None where the system does not tell. Read on Node's pool of threads, which is there by then. */
async function threadIds(): Promise<readonly number[]> {
  const names = await readdir("/proc/self/task").catch(() => []);
  return names.map(Number);
}
