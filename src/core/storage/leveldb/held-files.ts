// Keeps LevelDB's newest files open under heavy writes, so that LevelDB can delete them quickly.
//
// LevelDB 1.20 deletes compacted files while holding its mutex, which blocks reads on the event
// loop for 200 ms or more. The slow part is freeing the disk blocks. For an open file that happens
// on close, which this class does on a thread that holds no lock.
import { open, readdir, type FileHandle } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";

/** Each time `bytes` have been written, files are held for another `looks` directory polls. */
const busy = { bytes: 4 * 1024 * 1024, looks: 20 };
const pollMs = 250;
const maxHeldFiles = 256;
/** Excludes `LOCK`: closing any descriptor of that file would release LevelDB's lock. */
const tableOrLog = /^\d+\.(?:ldb|log)$/;

export class HeldFiles {
  readonly #folder: string;
  readonly #held = new Map<string, FileHandle>();
  readonly #ending = new AbortController();
  #writtenBytes = 0;
  #checksLeft = 0;
  #holding: Promise<void> | undefined;

  constructor(folder: string) {
    this.#folder = folder;
  }

  noteWritten(bytes: number): void {
    this.#writtenBytes += bytes;
    if (this.#writtenBytes < busy.bytes) return;
    this.#writtenBytes = 0;
    this.#checksLeft = busy.looks;
    this.#holding ??= this.#holdWhileBusy();
  }

  /** Resolves when all held files are closed. */
  async close(): Promise<void> {
    this.#ending.abort();
    await this.#holding;
  }

  /** Ignores errors: LevelDB still deletes a file that is not held, and reports disk failures. */
  async #holdWhileBusy(): Promise<void> {
    const { signal } = this.#ending;
    for (; this.#checksLeft > 0 && !signal.aborted; this.#checksLeft -= 1) {
      await Promise.allSettled([this.#holdNewest(), pause(pollMs, undefined, { signal })]);
    }
    await Promise.allSettled([...this.#held.values()].map((file) => file.close()));
    this.#held.clear();
    this.#holding = undefined;
  }

  async #holdNewest(): Promise<void> {
    const names = (await readdir(this.#folder)).filter((name) => tableOrLog.test(name));
    names.sort((one, other) => Number.parseInt(other) - Number.parseInt(one));
    const newest = new Set(names.slice(0, maxHeldFiles));
    for (const [name, file] of this.#held) {
      if (newest.has(name)) continue;
      this.#held.delete(name);
      await file.close();
    }
    for (const name of newest) {
      if (!this.#held.has(name)) this.#held.set(name, await open(join(this.#folder, name)));
    }
  }
}
