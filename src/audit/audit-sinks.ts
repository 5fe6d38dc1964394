// Additional destinations for audit records that are already in the files: a stream, or an HTTPS
// collector (application/x-ndjson, in order, with retries, without redirects). Nothing waits for a
// sink: one that is slow, full or down drops records and counts them.
import type { Writable } from "node:stream";
import { finished } from "node:stream/promises";
import { concat } from "../base/bytes.ts";
import { backoffMs } from "../base/backoff.ts";
import { openRequest } from "../base/outbound-http.ts";

export interface AuditSink {
  /** Queues `count` complete records, in chain order. Never blocks and never throws. */
  offer(lines: Uint8Array, count: number): void;
  /** How many records it has dropped. */
  readonly dropped: number;
  /** Resolves when what it still holds is sent, or when it has waited long enough. */
  close(): Promise<void>;
}

/** What the stream may hold that nobody has taken yet. */
const maxStreamBytes = 64 * 1024 * 1024;

export function streamSink(stream: Pick<Writable, "write" | "writableLength">): AuditSink {
  let dropped = 0;
  return {
    offer: (lines, count) => {
      if (stream.writableLength + lines.length > maxStreamBytes) dropped += count;
      else stream.write(lines);
    },
    get dropped() {
      return dropped;
    },
    close: () => Promise.resolve(),
  };
}

export interface CollectorDeps {
  /**
   * Sends whole lines. `refused`: the collector will never take these, and they are dropped;
   * `failed`: it may take them later.
   */
  readonly post: (lines: Uint8Array) => Promise<"taken" | "refused" | "failed">;
  /** Calls back after so many milliseconds; returns how to stop it. */
  readonly later: (ms: number, callback: () => void) => () => void;
  /** A number in `[0, 1)`. */
  readonly draw: () => number;
  /** What may wait; 64 MiB unless said otherwise. */
  readonly queueBytes?: number;
}

interface Offered {
  readonly lines: Uint8Array;
  readonly count: number;
}

const usualQueueBytes = 64 * 1024 * 1024;
const batchBytes = 1024 * 1024;
const backoff = { firstMs: 500, mostMs: 30_000 };
/** For what is left when the node stops. */
const lastTimeoutMs = 2_000;

export class CollectorSink implements AuditSink {
  readonly #deps: CollectorDeps;
  #queue: Offered[] = [];
  #bytes = 0;
  #dropped = 0;
  #attempts = 0;
  #underWay: Promise<void> | undefined;
  #stopTimer: () => void = () => undefined;
  #isClosed = false;

  constructor(deps: CollectorDeps) {
    this.#deps = deps;
  }

  get dropped(): number {
    return this.#dropped;
  }

  offer(lines: Uint8Array, count: number): void {
    if (this.#isClosed || this.#bytes + lines.length > (this.#deps.queueBytes ?? usualQueueBytes)) {
      this.#dropped += count;
      return;
    }
    this.#queue.push({ lines, count });
    this.#bytes += lines.length;
    if (this.#attempts === 0) this.#begin();
  }

  async close(): Promise<void> {
    this.#stopTimer();
    this.#isClosed = true;
    const isOver = new Promise<void>((resolve) => {
      this.#stopTimer = this.#deps.later(lastTimeoutMs, resolve);
    });
    await Promise.race([this.#underWay ?? this.#sendAll(), isOver]);
    this.#stopTimer();
    this.#dropped += this.#queue.reduce((total, { count }) => total + count, 0);
    this.#queue = [];
  }

  #begin(): void {
    this.#underWay ??= this.#sendAll().then(() => {
      this.#underWay = undefined;
      if (this.#queue.length === 0 || this.#isClosed) return;
      const ms = backoffMs(backoff, this.#attempts, this.#deps.draw());
      this.#stopTimer = this.#deps.later(ms, () => {
        this.#begin();
      });
    });
  }

  /** Ends when nothing is left, or when the collector did not answer as it should. */
  async #sendAll(): Promise<void> {
    while (this.#queue.length > 0) {
      const batch = this.#nextBatch();
      const fate = await this.#deps.post(concat(batch.map(({ lines }) => lines)));
      if (fate === "failed") {
        this.#attempts += 1;
        return;
      }
      this.#attempts = 0;
      for (const { lines, count } of this.#queue.splice(0, batch.length)) {
        this.#bytes -= lines.length;
        if (fate === "refused") this.#dropped += count;
      }
    }
  }

  /** At least one group, and no more than fits. */
  #nextBatch(): readonly Offered[] {
    let bytes = 0;
    const end = this.#queue.findIndex(({ lines }, at) => {
      bytes += lines.length;
      return at > 0 && bytes > batchBytes;
    });
    return this.#queue.slice(0, end === -1 ? undefined : end);
  }
}

export interface CollectorAddress {
  readonly url: string;
  /** The authorities to trust, in PEM; those of the system unless given. */
  readonly ca?: string | undefined;
  /** Sent as `Authorization: Bearer …`. */
  readonly token?: string | undefined;
}

const timeoutMs = 10_000;

export function httpsPost({ url, ca, token }: CollectorAddress): CollectorDeps["post"] {
  const authorization = token === undefined ? {} : { authorization: `Bearer ${token}` };
  const headers = { "content-type": "application/x-ndjson", ...authorization };
  return async (body) => {
    try {
      const signal = AbortSignal.timeout(timeoutMs);
      const response = await openRequest(url, { method: "POST", headers, body, ca, signal });
      await finished(response.resume());
      return fateOf(response.statusCode ?? 0);
    } catch {
      // The lines are sent again, and any that are dropped meanwhile are counted.
      return "failed";
    }
  };
}

function fateOf(status: number): "taken" | "refused" | "failed" {
  if (status >= 200 && status < 300) return "taken";
  // What is wrong with these very lines, and not with who sends them or when.
  return [400, 413, 415, 422].includes(status) ? "refused" : "failed";
}
