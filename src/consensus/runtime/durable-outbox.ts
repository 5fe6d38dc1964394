// Holds back outgoing Raft messages. `DurableOutbox` holds each until the write that it depends on
// is durable. `CommitNotices` briefly holds appends that carry only a commit index, because the
// next append with entries carries it too; under load they would be half of all messages. To the
// core, that is a slow or lossy connection.
import { assert } from "../../base/assert.ts";
import type { NodeId, Term } from "../../base/ids.ts";
import type { Persist } from "../../raft/effect.ts";
import type { Message } from "../../raft/input.ts";

export interface OutgoingMessage {
  readonly to: NodeId;
  readonly message: Message;
  readonly sizeBytes: number;
}

interface HeldMessage {
  readonly after: number;
  readonly outgoing: OutgoingMessage;
}

export class DurableOutbox {
  readonly #send: (outgoing: OutgoingMessage) => void;
  /** Sequences of `persist` effects: the latest, the latest with a term or vote, what landed. */
  #issued = 0;
  #hardStateIssued = 0;
  #landed = 0;
  #held: HeldMessage[] = [];

  constructor(send: (outgoing: OutgoingMessage) => void) {
    this.#send = send;
  }

  get issued(): number {
    return this.#issued;
  }

  get hasAllLanded(): boolean {
    return this.#issued === this.#landed;
  }

  issue({ sequence, hardState }: Persist): void {
    this.#issued = sequence;
    if (hardState !== undefined) this.#hardStateIssued = sequence;
  }

  /** What a leader or a candidate says: its term and vote are durable first, entries may not be. */
  sendAfterHardState(outgoing: OutgoingMessage): void {
    this.#sendAfter(this.#hardStateIssued, outgoing);
  }

  /** An acknowledgement: everything issued so far is durable first. */
  sendAfterAll(outgoing: OutgoingMessage): void {
    this.#sendAfter(this.#issued, outgoing);
  }

  /** Everything up to `sequence` is on the disk, as it stood in `inTerm`. */
  land(sequence: number, inTerm: Term): void {
    assert(sequence >= this.#landed, "batches land in order");
    this.#landed = sequence;
    const ready = this.#held.filter(({ after }) => after <= sequence);
    this.#held = this.#held.filter(({ after }) => after > sequence);
    for (const { outgoing } of ready) {
      if (!isOutdated(outgoing.message, inTerm)) this.#send(outgoing);
    }
  }

  #sendAfter(after: number, outgoing: OutgoingMessage): void {
    if (after <= this.#landed) this.#send(outgoing);
    else this.#held.push({ after, outgoing });
  }
}

/**
 * The entries that an append's answer speaks of may never have come to the disk: a newer leader's
 * took their place first. Nobody misses the answer, for whoever asked is told of the newer term as
 * soon as it speaks again.
 */
function isOutdated(message: Message, inTerm: Term): boolean {
  return message.kind === "append_response" && message.term < inTerm;
}

export interface CommitNoticesDeps {
  readonly send: (outgoing: OutgoingMessage) => void;
  /** Calls back after a few milliseconds. Returns how to stop it. */
  readonly later: (ms: number, callback: () => void) => () => void;
}

/** Watchers on a follower hear of a change so much later. Readers do not: they ask the leader. */
const noticeWaitMs = 5;

export class CommitNotices {
  readonly #deps: CommitNoticesDeps;
  readonly #held = new Map<NodeId, OutgoingMessage>();
  #stopTimer: (() => void) | undefined;

  constructor(deps: CommitNoticesDeps) {
    this.#deps = deps;
  }

  /** In the place of an earlier one for the same follower. */
  hold(notice: OutgoingMessage): void {
    this.#held.set(notice.to, notice);
    this.#stopTimer ??= this.#deps.later(noticeWaitMs, () => {
      this.release();
    });
  }

  /** Any other message: after the notice that waits for the same node, unless it tells as much. */
  send(outgoing: OutgoingMessage): void {
    const notice = this.#held.get(outgoing.to);
    if (notice !== undefined) {
      this.#held.delete(outgoing.to);
      if (this.#held.size === 0) this.clear();
      if (outgoing.message.kind !== "append_request") this.#deps.send(notice);
    }
    this.#deps.send(outgoing);
  }

  /** Sends all that wait. */
  release(): void {
    const notices = [...this.#held.values()];
    this.clear();
    for (const notice of notices) this.#deps.send(notice);
  }

  /** Forgets all that wait. */
  clear(): void {
    this.#held.clear();
    this.#stopTimer?.();
    this.#stopTimer = undefined;
  }
}
