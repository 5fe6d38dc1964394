// Calls to one peer over our own HTTP/2. A call connects if necessary, but is never retried: only
// the caller knows whether that is safe.
import { lookup } from "node:dns";
import { Socket, type LookupFunction } from "node:net";
import { connect } from "node:tls";
import { status, type MethodDefinition } from "@grpc/grpc-js";
import type { EndSignal } from "../../base/call-end.ts";
import { hostAndPort } from "../../base/host-and-port.ts";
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

/** How long an answer is waited for. The peer is told when either of the two ends the wait. */
export interface Patience {
  /** From now. */
  readonly deadlineMs: number;
  readonly signal: EndSignal | undefined;
}

/** `refused`: nobody listens at the address. */
export type ExchangeEnd = "refused" | "broken";

export interface ExchangeListener {
  readonly onReply: (reply: PeerReply) => void;
  /** Once, however it ends; nothing is told after it. */
  readonly onEnd: (end: ExchangeEnd) => void;
}

export interface ExchangeStream {
  /** Only after the first reply. `onTaken`: all of it is on its way. */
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

/** A call has brought no reply. */
class PeerCallError extends Error {
  override readonly name = "PeerCallError";
  /** A status of gRPC. */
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
  /** By the path of their method. */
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

  /** The reply of a unary method. Rejects with a `PeerCallError`. */
  ask<Request, Reply>(
    method: MethodDefinition<Request, Reply>,
    request: Request,
    { deadlineMs, signal }: Patience,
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

  /** Breaks all calls. The next one connects anew. */
  drop(): void {
    this.#client?.close();
  }

  /** Calls under way still get their answers, as from a leader that has just removed itself. */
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
      // The address is what a peer has said, such as a port that cannot be: nobody is there.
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
 * For the connections to one name, which follow each other. A look-up cannot be called off, and
 * holds one of the threads that also write to the disk: so there is one at a time, and its answer
 * goes to whoever asked last.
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

/** Whether nobody listens there. Of a name with several addresses, each has failed in its way. */
export function isRefusal(error: NodeJS.ErrnoException | undefined): boolean {
  if (error instanceof AggregateError) return (error.errors as Error[]).some(isRefusal);
  return error?.code === "ECONNREFUSED";
}
