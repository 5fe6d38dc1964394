// The server side of an HTTP/2 connection (RFC 9113): frame handling, limits and shutdown.
// DESIGN.md says which limit counters which attack.
import type { Duplex } from "node:stream";
import { LruCache } from "../../base/lru-cache.ts";
import { TokenBuckets, type BucketSettings } from "../../base/token-buckets.ts";
import type { LimitName, OnLimit } from "../../contract/limit-names.ts";
import { FrameParser, misplaced, type FrameListener } from "./frame-parser.ts";
import { ConnectionError, errorCode, flag, frameType, type ErrorCode } from "./frames.ts";
import { HeaderDecoder } from "./header-decoder.ts";
import { windowBytes, OpenStreams, Outbox, type Http2Stream } from "./http2-stream.ts";
import { requestHead, type RequestHead } from "./request-head.ts";
import type { Settings } from "./settings.ts";
import { respondWithoutCall } from "./grpc-call.ts";

// The per-connection limits of a port. Clients and the other nodes of a region get different
// values; DESIGN.md lists both.

type Rate = Omit<BucketSettings, "keys">;

export interface PortLimits {
  /** The maximum number of concurrent streams. */
  readonly streams: number;
  /** The receive window of each stream, which bounds its unread body; at least `firstWindow`. */
  readonly windowBytes: number;
  /** The limit on buffered bytes: incomplete requests and unsent responses. */
  readonly heldBytes: number;
  /** The rate limit on streams reset by the peer or because of its errors, which waste work. */
  readonly brokenStreams: Rate;
  /** The rate limit on frames that carry no request, beyond the allowance of each call. */
  readonly idleFrames: Rate;
  readonly keepAlive: KeepAlive;
}

/** How many locally reset stream IDs are tracked, in addition to twice the stream limit. */
const brokenRemembered = 1_000;
const idleFramesPerUse = 4;

/** A stream is reset when the peer accepts none of its response for this long. */
const stalledMs = 60_000;

export interface ConnectionOptions {
  /** Serves the request, and sets the stream's listener. */
  readonly accept: (stream: Http2Stream, head: RequestHead) => void;
  readonly limits: PortLimits;
  readonly ageMs: number;
  readonly onLimit?: OnLimit | undefined;
}

export class Http2Connection implements FrameListener {
  readonly #socket: Duplex;
  readonly #options: ConnectionOptions;
  readonly #outbox: Outbox;
  readonly #frames = new FrameParser(this, "client");
  readonly #heads = new HeaderDecoder(requestHead);
  readonly #streams: OpenStreams;
  /** Streams that we reset. The peer may still have frames in flight for them. */
  readonly #brokenHere: LruCache<number, true>;
  readonly #brokenStreams: TokenBuckets;
  readonly #idleFrames: TokenBuckets;
  readonly #time: ConnectionTime;
  #idleFramesLeft = 0;
  /** The highest stream ID that the peer has opened. */
  #lastId = 0;
  /** If set, new streams are rejected. */
  #isClosing = false;

  constructor(socket: Duplex, options: ConnectionOptions) {
    const { limits, ageMs } = options;
    this.#socket = socket;
    this.#options = options;
    this.#time = new ConnectionTime(limits.keepAlive, ageMs);
    this.#brokenHere = new LruCache(brokenRemembered + 2 * limits.streams);
    this.#brokenStreams = new TokenBuckets({ ...limits.brokenStreams, keys: 1 });
    this.#idleFrames = new TokenBuckets({ ...limits.idleFrames, keys: 1 });
    this.#outbox = new Outbox(socket, () => {
      this.#streams.advance();
    });
    this.#streams = new OpenStreams(this.#outbox, limits, {
      onBodySent: () => {
        this.#allowIdleFrames();
      },
      onResponded: (stream) => {
        // The peer need not send the rest of its request.
        if (!stream.hasBodyEnded) this.#sendReset(stream.id, errorCode.none);
        this.#forget(stream);
      },
      onBroken: (stream, code) => {
        this.#break(stream, code);
      },
    });
    socket.on("data", (bytes: Buffer) => {
      this.#read(bytes);
    });
    socket.on("close", () => {
      this.#streams.endAll();
    });
  }

  /** Stops accepting calls, and closes once those in flight have ended. */
  close(): void {
    if (this.#isClosing) return;
    this.#isClosing = true;
    this.#sendGoAway(errorCode.none, "");
    this.#endIfDone();
  }

  cut(): void {
    this.#socket.destroy();
  }

  /** Writes the buffered frames immediately. */
  flush(): void {
    this.#outbox.flush();
  }

  /** Call periodically: enforces the stall, age, keepalive and close timeouts. */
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

  /** Decodes every block, even of rejected streams, to keep the HPACK table in sync. */
  onHeaders(flags: number, id: number, block: Buffer): void {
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
    const opened = this.#streams.open(id);
    this.#options.accept(opened, head as RequestHead);
    if (isLast) opened.endBody();
  }

  onHeadersTooLong(): void {
    this.#options.onLimit?.("metadata_bytes");
  }

  onBody(flags: number, id: number, content: Buffer, frameBytes: number): void {
    if (id > this.#lastId) throw misplaced();
    this.#streams.narrow(frameBytes);
    const isLast = (flags & flag.endStream) !== 0;
    if (content.length === 0 && !isLast) this.onIdleFrame();
    const stream = this.#streams.get(id);
    if (stream === undefined) {
      this.#takeLate(id);
      return;
    }
    const fault = this.#faultOf(stream, content, frameBytes);
    if (fault !== undefined) this.#breakFor(stream, fault);
    else if (isLast) stream.endBody();
  }

  onWindow(id: number, bytes: number): void {
    if (id > this.#lastId) throw misplaced();
    const fault = this.#streams.widen(id, bytes);
    const stream = this.#streams.get(id);
    if (stream !== undefined && fault !== undefined) this.#breakFor(stream, fault);
  }

  onReset(id: number): void {
    if (id > this.#lastId) throw misplaced();
    const stream = this.#streams.get(id);
    if (stream === undefined) {
      this.onIdleFrame();
      return;
    }
    this.#forget(stream);
    this.#countBrokenStream();
  }

  onSettings(settings: Settings): void {
    this.#streams.settle(settings);
  }

  onPing(content: Buffer): void {
    this.#outbox.frame(frameType.ping, flag.acknowledged, 0, content);
  }

  onIdleFrame(): void {
    if (this.#idleFramesLeft > 0) this.#idleFramesLeft -= 1;
    else if (!this.#idleFrames.take("", performance.now())) {
      const fault = this.#beyond("idle_frames_per_connection");
      throw new ConnectionError(fault, "too many frames ask for nothing");
    }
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

  #refusalOf(head: RequestHead | "malformed" | "too_long"): ErrorCode | undefined {
    if (head === "malformed") return errorCode.protocol;
    if (head === "too_long") return this.#beyond("metadata_bytes");
    const { heldBytes, streams } = this.#options.limits;
    if (this.#streams.heldBytes > heldBytes) return this.#beyond("held_bytes_per_connection");
    const isFull = this.#streams.size >= streams;
    return isFull || this.#isClosing ? errorCode.refusedStream : undefined;
  }

  /** Passes the data to the stream, or returns the error code to reset the stream with. */
  #faultOf(stream: Http2Stream, content: Buffer, frameBytes: number): ErrorCode | undefined {
    if (stream.hasBodyEnded) return errorCode.streamClosed;
    if (this.#streams.heldBytes + content.length > this.#options.limits.heldBytes) {
      return this.#beyond("held_bytes_per_connection");
    }
    return stream.receive(content, frameBytes) ? undefined : errorCode.flowControl;
  }

  /** Handles a frame for a closed stream. Tolerated only if we reset it: the frames may cross. */
  #takeLate(id: number): void {
    if (this.#brokenHere.get(id) === undefined) {
      throw new ConnectionError(errorCode.streamClosed, "the stream has ended");
    }
    this.onIdleFrame();
  }

  #breakFor(stream: Http2Stream, fault: ErrorCode): void {
    this.#countBrokenStream();
    this.#break(stream, fault);
  }

  #break(stream: Http2Stream, code: ErrorCode): void {
    this.#sendReset(stream.id, code);
    this.#forget(stream);
  }

  #countBrokenStream(): void {
    if (this.#brokenStreams.take("", performance.now())) return;
    const fault = this.#beyond("broken_calls_per_connection");
    throw new ConnectionError(fault, "too many streams come to nothing");
  }

  #beyond(limit: LimitName): ErrorCode {
    this.#options.onLimit?.(limit);
    return errorCode.enhanceYourCalm;
  }

  #allowIdleFrames(): void {
    const { capacity } = this.#options.limits.idleFrames;
    this.#idleFramesLeft = Math.min(this.#idleFramesLeft + idleFramesPerUse, capacity);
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
    this.#streams.end(stream);
    this.#endIfDone();
  }

  #endIfDone(): void {
    if (this.#isClosing && !this.#time.isOver && this.#streams.size === 0) this.#end();
  }

  #end(): void {
    this.#time.end();
    this.#frames.stop();
    this.#streams.endAll();
    this.#outbox.flush();
    this.#socket.end();
  }
}

// The timeouts of an HTTP/2 connection: keepalive, maximum age, and the time that the peer gets to
// close its side after we have closed ours.

export interface KeepAlive {
  /** The peer is pinged after it has sent nothing for this long. */
  readonly silentMs: number;
  /** The peer is considered dead if it sends nothing for this long after the ping. */
  readonly answerMs: number;
  /** The check interval, by which each of the two timeouts may be late. */
  readonly lookEveryMs: number;
}

/** The time that calls in flight get to finish once the connection reaches its maximum age. */
const graceMs = 30_000;
/** The time for the peer to read our last frames and close. `whenSaid`: none is left unsent. */
const farewellMs = { whenSaid: 2_000, most: 30_000 } as const;

export class ConnectionTime {
  readonly #keepAlive: KeepAlive;
  readonly #ageMs: number;
  readonly #bornMs = performance.now();
  #hasSpoken = false;
  #lastContactMs = this.#bornMs;
  #pingedMs: number | undefined;
  #checkedMs = this.#bornMs;
  #agedMs: number | undefined;
  #overMs: number | undefined;

  /** `ageMs`: the maximum age of the connection. */
  constructor(keepAlive: KeepAlive, ageMs: number) {
    this.#keepAlive = keepAlive;
    this.#ageMs = ageMs;
  }

  /** Whether the connection has ended; further input is ignored. */
  get isOver(): boolean {
    return this.#overMs !== undefined;
  }

  end(): void {
    this.#overMs = performance.now();
  }

  /** Records that data arrived from the peer. */
  hear(): void {
    this.#hasSpoken = true;
  }

  /** Whether an ended connection has waited long enough for the peer, and may be destroyed. */
  hasTakenLeave(nowMs: number, unsaidBytes: number): boolean {
    return nowMs - (this.#overMs ?? nowMs) >= farewellMs[unsaidBytes === 0 ? "whenSaid" : "most"];
  }

  /** `aged`: accept no new calls. `outlived`: the grace period for calls in flight is over too. */
  ageAt(nowMs: number): "young" | "aged" | "outlived" {
    if (nowMs - this.#bornMs < this.#ageMs) return "young";
    this.#agedMs ??= nowMs;
    return nowMs - this.#agedMs >= graceMs ? "outlived" : "aged";
  }

  /** `silent`: send a ping now. `gone`: the ping has timed out. */
  silenceAt(nowMs: number): "none" | "silent" | "gone" {
    const { silentMs, answerMs, lookEveryMs } = this.#keepAlive;
    // Time in which this process was paused does not count yet: the reply may be waiting unread.
    const listenedMs = Math.min(nowMs, this.#checkedMs + lookEveryMs);
    this.#checkedMs = nowMs;
    if (this.#hasSpoken) {
      this.#hasSpoken = false;
      this.#lastContactMs = nowMs;
      this.#pingedMs = undefined;
    }
    if (this.#pingedMs !== undefined) {
      return listenedMs - this.#pingedMs >= answerMs ? "gone" : "none";
    }
    if (nowMs - this.#lastContactMs < silentMs) return "none";
    this.#pingedMs = nowMs;
    return "silent";
  }
}

// The connections of one gRPC port: checks their timeouts, and shuts them down together.

type PortOptions = Omit<ConnectionOptions, "accept">;

export class ServedConnections {
  readonly #options: PortOptions;
  readonly #connections = new Set<Http2Connection>();
  #looking: NodeJS.Timeout | undefined;
  #onClosed: (() => void) | undefined;

  constructor(options: PortOptions) {
    this.#options = options;
  }

  /** `socket` must be past its TLS handshake, and still unread. `accept` gets only gRPC calls. */
  serve(socket: Duplex, accept: ConnectionOptions["accept"]): void {
    const connection = new Http2Connection(socket, {
      ...this.#options,
      accept: (stream, head) => {
        if (head.contentType.startsWith("application/grpc")) accept(stream, head);
        else respondWithoutCall(stream, [[":status", "415"]]);
      },
    });
    this.#connections.add(connection);
    socket.once("close", () => {
      this.#connections.delete(connection);
      this.#notifyClosed();
    });
    this.#looking ??= setInterval(() => {
      for (const each of this.#connections) each.look(performance.now());
    }, this.#options.limits.keepAlive.lookEveryMs).unref();
    if (this.#onClosed !== undefined) connection.close();
  }

  /** Stops accepting calls; resolves when all calls in flight and all connections have ended. */
  shutdown(): Promise<void> {
    return new Promise((resolve) => {
      this.#onClosed = resolve;
      for (const connection of this.#connections) connection.close();
      this.#notifyClosed();
    });
  }

  /** Destroys every connection immediately. */
  cut(): void {
    for (const connection of this.#connections) connection.cut();
  }

  #notifyClosed(): void {
    if (this.#onClosed === undefined || this.#connections.size > 0) return;
    clearInterval(this.#looking);
    this.#onClosed();
  }
}
