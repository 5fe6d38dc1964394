// The client side of one gRPC call. Messages are raw bytes, and the call ends exactly once.
import { assert } from "../../base/assert.ts";
import { wrong } from "./frame-parser.ts";
import { headerBlock, type Field } from "./header-decoder.ts";
import type { Http2Stream, StreamListener } from "./http2-stream.ts";
import { messageHeadBytes, MessageReader } from "./grpc-call.ts";

export type CallEnding =
  /** Status 0 is success. */
  | { readonly kind: "answered"; readonly status: number; readonly details: string }
  /** The server guarantees that it has not started the call, and will not. */
  | { readonly kind: "not_taken" }
  /** The client abandoned the call; the server may or may not have processed it. */
  | { readonly kind: "late" | "cancelled" }
  /** Its stream or its connection ended without a status. */
  | { readonly kind: "broken"; readonly cause?: NodeJS.ErrnoException | undefined };

export interface CallRequest {
  /** Made by `callHead`. */
  readonly head: Buffer;
  /** The first message, with its length prefix. A unary call has no other. */
  readonly body: Buffer;
  readonly shape: "unary" | "stream";
  /** On the `performance.now()` clock. Not sent to the server: on expiry, the stream is reset. */
  readonly deadlineMs: number;
  readonly onMessage: (message: Buffer) => void;
  readonly onEnd: (ending: CallEnding) => void;
}

/** What a call needs of its connection. */
export interface CallOwner {
  /** The maximum size of a response message. */
  readonly messageBytes: number;
  /** Called when the call ends, which may be before it has a stream. */
  readonly forget: (call: ClientCall) => void;
}

/** The header block shared by all calls of the method that `url` names. */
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

/** The outcome of a call, from its trailers. */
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
  readonly #response = new MessageReader();
  #stream: Http2Stream | undefined;
  #isOver = false;

  constructor(request: CallRequest, owner: CallOwner) {
    this.#request = request;
    this.#owner = owner;
  }

  get deadlineMs(): number {
    return this.#request.deadlineMs;
  }

  /** Undefined while the call is queued. */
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
   * Sends another length-prefixed message; use it only after the server has responded to the first.
   * Writes before returning, as far as flow control allows. `onTaken` runs once all of the message
   * is queued for the socket.
   */
  send(body: Buffer, onTaken: () => void): void {
    assert(this.#stream !== undefined, "a call that was answered has a stream");
    this.#stream.sendBody(body, onTaken);
    this.#stream.flush();
  }

  /** Ends the call and resets its stream. */
  cancel(kind: "cancelled" | "late" | "broken" = "cancelled"): void {
    this.#stream?.breakOff();
    this.end({ kind });
  }

  /** Ends the call without notifying the server. */
  end(ending: CallEnding): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#owner.forget(this);
    this.#request.onEnd(ending);
  }

  onTrailers(ending: CallEnding): void {
    // Otherwise the server would keep the stream open for the rest of the request.
    if (this.#request.shape === "stream" || this.#stream?.isSending) this.#stream?.breakOff();
    this.end(ending);
  }

  onBody(bytes: Buffer): void {
    this.#response.add(bytes);
    for (let message = this.#next(); message !== undefined; message = this.#next()) {
      this.#stream?.release(messageHeadBytes + message.length);
      this.#request.onMessage(message);
    }
    this.#stream?.wantMore();
  }

  /** A response must end with trailers, so END_STREAM on a DATA frame is an error. */
  onBodyEnd(): void {
    this.cancel("broken");
  }

  onOver(): void {
    this.end({ kind: "broken" });
  }

  #next(): Buffer | undefined {
    if (this.#isOver) return undefined;
    if ((this.#response.promised ?? 0) > this.#owner.messageBytes) {
      throw wrong("a message is too long");
    }
    const message = this.#response.take();
    if (message?.isCompressed === true) throw wrong("nobody has asked for compression");
    return message?.bytes;
  }
}
