// The streams of a connection, at either end, and the windows that say how much may be sent on
// them (RFC 9113 5.2).
import { wrong } from "./frame-parser.ts";
import {
  ConnectionError,
  errorCode,
  firstWindow,
  flag,
  frameType,
  windowMost,
  type ErrorCode,
} from "./frames.ts";
import { Http2Stream, windowBytes, type Shared, type StreamEvents } from "./http2-stream.ts";
import type { Outbox } from "./outbox.ts";
import { ownSettings, type OwnSettings, type Settings } from "./settings.ts";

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
