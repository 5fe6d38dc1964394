// The folder that a trail is written to, as little of a file system as the trail needs: a test can
// stand in for a disk that is full, slow or broken.
import { constants, type Stats } from "node:fs";
import { mkdir, open, readdir, readFile, rm, stat, type FileHandle } from "node:fs/promises";
import { join } from "node:path";

const { O_APPEND, O_CREAT, O_DSYNC, O_WRONLY } = constants;

export interface TrailFolder {
  names(): Promise<readonly string[]>;
  sizeOf(name: string): Promise<number>;
  read(name: string): Promise<Uint8Array>;
  /**
   * Opens a file to write after its first `bytes`; what stands there now is cut off. Throws
   * `TrailFileChanged` if it has fewer.
   */
  open(name: string, bytes: number): Promise<TrailFile>;
  remove(name: string): Promise<void>;
}

export interface TrailFile {
  /**
   * Resolves when the bytes are on the disk, and would be after a power cut. Throws
   * `TrailFileChanged`, and writes nothing, if the file is no longer as this writer left it.
   */
  append(bytes: Uint8Array): Promise<void>;
  close(): Promise<void>;
}

/** The file was deleted, renamed, replaced, truncated or extended, or its volume was unmounted. */
export class TrailFileChanged extends Error {
  override readonly name = "TrailFileChanged";
  readonly file: string;

  constructor(file: string) {
    super(`The audit file ${file} was removed, renamed or modified while it was being written`);
    this.file = file;
  }
}

/** A folder of its own, made if it is not there. Only its owner can read it. */
export async function openTrailFolder(path: string): Promise<TrailFolder> {
  const make = (): Promise<unknown> => mkdir(path, { recursive: true, mode: 0o700 });
  await make();
  return {
    // It may have been removed since.
    names: () => make().then(() => readdir(path)),
    sizeOf: async (name) => (await stat(join(path, name))).size,
    read: (name) => readFile(join(path, name)),
    open: (name, bytes) => openFile(path, name, bytes),
    remove: async (name) => {
      await rm(join(path, name), { force: true });
    },
  };
}

async function openFile(folder: string, name: string, bytes: number): Promise<TrailFile> {
  const path = join(folder, name);
  if (bytes > 0 && ((await statIfAny(path))?.size ?? 0) < bytes) throw new TrailFileChanged(name);
  // Each write is synced by itself: one trip to the disk and back for a group, not two.
  const file = await open(path, O_WRONLY | O_CREAT | O_APPEND | O_DSYNC, 0o600);
  try {
    await file.truncate(bytes);
    await file.sync();
    // Or a power cut may take the name of the file, and all that is in it.
    await syncFolder(folder);
    const { dev, ino } = await file.stat();
    let size = bytes;
    return {
      append: async (added) => {
        // Checked before the write, so that no record is both in a renamed file and in the next.
        const found = await statIfAny(path);
        const isSame = found?.dev === dev && found.ino === ino && found.size === size;
        if (!isSame) throw new TrailFileChanged(name);
        await writeAll(file, added);
        size += added.length;
      },
      close: () => file.close(),
    };
  } catch (error) {
    await file.close();
    throw error;
  }
}

async function statIfAny(path: string): Promise<Stats | undefined> {
  try {
    return await stat(path);
  } catch (error) {
    if (error instanceof Error && "code" in error && error.code === "ENOENT") return undefined;
    throw error;
  }
}

async function writeAll(file: FileHandle, bytes: Uint8Array): Promise<void> {
  for (let at = 0; at < bytes.length;) {
    const { bytesWritten } = await file.write(bytes, at);
    at += bytesWritten;
  }
}

async function syncFolder(path: string): Promise<void> {
  const folder = await open(path, "r");
  try {
    await folder.sync();
  } finally {
    await folder.close();
  }
}
