// What a connection says: all frames that one event brings about in one write. It leaves before the
// next event is looked at, so the far end works meanwhile.
import type { Duplex } from "node:stream";
import { flag, frameBytesMost, frameHeadBytes, frameType } from "./frames.ts";

/** More than this waits where it is until the far end has taken some. */
const fullBytes = 262_144;
const guessedBytesMost = 65_536;
const nothing = Buffer.alloc(0);
const initialTableBytes = 4_096;
/** A dynamic table size update to 0 (RFC 7541 6.3): we never add to the table. */
const emptyTable = Buffer.of(0x20);

export class Outbox {
  readonly #socket: Duplex;
  readonly #onRoom: () => void;
  #frames: Buffer = nothing;
  #length = 0;
  /** What the last write held: the next is likely to need as much room. */
  #lastLength = 0;
  #isTableUpdateDue = false;

  /** `onRoom`: it may have been full, and is not any more. */
  constructor(socket: Duplex, onRoom: () => void) {
    this.#socket = socket.on("drain", onRoom);
    this.#onRoom = onRoom;
  }

  get isFull(): boolean {
    return this.#socket.writableLength + this.#length > fullBytes;
  }

  frame(type: number, flags: number, streamId: number, content: Uint8Array): void {
    const at = this.#reserve(frameHeadBytes + content.length);
    const frames = this.#frames;
    frames.writeUIntBE(content.length, at, 3);
    frames[at + 3] = type;
    frames[at + 4] = flags;
    frames.writeUInt32BE(streamId, at + 5);
    frames.set(content, at + frameHeadBytes);
  }

  /** After the far end shrinks its table, the next block must confirm it (RFC 9113 4.3.1). */
  limitHeaderTable(bytes: number): void {
    this.#isTableUpdateDue ||= bytes < initialTableBytes;
  }

  /** As many frames as the block needs; `flags` without the one that ends headers. */
  headers(flags: number, streamId: number, fields: Buffer): void {
    const block = this.#isTableUpdateDue ? Buffer.concat([emptyTable, fields]) : fields;
    this.#isTableUpdateDue = false;
    let type: number = frameType.headers;
    let ownFlags = flags;
    for (let at = 0; ; at += frameBytesMost) {
      const part = block.length > frameBytesMost ? block.subarray(at, at + frameBytesMost) : block;
      const isLast = at + part.length === block.length;
      this.frame(type, ownFlags | (isLast ? flag.endHeaders : 0), streamId, part);
      if (isLast) return;
      type = frameType.continuation;
      ownFlags = 0;
    }
  }

  /** Does not wait for more. */
  readonly flush = (): void => {
    if (this.#length === 0) return;
    const wasFull = this.isFull;
    const frames = this.#frames.subarray(0, this.#length);
    this.#frames = nothing;
    this.#lastLength = Math.min(this.#length, guessedBytesMost);
    this.#length = 0;
    const isTaken = this.#socket.writable && this.#socket.write(frames);
    // A socket that takes all at once has nothing to drain, and says nothing.
    if (isTaken && wasFull) process.nextTick(this.#onRoom);
  };

  #reserve(bytes: number): number {
    const at = this.#length;
    if (at === 0) process.nextTick(this.flush);
    this.#length += bytes;
    if (this.#length > this.#frames.length) {
      const roomier = Buffer.allocUnsafe(Math.max(this.#length, 2 * at, this.#lastLength));
      this.#frames.copy(roomier, 0, 0, at);
      this.#frames = roomier;
    }
    return at;
  }
}
