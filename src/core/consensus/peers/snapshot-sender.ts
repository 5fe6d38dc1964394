// Sends snapshots to followers, one at a time, each on its own connection. The follower
// acknowledges a chunk once it is durable. A broken stream is reopened and resumes where it
// stopped, as long as the sender still holds the same view of the state.
import { once } from "node:events";
import type { ClientDuplexStream } from "@grpc/grpc-js";
import { type LogIndex, type NodeId, type Term, logIndex } from "../../../base/ids.ts";
import { CorruptionError } from "../../storage/codecs/corruption.ts";
import { OutrunError } from "../../storage/leveldb/point-in-time-view.ts";
import type { RaftState } from "../../raft/state.ts";
import type { SnapshotSource } from "../../storage/snapshots/snapshot-source.ts";
import type { SnapshotFrame, SnapshotReply } from "./peer-service.ts";

export type SnapshotStream = ClientDuplexStream<SnapshotFrame, SnapshotReply>;

export interface SnapshotSenderDeps {
  /** Opens a point-in-time view of the current state. */
  readonly openSource: () => SnapshotSource;
  /** Opens a stream to the node and offers it the snapshot. */
  readonly offer: (to: NodeId, term: Term, source: SnapshotSource) => SnapshotStream;
  readonly pause: (ms: number) => Promise<void>;
  /** Calls back after `ms`. Returns a function that cancels the timer. */
  readonly later: (ms: number, callback: () => void) => () => void;
  readonly monotonicMs: () => number;
  /** Receives the reason why a transfer failed, for logging. */
  readonly onFailed: (to: NodeId, reason: string) => void;
}

export type SnapshotOutcome =
  | { readonly kind: "installed"; readonly index: LogIndex }
  | { readonly kind: "failed" };

/** The most unacknowledged chunks in flight. */
const windowChunks = 4;
/** A stream without progress for this long is considered dead. The total time is not limited. */
const stalledMs = 10_000;
const retryMs = 500;
/** A follower that lags by at most this many entries counts as caught up. */
const closeBy = 1_000;
/**
 * Retries end after this long without progress. The limit is shorter while other followers are
 * queued, because the quorum may depend on one of them.
 */
const unansweredMs = { alone: 5_000, whileOthersWait: 1_000 };

export class SnapshotSender {
  readonly #deps: SnapshotSenderDeps;
  /** Serializes transfers, to leave disk and network capacity for other work. */
  #turn: Promise<unknown> = Promise.resolve();
  #waitingCount = 0;
  #isClosed = false;
  #stream: SnapshotStream | undefined;
  #held: LogIndex | undefined;
  /** The follower that last installed a snapshot, until it has caught up with the log. */
  #broughtUp: NodeId | undefined;

  constructor(deps: SnapshotSenderDeps) {
    this.#deps = deps;
  }

  /**
   * The index after which the log must be kept: that of the snapshot being sent, then its
   * receiver's match index until it has nearly caught up. Otherwise it would need another one.
   */
  heldIndex({ role, log }: RaftState): LogIndex | undefined {
    if (this.#held !== undefined || this.#broughtUp === undefined) return this.#held;
    const progress = role.kind === "leader" ? role.progress.get(this.#broughtUp) : undefined;
    if (progress?.isActive === true && progress.matchIndex + closeBy < log.lastIndex) {
      return progress.matchIndex;
    }
    this.#broughtUp = undefined;
    return undefined;
  }

  /** Resolves when the follower has installed a snapshot, or when the transfer is abandoned. */
  send(to: NodeId, term: Term, isWanted: () => boolean): Promise<SnapshotOutcome> {
    this.#waitingCount += 1;
    const mine = this.#turn.then(() => {
      this.#waitingCount -= 1;
      return this.#sendNow(to, term, isWanted);
    });
    this.#turn = mine;
    return mine;
  }

  close(): void {
    this.#isClosed = true;
    this.#stream?.cancel();
  }

  async #sendNow(to: NodeId, term: Term, isWanted: () => boolean): Promise<SnapshotOutcome> {
    const isOn = (): boolean => !this.#isClosed && isWanted();
    if (!isOn()) return { kind: "failed" };
    await using source = this.#deps.openSource();
    this.#held = source.meta.position.index;
    let respondedMs = this.#deps.monotonicMs();
    let furthest = -1;
    const onAnswer = ({ nextChunk }: SnapshotReply): void => {
      // Accepting the offer repeatedly without storing a chunk is not progress.
      if ((nextChunk ?? 0) <= furthest) return;
      furthest = nextChunk ?? 0;
      respondedMs = this.#deps.monotonicMs();
    };
    try {
      while (isOn()) {
        const outcome = await this.#tryOnce({ to, term, source, isOn, onAnswer });
        if (outcome !== "broken") return outcome;
        const timeoutMs = unansweredMs[this.#waitingCount > 0 ? "whileOthersWait" : "alone"];
        if (this.#deps.monotonicMs() - respondedMs > timeoutMs) break;
        await this.#deps.pause(retryMs);
      }
      return { kind: "failed" };
    } finally {
      this.#held = undefined;
    }
  }

  async #tryOnce({
    to,
    term,
    source,
    isOn,
    onAnswer,
  }: Transfer): Promise<SnapshotOutcome | "broken"> {
    try {
      const stream = this.#deps.offer(to, term, source);
      this.#stream = stream;
      const responses = new Responses(stream, this.#deps.later, onAnswer);
      const index = await transfer(responses, stream, { source, isOn });
      this.#broughtUp = to;
      return { kind: "installed", index };
    } catch (error) {
      // This node's own data is corrupt: it must stop, and must not pass the damage on.
      if (error instanceof CorruptionError) throw error;
      this.#deps.onFailed(to, error instanceof Error ? error.message : "the transfer failed");
      // This snapshot can never succeed, so do not resume it: a new one will be taken.
      const isOver = error instanceof SnapshotRefusedError || error instanceof OutrunError;
      return isOver ? { kind: "failed" } : "broken";
    }
  }
}

interface Transfer {
  readonly to: NodeId;
  readonly term: Term;
  readonly source: SnapshotSource;
  readonly isOn: () => boolean;
  /** Called with each reply from the follower. */
  readonly onAnswer: (reply: SnapshotReply) => void;
}

/** The follower rejected the snapshot. */
class SnapshotRefusedError extends Error {
  override readonly name = "SnapshotRefusedError";
}

/** Runs one stream from the offer to the end. Throws if it breaks, stalls or is rejected. */
async function transfer(
  responses: Responses,
  stream: SnapshotStream,
  { source, isOn }: Pick<Transfer, "source" | "isOn">,
): Promise<LogIndex> {
  try {
    const welcome = await responses.next();
    if (typeof welcome.installedIndex === "number") return logIndex(welcome.installedIndex);
    const first = welcome.nextChunk ?? 0;
    let acknowledged = first;
    let number = -1;
    for await (const rows of source.chunks()) {
      number += 1;
      // Skip chunks that the follower already stored: the same view yields the same chunks.
      if (number < first) continue;
      if (!isOn()) throw new Error("the snapshot is no longer needed");
      while (number - acknowledged >= windowChunks) acknowledged = await responses.nextChunk();
      if (!stream.write({ chunk: { number, rows } })) await drained(stream);
    }
    stream.write({ end: {} });
    return await responses.installed();
  } finally {
    stream.cancel();
  }
}

async function drained(stream: SnapshotStream): Promise<void> {
  await once(stream, "drain", { signal: AbortSignal.timeout(stalledMs) });
}

/** Queues the follower's replies, so that they can be awaited one at a time. */
class Responses {
  readonly #replies: SnapshotReply[] = [];
  #failure: Error | undefined;
  #wake: () => void = () => undefined;

  readonly #later: SnapshotSenderDeps["later"];

  constructor(
    stream: SnapshotStream,
    later: SnapshotSenderDeps["later"],
    onAnswer: Transfer["onAnswer"],
  ) {
    this.#later = later;
    stream.on("data", (reply: SnapshotReply) => {
      onAnswer(reply);
      this.#replies.push(reply);
      this.#wake();
    });
    const fail = (error: Error): void => {
      this.#failure ??= error;
      this.#wake();
    };
    stream.on("error", fail);
    stream.on("end", () => {
      fail(new Error("the follower ended the transfer"));
    });
  }

  async nextChunk(): Promise<number> {
    for (;;) {
      const reply = await this.next();
      if (typeof reply.nextChunk === "number") return reply.nextChunk;
    }
  }

  async installed(): Promise<LogIndex> {
    for (;;) {
      const reply = await this.next();
      if (typeof reply.installedIndex === "number") return logIndex(reply.installedIndex);
    }
  }

  async next(): Promise<SnapshotReply> {
    for (;;) {
      const reply = this.#replies.shift();
      if (typeof reply?.refused === "string") throw new SnapshotRefusedError(reply.refused);
      if (reply !== undefined) return reply;
      if (this.#failure !== undefined) throw this.#failure;
      await this.#nextEvent();
    }
  }

  async #nextEvent(): Promise<void> {
    await new Promise<void>((resolve, reject) => {
      const cancel = this.#later(stalledMs, () => {
        reject(new Error("the follower made no progress"));
      });
      this.#wake = () => {
        cancel();
        resolve();
      };
    });
  }
}
