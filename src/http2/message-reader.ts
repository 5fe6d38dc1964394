// Messages of gRPC out of the body of a request, however it was cut up on its way.

/** Whether it is compressed, and its length. */
export const messageHeadBytes = 5;
const nothing = Buffer.alloc(0);

export interface FramedMessage {
  readonly isCompressed: boolean;
  readonly bytes: Buffer;
}

export class MessageReader {
  /** What came and was not taken, from `#start` to `#end`. */
  #held: Buffer = nothing;
  #start = 0;
  #end = 0;
  /** Whether there may be written behind `#end`: the first part is kept as it came. */
  #isOwn = false;

  add(bytes: Buffer): void {
    if (this.#start === this.#end) {
      this.#held = bytes;
      this.#start = 0;
      this.#end = bytes.length;
      this.#isOwn = false;
      return;
    }
    if (!this.#isOwn || this.#end + bytes.length > this.#held.length) this.#move(bytes.length);
    this.#held.set(bytes, this.#end);
    this.#end += bytes.length;
  }

  /** How long the next message says it is, once it has. */
  get promised(): number | undefined {
    const isKnown = this.#end - this.#start >= messageHeadBytes;
    return isKnown ? this.#held.readUInt32BE(this.#start + 1) : undefined;
  }

  /** The next message, once all of it is there. */
  take(): FramedMessage | undefined {
    const length = this.promised;
    const start = this.#start + messageHeadBytes;
    if (length === undefined || start + length > this.#end) return undefined;
    const isCompressed = this.#held[this.#start] === 1;
    this.#start = start + length;
    return { isCompressed, bytes: this.#held.subarray(start, this.#start) };
  }

  /** To where there is room for twice as much: many small parts are copied few times. */
  #move(more: number): void {
    const length = this.#end - this.#start;
    const roomier = Buffer.allocUnsafe(2 * (length + more));
    this.#held.copy(roomier, 0, this.#start, this.#end);
    this.#held = roomier;
    this.#start = 0;
    this.#end = length;
    this.#isOwn = true;
  }
}
