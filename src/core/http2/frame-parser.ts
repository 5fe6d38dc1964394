// Parses and validates HTTP/2 frames, for both clients and servers (RFC 9113 6).
import {
  ConnectionError,
  errorCode,
  flag,
  frameType,
  maxWindow,
  maxFrameBytes,
  frameHeadBytes,
} from "./frames.ts";
import { maxFieldBytes } from "./header-decoder.ts";
import { parseSettings, type Settings } from "./settings.ts";

// Splits a connection's byte stream into frames.

/** The connection preface, which only a client sends before its first frame. */
export const preface: Buffer = Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
const nothing = Buffer.alloc(0);

/** `content` is a view of the read buffer: retaining it retains the whole buffer. */
type TakeFrame = (type: number, flags: number, streamId: number, content: Buffer) => void;

export class FrameReader {
  readonly #take: TakeFrame;
  /** The received bytes of an incomplete frame or preface. */
  #rest: Buffer = nothing;
  #isGreeted: boolean;

  /** `from`: the peer's role. */
  constructor(take: TakeFrame, from: "client" | "server" = "client") {
    this.#take = take;
    this.#isGreeted = from === "server";
  }

  /** Throws `ConnectionError` for invalid HTTP/2, and propagates errors from `take`. */
  read(bytes: Buffer): void {
    const all = this.#rest.length === 0 ? bytes : Buffer.concat([this.#rest, bytes]);
    let at = this.#isGreeted ? 0 : this.#greeted(all);
    while (this.#isGreeted && all.length - at >= frameHeadBytes) {
      const length = all.readUIntBE(at, 3);
      if (length > maxFrameBytes) {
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

  /** Checks the preface. Returns the offset of the first frame, or 0 if more bytes are needed. */
  #greeted(all: Buffer): number {
    const length = Math.min(all.length, preface.length);
    if (!all.subarray(0, length).equals(preface.subarray(0, length))) {
      throw new ConnectionError(errorCode.protocol, "the connection does not begin as HTTP/2 does");
    }
    this.#isGreeted = length === preface.length;
    return this.#isGreeted ? length : 0;
  }
}

const maxBlockBytes = maxFieldBytes;
const maxBlockParts = 8;

/** One endpoint of a connection. Any callback may throw `ConnectionError`. */
export interface FrameListener {
  /** A complete header block, including any CONTINUATION frames. */
  onHeaders(flags: number, id: number, block: Buffer): void;
  /** Called before an oversized header block ends the connection. */
  onHeadersTooLong?(): void;
  /** `frameBytes` includes padding. */
  onBody(flags: number, id: number, content: Buffer, frameBytes: number): void;
  /** Stream 0 is the connection-level window. */
  onWindow(id: number, bytes: number): void;
  onReset(id: number, code: number): void;
  onSettings(settings: Settings): void;
  onPing(content: Buffer): void;
  /** The peer has not processed any stream after `lastId`, and will not. */
  onGoAway?(lastId: number): void;
  /** Called before handling any frame other than DATA, HEADERS, CONTINUATION and RST_STREAM. */
  onIdleFrame?(): void;
}

export class FrameParser {
  readonly #listener: FrameListener;
  readonly #reader: FrameReader;
  #hasSettings = false;
  #isStopped = false;
  /** An incomplete header block. Only its CONTINUATION frames may follow. */
  #block: { readonly id: number; readonly flags: number; readonly parts: Buffer[] } | undefined;

  /** `from`: the peer's role. */
  constructor(listener: FrameListener, from: "client" | "server") {
    this.#listener = listener;
    this.#reader = new FrameReader(this.#take.bind(this), from);
  }

  /** Throws `ConnectionError` for invalid HTTP/2, and propagates errors from the listener. */
  read(bytes: Buffer): void {
    this.#reader.read(bytes);
  }

  /** Stops calling the listener, even for the remaining frames of the current read. */
  stop(): void {
    this.#isStopped = true;
  }

  #take(type: number, flags: number, id: number, content: Buffer): void {
    if (this.#isStopped) return;
    this.#requireTurnOf(type);
    if (type === frameType.body) this.#takeBody(flags, id, content);
    else if (type === frameType.headers) this.#takeHeaders(flags, id, content);
    else if (type === frameType.continuation) this.#takeContinuation(flags, id, content);
    else if (type === frameType.reset) this.#takeReset(id, content);
    else this.#takeIdle(type, flags, id, content);
  }

  #requireTurnOf(type: number): void {
    if (this.#block !== undefined && type !== frameType.continuation) {
      throw wrong("a header block is not finished");
    }
    if (!this.#hasSettings && type !== frameType.settings) {
      throw wrong("the first frame has no settings");
    }
  }

  #takeBody(flags: number, id: number, frame: Buffer): void {
    if (id === 0) throw misplaced();
    this.#listener.onBody(flags, id, withoutPadding(frame, flags), frame.length);
  }

  #takeHeaders(flags: number, id: number, content: Buffer): void {
    if (id % 2 === 0) throw wrong("a client opens streams with odd numbers");
    const block = withoutPriority(withoutPadding(content, flags), flags);
    if ((flags & flag.endHeaders) === 0) this.#block = { id, flags, parts: [block] };
    else this.#listener.onHeaders(flags, id, block);
  }

  #takeContinuation(flags: number, id: number, content: Buffer): void {
    const block = this.#block;
    if (block?.id !== id) throw wrong("there is no header block to go on with");
    block.parts.push(content);
    const bytes = block.parts.reduce((sum, { length }) => sum + length, 0);
    if (bytes > maxBlockBytes || block.parts.length > maxBlockParts) {
      this.#listener.onHeadersTooLong?.();
      throw new ConnectionError(errorCode.enhanceYourCalm, "a header block is too long");
    }
    if ((flags & flag.endHeaders) === 0) return;
    this.#block = undefined;
    this.#listener.onHeaders(block.flags, id, Buffer.concat(block.parts));
  }

  #takeReset(id: number, content: Buffer): void {
    requireLength(content, 4);
    if (id === 0) throw misplaced();
    this.#listener.onReset(id, content.readUInt32BE());
  }

  #takeIdle(type: number, flags: number, id: number, content: Buffer): void {
    this.#listener.onIdleFrame?.();
    switch (type) {
      case frameType.windowUpdate:
        requireLength(content, 4);
        this.#listener.onWindow(id, content.readUInt32BE() & maxWindow);
        return;
      case frameType.settings:
        this.#takeSettings(flags, id, content);
        return;
      case frameType.ping:
        this.#takePing(flags, id, content);
        return;
      case frameType.goAway:
        this.#takeGoAway(id, content);
        return;
      case frameType.priority:
        requireLength(content, 5);
        if (id === 0) throw misplaced();
        return;
      case frameType.pushPromise:
        throw wrong("nobody has asked for promises");
      default:
      // Frames of unknown types are ignored (RFC 9113 4.1).
    }
  }

  #takeSettings(flags: number, id: number, content: Buffer): void {
    const isAck = (flags & flag.acknowledged) !== 0;
    if (isAck) requireLength(content, 0);
    if (id !== 0) throw misplaced();
    this.#hasSettings = true;
    if (!isAck) this.#listener.onSettings(parseSettings(content));
  }

  #takePing(flags: number, id: number, content: Buffer): void {
    requireLength(content, 8);
    if (id !== 0) throw misplaced();
    if ((flags & flag.acknowledged) === 0) this.#listener.onPing(content);
  }

  #takeGoAway(id: number, content: Buffer): void {
    if (id !== 0) throw misplaced();
    // Debug data may follow the first 8 bytes.
    requireLength(content.subarray(0, 8), 8);
    this.#listener.onGoAway?.(content.readUInt32BE() & 0x7fff_ffff);
  }
}

export function wrong(reason: string): ConnectionError {
  return new ConnectionError(errorCode.protocol, reason);
}

export function misplaced(): ConnectionError {
  return wrong("a frame is for a stream that it cannot be for");
}

function requireLength(content: Buffer, length: number): void {
  if (content.length === length) return;
  throw new ConnectionError(errorCode.frameSize, "a frame has a length that it cannot have");
}

function withoutPadding(content: Buffer, flags: number): Buffer {
  if ((flags & flag.padded) === 0) return content;
  const padding = content[0];
  if (padding === undefined || padding >= content.length) throw wrong("a frame is all padding");
  return content.subarray(1, content.length - padding);
}

function withoutPriority(content: Buffer, flags: number): Buffer {
  if ((flags & flag.prioritized) === 0) return content;
  if (content.length < 5) throw wrong("a frame ends in its priority");
  return content.subarray(5);
}
