// One call of gRPC as its caller has it: messages are bytes, and it ends exactly once.
import { assert } from "../base/assert.ts";
import { wrong } from "./frame-parser.ts";
import { headerBlock, type Field } from "./header-decoder.ts";
import type { Http2Stream, StreamListener } from "./http2-stream.ts";
import { messageHeadBytes, MessageReader } from "./grpc-call.ts";

export type CallEnding =
  /** Status 0 is success. */
  | { readonly kind: "answered"; readonly status: number; readonly details: string }
  /** The server says that it has not begun it, and will not. */
  | { readonly kind: "not_taken" }
  /** Given up here, whatever the server has made of it. */
  | { readonly kind: "late" | "cancelled" }
  /** Its stream or its connection ended without a status. */
  | { readonly kind: "broken"; readonly cause?: NodeJS.ErrnoException | undefined };

export interface CallRequest {
  /** Made by `callHead`. */
  readonly head: Buffer;
  /** The first message, with its head; of a unary call the only one. */
  readonly body: Buffer;
  readonly shape: "unary" | "stream";
  /** By `performance.now()`. The server hears of it when it has passed, and not before. */
  readonly deadlineMs: number;
  readonly onMessage: (message: Buffer) => void;
  readonly onEnd: (ending: CallEnding) => void;
}

/** What a call needs of its connection. */
export interface CallOwner {
  /** What a message of an answer may weigh. */
  readonly messageBytes: number;
  /** It has ended, perhaps before it had a stream. */
  readonly forget: (call: ClientCall) => void;
}

/** The header block of all calls of a method, which `url` names. */
export function callHead(url: URL, metadata: readonly Field[] = []): Buffer {
  return headerBlock([
    [":method", "POST"],
    [":scheme", url.protocol.slice(0, -1)],
    [":path", url.pathname],
    [":authority", url.host],
    ["content-type", "application/grpc"],
    ["te", "trailers"],
    ...metadata,
  ]);
}

/** How a call ends whose last headers these are. */
export function endingOf(fields: readonly Field[] | "too_long"): CallEnding {
  if (fields === "too_long") return { kind: "broken" };
  const textOf = (wanted: string): string => fields.find(([name]) => name === wanted)?.[1] ?? "";
  const status = textOf("grpc-status");
  if (!/^\d+$/.test(status)) return { kind: "broken" };
  return { kind: "answered", status: Number(status), details: textOf("grpc-message") };
}

export class ClientCall implements StreamListener {
  readonly #request: CallRequest;
  readonly #owner: CallOwner;
  readonly #answer = new MessageReader();
  #stream: Http2Stream | undefined;
  #isOver = false;

  constructor(request: CallRequest, owner: CallOwner) {
    this.#request = request;
    this.#owner = owner;
  }

  get deadlineMs(): number {
    return this.#request.deadlineMs;
  }

  /** Nothing while it waits for its turn. */
  get stream(): Http2Stream | undefined {
    return this.#stream;
  }

  begin(stream: Http2Stream): void {
    const { head, body, shape } = this.#request;
    this.#stream = stream;
    stream.listener = this;
    stream.sendHeaders(head, "first");
    if (shape === "unary") stream.sendLastBody(body);
    else stream.sendBody(body, () => undefined);
  }

  /**
   * One more message, with its head, once the server has answered the first. It is written before
   * this returns, as far as there is room. `onTaken`: all of it is on its way.
   */
  send(body: Buffer, onTaken: () => void): void {
    assert(this.#stream !== undefined, "a call that was answered has a stream");
    this.#stream.sendBody(body, onTaken);
    this.#stream.flush();
  }

  /** Ends it, and tells the server. */
  cancel(kind: "cancelled" | "late" | "broken" = "cancelled"): void {
    this.#stream?.breakOff();
    this.end({ kind });
  }

  /** Ends it where the server need not be told. */
  end(ending: CallEnding): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#owner.forget(this);
    this.#request.onEnd(ending);
  }

  onTrailers(ending: CallEnding): void {
    // The server would keep the stream for the rest of the request.
    if (this.#request.shape === "stream" || this.#stream?.isSending) this.#stream?.breakOff();
    this.end(ending);
  }

  onBody(bytes: Buffer): void {
    this.#answer.add(bytes);
    for (let message = this.#next(); message !== undefined; message = this.#next()) {
      this.#stream?.release(messageHeadBytes + message.length);
      this.#request.onMessage(message);
    }
    this.#stream?.wantMore();
  }

  /** An answer ends with its status, never with its body. */
  onBodyEnd(): void {
    this.cancel("broken");
  }

  onOver(): void {
    this.end({ kind: "broken" });
  }

  #next(): Buffer | undefined {
    if (this.#isOver) return undefined;
    if ((this.#answer.promised ?? 0) > this.#owner.messageBytes) {
      throw wrong("a message is too long");
    }
    const message = this.#answer.take();
    if (message?.isCompressed === true) throw wrong("nobody has asked for compression");
    return message?.bytes;
  }
}
