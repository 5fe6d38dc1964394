// One connection of HTTP/2, as a client of gRPC has it. Whatever a server says that it must not
// ends the connection, and the calls on it as `broken`: whoever made it makes another.
import type { Duplex } from "node:stream";
import { assert } from "../base/assert.ts";
import { ClientCall, endingOf, type CallOwner, type CallRequest } from "./client-call.ts";
import { ConnectionTime, type KeepAlive } from "./http2-connection.ts";
import { FrameParser, misplaced, wrong, preface, type FrameListener } from "./frame-parser.ts";
import { ConnectionError, errorCode, flag, frameType } from "./frames.ts";
import { HeaderDecoder } from "./header-decoder.ts";
import { windowBytes, OpenStreams, Outbox } from "./http2-stream.ts";
import type { Settings } from "./settings.ts";

export interface ClientLimits {
  /** What a message of an answer may weigh. */
  readonly messageBytes: number;
  /** What the server may send before it hears from here; `firstWindow` at least. */
  readonly windowBytes: number;
  /** Without it, a server may be silent for ever. */
  readonly keepAlive?: KeepAlive;
}

/** A call is given up at most so long after its deadline: one timer serves all. */
const lateByMs = 20;
/** Half of all there are, so that the calls which wait by then get theirs. */
const streamIdMost = 2 ** 30;
/** Bodies wait long before: only a server that pings and does not read brings it so far. */
const unsentBytesMost = 4 * 1_048_576;

export class Http2Client implements FrameListener {
  readonly #socket: Duplex;
  readonly #outbox: Outbox;
  readonly #streams: OpenStreams;
  readonly #owner: CallOwner;
  readonly #frames = new FrameParser(this, "server");
  readonly #endings = new HeaderDecoder(endingOf);
  /** What the server does not take yet, the oldest first. */
  readonly #waiting = new Set<ClientCall>();
  /** As the server has said; nothing until it has spoken. */
  #streamsMost: number | undefined;
  #nextId = 1;
  #isOpen = true;
  #expiring: NodeJS.Timeout | undefined;
  #keepingAlive: NodeJS.Timeout | undefined;

  /** `socket` may still be connecting: nothing of a call leaves before the server has spoken. */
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

  /** Whether calls can be made on it. If not, it closes by itself once the last has ended. */
  get isOpen(): boolean {
    return this.#isOpen;
  }

  /** Whether the server has yet to speak. How long that may take is for its owner to say. */
  get isConnecting(): boolean {
    return this.#isOpen && this.#streamsMost === undefined;
  }

  /** Nobody is called back before it returns. */
  call(request: CallRequest): Pick<ClientCall, "send" | "cancel"> {
    assert(this.#isOpen, "calls are made on a connection that is open");
    const call = new ClientCall(request, this.#owner);
    if (this.#waiting.size === 0 && this.#hasRoom()) this.#begin(call);
    else this.#waiting.add(call);
    this.#watchDeadlineOf(call);
    return call;
  }

  /** Takes no more calls, and closes once those under way have ended. */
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

  /** Every block is decoded, also those of calls that were given up: later ones build on it. */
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
    this.#streamsMost = settings.streams ?? this.#streamsMost ?? Infinity;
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
      if (this.#socket.writableLength > unsentBytesMost) throw wrong("the server reads nothing");
      this.#beginWaiting();
    } catch (error) {
      if (!(error instanceof ConnectionError)) throw error;
      this.close(error);
    }
  }

  /** Nothing when it is over: the server may not have known. */
  #callOn(id: number): ClientCall | undefined {
    if (id >= this.#nextId) throw misplaced();
    return this.#streams.get(id)?.listener as ClientCall | undefined;
  }

  /** Those that wait come first, so that none of them begins while all are being ended. */
  #calls(): readonly ClientCall[] {
    const begun = Array.from(this.#streams.values(), ({ listener }) => listener as ClientCall);
    return [...this.#waiting, ...begun];
  }

  /** Calls that began without room would all be half sent, and crowd out those under way. */
  #hasRoom(): boolean {
    return this.#streams.size < (this.#streamsMost ?? 0) && this.#streams.hasRoom;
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
    if (this.#nextId > streamIdMost) this.retire();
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
