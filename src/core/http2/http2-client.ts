// The HTTP/2 connection of a gRPC client. Any protocol violation by the server closes it and ends
// its calls as `broken`; the owner must then open a new connection.
import type { Duplex } from "node:stream";
import { assert } from "../../base/assert.ts";
import { ClientCall, endingOf, type CallOwner, type CallRequest } from "./client-call.ts";
import { ConnectionTime, type KeepAlive } from "./http2-connection.ts";
import { FrameParser, misplaced, wrong, preface, type FrameListener } from "./frame-parser.ts";
import { ConnectionError, errorCode, flag, frameType } from "./frames.ts";
import { HeaderDecoder } from "./header-decoder.ts";
import { windowBytes, OpenStreams, Outbox } from "./http2-stream.ts";
import type { Settings } from "./settings.ts";

export interface ClientLimits {
  /** The maximum size of a response message. */
  readonly messageBytes: number;
  /** The receive window of each stream; at least `firstWindow`. */
  readonly windowBytes: number;
  /** If absent, an unresponsive server is never detected. */
  readonly keepAlive?: KeepAlive;
}

/** One timer checks all deadlines, so a call expires up to this long after its own. */
const lateByMs = 20;
/** Half of the stream ID space, so that calls still queued at retirement get IDs too. */
const maxStreamId = 2 ** 30;
/** Backpressure stops bodies far below this: only a server that never reads reaches it. */
const maxUnsentBytes = 4 * 1_048_576;

export class Http2Client implements FrameListener {
  readonly #socket: Duplex;
  readonly #outbox: Outbox;
  readonly #streams: OpenStreams;
  readonly #owner: CallOwner;
  readonly #frames = new FrameParser(this, "server");
  readonly #endings = new HeaderDecoder(endingOf);
  /** Calls queued until the server can accept them, oldest first. */
  readonly #waiting = new Set<ClientCall>();
  /** The server's limit on concurrent streams; undefined until its SETTINGS arrive. */
  #maxStreams: number | undefined;
  #nextId = 1;
  #isOpen = true;
  #expiring: NodeJS.Timeout | undefined;
  #keepingAlive: NodeJS.Timeout | undefined;

  /** `socket` may still be connecting: calls are queued until the server's SETTINGS arrive. */
  constructor(socket: Duplex, limits: ClientLimits) {
    this.#socket = socket;
    this.#owner = { messageBytes: limits.messageBytes, forget: this.#forget.bind(this) };
    this.#outbox = new Outbox(socket, () => {
      this.#streams.advance();
      this.#beginWaiting();
    });
    socket.write(preface);
    const own = { streams: 0, windowBytes: limits.windowBytes };
    this.#streams = new OpenStreams(this.#outbox, own, {
      onBroken: (stream, code) => {
        this.#outbox.frame(frameType.reset, 0, stream.id, windowBytes(code));
      },
    });
    socket.on("data", (bytes: Buffer) => {
      this.#read(bytes);
    });
    socket.on("error", (error) => {
      this.close(error);
    });
    for (const ended of ["end", "close"]) {
      socket.on(ended, () => {
        this.close();
      });
    }
    if (limits.keepAlive !== undefined) this.#keepAlive(limits.keepAlive);
  }

  /** Whether it accepts new calls. If not, it closes automatically when the last call ends. */
  get isOpen(): boolean {
    return this.#isOpen;
  }

  /** Whether the server's SETTINGS are still pending. The owner enforces any connect timeout. */
  get isConnecting(): boolean {
    return this.#isOpen && this.#maxStreams === undefined;
  }

  /** Never invokes a callback synchronously. */
  call(request: CallRequest): Pick<ClientCall, "send" | "cancel"> {
    assert(this.#isOpen, "calls are made on a connection that is open");
    const call = new ClientCall(request, this.#owner);
    if (this.#waiting.size === 0 && this.#hasRoom()) this.#begin(call);
    else this.#waiting.add(call);
    this.#watchDeadlineOf(call);
    return call;
  }

  /** Stops accepting calls, and closes once those in flight have ended. */
  retire(): void {
    this.#isOpen = false;
    this.#closeIfDone();
  }

  close(cause?: Error): void {
    this.#isOpen = false;
    this.#frames.stop();
    clearTimeout(this.#expiring);
    clearInterval(this.#keepingAlive);
    this.#socket.destroy();
    for (const call of this.#calls()) call.end({ kind: "broken", cause });
  }

  /** Decodes every block, even of abandoned calls, to keep the HPACK table in sync. */
  onHeaders(flags: number, id: number, block: Buffer): void {
    const ending = this.#endings.decode(block);
    const call = this.#callOn(id);
    if ((flags & flag.endStream) !== 0) call?.onTrailers(ending);
  }

  onBody(flags: number, id: number, content: Buffer, frameBytes: number): void {
    this.#streams.narrow(frameBytes);
    const stream = this.#callOn(id)?.stream;
    if (stream === undefined) return;
    if (!stream.receive(content, frameBytes)) throw wrong("more is sent than was asked for");
    if ((flags & flag.endStream) !== 0) stream.endBody();
  }

  onWindow(id: number, bytes: number): void {
    const fault = this.#streams.widen(id, bytes);
    if (fault !== undefined) throw new ConnectionError(fault, "a window cannot be widened so");
  }

  onReset(id: number, code: number): void {
    const kind = code === errorCode.refusedStream ? "not_taken" : "broken";
    this.#callOn(id)?.end({ kind });
  }

  onSettings(settings: Settings): void {
    this.#maxStreams = settings.streams ?? this.#maxStreams ?? Infinity;
    this.#streams.settle(settings);
  }

  onPing(content: Buffer): void {
    this.#outbox.frame(frameType.ping, flag.acknowledged, 0, content);
  }

  onGoAway(lastId: number): void {
    this.retire();
    for (const call of this.#calls()) {
      if ((call.stream?.id ?? Infinity) > lastId) call.end({ kind: "not_taken" });
    }
  }

  #read(bytes: Buffer): void {
    try {
      this.#frames.read(bytes);
      if (this.#socket.writableLength > maxUnsentBytes) throw wrong("the server reads nothing");
      this.#beginWaiting();
    } catch (error) {
      if (!(error instanceof ConnectionError)) throw error;
      this.close(error);
    }
  }

  /** Undefined if the call has ended, which the server may not have known when it sent a frame. */
  #callOn(id: number): ClientCall | undefined {
    if (id >= this.#nextId) throw misplaced();
    return this.#streams.get(id)?.listener as ClientCall | undefined;
  }

  /** Queued calls come first, so that none of them starts while all calls are being ended. */
  #calls(): readonly ClientCall[] {
    const begun = Array.from(this.#streams.values(), ({ listener }) => listener as ClientCall);
    return [...this.#waiting, ...begun];
  }

  /** Calls started without send capacity would all be partly sent, and starve those in flight. */
  #hasRoom(): boolean {
    return this.#streams.size < (this.#maxStreams ?? 0) && this.#streams.hasRoom;
  }

  #beginWaiting(): void {
    for (const call of this.#waiting) {
      if (!this.#hasRoom()) return;
      this.#waiting.delete(call);
      this.#begin(call);
    }
  }

  #begin(call: ClientCall): void {
    call.begin(this.#streams.open(this.#nextId));
    this.#nextId += 2;
    if (this.#nextId > maxStreamId) this.retire();
  }

  #forget(call: ClientCall): void {
    if (call.stream === undefined) this.#waiting.delete(call);
    else {
      this.#streams.end(call.stream);
      this.#beginWaiting();
    }
    this.#closeIfDone();
  }

  #closeIfDone(): void {
    if (!this.#isOpen && this.#streams.size + this.#waiting.size === 0) this.close();
  }

  #watchDeadlineOf({ deadlineMs }: ClientCall): void {
    if (deadlineMs !== Infinity) this.#expiring ??= setTimeout(this.#expire, lateByMs);
  }

  readonly #expire = (): void => {
    this.#expiring = undefined;
    const nowMs = performance.now();
    for (const call of this.#calls()) {
      if (call.deadlineMs <= nowMs) call.cancel("late");
      else this.#watchDeadlineOf(call);
    }
  };

  #keepAlive(keepAlive: KeepAlive): void {
    const time = new ConnectionTime(keepAlive, Infinity);
    this.#socket.on("data", () => {
      time.hear();
    });
    this.#keepingAlive = setInterval(() => {
      const silence = this.isConnecting ? "none" : time.silenceAt(performance.now());
      if (silence === "silent") this.#outbox.frame(frameType.ping, 0, 0, Buffer.alloc(8));
      if (silence === "gone") this.close(new Error("Cannot reach the server: it answers no ping"));
    }, keepAlive.lookEveryMs).unref();
  }
}
