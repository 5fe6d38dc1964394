// The two marker files beside the database.
//
// `floor` is the durability watermark: the number of batches that the database must hold when it is
// opened again. LevelDB silently drops a damaged tail, and a node that lost an acknowledged entry
// or a vote must not continue. The file is rewritten after each durable batch, so it is never
// ahead, and synced every few seconds: exact after a process crash, possibly behind after a power
// cut.
//
// `distrusted` records why the node must not restart although its rows are intact, for example
// because its state differs from that of its peers.
import {
  closeSync,
  existsSync,
  fdatasync,
  fdatasyncSync,
  fsyncSync,
  openSync,
  readFileSync,
  renameSync,
  writeSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { crc32 } from "node:zlib";
import { damagedFile, CorruptionError } from "./codecs/corruption.ts";

const datasync = promisify(fdatasync);

const watermarkLength = 1 + 8 + 4;
const watermarkVersion = 1;

/** The durability watermark: the minimum number of batches that the database must hold. */
export interface Watermark extends Disposable {
  write(batch: number): void;
  /** Asynchronous, so that a slow disk does not block request handling. */
  sync(): Promise<void>;
}

export class WatermarkFile implements Watermark {
  readonly #descriptor: number;
  #syncing: Promise<void> | undefined;
  #isClosed = false;

  private constructor(descriptor: number) {
    this.#descriptor = descriptor;
  }

  /** Returns the recorded batch count, or `undefined` if the file does not exist. */
  static read(path: string): number | undefined {
    if (!existsSync(path)) return undefined;
    const bytes = readFileSync(path);
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    if (bytes.length !== watermarkLength || view.getUint8(0) !== watermarkVersion) {
      throw damagedFile(path, "the floor file is malformed");
    }
    if (view.getUint32(9) !== crc32(bytes.subarray(0, 9))) {
      throw damagedFile(path, "the floor file does not match its checksum");
    }
    return Number(view.getBigUint64(1));
  }

  /**
   * Atomically creates the file with a count of 0. It must be durable before the database is
   * created, so that a database without this file always indicates data loss.
   */
  static create(path: string): void {
    const unfinished = `${path}.new`;
    const file = new WatermarkFile(openSync(unfinished, "w", 0o600));
    file.write(0);
    file[Symbol.dispose]();
    renameSync(unfinished, path);
    const folder = openSync(dirname(path), "r");
    fsyncSync(folder);
    closeSync(folder);
  }

  /** Opens the file that `create` made, and durably records `batch` in it. */
  static open(path: string, batch: number): WatermarkFile {
    const file = new WatermarkFile(openSync(path, "r+"));
    file.write(batch);
    fdatasyncSync(file.#descriptor);
    return file;
  }

  /** The count survives a process crash immediately, and a power cut only after `sync`. */
  write(batch: number): void {
    const bytes = new Uint8Array(watermarkLength);
    const view = new DataView(bytes.buffer);
    view.setUint8(0, watermarkVersion);
    view.setBigUint64(1, BigInt(batch));
    view.setUint32(9, crc32(bytes.subarray(0, 9)));
    writeSync(this.#descriptor, bytes, 0, watermarkLength, 0);
  }

  async sync(): Promise<void> {
    this.#syncing ??= datasync(this.#descriptor).finally(() => {
      this.#syncing = undefined;
      if (this.#isClosed) closeSync(this.#descriptor);
    });
    await this.#syncing;
  }

  [Symbol.dispose](): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    fdatasyncSync(this.#descriptor);
    // A sync in progress closes the descriptor itself: closed now, its number could be reused.
    if (this.#syncing === undefined) closeSync(this.#descriptor);
  }
}

/** Checks only that data exists. Recovery checks whether it is intact. */
export function holdsData(directory: string): boolean {
  return ["floor", "db"].some((name) => existsSync(join(directory, name)));
}

function pathIn(directory: string): string {
  return join(directory, "distrusted");
}

/** Durably records why the node must not restart. An earlier reason is not overwritten. */
export function distrust(directory: string, found: string): void {
  const path = pathIn(directory);
  if (existsSync(path)) return;
  const file = openSync(path, "wx", 0o600);
  writeSync(file, `${found}\n`);
  fsyncSync(file);
  closeSync(file);
  const folder = openSync(dirname(path), "r");
  fsyncSync(folder);
  closeSync(folder);
}

/** Throws a `CorruptionError` if `distrust` has marked the directory. */
export function requireTrusted(directory: string): void {
  const path = pathIn(directory);
  if (!existsSync(path)) return;
  const found = readFileSync(path, "utf8").trim();
  throw new CorruptionError(
    path,
    found === "" ? "its state differs from that of its peers" : found,
  );
}
