// A connection of HTTP/2 to make gRPC calls on, which takes much less of a processor than the
// server at its other end: both share the machine that is measured. Requests are of one frame each,
// and what no server of the benchmark sends ends the connection.
import { connect as connectPlain } from "node:net";
import type { Duplex } from "node:stream";
import { connect as connectTls, type ConnectionOptions } from "node:tls";
import { FrameReader, preface } from "../../src/http2/frame-reader.ts";
import {
  ConnectionError,
  errorCode,
  firstWindow,
  flag,
  frameBytesMost,
  frameType,
} from "../../src/http2/frames.ts";
import { HeaderDecoder } from "../../src/http2/header-decoder.ts";
import { windowBytes } from "../../src/http2/http2-stream.ts";
import { Outbox } from "../../src/http2/outbox.ts";
import { initialWindow, setting, settingOf } from "../../src/http2/settings.ts";

export interface GrpcAnswer {
  /** 0 is success; nothing when the connection broke or time ran out. */
  readonly status: number | undefined;
  /** Of the message, with its head. */
  readonly bodyBytes: number;
}

interface Call {
  readonly resolve: (answer: GrpcAnswer | "not_taken") => void;
  readonly begunMs: number;
  status: number | undefined;
  bodyBytes: number;
}

interface Request {
  readonly head: Buffer;
  readonly body: Buffer;
  readonly call: Call;
}

export interface ClientOptions {
  readonly host: string;
  readonly port: number;
  /** The authority that the server's certificate is from, and what it is shown of the client. */
  readonly tls: Pick<ConnectionOptions, "ca" | "cert" | "key"> | undefined;
  /** A call that takes longer is given up. */
  readonly timeoutMs: number;
}

/** No answer is as long: only the window of the connection has to be widened again. */
const receiveWindow = 2 ** 30;
const lookEveryMs = 20;
const nothing = Buffer.alloc(0);

export class Http2Client {
  readonly #socket: Duplex;
  readonly #outbox: Outbox;
  readonly #frames = new FrameReader((...frame) => {
    this.#take(...frame);
  }, "server");
  readonly #statuses = new HeaderDecoder((fields) => {
    const status = fields === "too_long" ? undefined : fields.find(([name]) => name === grpcStatus);
    return status && Number(status[1]);
  });
  /** By their streams, the oldest first. */
  readonly #calls = new Map<number, Call>();
  /** What the server does not take yet. */
  readonly #waiting: Request[] = [];
  readonly #timeoutMs: number;
  /** While there are calls: it looks for those that take too long. */
  #looking: NodeJS.Timeout | undefined;
  #nextId = 1;
  #sendWindow = firstWindow;
  #receivedBytes = 0;
  /** Whether calls can be made on it. */
  isOpen = true;

  constructor({ host, port, tls, timeoutMs }: ClientOptions) {
    this.#socket =
      tls === undefined
        ? connectPlain({ host, port, noDelay: true })
        : connectTls({ host, port, ...tls, ALPNProtocols: ["h2"] }).setNoDelay(true);
    this.#outbox = new Outbox(this.#socket);
    this.#socket.write(preface);
    const window = settingOf(setting.window, receiveWindow);
    this.#outbox.frame(frameType.settings, 0, 0, window);
    this.#outbox.frame(frameType.windowUpdate, 0, 0, windowBytes(receiveWindow - firstWindow));
    this.#socket.on("data", (bytes: Buffer) => {
      this.#read(bytes);
    });
    // What went wrong is told by the status that calls lack.
    this.#socket.on("error", () => undefined);
    this.#socket.on("close", () => {
      this.close();
    });
    this.#timeoutMs = timeoutMs;
  }

  /** `head`: a header block. A call that was `not_taken` is to be made on another connection. */
  call(head: Buffer, body: Buffer): Promise<GrpcAnswer | "not_taken"> {
    if (body.length > frameBytesMost) throw new RangeError("A request is longer than one frame.");
    return new Promise((resolve) => {
      const call = { resolve, begunMs: performance.now(), status: undefined, bodyBytes: 0 };
      this.#waiting.push({ head, body, call });
      this.#sendWaiting();
      this.#looking ??= setTimeout(this.#look, lookEveryMs);
    });
  }

  close(): void {
    this.isOpen = false;
    clearTimeout(this.#looking);
    this.#socket.destroy();
    for (const { call } of this.#waiting.splice(0)) call.resolve(unanswered);
    for (const call of this.#calls.values()) call.resolve(unanswered);
    this.#calls.clear();
  }

  #sendWaiting(): void {
    for (let next = this.#waiting[0]; next !== undefined; next = this.#waiting[0]) {
      const { head, body, call } = next;
      if (body.length > this.#sendWindow) return;
      this.#waiting.shift();
      this.#sendWindow -= body.length;
      const id = this.#nextId;
      this.#nextId += 2;
      this.#calls.set(id, call);
      this.#outbox.frame(frameType.headers, flag.endHeaders, id, head);
      this.#outbox.frame(frameType.body, flag.endStream, id, body);
    }
  }

  #read(bytes: Buffer): void {
    try {
      this.#frames.read(bytes);
    } catch (error) {
      if (!(error instanceof ConnectionError)) throw error;
      console.error(`A server was not understood: ${error.message}`);
      this.close();
    }
  }

  #take(type: number, flags: number, id: number, content: Buffer): void {
    if (type === frameType.body) this.#takeBody(id, content);
    else if (type === frameType.headers) this.#takeHeaders(flags, id, content);
    else this.#takeOther(type, flags, id, content);
    const isLast = type <= frameType.headers && (flags & flag.endStream) !== 0;
    if (isLast || type === frameType.reset) this.#finish(id);
  }

  #takeBody(id: number, { length }: Buffer): void {
    const call = this.#calls.get(id);
    if (call !== undefined) call.bodyBytes += length;
    this.#receivedBytes += length;
    if (2 * this.#receivedBytes < receiveWindow) return;
    this.#outbox.frame(frameType.windowUpdate, 0, 0, windowBytes(this.#receivedBytes));
    this.#receivedBytes = 0;
  }

  #takeHeaders(flags: number, id: number, block: Buffer): void {
    if ((flags & (flag.endHeaders | flag.padded | flag.prioritized)) !== flag.endHeaders) {
      throw new ConnectionError(errorCode.protocol, "headers are padded, or in several frames");
    }
    const status = this.#statuses.decode(block);
    const call = this.#calls.get(id);
    if (call !== undefined) call.status ??= status;
  }

  #takeOther(type: number, flags: number, id: number, content: Buffer): void {
    if (type === frameType.windowUpdate && id === 0) {
      this.#sendWindow += content.readUInt32BE();
      this.#sendWaiting();
    } else if (type === frameType.goAway) {
      this.#leave(content.readUInt32BE());
    } else if ((flags & flag.acknowledged) === 0) {
      if (type === frameType.settings) this.#takeSettings(content);
      else if (type === frameType.ping) this.#outbox.frame(type, flag.acknowledged, 0, content);
    }
  }

  #takeSettings(settings: Buffer): void {
    if ((initialWindow(settings) ?? firstWindow) < frameBytesMost) {
      throw new ConnectionError(errorCode.flowControl, "a stream takes less than one frame");
    }
    this.#outbox.frame(frameType.settings, flag.acknowledged, 0, nothing);
  }

  /** The server takes no more calls, and none after this one has begun. */
  #leave(lastId: number): void {
    this.isOpen = false;
    for (const { call } of this.#waiting.splice(0)) call.resolve("not_taken");
    for (const [id, call] of this.#calls) {
      if (id <= lastId) continue;
      this.#calls.delete(id);
      call.resolve("not_taken");
    }
    this.#closeIfDone();
  }

  #finish(id: number): void {
    const call = this.#calls.get(id);
    if (call === undefined) return;
    this.#calls.delete(id);
    call.resolve(call);
    this.#closeIfDone();
  }

  #closeIfDone(): void {
    if (!this.isOpen && this.#calls.size === 0) this.close();
  }

  readonly #look = (): void => {
    this.#giveUpBefore(performance.now() - this.#timeoutMs);
    const isBusy = this.#calls.size + this.#waiting.length > 0;
    this.#looking = isBusy ? setTimeout(this.#look, lookEveryMs) : undefined;
  };

  #giveUpBefore(timeMs: number): void {
    while ((this.#waiting[0]?.call.begunMs ?? Infinity) < timeMs) {
      this.#waiting.shift()?.call.resolve(unanswered);
    }
    for (const [id, { begunMs }] of this.#calls) {
      if (begunMs >= timeMs) return;
      this.#outbox.frame(frameType.reset, 0, id, windowBytes(errorCode.cancel));
      this.#finish(id);
    }
  }
}

const grpcStatus = "grpc-status";
const unanswered: GrpcAnswer = { status: undefined, bodyBytes: 0 };
