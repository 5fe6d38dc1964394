// One stream of HTTP/2: what is to be said on it, as far as the far end takes it, and how much may
// still come.
import {
  errorCode,
  flag,
  frameBytesMost,
  frameType,
  windowMost,
  type ErrorCode,
} from "./frames.ts";
import type { Outbox } from "./outbox.ts";

/** What the streams of a connection share. */
export interface Shared extends StreamEvents {
  readonly outbox: Outbox;
  /** What each of them takes of a body that nobody reads. */
  readonly windowBytes: number;
  /** What the far end takes yet, of all streams together. */
  sendWindow: number;
  /** What is kept of requests that have not come whole, and of answers that were not taken. */
  heldBytes: number;
}

/** What a connection hears of its streams. */
export interface StreamEvents {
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
