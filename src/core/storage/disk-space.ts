// Monitors free space on the data disk and keeps a reserve file for emergencies: LevelDB cannot
// open on a full disk, not even to delete data. While the node runs, it releases the part of the
// reserve that opening does not need, so that it survives another program filling the disk.
//
//   free   ─────────────┬───────────────┬──────────
//          full         reserve         low: no new data is accepted
import { mkdirSync, rmSync, statSync } from "node:fs";
import { open, rename, rm, statfs, truncate } from "node:fs/promises";
import { join } from "node:path";
import { DiskError } from "./leveldb/database.ts";

const mebibyte = 1024 * 1024;

export interface SpaceSettings {
  /** The size of the reserve file, if the disk is large enough. */
  readonly reserveBytes: number;
  /** With less free space than this, not counting the reserve, the node accepts no new data. */
  readonly lowBytes: number;
}

/** What LevelDB needs to convert a full write-ahead log into tables, plus a margin. */
const reserveBytesMin = 24 * mebibyte;
const lowBytesMin = 32 * mebibyte;

/** Caps the settings for a disk of `totalBytes`, so that a small disk keeps space for data. */
export function spaceLimitsFor(totalBytes: number, wanted: SpaceSettings): SpaceSettings {
  const partOfDisk = (part: number, least: number): number =>
    Math.floor(Math.min(Math.max(totalBytes / part, least), totalBytes / 4));
  return {
    reserveBytes: Math.min(wanted.reserveBytes, partOfDisk(20, reserveBytesMin)),
    lowBytes: Math.min(wanted.lowBytes, partOfDisk(10, lowBytesMin)),
  };
}

export type Space = "enough" | "low";

/** Leaving `low` takes 25% more free space than the threshold, so the status does not flap. */
export function spaceAfter(before: Space, freeBytes: number, { lowBytes }: SpaceSettings): Space {
  const neededBytes = before === "low" ? lowBytes * 1.25 : lowBytes;
  return freeBytes < neededBytes ? "low" : "enough";
}

/** Free space counts only the blocks that an unprivileged process may use. */
export interface DiskSize {
  readonly totalBytes: number;
  readonly freeBytes: number;
}

export async function diskSizeAt(directory: string): Promise<DiskSize> {
  const { bsize, blocks, bavail } = await statfs(directory);
  return { totalBytes: blocks * bsize, freeBytes: bavail * bsize };
}

export interface DiskSpaceDeps {
  readonly directory: string;
  readonly settings: SpaceSettings;
  readonly sizeAt: (directory: string) => Promise<DiskSize>;
}

/** Methods throw `DiskError` when a disk operation fails. */
export class DiskSpace {
  readonly #deps: DiskSpaceDeps;
  #space: Space = "enough";
  #isLooking = false;

  private constructor(deps: DiskSpaceDeps) {
    this.#deps = deps;
  }

  /**
   * Call before opening the data. Deletes the reserve file if LevelDB needs the space to open. The
   * first `look` that finds enough free space recreates it.
   */
  static async prepare(deps: DiskSpaceDeps): Promise<DiskSpace> {
    mkdirSync(deps.directory, { recursive: true, mode: 0o700 });
    const space = new DiskSpace(deps);
    const { freeBytes, limits } = await space.#measure();
    space.#space = spaceAfter("enough", freeBytes, limits);
    if (freeBytes < limits.reserveBytes) rmSync(space.#reservePath, { force: true });
    return space;
  }

  /** The result of the latest measurement. */
  get space(): Space {
    return this.#space;
  }

  /** Measures free space, and creates a missing reserve file if that leaves enough free. */
  async look(): Promise<Space> {
    // If the disk hangs, do not start another request every second.
    if (this.#isLooking) return this.#space;
    this.#isLooking = true;
    try {
      const { freeBytes, limits } = await this.#measure();
      this.#space = spaceAfter(this.#space, freeBytes, limits);
      const hasRoom = freeBytes >= 1.25 * limits.lowBytes + limits.reserveBytes;
      const reserved = statSync(this.#reservePath, { throwIfNoEntry: false })?.size ?? -1;
      if (hasRoom && reserved < limits.reserveBytes) await this.#makeReserve(limits.reserveBytes);
      if (freeBytes < reserveBytesMin && reserved > reserveBytesMin) {
        await truncate(this.#reservePath, reserveBytesMin).catch(
          refused("Cannot release the reserve in"),
        );
      }
      return this.#space;
    } finally {
      this.#isLooking = false;
    }
  }

  get #reservePath(): string {
    return join(this.#deps.directory, "reserve");
  }

  async #measure(): Promise<{ readonly freeBytes: number; readonly limits: SpaceSettings }> {
    const { directory, settings, sizeAt } = this.#deps;
    const { freeBytes, totalBytes } = await sizeAt(directory).catch(
      refused("Cannot measure the free space of"),
    );
    return { freeBytes, limits: spaceLimitsFor(totalBytes, settings) };
  }

  async #makeReserve(sizeBytes: number): Promise<void> {
    const unfinished = `${this.#reservePath}.new`;
    try {
      await writeZeros(unfinished, sizeBytes);
      await rename(unfinished, this.#reservePath);
    } catch (cause) {
      await rm(unfinished, { force: true });
      // Another writer used up the space since it was measured.
      if ((cause as NodeJS.ErrnoException).code === "ENOSPC") this.#space = "low";
      else refused("Cannot create the reserve file in")(cause);
    }
  }
}

/** Writes every byte, because a sparse file would reserve no space. */
async function writeZeros(path: string, sizeBytes: number): Promise<void> {
  await using file = await open(path, "w", 0o600);
  const chunk = new Uint8Array(mebibyte);
  for (let at = 0; at < sizeBytes; at += chunk.length) {
    await file.write(chunk, 0, Math.min(chunk.length, sizeBytes - at));
  }
  await file.sync();
}

function refused(what: string): (cause: unknown) => never {
  return (cause) => {
    const { code } = cause as NodeJS.ErrnoException;
    throw new DiskError(`${what} the data directory: ${code ?? "unknown error"}`, { cause });
  };
}
