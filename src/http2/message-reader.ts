// Messages of gRPC out of the body of a stream, however it was cut up on its way. A message is a
// view of what came, and is never written over: whoever takes it may keep it.

/** Whether it is compressed, and its length. */
export const messageHeadBytes = 5;
const nothing = Buffer.alloc(0);

export interface FramedMessage {
  readonly isCompressed: boolean;
  readonly bytes: Buffer;
}

/** A message with its head, as it stands in a body. */
export function withHead(message: Uint8Array): Buffer {
  const framed = Buffer.allocUnsafe(messageHeadBytes + message.length);
  framed[0] = 0;
  framed.writeUInt32BE(message.length, 1);
  framed.set(message, messageHeadBytes);
  return framed;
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

  /**
   * To where there is room for twice as much: many small parts are copied few times. But for no
   * more than the message that they belong to, since whoever keeps that keeps all of its room.
   */
  #move(more: number): void {
    const length = this.#end - this.#start;
    const needed = length + more;
    const whole = messageHeadBytes + (this.promised ?? Infinity);
    const roomier = Buffer.allocUnsafe(needed > whole ? 2 * needed : Math.min(2 * needed, whole));
    this.#held.copy(roomier, 0, this.#start, this.#end);
    this.#held = roomier;
    this.#start = 0;
    this.#end = length;
    this.#isOwn = true;
  }
}
