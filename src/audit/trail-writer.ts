// Writes a trail's records to its files: a new one when the last is full, and after a failure again
// where the disk had come, so that half a record is never followed by another.
import { constants, statSync } from "node:fs";
import { mkdir, open, readdir, readFile, rm, stat, type FileHandle } from "node:fs/promises";
import { join } from "node:path";
import { filesOfNode, parseTrailFileName, trailFileName, type TrailEnd } from "./trail-files.ts";

// The folder that a trail is written to, as little of a file system as the trail needs: a test can
// stand in for a disk that is full, slow or broken.

const { O_APPEND, O_CREAT, O_DSYNC, O_WRONLY } = constants;
const ifAny = { throwIfNoEntry: false } as const;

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

interface TrailFile {
  /**
   * Resolves when the bytes are on the disk, and would be after a power cut. Throws
   * `TrailFileChanged`, and writes nothing, if the file is no longer as this writer left it.
   */
  append(bytes: Uint8Array): Promise<void>;
  close(): Promise<void>;
}

/** The file was deleted, renamed, replaced, truncated or extended, or its volume was unmounted. */
class TrailFileChanged extends Error {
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
  if (bytes > 0 && (statSync(path, ifAny)?.size ?? 0) < bytes) throw new TrailFileChanged(name);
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
        // Synchronous: the kernel has it cached, and a trip to a thread would delay every read.
        const found = statSync(path, ifAny);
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

interface TrailWriterParts {
  readonly folder: TrailFolder;
  readonly nodeId: string;
  /** A file that has come so far is the last but one. */
  readonly fileBytes: number;
  /** The file changed behind the writer's back after so many bytes; the next one takes over. */
  readonly onChanged: (change: TrailFileChanged, writtenBytes: number) => void;
}

export class TrailWriter {
  readonly #parts: TrailWriterParts;
  #number: number;
  /** What is on the disk of the file. */
  #bytes: number;
  #file: TrailFile | undefined;

  constructor(parts: TrailWriterParts, { fileNumber, fileBytes }: TrailEnd) {
    this.#parts = parts;
    this.#number = fileNumber;
    this.#bytes = fileBytes;
  }

  get isOpen(): boolean {
    return this.#file !== undefined;
  }

  get isFull(): boolean {
    return this.#bytes >= this.#parts.fileBytes;
  }

  /**
   * Resolves when the lines are on the disk. After a rejection the same lines can be tried again.
   */
  async append(lines: Uint8Array): Promise<void> {
    try {
      await this.#append(lines);
    } catch (error) {
      await this.#leaveIfChanged(error);
      await this.#append(lines);
    }
  }

  async #append(lines: Uint8Array): Promise<void> {
    const file = await this.open();
    try {
      await file.append(lines);
    } catch (error) {
      // Opened anew, it is cut to what is known to be there.
      this.#file = undefined;
      await file.close();
      throw error;
    }
    this.#bytes += lines.length;
  }

  /** Begins a new file if this one is full. Whether it did. */
  async roll(): Promise<boolean> {
    if (!this.isFull) return false;
    await this.close();
    await this.#nextFile();
    return true;
  }

  /** The file that is written to, made if it is not there. */
  async open(): Promise<TrailFile> {
    const { folder, nodeId } = this.#parts;
    const open = (): Promise<TrailFile> =>
      folder.open(trailFileName({ nodeId, number: this.#number }), this.#bytes);
    const reopen = (error: unknown): Promise<TrailFile> => this.#leaveIfChanged(error).then(open);
    const file = this.#file ?? (await open().catch(reopen));
    this.#file = file;
    return file;
  }

  /** What is left of a changed file stays as it is, as evidence. Throws any other error on. */
  async #leaveIfChanged(error: unknown): Promise<void> {
    if (!(error instanceof TrailFileChanged)) throw error;
    const writtenBytes = this.#bytes;
    await this.#nextFile();
    this.#parts.onChanged(error, writtenBytes);
  }

  /** Beyond all that are there: opening a file cuts it, and the folder may be another by now. */
  async #nextFile(): Promise<void> {
    const { folder, nodeId } = this.#parts;
    const last = parseTrailFileName(filesOfNode(nodeId, await folder.names()).at(-1) ?? "");
    this.#number = Math.max(this.#number, last?.number ?? 0) + 1;
    this.#bytes = 0;
  }

  async close(): Promise<void> {
    const file = this.#file;
    this.#file = undefined;
    await file?.close();
  }
}
