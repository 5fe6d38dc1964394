// Cuts what comes over a connection into frames.
import { ConnectionError, errorCode, frameBytesMost, frameHeadBytes } from "./frames.ts";

/** What a client says before its first frame; a server says nothing. */
export const preface: Buffer = Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
const nothing = Buffer.alloc(0);

/** `content` is only good until it returns, unless whoever keeps it keeps all that came with it. */
export type TakeFrame = (type: number, flags: number, streamId: number, content: Buffer) => void;

export class FrameReader {
  readonly #take: TakeFrame;
  /** The beginning of what has not come whole. */
  #rest: Buffer = nothing;
  #isGreeted: boolean;

  /** `from`: who is listened to. */
  constructor(take: TakeFrame, from: "client" | "server" = "client") {
    this.#take = take;
    this.#isGreeted = from === "server";
  }

  /** Throws a `ConnectionError` for what is not HTTP/2, and what `take` throws. */
  read(bytes: Buffer): void {
    const all = this.#rest.length === 0 ? bytes : Buffer.concat([this.#rest, bytes]);
    let at = this.#isGreeted ? 0 : this.#greeted(all);
    while (this.#isGreeted && all.length - at >= frameHeadBytes) {
      const length = all.readUIntBE(at, 3);
      if (length > frameBytesMost) {
        throw new ConnectionError(errorCode.frameSize, "a frame is longer than 16384 bytes");
      }
      const end = at + frameHeadBytes + length;
      if (end > all.length) break;
      const streamId = all.readUInt32BE(at + 5) & 0x7fff_ffff;
      this.#take(all[at + 3] ?? 0, all[at + 4] ?? 0, streamId, all.subarray(at + 9, end));
      at = end;
    }
    this.#rest = at === all.length ? nothing : all.subarray(at);
  }

  /** Where the first frame begins. */
  #greeted(all: Buffer): number {
    const length = Math.min(all.length, preface.length);
    if (!all.subarray(0, length).equals(preface.subarray(0, length))) {
      throw new ConnectionError(errorCode.protocol, "the connection does not begin as HTTP/2 does");
    }
    this.#isGreeted = length === preface.length;
    return this.#isGreeted ? length : 0;
  }
}
