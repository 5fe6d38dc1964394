// Calls to one peer over our own HTTP/2. A call connects if necessary, but is never retried: only
// the caller knows whether that is safe.
import { lookup } from "node:dns";
import { Socket, type LookupFunction } from "node:net";
import { connect } from "node:tls";
import { status, type MethodDefinition } from "@grpc/grpc-js";
import type { EndSignal } from "../../../base/call-end.ts";
import { hostAndPort } from "../../../base/host-and-port.ts";
import { callHead, type CallEnding } from "../../http2/client-call.ts";
import { Http2Client, type ClientLimits } from "../../http2/http2-client.ts";
import { withHead } from "../../http2/grpc-call.ts";
import { MalformedBytesError } from "../../storage/codecs/internal-codec.ts";
import {
  handshakeFailure,
  peerServerName,
  type OnHandshakeFailure,
  type PeerTrust,
} from "./peer-identity.ts";
import {
  peerLimits,
  peerMessageBytesMax,
  peerService,
  type PeerFrame,
  type PeerReply,
} from "./peer-service.ts";

/** Bounds the wait for a response. The peer is notified of both a timeout and an abort. */
export interface Timeouts {
  /** Relative to now. */
  readonly deadlineMs: number;
  readonly signal: EndSignal | undefined;
}

/** `refused`: nothing listens at the address. */
export type ExchangeEnd = "refused" | "broken";

export interface ExchangeListener {
  readonly onReply: (reply: PeerReply) => void;
  /** Called exactly once, however the stream ends. No callback follows it. */
  readonly onEnd: (end: ExchangeEnd) => void;
}

export interface ExchangeStream {
  /** Call only after the first reply. `onTaken` is called once the whole frame has been sent. */
  readonly send: (frame: PeerFrame, onTaken: () => void) => void;
  readonly cancel: () => void;
}

const limits: ClientLimits = { ...peerLimits, messageBytes: peerMessageBytesMax };

const statusOfEnding = {
  not_taken: status.UNAVAILABLE,
  broken: status.UNAVAILABLE,
  late: status.DEADLINE_EXCEEDED,
  cancelled: status.CANCELLED,
} as const;

/** A call ended without a reply. */
export class PeerCallError extends Error {
  override readonly name = "PeerCallError";
  /** A gRPC status code. */
  readonly code: number;

  constructor(ending: CallEnding) {
    const code = ending.kind === "answered" ? ending.status : statusOfEnding[ending.kind];
    super(`A call to a peer failed with gRPC status ${code}`, { cause: ending });
    this.code = code;
  }
}

export class PeerConnection {
  readonly address: string;
  readonly #onHandshakeFailure: OnHandshakeFailure | undefined;
  readonly #trust: PeerTrust;
  /** Encoded request headers, cached by method path. */
  readonly #heads = new Map<string, Buffer>();
  readonly #lookup = oneAtATime(lookup);
  #client: Http2Client | undefined;
  #isClosed = false;

  /** `address`: `host:port`. */
  constructor(address: string, trust: PeerTrust, onHandshakeFailure?: OnHandshakeFailure) {
    this.address = address;
    this.#onHandshakeFailure = onHandshakeFailure;
    this.#trust = trust;
  }

  get isConnecting(): boolean {
    return this.#client?.isConnecting === true;
  }

  /** Opens a stream for Raft messages. */
  exchange(first: PeerFrame, listener: ExchangeListener): ExchangeStream {
    const method = peerService.Exchange;
    const call = this.#connected().call({
      head: this.#headOf(method.path),
      body: withHead(method.requestSerialize(first)),
      shape: "stream",
      deadlineMs: Infinity,
      onMessage: (bytes) => {
        const reply = replyOrNothing(method, bytes);
        if (reply === undefined) call.cancel("broken");
        else listener.onReply(reply);
      },
      onEnd: (ending) => {
        listener.onEnd(ending.kind === "broken" && isRefusal(ending.cause) ? "refused" : "broken");
      },
    });
    return {
      send: (frame, onTaken) => {
        call.send(withHead(method.requestSerialize(frame)), onTaken);
      },
      cancel: () => {
        call.cancel();
      },
    };
  }

  /** Calls a unary method. Rejects with a `PeerCallError`. */
  ask<Request, Reply>(
    method: MethodDefinition<Request, Reply>,
    request: Request,
    { deadlineMs, signal }: Timeouts,
  ): Promise<Reply> {
    return new Promise((resolve, reject) => {
      if (this.#isClosed) throw new PeerCallError({ kind: "cancelled" });
      let reply: Reply | undefined;
      const cancel = (): void => {
        call.cancel();
      };
      const call = this.#connected().call({
        head: this.#headOf(method.path),
        body: withHead(method.requestSerialize(request)),
        shape: "unary",
        deadlineMs: performance.now() + deadlineMs,
        onMessage: (bytes) => {
          const isFirst = reply === undefined;
          reply = replyOrNothing(method, bytes);
          if (!isFirst || reply === undefined) call.cancel("broken");
        },
        onEnd: (ending) => {
          signal?.removeEventListener("abort", cancel);
          if (ending.kind !== "answered" || ending.status !== 0) reject(new PeerCallError(ending));
          else if (reply === undefined) reject(new PeerCallError({ kind: "broken" }));
          else resolve(reply);
        },
      });
      signal?.addEventListener("abort", cancel);
    });
  }

  /** Aborts all calls. The next call reconnects. */
  drop(): void {
    this.#client?.close();
  }

  /** Lets calls in flight finish. The next call reconnects. */
  retire(): void {
    this.#client?.retire();
  }

  /** Calls in flight still get their responses, as from a leader that has just removed itself. */
  close(): void {
    this.#isClosed = true;
    this.#client?.retire();
  }

  #connected(): Http2Client {
    if (this.#client?.isOpen !== true) this.#client = new Http2Client(this.#socket(), limits);
    return this.#client;
  }

  #socket(): Socket {
    try {
      const socket = connect({
        ...hostAndPort(this.address),
        ...this.#trust,
        lookup: this.#lookup,
        rejectUnauthorized: true,
        servername: peerServerName,
        ALPNProtocols: ["h2"],
      });
      socket.once("error", (error: Error) => {
        const reason = handshakeFailure(socket, error);
        if (reason !== undefined) this.#onHandshakeFailure?.(`to ${this.address}: ${reason}`);
      });
      return socket.setNoDelay(true);
    } catch (error) {
      // A peer may advertise an invalid address, such as a bad port: treat it as unreachable.
      return new Socket().destroy(error as Error);
    }
  }

  #headOf(path: string): Buffer {
    const head = this.#heads.get(path) ?? callHead(new URL(`https://${peerServerName}${path}`));
    this.#heads.set(path, head);
    return head;
  }
}

function replyOrNothing<Request, Reply>(
  method: MethodDefinition<Request, Reply>,
  bytes: Buffer,
): Reply | undefined {
  try {
    return method.responseDeserialize(bytes);
  } catch (error) {
    if (error instanceof MalformedBytesError) return undefined;
    throw error;
  }
}

type OnFound = Parameters<LookupFunction>[2];

/**
 * Serializes DNS lookups for successive connections to one name. A lookup cannot be cancelled and
 * occupies a thread of the pool that also writes to disk, so only one runs at a time. Its result
 * goes to the latest caller only.
 */
export function oneAtATime(lookup: LookupFunction): LookupFunction {
  let waiting: OnFound | undefined;
  return (name, options, onFound) => {
    const isUnderWay = waiting !== undefined;
    waiting = onFound;
    if (isUnderWay) return;
    lookup(name, options, (...found) => {
      const latest = waiting;
      waiting = undefined;
      latest?.(...found);
    });
  };
}

/** Whether the connection was refused. For a name with several addresses, one refusal suffices. */
export function isRefusal(error: NodeJS.ErrnoException | undefined): boolean {
  if (error instanceof AggregateError) return (error.errors as Error[]).some(isRefusal);
  return error?.code === "ECONNREFUSED";
}
