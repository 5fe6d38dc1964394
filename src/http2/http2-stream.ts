// One stream of HTTP/2: what is to be said on it, as far as the far end takes it, and how much may
// still come.
import type { Duplex } from "node:stream";
import {
  errorCode,
  flag,
  frameBytesMost,
  frameType,
  windowMost,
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
  /** What each of them takes of a body that nobody reads. */
  readonly windowBytes: number;
  /** What the far end takes yet, of all streams together. */
  sendWindow: number;
  /** What is kept of requests that have not come whole, and of answers that were not taken. */
  heldBytes: number;
}

/** What a connection hears of its streams. */
interface StreamEvents {
  /** Told of each frame of a body that was sent: the far end may say something to it. */
  readonly onBodySent?: () => void;
  /** Told when the last word of an answer was said. */
  readonly onAnswered?: (stream: Http2Stream) => void;
  readonly onBroken: (stream: Http2Stream, code: ErrorCode) => void;
}

/** Who serves the request of a stream, or waits for its answer. */
export interface StreamListener {
  /** To be given back with `release`. */
  onBody(bytes: Buffer): void;
  onBodyEnd(): void;
  /** Nothing more is heard or said: it was answered, or either end has broken it off. */
  onOver(): void;
}

interface BodyPiece {
  readonly kind: "body";
  readonly bytes: Buffer;
  sentBytes: number;
  /** Of its last frame. */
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
  /** Whether the far end has said its last word. */
  hasBodyEnded = false;
  readonly #shared: Shared;
  readonly #pieces: Piece[] = [];
  #sendWindow: number;
  #receiveWindow: number;
  /** Its part of what the connection holds. */
  #heldBytes = 0;
  /** Since when the next piece has waited for the far end. */
  #waitingSinceMs: number | undefined;
  #isOver = false;

  constructor(id: number, sendWindow: number, shared: Shared) {
    this.id = id;
    this.#sendWindow = sendWindow;
    this.#receiveWindow = shared.windowBytes;
    this.#shared = shared;
  }

  /** Whether something waits for the far end to take it. */
  get isSending(): boolean {
    return this.#pieces.length > 0;
  }

  sendHeaders(block: Buffer, place: HeadersPiece["place"]): void {
    this.#send({ kind: "headers", block, place });
  }

  /** `onTaken`: all of it is on its way; until then the sender had better not make more. */
  sendBody(bytes: Buffer, onTaken: () => void): void {
    this.#hold(bytes.length);
    this.#send({ kind: "body", bytes, sentBytes: 0, flags: 0, onTaken });
  }

  /** A request ends with its body, where an answer ends with headers. */
  sendLastBody(bytes: Buffer): void {
    this.#hold(bytes.length);
    this.#send({ kind: "body", bytes, sentBytes: 0, flags: flag.endStream, onTaken: undefined });
  }

  /** What has been sent does not wait for more. */
  flush(): void {
    this.#shared.outbox.flush();
  }

  /** Ends it without an answer. */
  breakOff(): void {
    if (!this.#isOver) this.#shared.onBroken(this, errorCode.cancel);
  }

  /** Sends the next frame, if there is one and the far end takes it. */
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

  /** Of a new figure in the settings, or of what was taken. Tells whether it may be so much. */
  widen(bytes: number): boolean {
    this.#sendWindow += bytes;
    return this.#sendWindow <= windowMost;
  }

  hasWaitedSince(timeMs: number): boolean {
    return this.#waitingSinceMs !== undefined && this.#waitingSinceMs <= timeMs;
  }

  /** Tells whether so much might come; `frameBytes` has the padding in it, which nobody keeps. */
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

  /** Whoever reads has not enough yet: the far end may send more. */
  wantMore(): void {
    const whole = this.#shared.windowBytes;
    const bytes = whole - this.#receiveWindow;
    if (this.#isOver || this.hasBodyEnded || 2 * bytes < whole) return;
    this.#receiveWindow = whole;
    this.#shared.outbox.frame(frameType.windowUpdate, 0, this.id, windowBytes(bytes));
  }

  /** So much of the body is not kept any more. */
  release(bytes: number): void {
    this.#hold(-bytes);
  }

  /** Nothing is said on it any more, or heard. */
  end(): void {
    if (this.#isOver) return;
    this.#hold(-this.#heldBytes);
    this.#isOver = true;
    this.#pieces.length = 0;
    this.#waitingSinceMs = undefined;
    this.listener?.onOver();
    // A stream may be held for long after its end, and would hold its whole call.
    this.listener = undefined;
  }

  #hold(bytes: number): void {
    // What is released after the end was given back with it.
    if (this.#isOver) return;
    this.#heldBytes += bytes;
    this.#shared.heldBytes += bytes;
  }

  #send(piece: Piece): void {
    if (this.#isOver) return;
    this.#pieces.push(piece);
    // Those before it wait for the far end, or are being sent further up.
    if (this.#pieces.length === 1) while (this.advance());
  }

  #advanceHeaders({ block, place }: HeadersPiece): boolean {
    this.#pieces.shift();
    const flags = place === "last" ? flag.endStream : 0;
    this.#shared.outbox.headers(flags, this.id, block);
    if (place === "last") this.#shared.onAnswered?.(this);
    return true;
  }

  #advanceBody(piece: BodyPiece): boolean {
    const { bytes, sentBytes } = piece;
    const window = Math.min(this.#sendWindow, this.#shared.sendWindow, frameBytesMost);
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

/** The content of a frame that tells of a window. */
export function windowBytes(bytes: number): Buffer {
  const content = Buffer.allocUnsafe(4);
  content.writeUInt32BE(bytes);
  return content;
}

// The streams of a connection, at either end, and the windows that say how much may be sent on
// them (RFC 9113 5.2).

/** Of all streams together; what comes over it is read at once, and counted as `heldBytes`. */
const receiveWindowLeast = 1_048_576;

export class OpenStreams {
  readonly #streams = new Map<number, Http2Stream>();
  readonly #shared: Shared;
  readonly #wholeWindow: number;
  #receiveWindow: number;
  /** What the far end takes of a stream at first. */
  #streamWindow = firstWindow;

  /** Tells the far end what this one takes, which is how a connection begins. */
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

  /** Whether something of one more body would leave now. */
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

  /** Goes by what the far end has said of itself, and tells it so. */
  settle({ windowBytes: window = this.#streamWindow, tableBytes }: Settings): void {
    for (const stream of this.values()) {
      if (!stream.widen(window - this.#streamWindow)) throw tooWide();
    }
    this.#streamWindow = window;
    if (tableBytes !== undefined) this.#shared.outbox.limitHeaderTable(tableBytes);
    this.#shared.outbox.frame(frameType.settings, flag.acknowledged, 0, Buffer.alloc(0));
    this.advance();
  }

  /** So much has come. The window of all is widened again before the far end has to wait. */
  narrow(bytes: number): void {
    this.#receiveWindow -= bytes;
    if (this.#receiveWindow < 0) throw tooWide();
    if (2 * this.#receiveWindow >= this.#wholeWindow) return;
    const taken = windowBytes(this.#wholeWindow - this.#receiveWindow);
    this.#shared.outbox.frame(frameType.windowUpdate, 0, 0, taken);
    this.#receiveWindow = this.#wholeWindow;
  }

  /** The far end takes more: of all streams if `id` is 0. Tells of a fault of that stream alone. */
  widen(id: number, bytes: number): ErrorCode | undefined {
    if (id === 0) this.#widenAll(bytes);
    const stream = this.#streams.get(id);
    if (stream === undefined) return undefined;
    if (bytes === 0) return errorCode.protocol;
    if (!stream.widen(bytes)) return errorCode.flowControl;
    while (stream.advance());
    return undefined;
  }

  /** One frame of each stream in turn, as long as the far end takes any. */
  advance(): void {
    let moving = [...this.values()];
    while (moving.length > 0) moving = moving.filter((stream) => stream.advance());
  }

  #widenAll(bytes: number): void {
    if (bytes === 0) throw wrong("a window is widened by nothing");
    this.#shared.sendWindow += bytes;
    if (this.#shared.sendWindow > windowMost) throw tooWide();
    this.advance();
  }
}

function tooWide(): ConnectionError {
  return new ConnectionError(errorCode.flowControl, "more is sent than was asked for");
}

// What a connection says: all frames that one event brings about in one write. It leaves before the
// next event is looked at, so the far end works meanwhile.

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
