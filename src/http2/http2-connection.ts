// One connection of HTTP/2, as a server has it (RFC 9113): what each frame means, what is refused,
// and how it ends. DESIGN.md says which limit meets which attack.
import type { Duplex } from "node:stream";
import { LruCache } from "../base/lru-cache.ts";
import { TokenBuckets } from "../base/token-buckets.ts";
import type { LimitName, OnLimit } from "../observability/limit-names.ts";
import { callsPerConnection } from "../server/grpc/call-limits.ts";
import { ConnectionTime } from "./connection-time.ts";
import { FrameReader } from "./frame-reader.ts";
import {
  ConnectionError,
  errorCode,
  firstWindow,
  flag,
  frameType,
  windowMost,
  type ErrorCode,
} from "./frames.ts";
import { fieldBytesMost, HeaderDecoder } from "./header-decoder.ts";
import { Http2Stream, windowBytes, type Shared } from "./http2-stream.ts";
import { Outbox } from "./outbox.ts";
import { requestHead, type RequestHead } from "./request-head.ts";
import { initialWindow, ownSettings } from "./settings.ts";

/** Of all streams together; what comes over it is read at once, and counted as `heldBytes`. */
const receiveWindow = 1_048_576;
/** Requests that have not come whole, and answers that were not taken. */
const heldBytesMost = 10 * 1_048_576;
const blockBytesMost = fieldBytesMost;
const blockPartsMost = 8;

/** Streams that were broken off, by the far end or for its faults: work that came to nothing. */
const brokenStreams = { capacity: 1_000, perSecond: 33, keys: 1 };
/** Frames that ask for nothing, beyond those that come with every call. */
const idleFrames = { capacity: 1_000, perSecond: 100, keys: 1 };
const idleFramesPerUse = 4;

/** An answer of which nothing is taken for so long is for nobody. */
const stalledMs = 60_000;

export interface ConnectionOptions {
  /** Serves the request, and is the listener of the stream from then on. */
  readonly accept: (stream: Http2Stream, head: RequestHead) => void;
  readonly ageMs: number;
  readonly onLimit?: OnLimit | undefined;
}

export class Http2Connection {
  readonly #socket: Duplex;
  readonly #options: ConnectionOptions;
  readonly #outbox: Outbox;
  readonly #shared: Shared;
  readonly #frames = new FrameReader((...frame) => {
    this.#take(...frame);
  });
  readonly #heads = new HeaderDecoder(requestHead);
  readonly #streams = new Map<number, Http2Stream>();
  /** Ended by us before the far end had: it may not have known. */
  readonly #brokenHere = new LruCache<number, true>(1_000);
  readonly #brokenStreams = new TokenBuckets(brokenStreams);
  readonly #idleFrames = new TokenBuckets(idleFrames);
  readonly #time: ConnectionTime;
  #idleFramesLeft = 0;
  #hasSettings = false;
  /** The latest that the far end has opened. */
  #lastId = 0;
  /** A header block of which more has to come; nothing else may come before. */
  #block: { readonly id: number; readonly flags: number; readonly parts: Buffer[] } | undefined;
  #streamWindow = firstWindow;
  #receiveWindow = receiveWindow;
  /** No more streams are taken. */
  #isClosing = false;

  constructor(socket: Duplex, options: ConnectionOptions) {
    this.#socket = socket;
    this.#options = options;
    this.#time = new ConnectionTime(options.ageMs);
    this.#outbox = new Outbox(socket);
    this.#shared = {
      outbox: this.#outbox,
      sendWindow: firstWindow,
      heldBytes: 0,
      onBodySent: () => {
        this.#allowIdleFrames();
      },
      onAnswered: (stream) => {
        // It need not send the rest.
        if (!stream.hasBodyEnded) this.#sendReset(stream.id, errorCode.none);
        this.#forget(stream);
      },
      onBroken: (stream, code) => {
        this.#sendReset(stream.id, code);
        this.#forget(stream);
      },
    };
    this.#outbox.frame(frameType.settings, 0, 0, ownSettings);
    const more = windowBytes(receiveWindow - firstWindow);
    this.#outbox.frame(frameType.windowUpdate, 0, 0, more);
    socket.on("data", (bytes: Buffer) => {
      this.#read(bytes);
    });
    socket.on("drain", () => {
      this.#advanceAll();
    });
    socket.on("close", () => {
      this.#endAll();
    });
  }

  /** Takes no more calls, and ends once those under way have. */
  close(): void {
    if (this.#isClosing) return;
    this.#isClosing = true;
    this.#sendGoAway(errorCode.none, "");
    this.#endIfDone();
  }

  cut(): void {
    this.#socket.destroy();
  }

  /** Says at once what waits to be said. */
  flush(): void {
    this.#outbox.flush();
  }

  /** To be called now and then: for what ends because nothing happens. */
  look(nowMs: number): void {
    if (this.#time.isOver) {
      if (this.#time.hasTakenLeave(nowMs, this.#socket.writableLength)) this.cut();
      return;
    }
    for (const stream of this.#streams.values()) {
      if (stream.hasWaitedSince(nowMs - stalledMs)) stream.breakOff();
    }
    const age = this.#time.ageAt(nowMs);
    const silence = this.#time.silenceAt(nowMs);
    if (age !== "young") this.close();
    if (silence === "silent") this.#outbox.frame(frameType.ping, 0, 0, Buffer.alloc(8));
    if (age === "outlived" || silence === "gone") this.cut();
  }

  #read(bytes: Buffer): void {
    if (this.#time.isOver) return;
    this.#time.hear();
    try {
      this.#frames.read(bytes);
    } catch (error) {
      if (!(error instanceof ConnectionError)) throw error;
      this.#sendGoAway(error.code, error.message);
      this.#end();
    }
  }

  #take(type: number, flags: number, id: number, content: Buffer): void {
    if (this.#time.isOver) return;
    this.#requireTurnOf(type);
    if (type === frameType.body) this.#takeBody(flags, id, content);
    else if (type === frameType.headers) this.#takeHeaders(flags, id, content);
    else if (type === frameType.continuation) this.#takeContinuation(flags, id, content);
    else if (type === frameType.windowUpdate) this.#takeWindowUpdate(id, content);
    else if (type === frameType.reset) this.#takeReset(id, content);
    else this.#takeOther(type, flags, id, content);
  }

  #requireTurnOf(type: number): void {
    if (this.#block !== undefined && type !== frameType.continuation) {
      throw wrong("a header block is not finished");
    }
    if (!this.#hasSettings && type !== frameType.settings) {
      throw wrong("the first frame has no settings");
    }
  }

  #takeOther(type: number, flags: number, id: number, content: Buffer): void {
    this.#countIdleFrame();
    switch (type) {
      case frameType.settings:
        this.#takeSettings(flags, id, content);
        return;
      case frameType.ping:
        requireLength(content, 8);
        if (id !== 0) throw misplaced();
        if ((flags & flag.acknowledged) !== 0) return;
        this.#outbox.frame(frameType.ping, flag.acknowledged, 0, content);
        return;
      case frameType.goAway:
        // Whoever says so hangs up once its calls are over.
        if (id !== 0) throw misplaced();
        return;
      case frameType.priority:
        requireLength(content, 5);
        if (id === 0) throw misplaced();
        return;
      case frameType.pushPromise:
        throw wrong("a client promises nothing");
      default:
      // What nobody knows is for nobody (RFC 9113 4.1).
    }
  }

  #takeSettings(flags: number, id: number, content: Buffer): void {
    const isAnswer = (flags & flag.acknowledged) !== 0;
    if (isAnswer) requireLength(content, 0);
    if (id !== 0) throw misplaced();
    this.#hasSettings = true;
    if (isAnswer) return;
    const window = initialWindow(content) ?? this.#streamWindow;
    for (const stream of this.#streams.values()) {
      if (!stream.widen(window - this.#streamWindow)) throw tooWide();
    }
    this.#streamWindow = window;
    this.#outbox.frame(frameType.settings, flag.acknowledged, 0, Buffer.alloc(0));
    this.#advanceAll();
  }

  #takeHeaders(flags: number, id: number, content: Buffer): void {
    if (id % 2 === 0) throw wrong("a client opens streams with odd numbers");
    const block = withoutPriority(withoutPadding(content, flags), flags);
    if ((flags & flag.endHeaders) === 0) this.#block = { id, flags, parts: [block] };
    else this.#takeBlock(flags, id, block);
  }

  #takeContinuation(flags: number, id: number, content: Buffer): void {
    const block = this.#block;
    if (block?.id !== id) throw wrong("there is no header block to go on with");
    block.parts.push(content);
    const bytes = block.parts.reduce((sum, { length }) => sum + length, 0);
    if (bytes > blockBytesMost || block.parts.length > blockPartsMost) {
      throw new ConnectionError(this.#beyond("metadata_bytes"), "a header block is too long");
    }
    if ((flags & flag.endHeaders) === 0) return;
    this.#block = undefined;
    this.#takeBlock(block.flags, id, Buffer.concat(block.parts));
  }

  /** Every block is decoded, also those of streams that are refused: later ones build on it. */
  #takeBlock(flags: number, id: number, block: Buffer): void {
    const head = this.#heads.decode(block);
    const isLast = (flags & flag.endStream) !== 0;
    const stream = this.#streams.get(id);
    if (stream !== undefined) {
      if (isLast && !stream.hasBodyEnded) stream.endBody();
      else this.#breakFor(stream, errorCode.protocol);
      return;
    }
    if (id <= this.#lastId) {
      this.#takeLate(id);
      return;
    }
    this.#lastId = id;
    const refusal = this.#refusalOf(head);
    if (refusal !== undefined) {
      this.#countBrokenStream();
      this.#sendReset(id, refusal);
      return;
    }
    this.#allowIdleFrames();
    const opened = new Http2Stream(id, this.#streamWindow, this.#shared);
    this.#streams.set(id, opened);
    this.#options.accept(opened, head as RequestHead);
    if (isLast) opened.endBody();
  }

  #refusalOf(head: RequestHead | "malformed" | "too_long"): ErrorCode | undefined {
    if (head === "malformed") return errorCode.protocol;
    if (head === "too_long") return this.#beyond("metadata_bytes");
    if (this.#shared.heldBytes > heldBytesMost) return this.#beyond("held_bytes_per_connection");
    const isFull = this.#streams.size >= callsPerConnection;
    return isFull || this.#isClosing ? errorCode.refusedStream : undefined;
  }

  #takeBody(flags: number, id: number, frame: Buffer): void {
    if (id === 0 || id > this.#lastId) throw misplaced();
    this.#narrow(frame.length);
    const content = withoutPadding(frame, flags);
    const isLast = (flags & flag.endStream) !== 0;
    if (content.length === 0 && !isLast) this.#countIdleFrame();
    const stream = this.#streams.get(id);
    if (stream === undefined) {
      this.#takeLate(id);
      return;
    }
    const fault = this.#faultOf(stream, content, frame.length);
    if (fault !== undefined) this.#breakFor(stream, fault);
    else if (isLast) stream.endBody();
  }

  /** Hands the body on, unless something is wrong with it. */
  #faultOf(stream: Http2Stream, content: Buffer, frameBytes: number): ErrorCode | undefined {
    if (stream.hasBodyEnded) return errorCode.streamClosed;
    if (this.#shared.heldBytes + content.length > heldBytesMost) {
      return this.#beyond("held_bytes_per_connection");
    }
    return stream.receive(content, frameBytes) ? undefined : errorCode.flowControl;
  }

  /** The window of all streams; it is widened again before the far end has to wait. */
  #narrow(bytes: number): void {
    this.#receiveWindow -= bytes;
    if (this.#receiveWindow < 0) throw tooWide();
    if (2 * this.#receiveWindow >= receiveWindow) return;
    const taken = windowBytes(receiveWindow - this.#receiveWindow);
    this.#outbox.frame(frameType.windowUpdate, 0, 0, taken);
    this.#receiveWindow = receiveWindow;
  }

  /** For a stream that is over: the far end may not have known when it sent this. */
  #takeLate(id: number): void {
    if (this.#brokenHere.get(id) === undefined) {
      throw new ConnectionError(errorCode.streamClosed, "the stream has ended");
    }
    this.#countIdleFrame();
  }

  #takeWindowUpdate(id: number, content: Buffer): void {
    requireLength(content, 4);
    if (id > this.#lastId) throw misplaced();
    this.#countIdleFrame();
    const bytes = content.readUInt32BE() & windowMost;
    if (id === 0) {
      if (bytes === 0) throw wrong("a window is widened by nothing");
      this.#shared.sendWindow += bytes;
      if (this.#shared.sendWindow > windowMost) throw tooWide();
      this.#advanceAll();
      return;
    }
    const stream = this.#streams.get(id);
    if (stream === undefined) return;
    if (bytes === 0) this.#breakFor(stream, errorCode.protocol);
    else if (!stream.widen(bytes)) this.#breakFor(stream, errorCode.flowControl);
    else while (stream.advance());
  }

  #takeReset(id: number, content: Buffer): void {
    requireLength(content, 4);
    if (id === 0 || id > this.#lastId) throw misplaced();
    const stream = this.#streams.get(id);
    if (stream === undefined) {
      this.#countIdleFrame();
      return;
    }
    this.#forget(stream);
    this.#countBrokenStream();
  }

  /** One frame of each stream in turn, as long as the far end takes any. */
  #advanceAll(): void {
    for (let hasMoved = true; hasMoved;) {
      hasMoved = false;
      for (const stream of this.#streams.values()) hasMoved = stream.advance() || hasMoved;
    }
  }

  #breakFor(stream: Http2Stream, fault: ErrorCode): void {
    this.#countBrokenStream();
    this.#shared.onBroken(stream, fault);
  }

  #countBrokenStream(): void {
    if (this.#brokenStreams.take("", performance.now())) return;
    const fault = this.#beyond("broken_calls_per_connection");
    throw new ConnectionError(fault, "too many streams come to nothing");
  }

  #countIdleFrame(): void {
    if (this.#idleFramesLeft > 0) this.#idleFramesLeft -= 1;
    else if (!this.#idleFrames.take("", performance.now())) {
      const fault = this.#beyond("idle_frames_per_connection");
      throw new ConnectionError(fault, "too many frames ask for nothing");
    }
  }

  #beyond(limit: LimitName): ErrorCode {
    this.#options.onLimit?.(limit);
    return errorCode.enhanceYourCalm;
  }

  #allowIdleFrames(): void {
    this.#idleFramesLeft = Math.min(this.#idleFramesLeft + idleFramesPerUse, idleFrames.capacity);
  }

  #sendReset(id: number, code: ErrorCode): void {
    this.#brokenHere.set(id, true);
    this.#outbox.frame(frameType.reset, 0, id, windowBytes(code));
  }

  #sendGoAway(code: ErrorCode, reason: string): void {
    const head = Buffer.alloc(8);
    head.writeUInt32BE(this.#lastId);
    head.writeUInt32BE(code, 4);
    this.#outbox.frame(frameType.goAway, 0, 0, Buffer.concat([head, Buffer.from(reason)]));
  }

  #forget(stream: Http2Stream): void {
    this.#streams.delete(stream.id);
    stream.end();
    this.#endIfDone();
  }

  #endIfDone(): void {
    if (this.#isClosing && !this.#time.isOver && this.#streams.size === 0) this.#end();
  }

  #end(): void {
    this.#time.end();
    this.#endAll();
    this.#outbox.flush();
    this.#socket.end();
  }

  #endAll(): void {
    for (const stream of this.#streams.values()) stream.end();
    this.#streams.clear();
  }
}

function wrong(reason: string): ConnectionError {
  return new ConnectionError(errorCode.protocol, reason);
}

function tooWide(): ConnectionError {
  return new ConnectionError(errorCode.flowControl, "more is sent than was asked for");
}

function misplaced(): ConnectionError {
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
