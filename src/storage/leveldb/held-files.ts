// Keeps LevelDB's newest files open while much is written, so that it can remove them quickly.
//
// LevelDB 1.20 removes the files of a compaction with its mutex held, and a read waits for that on
// the event loop: for 200 ms and more. What takes so long is to give the blocks back, and of a file
// that is open that is done when it is closed: here, on a thread that holds nothing.
import { open, readdir, type FileHandle } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";

/** Each time so much was written, files are held for so many more looks. */
const busy = { bytes: 4 * 1024 * 1024, looks: 20 };
const lookEveryMs = 250;
const heldMost = 256;
/** Never `LOCK`: to close any descriptor of it would give LevelDB's lock up. */
const tableOrLog = /^\d+\.(?:ldb|log)$/;

export class HeldFiles {
  readonly #folder: string;
  readonly #held = new Map<string, FileHandle>();
  readonly #ending = new AbortController();
  #writtenBytes = 0;
  #looksLeft = 0;
  #holding: Promise<void> | undefined;

  constructor(folder: string) {
    this.#folder = folder;
  }

  noteWritten(bytes: number): void {
    this.#writtenBytes += bytes;
    if (this.#writtenBytes < busy.bytes) return;
    this.#writtenBytes = 0;
    this.#looksLeft = busy.looks;
    this.#holding ??= this.#holdWhileBusy();
  }

  /** Resolves when no file is held any more. */
  async close(): Promise<void> {
    this.#ending.abort();
    await this.#holding;
  }

  /** A file that cannot be held is removed as ever; of a failing disk LevelDB tells by itself. */
  async #holdWhileBusy(): Promise<void> {
    const { signal } = this.#ending;
    for (; this.#looksLeft > 0 && !signal.aborted; this.#looksLeft -= 1) {
      await Promise.allSettled([this.#holdNewest(), pause(lookEveryMs, undefined, { signal })]);
    }
    await Promise.allSettled([...this.#held.values()].map((file) => file.close()));
    this.#held.clear();
    this.#holding = undefined;
  }

  async #holdNewest(): Promise<void> {
    const names = (await readdir(this.#folder)).filter((name) => tableOrLog.test(name));
    names.sort((one, other) => Number.parseInt(other) - Number.parseInt(one));
    const newest = new Set(names.slice(0, heldMost));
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
