// Holds back outgoing Raft messages. `DurableOutbox` holds each until the write that it depends on
// is durable. `CommitNotices` briefly holds appends that carry only a commit index, because the
// next append with entries carries it too; under load they would be half of all messages. To the
// core, that is a slow or lossy connection.
import { assert } from "../../../base/assert.ts";
import type { NodeId, Term } from "../../../base/ids.ts";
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
  /** Sequence numbers of `persist` effects: latest, latest with a term or vote, latest durable. */
  #issued = 0;
  #hardStateIssued = 0;
  #durable = 0;
  #held: HeldMessage[] = [];

  constructor(send: (outgoing: OutgoingMessage) => void) {
    this.#send = send;
  }

  get issued(): number {
    return this.#issued;
  }

  get hasAllLanded(): boolean {
    return this.#issued === this.#durable;
  }

  issue({ sequence, hardState }: Persist): void {
    this.#issued = sequence;
    if (hardState !== undefined) this.#hardStateIssued = sequence;
  }

  /** For a leader or candidate: sends once the term and vote are durable. Entries may not be. */
  sendAfterHardState(outgoing: OutgoingMessage): void {
    this.#sendAfter(this.#hardStateIssued, outgoing);
  }

  /** For an acknowledgement: sends once every write issued so far is durable. */
  sendAfterAll(outgoing: OutgoingMessage): void {
    this.#sendAfter(this.#issued, outgoing);
  }

  /** Releases the messages that waited for writes up to `sequence`, flushed in term `inTerm`. */
  land(sequence: number, inTerm: Term): void {
    assert(sequence >= this.#durable, "batches land in order");
    this.#durable = sequence;
    const ready = this.#held.filter(({ after }) => after <= sequence);
    this.#held = this.#held.filter(({ after }) => after > sequence);
    for (const { outgoing } of ready) {
      if (!isOutdated(outgoing.message, inTerm)) this.#send(outgoing);
    }
  }

  #sendAfter(after: number, outgoing: OutgoingMessage): void {
    if (after <= this.#durable) this.#send(outgoing);
    else this.#held.push({ after, outgoing });
  }
}

/**
 * An append response from an older term may acknowledge entries that never reached the disk,
 * because a newer leader's entries replaced them first. Dropping it is safe: the old leader learns
 * the newer term when it sends its next message.
 */
function isOutdated(message: Message, inTerm: Term): boolean {
  return message.kind === "append_response" && message.term < inTerm;
}

export interface CommitNoticesDeps {
  readonly send: (outgoing: OutgoingMessage) => void;
  /** Calls back after `ms`. Returns a function that cancels the timer. */
  readonly later: (ms: number, callback: () => void) => () => void;
}

/** Delays watchers on a follower by this much. Reads are unaffected: they query the leader. */
const noticeWaitMs = 5;

export class CommitNotices {
  readonly #deps: CommitNoticesDeps;
  readonly #held = new Map<NodeId, OutgoingMessage>();
  #stopTimer: (() => void) | undefined;

  constructor(deps: CommitNoticesDeps) {
    this.#deps = deps;
  }

  /** Holds a notice, replacing any earlier one for the same follower. */
  hold(notice: OutgoingMessage): void {
    this.#held.set(notice.to, notice);
    this.#stopTimer ??= this.#deps.later(noticeWaitMs, () => {
      this.release();
    });
  }

  /** Sends any notice held for the same node first, unless this is an append that supersedes it. */
  send(outgoing: OutgoingMessage): void {
    const notice = this.#held.get(outgoing.to);
    if (notice !== undefined) {
      this.#held.delete(outgoing.to);
      if (this.#held.size === 0) this.clear();
      if (outgoing.message.kind !== "append_request") this.#deps.send(notice);
    }
    this.#deps.send(outgoing);
  }

  /** Sends all held notices. */
  release(): void {
    const notices = [...this.#held.values()];
    this.clear();
    for (const notice of notices) this.#deps.send(notice);
  }

  /** Discards all held notices. */
  clear(): void {
    this.#held.clear();
    this.#stopTimer?.();
    this.#stopTimer = undefined;
  }
}
