// One call of gRPC on a stream of HTTP/2, as grpc-js has it under its interceptors: all that stands
// above it is the same for both servers, and answers the same.
import {
  Metadata,
  status as code,
  type ServerInterceptingCallInterface,
  type ServerMethodDefinition,
} from "@grpc/grpc-js";
import { gunzip, inflate } from "node:zlib";
import { assert } from "../base/assert.ts";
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
/** Nearly every answer begins with it, and ends with the other. */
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
/** No timer waits longer. */
const timeoutMostMs = 2 ** 31 - 1;

const decompress = { gzip: gunzip, deflate: inflate } as const;

export interface GrpcCallOptions {
  /** The address and the port, with a colon between. */
  readonly peer: string;
  readonly method: Codecs;
  /** What one message may weigh. */
  readonly messageBytes: { readonly received: number; readonly sent: number };
  /** What is made of a status before it leaves, also of one that nobody else has seen. */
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
  #isEndTold = false;
  #hasHeaders = false;
  #isAnswered = false;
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

  /** `metadata`: a listener that never changes any may be told of those that many calls share. */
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
    if (this.#isOver || this.#isAnswered || this.#hasHeaders) return;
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
    if (this.#isOver || this.#isAnswered) return;
    const framed = this.#framed(message);
    if (framed === undefined) return;
    this.sendMetadata(new Metadata());
    this.#stream.sendBody(framed, callback);
  }

  /** The only message, and that all is well. The listener may be told of the end within it. */
  answer(message: unknown, trailers: readonly Field[]): void {
    if (this.#isOver || this.#isAnswered) return;
    const framed = this.#framed(message);
    if (framed === undefined) return;
    this.#isAnswered = true;
    this.#hasSaidAll = true;
    this.#stream.sendHeaders(plainResponse, "first");
    this.#stream.sendBody(framed, taken);
    this.#stream.sendHeaders(headerBlock(trailers, wellEnded), "last");
  }

  sendStatus(status: CallStatus): void {
    if (this.#isOver || this.#isAnswered) return;
    const { code: ended, details, metadata } = this.#options.completed?.(status) ?? status;
    this.#isAnswered = true;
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

  /** Certificates are looked at by the listener, with TLS. */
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
    // Nothing follows on `answer`. Any other sender is not called back before it is done.
    if (this.#hasSaidAll) this.#tellOver();
    else process.nextTick(this.#tellOver.bind(this));
  }

  #tellOver(): void {
    this.#listener?.onCancel();
  }

  /** In a loop: a listener asks for the next message while it is told of one, of thousands. */
  #deliver(): void {
    if (this.#isDelivering) return;
    this.#isDelivering = true;
    try {
      while (this.#deliverNext());
    } finally {
      this.#isDelivering = false;
    }
  }

  /** Whether there was one. Nothing of the body is looked at before somebody wants to read it. */
  #deliverNext(): boolean {
    if (!this.#isReading || this.#isOver || this.#isAnswered) return false;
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
    else if (!this.#isEndTold) {
      this.#isEndTold = true;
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
    const most = this.#options.messageBytes.received;
    const details = `Received message that decompresses to a size larger than ${most}`;
    this.#refuse(code.RESOURCE_EXHAUSTED, details);
  }

  #receive(bytes: Buffer): void {
    if (this.#isOver || this.#isAnswered) return;
    let message: unknown;
    try {
      message = this.#options.method.requestDeserialize(bytes);
    } catch {
      // What the decoder says may repeat what it read.
      this.#refuse(code.INTERNAL, "Error deserializing request");
      return;
    }
    this.#listener?.onReceiveMessage(message);
  }

  /** Nothing when the call was refused because of it. */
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

  /** Through the method, which interceptors may have replaced to hear of it. */
  #refuse(refused: code, details: string): void {
    this.sendStatus({ code: refused, details });
  }

  #limitTime(timeout: string): void {
    const [, count, unit] = timeoutOf.exec(timeout) ?? [];
    const ms = Number(count) * (unitMs[unit ?? ""] ?? NaN);
    if (Number.isNaN(ms)) {
      // There is no listener yet.
      process.nextTick(() => {
        this.#refuse(code.INTERNAL, `Invalid grpc-timeout value "${timeout}"`);
      });
      return;
    }
    const wholeMs = Math.min(Math.trunc(ms), timeoutMostMs);
    this.#deadline = Date.now() + wholeMs;
    this.#timer = setTimeout(() => {
      // Its answer waits for somebody who has gone.
      if (this.#isAnswered) this.#stream.breakOff();
      else this.#refuse(code.DEADLINE_EXCEEDED, "Deadline exceeded");
    }, wholeMs);
  }
}

function taken(): void {
  // Nobody waits to send more.
}

function fieldsOf(metadata: Metadata): readonly Field[] {
  return Object.entries(metadata.toHttp2Headers()).flatMap(([name, value]) =>
    [value ?? ""].flat().map((item): Field => [name, String(item)]),
  );
}

/** Answers what is no call. */
export function answerWithoutCall(stream: Http2Stream, fields: readonly Field[]): void {
  stream.sendHeaders(headerBlock(fields), "last");
}

// Messages of gRPC out of the body of a stream, however it was cut up on its way. A message is a
// view of what came, and is never written over: whoever takes it may keep it.

/** Whether it is compressed, and its length. */
export const messageHeadBytes = 5;
const nothing = Buffer.alloc(0);

interface FramedMessage {
  readonly isCompressed: boolean;
  readonly bytes: Buffer;
}

/** A message with its head, as it stands in a body. */
export function withHead(message: Uint8Array): Buffer {
  const framed = Buffer.allocUnsafe(messageHeadBytes + message.length);
  framed[0] = 0;
  framed.writeUInt32BE(message.length, 1);
  framed.set(message, messageHeadBytes);
  return framed;
}

export class MessageReader {
  /** What came and was not taken, from `#start` to `#end`. */
  #held: Buffer = nothing;
  #start = 0;
  #end = 0;
  /** Whether there may be written behind `#end`: the first part is kept as it came. */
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

  /** How long the next message says it is, once it has. */
  get promised(): number | undefined {
    const isKnown = this.#end - this.#start >= messageHeadBytes;
    return isKnown ? this.#held.readUInt32BE(this.#start + 1) : undefined;
  }

  /** The next message, once all of it is there. */
  take(): FramedMessage | undefined {
    const length = this.promised;
    const start = this.#start + messageHeadBytes;
    if (length === undefined || start + length > this.#end) return undefined;
    const isCompressed = this.#held[this.#start] === 1;
    this.#start = start + length;
    return { isCompressed, bytes: this.#held.subarray(start, this.#start) };
  }

  /**
   * To where there is room for twice as much: many small parts are copied few times. But for no
   * more than the message that they belong to, since whoever keeps that keeps all of its room.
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
