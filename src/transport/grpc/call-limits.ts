// Counts the limits that gRPC keeps by itself, and tells nobody of: messages that are too long, and
// connections on which no more calls can begin.
import { firstWindow } from "../../http2/frames.ts";
import type { PortLimits } from "../../http2/http2-connection.ts";
import type { OnLimit } from "../../observability/limit-names.ts";
import type { BareStatus } from "./bare-status.ts";

/** At a time, on one connection. */
export const callsPerConnection = 128;

/** Of one message. */
export const messageBytes = {
  /** The largest request has a value of 64 KiB. */
  received: 1024 * 1024,
  /** What a client takes that was told nothing else: a page of a hundred secrets ends below it. */
  sent: 4 * 1024 * 1024,
} as const;

/** Of a connection that anybody may have made. */
export const callerLimits: PortLimits = {
  streams: callsPerConnection,
  windowBytes: firstWindow,
  heldBytes: 10 * 1024 * 1024,
  brokenStreams: { capacity: 1_000, perSecond: 33 },
  idleFrames: { capacity: 1_000, perSecond: 100 },
  keepAlive: { silentMs: 60_000, answerMs: 20_000, lookEveryMs: 1_000 },
};

export class CallLimits {
  readonly #onLimit: OnLimit;
  /** How many are open, by the far end of their connection. */
  readonly #open = new Map<string, number>();

  constructor(onLimit: OnLimit) {
    this.#onLimit = onLimit;
  }

  /** To be called for each call when it begins. Returns what is to be called when it is over. */
  begin(peer: string): () => void {
    const open = (this.#open.get(peer) ?? 0) + 1;
    this.#open.set(peer, open);
    if (open === callsPerConnection) this.#onLimit("calls_per_connection");
    let isOver = false;
    return () => {
      if (isOver) return;
      isOver = true;
      const left = (this.#open.get(peer) ?? 1) - 1;
      if (left === 0) this.#open.delete(peer);
      else this.#open.set(peer, left);
    };
  }

  /** To be told of every status that ends a call: of what gRPC refuses nobody else hears. */
  noteStatus({ details }: BareStatus): void {
    const [, way] = /^(Sent|Received) message .*larger than/.exec(details) ?? [];
    if (way === "Sent") this.#onLimit("reply_message_bytes");
    if (way === "Received") this.#onLimit("request_message_bytes");
  }
}
