// The server side of one gRPC call on an HTTP/2 stream. It has the interface that grpc-js puts
// beneath its interceptors, so both servers share all higher layers and respond identically.
import {
  Metadata,
  status as code,
  type ServerInterceptingCallInterface,
  type ServerMethodDefinition,
} from "@grpc/grpc-js";
import { gunzip, inflate } from "node:zlib";
import { assert } from "../../base/assert.ts";
import { headerBlock, type Field } from "./header-decoder.ts";
import type { Http2Stream, StreamListener } from "./http2-stream.ts";
import type { RequestHead } from "./request-head.ts";

type Call = ServerInterceptingCallInterface;
type Listener = Parameters<Call["start"]>[0];
type CallStatus = Parameters<Call["sendStatus"]>[0];

type Codecs = Pick<
  ServerMethodDefinition<unknown, unknown>,
  "requestDeserialize" | "responseSerialize"
>;

const responseFields: readonly Field[] = [
  [":status", "200"],
  ["content-type", "application/grpc+proto"],
];
const acceptedFields: readonly Field[] = [
  ["grpc-accept-encoding", "identity,deflate,gzip"],
  ["grpc-encoding", "identity"],
];
/** Pre-encoded, like the trailers below, because nearly every response uses both. */
const plainResponse = headerBlock([...responseFields, ...acceptedFields]);
const wellEnded = headerBlock([
  ["grpc-status", String(code.OK)],
  ["grpc-message", "OK"],
]);

const timeoutOf = /(\d{1,8})\s*([HMSmun])/;
const unitMs: Readonly<Record<string, number>> = {
  H: 3_600_000,
  M: 60_000,
  S: 1_000,
  m: 1,
  u: 1e-3,
  n: 1e-6,
};
/** The longest delay that `setTimeout` supports. */
const maxTimeoutMs = 2 ** 31 - 1;

const decompress = { gzip: gunzip, deflate: inflate } as const;

export interface GrpcCallOptions {
  /** `address:port`. */
  readonly peer: string;
  readonly method: Codecs;
  /** The maximum size of one message. */
  readonly messageBytes: { readonly received: number; readonly sent: number };
  /** Transforms each status before it is sent, including those that this class raises itself. */
  readonly completed?: (status: CallStatus) => CallStatus;
}

export class GrpcCall implements Call, StreamListener {
  readonly #stream: Http2Stream;
  readonly #head: RequestHead;
  readonly #options: GrpcCallOptions;
  readonly #body = new MessageReader();
  #listener: Listener | undefined;
  #isReading = false;
  #isDelivering = false;
  #isEndReported = false;
  #hasHeaders = false;
  #hasResponded = false;
  #hasSaidAll = false;
  #isOver = false;
  #deadline = Infinity;
  #timer: NodeJS.Timeout | undefined;

  constructor(stream: Http2Stream, head: RequestHead, options: GrpcCallOptions) {
    this.#stream = stream;
    this.#head = head;
    this.#options = options;
    stream.listener = this;
    if (head.timeout !== undefined) this.#limitTime(head.timeout);
  }

  /** `metadata`: pass the shared instance to avoid a clone, if the listener never modifies it. */
  start(listener: Listener, metadata: Metadata = this.#head.metadata.clone()): void {
    if (this.#isOver) return;
    this.#listener = listener;
    listener.onReceiveMetadata(metadata);
  }

  startRead(): void {
    this.#isReading = true;
    this.#deliver();
  }

  sendMetadata(metadata: Metadata): void {
    if (this.#isOver || this.#hasResponded || this.#hasHeaders) return;
    this.#hasHeaders = true;
    const own = fieldsOf(metadata);
    this.#stream.sendHeaders(
      own.length === 0
        ? plainResponse
        : headerBlock([...responseFields, ...acceptedFields, ...own]),
      "first",
    );
  }

  sendMessage(message: unknown, callback: () => void): void {
    if (this.#isOver || this.#hasResponded) return;
    const framed = this.#framed(message);
    if (framed === undefined) return;
    this.sendMetadata(new Metadata());
    this.#stream.sendBody(framed, callback);
  }

  /** Sends the only message and an OK status. May call the listener's `onCancel` synchronously. */
  answer(message: unknown, trailers: readonly Field[]): void {
    if (this.#isOver || this.#hasResponded) return;
    const framed = this.#framed(message);
    if (framed === undefined) return;
    this.#hasResponded = true;
    this.#hasSaidAll = true;
    this.#stream.sendHeaders(plainResponse, "first");
    this.#stream.sendBody(framed, taken);
    this.#stream.sendHeaders(headerBlock(trailers, wellEnded), "last");
  }

  sendStatus(status: CallStatus): void {
    if (this.#isOver || this.#hasResponded) return;
    const { code: ended, details, metadata } = this.#options.completed?.(status) ?? status;
    this.#hasResponded = true;
    const fields: readonly Field[] = [
      ...(this.#hasHeaders ? [] : responseFields),
      ["grpc-status", String(ended)],
      ["grpc-message", encodeURI(details)],
      ...(metadata ? fieldsOf(metadata) : []),
    ];
    this.#stream.sendHeaders(headerBlock(fields), "last");
  }

  getPeer(): string {
    return this.#options.peer;
  }

  getDeadline(): number {
    return this.#deadline;
  }

  getHost(): string {
    return this.#head.host;
  }

  /** Empty: the TLS listener handles client certificates. */
  getAuthContext(): ReturnType<Call["getAuthContext"]> {
    return {};
  }

  getConnectionInfo(): ReturnType<Call["getConnectionInfo"]> {
    return {};
  }

  getMetricsRecorder(): never {
    assert(false, "no handler of ours tells a caller of its load");
  }

  onBody(bytes: Buffer): void {
    this.#body.add(bytes);
    this.#deliver();
  }

  onBodyEnd(): void {
    this.#deliver();
  }

  onOver(): void {
    this.#isOver = true;
    clearTimeout(this.#timer);
    // Nothing follows `answer`. Defer for other senders, so that they are not re-entered.
    if (this.#hasSaidAll) this.#notifyOver();
    else process.nextTick(this.#notifyOver.bind(this));
  }

  #notifyOver(): void {
    this.#listener?.onCancel();
  }

  /** Loops, because a listener reads from within its callback: recursion would be too deep. */
  #deliver(): void {
    if (this.#isDelivering) return;
    this.#isDelivering = true;
    try {
      while (this.#deliverNext());
    } finally {
      this.#isDelivering = false;
    }
  }

  /** Returns whether it delivered a message. Parses nothing until the listener asks to read. */
  #deliverNext(): boolean {
    if (!this.#isReading || this.#isOver || this.#hasResponded) return false;
    const { messageBytes } = this.#options;
    const promised = this.#body.promised ?? 0;
    if (promised > messageBytes.received) {
      const sizes = `${promised} vs ${messageBytes.received}`;
      this.#refuse(code.RESOURCE_EXHAUSTED, `Received message larger than max (${sizes})`);
      return false;
    }
    const message = this.#body.take();
    if (message !== undefined) {
      this.#isReading = false;
      this.#stream.release(messageHeadBytes + message.bytes.length);
      this.#pass(message);
    } else if (!this.#stream.hasBodyEnded) this.#stream.wantMore();
    else if (!this.#isEndReported) {
      this.#isEndReported = true;
      this.#listener?.onReceiveHalfClose();
    }
    return message !== undefined;
  }

  #pass({ isCompressed, bytes }: FramedMessage): void {
    const { encoding } = this.#head;
    const { messageBytes } = this.#options;
    if (!isCompressed || encoding === "identity") this.#receive(bytes);
    else if (encoding === "gzip" || encoding === "deflate") {
      decompress[encoding](bytes, { maxOutputLength: messageBytes.received }, (error, plain) => {
        if (error === null) this.#receive(plain);
        else this.#refuseCompressed(error);
      });
    } else {
      const details = `Received message compressed with unsupported encoding "${encoding}"`;
      this.#refuse(code.UNIMPLEMENTED, details);
    }
  }

  #refuseCompressed(error: NodeJS.ErrnoException): void {
    if (error.code !== "ERR_BUFFER_TOO_LARGE") {
      this.#refuse(code.INTERNAL, "Failed to decompress message");
      return;
    }
    const limit = this.#options.messageBytes.received;
    const details = `Received message that decompresses to a size larger than ${limit}`;
    this.#refuse(code.RESOURCE_EXHAUSTED, details);
  }

  #receive(bytes: Buffer): void {
    if (this.#isOver || this.#hasResponded) return;
    let message: unknown;
    try {
      message = this.#options.method.requestDeserialize(bytes);
    } catch {
      // The decoder's error message may echo request data, so it is not passed on.
      this.#refuse(code.INTERNAL, "Error deserializing request");
      return;
    }
    this.#listener?.onReceiveMessage(message);
  }

  /** Undefined if the message cannot be serialized or is too large; the call has then failed. */
  #framed(message: unknown): Buffer | undefined {
    const bytes = this.#serialized(message);
    if (bytes === undefined) return undefined;
    const { messageBytes } = this.#options;
    if (bytes.length > messageBytes.sent) {
      const sizes = `${bytes.length + messageHeadBytes} vs. ${messageBytes.sent}`;
      this.#refuse(code.RESOURCE_EXHAUSTED, `Sent message larger than max (${sizes})`);
      return undefined;
    }
    return withHead(bytes);
  }

  #serialized(message: unknown): Buffer | undefined {
    try {
      return this.#options.method.responseSerialize(message);
    } catch {
      this.#refuse(code.INTERNAL, "Error serializing response");
      return undefined;
    }
  }

  /** Goes through `sendStatus`, which an interceptor may have replaced to observe statuses. */
  #refuse(refused: code, details: string): void {
    this.sendStatus({ code: refused, details });
  }

  #limitTime(timeout: string): void {
    const [, count, unit] = timeoutOf.exec(timeout) ?? [];
    const ms = Number(count) * (unitMs[unit ?? ""] ?? NaN);
    if (Number.isNaN(ms)) {
      // Deferred, because the call has no listener yet.
      process.nextTick(() => {
        this.#refuse(code.INTERNAL, `Invalid grpc-timeout value "${timeout}"`);
      });
      return;
    }
    const wholeMs = Math.min(Math.trunc(ms), maxTimeoutMs);
    this.#deadline = Date.now() + wholeMs;
    this.#timer = setTimeout(() => {
      // The response is still queued for a caller whose deadline has passed.
      if (this.#hasResponded) this.#stream.breakOff();
      else this.#refuse(code.DEADLINE_EXCEEDED, "Deadline exceeded");
    }, wholeMs);
  }
}

function taken(): void {
  // A unary response has no further message to send.
}

function fieldsOf(metadata: Metadata): readonly Field[] {
  return Object.entries(metadata.toHttp2Headers()).flatMap(([name, value]) =>
    [value ?? ""].flat().map((item): Field => [name, String(item)]),
  );
}

/** Responds with headers only, to a request that is not a gRPC call. */
export function respondWithoutCall(stream: Http2Stream, fields: readonly Field[]): void {
  stream.sendHeaders(headerBlock(fields), "last");
}

// Reassembles gRPC messages from a stream's body, however it was split into frames. A message is a
// view of a buffer that is never overwritten, so the consumer may retain it.

/** The length prefix of a message: a compression flag and a 32-bit length. */
export const messageHeadBytes = 5;
const nothing = Buffer.alloc(0);

interface FramedMessage {
  readonly isCompressed: boolean;
  readonly bytes: Buffer;
}

/** Adds the length prefix to an uncompressed message. */
export function withHead(message: Uint8Array): Buffer {
  const framed = Buffer.allocUnsafe(messageHeadBytes + message.length);
  framed[0] = 0;
  framed.writeUInt32BE(message.length, 1);
  framed.set(message, messageHeadBytes);
  return framed;
}

export class MessageReader {
  /** Bytes from `#start` to `#end` are received but not yet consumed. */
  #held: Buffer = nothing;
  #start = 0;
  #end = 0;
  /** Whether `#held` is ours to append to. The first chunk is kept without copying. */
  #isOwn = false;

  add(bytes: Buffer): void {
    if (this.#start === this.#end) {
      this.#held = bytes;
      this.#start = 0;
      this.#end = bytes.length;
      this.#isOwn = false;
      return;
    }
    if (!this.#isOwn || this.#end + bytes.length > this.#held.length) this.#move(bytes.length);
    this.#held.set(bytes, this.#end);
    this.#end += bytes.length;
  }

  /** The declared length of the next message; undefined until its prefix has arrived. */
  get promised(): number | undefined {
    const isKnown = this.#end - this.#start >= messageHeadBytes;
    return isKnown ? this.#held.readUInt32BE(this.#start + 1) : undefined;
  }

  /** The next message; undefined until it is complete. */
  take(): FramedMessage | undefined {
    const length = this.promised;
    const start = this.#start + messageHeadBytes;
    if (length === undefined || start + length > this.#end) return undefined;
    const isCompressed = this.#held[this.#start] === 1;
    this.#start = start + length;
    return { isCompressed, bytes: this.#held.subarray(start, this.#start) };
  }

  /**
   * Moves to a buffer of twice the needed size, so that many small chunks cause few copies. The
   * size is capped at that of the current message, because retaining a message retains its buffer.
   */
  #move(more: number): void {
    const length = this.#end - this.#start;
    const needed = length + more;
    const whole = messageHeadBytes + (this.promised ?? Infinity);
    const roomier = Buffer.allocUnsafe(needed > whole ? 2 * needed : Math.min(2 * needed, whole));
    this.#held.copy(roomier, 0, this.#start, this.#end);
    this.#held = roomier;
    this.#start = 0;
    this.#end = length;
    this.#isOwn = true;
  }
}
