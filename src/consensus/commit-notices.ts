// Appends that carry nothing but the news of a commit. While writes follow each other they would be
// half of all messages, with their answers; so each waits a moment for an append with entries,
// which tells the same. To the core that is a slow way, or a lossy one: nothing is overtaken.
import type { NodeId } from "../base/ids.ts";
import type { OutgoingMessage } from "./durable-outbox.ts";

export interface CommitNoticesParts {
  readonly send: (outgoing: OutgoingMessage) => void;
  /** Calls back after a few milliseconds. Returns how to stop it. */
  readonly later: (ms: number, callback: () => void) => () => void;
}

/** Watchers on a follower hear of a change so much later. Readers do not: they ask the leader. */
const noticeWaitMs = 5;

export class CommitNotices {
  readonly #parts: CommitNoticesParts;
  readonly #held = new Map<NodeId, OutgoingMessage>();
  #stopTimer: (() => void) | undefined;

  constructor(parts: CommitNoticesParts) {
    this.#parts = parts;
  }

  /** In the place of an earlier one for the same follower. */
  hold(notice: OutgoingMessage): void {
    this.#held.set(notice.to, notice);
    this.#stopTimer ??= this.#parts.later(noticeWaitMs, () => {
      this.release();
    });
  }

  /** Any other message: after the notice that waits for the same node, unless it tells as much. */
  send(outgoing: OutgoingMessage): void {
    const notice = this.#held.get(outgoing.to);
    if (notice !== undefined) {
      this.#held.delete(outgoing.to);
      if (this.#held.size === 0) this.clear();
      if (outgoing.message.kind !== "append_request") this.#parts.send(notice);
    }
    this.#parts.send(outgoing);
  }

  /** Sends all that wait. */
  release(): void {
    const notices = [...this.#held.values()];
    this.clear();
    for (const notice of notices) this.#parts.send(notice);
  }

  /** Forgets all that wait. */
  clear(): void {
    this.#held.clear();
    this.#stopTimer?.();
    this.#stopTimer = undefined;
  }
}
