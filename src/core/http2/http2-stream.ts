// One HTTP/2 stream: its send queue, and flow control in both directions.
import type { Duplex } from "node:stream";
import {
  errorCode,
  flag,
  maxFrameBytes,
  frameType,
  maxWindow,
  ConnectionError,
  firstWindow,
  frameHeadBytes,
  type ErrorCode,
} from "./frames.ts";
import { wrong } from "./frame-parser.ts";
import { ownSettings, type OwnSettings, type Settings } from "./settings.ts";

/** What the streams of a connection share. */
interface Shared extends StreamEvents {
  readonly outbox: Outbox;
  /** The receive window of each stream, which bounds its unread body. */
  readonly windowBytes: number;
  /** The remaining connection-level send window. */
  sendWindow: number;
  /** Buffered bytes: incomplete incoming messages and unsent outgoing ones. */
  heldBytes: number;
}

/** The events that streams report to their connection. */
interface StreamEvents {
  /** Called for each DATA frame sent, which the peer may answer with control frames. */
  readonly onBodySent?: () => void;
  /** Called when the final headers of a response have been sent. */
  readonly onResponded?: (stream: Http2Stream) => void;
  readonly onBroken: (stream: Http2Stream, code: ErrorCode) => void;
}

/** The handler of a stream's request, or the caller that awaits its response. */
export interface StreamListener {
  /** The bytes count as buffered until the listener calls `release`. */
  onBody(bytes: Buffer): void;
  onBodyEnd(): void;
  /** The stream is closed: the response is complete, or either endpoint has reset it. */
  onOver(): void;
}

interface BodyPiece {
  readonly kind: "body";
  readonly bytes: Buffer;
  sentBytes: number;
  /** The flags of its last frame. */
  readonly flags: number;
  readonly onTaken: (() => void) | undefined;
}

interface HeadersPiece {
  readonly kind: "headers";
  readonly block: Buffer;
  readonly place: "first" | "last";
}

type Piece = BodyPiece | HeadersPiece;

export class Http2Stream {
  readonly id: number;
  listener: StreamListener | undefined;
  /** Whether the peer has sent END_STREAM. */
  hasBodyEnded = false;
  readonly #shared: Shared;
  readonly #pieces: Piece[] = [];
  #sendWindow: number;
  #receiveWindow: number;
  /** This stream's share of the connection's `heldBytes`. */
  #heldBytes = 0;
  /** When the head of the send queue became blocked by the peer. */
  #waitingSinceMs: number | undefined;
  #isOver = false;

  constructor(id: number, sendWindow: number, shared: Shared) {
    this.id = id;
    this.#sendWindow = sendWindow;
    this.#receiveWindow = shared.windowBytes;
    this.#shared = shared;
  }

  /** Whether the send queue is not empty. */
  get isSending(): boolean {
    return this.#pieces.length > 0;
  }

  sendHeaders(block: Buffer, place: HeadersPiece["place"]): void {
    this.#send({ kind: "headers", block, place });
  }

  /** `onTaken` runs once all bytes are queued for the socket; wait for it before sending more. */
  sendBody(bytes: Buffer, onTaken: () => void): void {
    this.#hold(bytes.length);
    this.#send({ kind: "body", bytes, sentBytes: 0, flags: 0, onTaken });
  }

  /** Ends a request, which has END_STREAM on its last DATA frame. A response ends with headers. */
  sendLastBody(bytes: Buffer): void {
    this.#hold(bytes.length);
    this.#send({ kind: "body", bytes, sentBytes: 0, flags: flag.endStream, onTaken: undefined });
  }

  /** Writes the connection's buffered frames immediately. */
  flush(): void {
    this.#shared.outbox.flush();
  }

  /** Resets the stream with CANCEL. */
  breakOff(): void {
    if (!this.#isOver) this.#shared.onBroken(this, errorCode.cancel);
  }

  /** Sends the next frame, if any, unless it is blocked. Returns whether it sent one. */
  advance(): boolean {
    const piece = this.#pieces[0];
    if (piece === undefined) return false;
    const hasMoved =
      !this.#shared.outbox.isFull &&
      (piece.kind === "body" ? this.#advanceBody(piece) : this.#advanceHeaders(piece));
    if (hasMoved) this.#waitingSinceMs = undefined;
    else this.#waitingSinceMs ??= performance.now();
    return hasMoved;
  }

  /** Applies a SETTINGS change or WINDOW_UPDATE to the send window. Returns false on overflow. */
  widen(bytes: number): boolean {
    this.#sendWindow += bytes;
    return this.#sendWindow <= maxWindow;
  }

  hasWaitedSince(timeMs: number): boolean {
    return this.#waitingSinceMs !== undefined && this.#waitingSinceMs <= timeMs;
  }

  /** Returns false if the frame exceeds the window. `frameBytes` includes discarded padding. */
  receive(content: Buffer, frameBytes: number): boolean {
    this.#receiveWindow -= frameBytes;
    if (this.#receiveWindow < 0) return false;
    this.#hold(content.length);
    this.listener?.onBody(content);
    return true;
  }

  endBody(): void {
    this.hasBodyEnded = true;
    if (!this.#isOver) this.listener?.onBodyEnd();
  }

  /** The reader needs more data: refills the receive window if at least half of it is used. */
  wantMore(): void {
    const whole = this.#shared.windowBytes;
    const bytes = whole - this.#receiveWindow;
    if (this.#isOver || this.hasBodyEnded || 2 * bytes < whole) return;
    this.#receiveWindow = whole;
    this.#shared.outbox.frame(frameType.windowUpdate, 0, this.id, windowBytes(bytes));
  }

  /** Reports that this many bytes of the body are no longer buffered. */
  release(bytes: number): void {
    this.#hold(-bytes);
  }

  /** Closes the stream locally, and discards its send queue. */
  end(): void {
    if (this.#isOver) return;
    this.#hold(-this.#heldBytes);
    this.#isOver = true;
    this.#pieces.length = 0;
    this.#waitingSinceMs = undefined;
    this.listener?.onOver();
    // The stream may be referenced long after it ends, and must not keep its whole call alive.
    this.listener = undefined;
  }

  #hold(bytes: number): void {
    // `end` has already released all of this stream's bytes.
    if (this.#isOver) return;
    this.#heldBytes += bytes;
    this.#shared.heldBytes += bytes;
  }

  #send(piece: Piece): void {
    if (this.#isOver) return;
    this.#pieces.push(piece);
    // Any earlier pieces are blocked by the peer, or are being sent further up the call stack.
    if (this.#pieces.length === 1) while (this.advance());
  }

  #advanceHeaders({ block, place }: HeadersPiece): boolean {
    this.#pieces.shift();
    const flags = place === "last" ? flag.endStream : 0;
    this.#shared.outbox.headers(flags, this.id, block);
    if (place === "last") this.#shared.onResponded?.(this);
    return true;
  }

  #advanceBody(piece: BodyPiece): boolean {
    const { bytes, sentBytes } = piece;
    const window = Math.min(this.#sendWindow, this.#shared.sendWindow, maxFrameBytes);
    const length = Math.min(bytes.length - sentBytes, window);
    if (length <= 0) return false;
    const part = length === bytes.length ? bytes : bytes.subarray(sentBytes, sentBytes + length);
    const isWhole = sentBytes + length === bytes.length;
    this.#shared.outbox.frame(frameType.body, isWhole ? piece.flags : 0, this.id, part);
    this.#sendWindow -= length;
    this.#shared.sendWindow -= length;
    this.#shared.onBodySent?.();
    piece.sentBytes += length;
    if (isWhole) {
      this.#pieces.shift();
      this.#hold(-bytes.length);
      piece.onTaken?.();
    }
    return true;
  }
}

/** A 32-bit frame payload, as in WINDOW_UPDATE and RST_STREAM. */
export function windowBytes(bytes: number): Buffer {
  const content = Buffer.allocUnsafe(4);
  content.writeUInt32BE(bytes);
  return content;
}

// The open streams of a client or server connection, and their flow-control windows (RFC 9113 5.2).

/** The minimum connection window. Data is read immediately, and counted in `heldBytes`. */
const receiveWindowLeast = 1_048_576;

export class OpenStreams {
  readonly #streams = new Map<number, Http2Stream>();
  readonly #shared: Shared;
  readonly #wholeWindow: number;
  #receiveWindow: number;
  /** The initial send window of a stream, from the peer's settings. */
  #streamWindow = firstWindow;

  /** Sends our SETTINGS and the connection's receive window, which start the connection. */
  constructor(outbox: Outbox, own: OwnSettings, events: StreamEvents) {
    this.#shared = {
      outbox,
      windowBytes: own.windowBytes,
      sendWindow: firstWindow,
      heldBytes: 0,
      ...events,
    };
    this.#wholeWindow = Math.max(receiveWindowLeast, own.windowBytes);
    this.#receiveWindow = this.#wholeWindow;
    outbox.frame(frameType.settings, 0, 0, ownSettings(own));
    outbox.frame(frameType.windowUpdate, 0, 0, windowBytes(this.#wholeWindow - firstWindow));
  }

  get size(): number {
    return this.#streams.size;
  }

  get heldBytes(): number {
    return this.#shared.heldBytes;
  }

  /** Whether another body could start to be sent now. */
  get hasRoom(): boolean {
    return this.#shared.sendWindow > 0 && !this.#shared.outbox.isFull;
  }

  get(id: number): Http2Stream | undefined {
    return this.#streams.get(id);
  }

  values(): Iterable<Http2Stream> {
    return this.#streams.values();
  }

  open(id: number): Http2Stream {
    const stream = new Http2Stream(id, this.#streamWindow, this.#shared);
    this.#streams.set(id, stream);
    return stream;
  }

  end(stream: Http2Stream): void {
    this.#streams.delete(stream.id);
    stream.end();
  }

  endAll(): void {
    for (const stream of this.values()) this.end(stream);
  }

  /** Applies the peer's settings and acknowledges them. */
  settle({ windowBytes: window = this.#streamWindow, tableBytes }: Settings): void {
    for (const stream of this.values()) {
      if (!stream.widen(window - this.#streamWindow)) throw tooWide();
    }
    this.#streamWindow = window;
    if (tableBytes !== undefined) this.#shared.outbox.limitHeaderTable(tableBytes);
    this.#shared.outbox.frame(frameType.settings, flag.acknowledged, 0, Buffer.alloc(0));
    this.advance();
  }

  /** Charges received bytes to the connection window, and refills it before the peer blocks. */
  narrow(bytes: number): void {
    this.#receiveWindow -= bytes;
    if (this.#receiveWindow < 0) throw tooWide();
    if (2 * this.#receiveWindow >= this.#wholeWindow) return;
    const taken = windowBytes(this.#wholeWindow - this.#receiveWindow);
    this.#shared.outbox.frame(frameType.windowUpdate, 0, 0, taken);
    this.#receiveWindow = this.#wholeWindow;
  }

  /** Applies a WINDOW_UPDATE (`id` 0: the connection). Returns a stream error, if there is one. */
  widen(id: number, bytes: number): ErrorCode | undefined {
    if (id === 0) this.#widenAll(bytes);
    const stream = this.#streams.get(id);
    if (stream === undefined) return undefined;
    if (bytes === 0) return errorCode.protocol;
    if (!stream.widen(bytes)) return errorCode.flowControl;
    while (stream.advance());
    return undefined;
  }

  /** Sends round-robin, one frame per stream, until every stream is idle or blocked. */
  advance(): void {
    let moving = [...this.values()];
    while (moving.length > 0) moving = moving.filter((stream) => stream.advance());
  }

  #widenAll(bytes: number): void {
    if (bytes === 0) throw wrong("a window is widened by nothing");
    this.#shared.sendWindow += bytes;
    if (this.#shared.sendWindow > maxWindow) throw tooWide();
    this.advance();
  }
}

function tooWide(): ConnectionError {
  return new ConnectionError(errorCode.flowControl, "more is sent than was asked for");
}

// A connection's output buffer: coalesces all frames that one event produces into one write. The
// write happens before the next event is handled, so the peer can work in the meantime.

/** Above this many unsent bytes, streams keep their data queued until the peer reads. */
const fullBytes = 262_144;
const maxGuessedBytes = 65_536;
const nothing = Buffer.alloc(0);
const initialTableBytes = 4_096;
/** A dynamic table size update to 0 (RFC 7541 6.3): we never add to the table. */
const emptyTable = Buffer.of(0x20);

export class Outbox {
  readonly #socket: Duplex;
  readonly #onRoom: () => void;
  #frames: Buffer = nothing;
  #length = 0;
  /** The size of the last write, as an estimate for the next buffer. */
  #lastLength = 0;
  #isTableUpdateDue = false;

  /** `onRoom` is called when a buffer that may have been full has capacity again. */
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

  /** After the peer shrinks its table, the next block must confirm it (RFC 9113 4.3.1). */
  limitHeaderTable(bytes: number): void {
    this.#isTableUpdateDue ||= bytes < initialTableBytes;
  }

  /** Sends a block as HEADERS and any CONTINUATION frames. `flags` must not have END_HEADERS. */
  headers(flags: number, streamId: number, fields: Buffer): void {
    const block = this.#isTableUpdateDue ? Buffer.concat([emptyTable, fields]) : fields;
    this.#isTableUpdateDue = false;
    let type: number = frameType.headers;
    let ownFlags = flags;
    for (let at = 0; ; at += maxFrameBytes) {
      const part = block.length > maxFrameBytes ? block.subarray(at, at + maxFrameBytes) : block;
      const isLast = at + part.length === block.length;
      this.frame(type, ownFlags | (isLast ? flag.endHeaders : 0), streamId, part);
      if (isLast) return;
      type = frameType.continuation;
      ownFlags = 0;
    }
  }

  /** Writes the buffered frames immediately. */
  readonly flush = (): void => {
    if (this.#length === 0) return;
    const wasFull = this.isFull;
    const frames = this.#frames.subarray(0, this.#length);
    this.#frames = nothing;
    this.#lastLength = Math.min(this.#length, maxGuessedBytes);
    this.#length = 0;
    const isTaken = this.#socket.writable && this.#socket.write(frames);
    // A socket that accepts the whole write emits no `drain` event.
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
