// Appends audit records to files, and rolls over when a file is full. After a failed write it
// truncates the file to its last durable size, so that no record follows a partial one.
import { constants, createReadStream, statSync } from "node:fs";
import { mkdir, open, readdir, readFile, rm, stat, type FileHandle } from "node:fs/promises";
import { join } from "node:path";
import { filesOfNode, parseTrailFileName, trailFileName, type TrailEnd } from "./trail-files.ts";
import { syncFolder } from "../../base/whole-file.ts";

// The minimal file system interface that the audit log needs, so that a test can simulate a full,
// slow or failed disk.

const { O_APPEND, O_CREAT, O_DSYNC, O_WRONLY } = constants;
const ifAny = { throwIfNoEntry: false } as const;

export interface TrailFolder {
  names(): Promise<readonly string[]>;
  sizeOf(name: string): Promise<number>;
  read(name: string): Promise<Uint8Array>;
  /** At least the first line, with its end if it has one. */
  readFirstLine(name: string): Promise<Uint8Array>;
  /** Opens a file for appending, cut to `bytes`. Throws `TrailFileChanged` if it is shorter. */
  open(name: string, bytes: number): Promise<TrailFile>;
  remove(name: string): Promise<void>;
}

interface TrailFile {
  /**
   * Resolves when the bytes would survive a power loss. Throws `TrailFileChanged`, and writes
   * nothing, if the file is no longer as this writer left it.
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

/** The audit directory. Listing it creates it if it is missing, accessible only to its owner. */
export function trailFolderAt(path: string): TrailFolder {
  return {
    names: async () => {
      await mkdir(path, { recursive: true, mode: 0o700 });
      return readdir(path);
    },
    sizeOf: async (name) => (await stat(join(path, name))).size,
    read: (name) => readFile(join(path, name)),
    readFirstLine: (name) => readFirstLine(join(path, name)),
    open: (name, bytes) => openFile(path, name, bytes),
    remove: async (name) => {
      await rm(join(path, name), { force: true });
    },
  };
}

async function readFirstLine(path: string): Promise<Uint8Array> {
  const chunks: Buffer[] = [];
  for await (const chunk of createReadStream(path) as AsyncIterable<Buffer>) {
    chunks.push(chunk);
    if (chunk.includes("\n")) break;
  }
  return Buffer.concat(chunks);
}

async function openFile(folder: string, name: string, bytes: number): Promise<TrailFile> {
  const path = join(folder, name);
  if (bytes > 0 && (statSync(path, ifAny)?.size ?? 0) < bytes) throw new TrailFileChanged(name);
  // O_DSYNC syncs each write, so a group costs one round trip to the disk instead of two.
  const file = await open(path, O_WRONLY | O_CREAT | O_APPEND | O_DSYNC, 0o600);
  try {
    await file.truncate(bytes);
    await file.sync();
    // Otherwise a power loss could lose the directory entry, and with it the whole file.
    await syncFolder(folder);
    const { dev, ino } = await file.stat();
    let size = bytes;
    return {
      append: async (added) => {
        // Checked before the write, so that no record is both in a renamed file and in the next.
        // Synchronous: the kernel has it cached, and the thread pool would delay every read.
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

interface TrailWriterDeps {
  readonly folder: TrailFolder;
  readonly nodeId: string;
  /** The first value of `maxFileBytes`. */
  readonly fileBytes: number;
  /** Called if the file was changed externally after `writtenBytes`. A new file takes over. */
  readonly onChanged: (change: TrailFileChanged, writtenBytes: number) => void;
}

/** A file's number, and a byte offset in it. */
export interface TrailPosition {
  readonly file: number;
  readonly offset: number;
}

export class TrailWriter {
  readonly #deps: TrailWriterDeps;
  #number: number;
  /** The durable size of the current file. */
  #bytes: number;
  #file: TrailFile | undefined;
  /** The end of the last durable write. Before the first, it precedes every file. */
  position: TrailPosition = { file: 0, offset: 0 };
  /** The size at which the writer rolls over to a new file. */
  maxFileBytes: number;

  constructor(deps: TrailWriterDeps, { fileNumber, fileBytes }: TrailEnd) {
    this.#deps = deps;
    this.maxFileBytes = deps.fileBytes;
    this.#number = fileNumber;
    this.#bytes = fileBytes;
  }

  get isOpen(): boolean {
    return this.#file !== undefined;
  }

  get isFull(): boolean {
    return this.#bytes >= this.maxFileBytes;
  }

  /** Resolves when the lines are durable. After a rejection, the same lines can be retried. */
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
      // Reopening the file truncates it to its last durable size.
      this.#file = undefined;
      await file.close();
      throw error;
    }
    this.#bytes += lines.length;
    this.position = { file: this.#number, offset: this.#bytes };
  }

  /** Rolls over to a new file if the current one is full. Returns whether it did. */
  async roll(): Promise<boolean> {
    if (!this.isFull) return false;
    await this.close();
    await this.#nextFile();
    return true;
  }

  /** Returns the current file, which it opens or creates if necessary. */
  async open(): Promise<TrailFile> {
    const { folder, nodeId } = this.#deps;
    const open = (): Promise<TrailFile> =>
      folder.open(trailFileName({ nodeId, number: this.#number }), this.#bytes);
    const reopen = (error: unknown): Promise<TrailFile> => this.#leaveIfChanged(error).then(open);
    const file = this.#file ?? (await open().catch(reopen));
    this.#file = file;
    return file;
  }

  /** Moves to a new file, leaving the changed one untouched as evidence. Rethrows other errors. */
  async #leaveIfChanged(error: unknown): Promise<void> {
    if (!(error instanceof TrailFileChanged)) throw error;
    const writtenBytes = this.#bytes;
    await this.#nextFile();
    this.#deps.onChanged(error, writtenBytes);
  }

  /**
   * Picks a number above every existing file: opening a file truncates it, and the directory may
   * have been replaced.
   */
  async #nextFile(): Promise<void> {
    const { folder, nodeId } = this.#deps;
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
