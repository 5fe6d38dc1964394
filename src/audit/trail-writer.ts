// Writes a trail's records to its files: a new one when the last is full, and after a failure again
// where the disk had come, so that half a record is never followed by another.
import { filesOfNode, parseTrailFileName, trailFileName } from "./trail-file-name.ts";
import { TrailFileChanged, type TrailFile, type TrailFolder } from "./trail-folder.ts";
import type { TrailEnd } from "./take-up-trail.ts";

export interface TrailWriterParts {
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
