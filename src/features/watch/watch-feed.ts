// Reads this node's events once and fans them out to all watchers whenever entries are applied.
// Periodic heartbeats report staleness. The feed does no work while there are no watchers.
import { setImmediate as nextTurn } from "node:timers/promises";
import type { Clock } from "../../base/clock.ts";
import { refuseCall, RefusedError } from "../../contract/errors/errors.ts";
import { logIndex, type LogIndex } from "../../base/ids.ts";
import type { RaftGroup } from "../../core/consensus/raft-group.ts";
import { type LiveWatch, eventViews, type EventView } from "./live-watch.ts";
import type { WatchHome } from "./watch-request.ts";

export interface WatchFeedDeps {
  readonly group: Pick<RaftGroup, "view" | "readBarrier" | "onApplied">;
  readonly home: WatchHome;
  readonly clock: Clock;
  readonly heartbeatMs: number;
  /** Calls `callback` after `ms` milliseconds. Returns a function that cancels the timer. */
  readonly later: (ms: number, callback: () => void) => () => void;
  /** Receives an unexpected error, which has ended streams. Their clients resume them. */
  readonly onBroken: (error: unknown) => void;
}

const pageEvents = 500;
/** How many watchers are notified before the feed yields to the event loop. */
const reportedTogether = 32;
/** How many recent events are retained for watchers that have almost caught up. */
const maxRecentEvents = 500;

export class WatchFeed {
  readonly #deps: WatchFeedDeps;
  readonly #watches = new Set<LiveWatch>();
  /** Events up to this index have been read. Their delivery to watchers may be in progress. */
  #head = logIndex(0);
  #recent: { readonly after: LogIndex; readonly events: readonly EventView[] } | undefined;
  /** Events up to this index are in the watchers' queues. `#notifiedWaiters` wait for it. */
  #notifiedUpTo = logIndex(0);
  #notifiedWaiters: { readonly index: LogIndex; readonly resolve: () => void }[] = [];
  #isDirty = false;
  #isReading = false;
  #stopListening: (() => void) | undefined;
  #stopBeating: (() => void) | undefined;
  /** A generation number, incremented whenever a watcher attaches to an idle feed. */
  #period = 0;

  constructor(deps: WatchFeedDeps) {
    this.#deps = deps;
  }

  /**
   * Subscribes `watch` to every event after its cursor. Returns `behind` if the cursor is older
   * than the retained events: the watcher must then catch up further on its own.
   */
  attach(watch: LiveWatch): "attached" | "behind" {
    if (this.#watches.size === 0) this.#begin(watch.cursor);
    const { after, events } = this.#recent ?? { after: this.#head, events: [] };
    if (watch.cursor < after) return "behind";
    watch.take(events, this.#head);
    this.#watches.add(watch);
    this.#wake();
    return "attached";
  }

  detach(watch: LiveWatch): void {
    if (this.#watches.delete(watch) && this.#watches.size === 0) this.#rest();
  }

  /** Ends all streams, for node shutdown. */
  close(): void {
    this.#failAll("watch_ended");
  }

  #begin(cursor: LogIndex): void {
    this.#head = cursor;
    this.#notifiedUpTo = cursor;
    this.#recent = undefined;
    this.#period += 1;
    this.#stopListening = this.#deps.group.onApplied(() => {
      this.#wake();
    });
    this.#beatLater();
  }

  #rest(): void {
    this.#stopListening?.();
    this.#stopBeating?.();
    this.#stopListening = undefined;
    this.#stopBeating = undefined;
    this.#settleReported(Infinity);
  }

  #failAll(code: "watch_ended" | "position_too_old"): void {
    for (const watch of this.#watches) watch.queue.fail(refuseCall(code, {}));
    this.#watches.clear();
    this.#rest();
  }

  #wake(): void {
    this.#isDirty = true;
    if (this.#isReading) return;
    this.#isReading = true;
    this.#readOn().catch((error: unknown) => {
      this.#isReading = false;
      this.#break(error);
    });
  }

  #break(error: unknown): void {
    this.#failAll("watch_ended");
    this.#deps.onBroken(error);
  }

  async #readOn(): Promise<void> {
    while (this.#isDirty && this.#watches.size > 0) {
      // Wait, so that one read covers all entries applied in this event-loop turn.
      await nextTurn();
      this.#isDirty = false;
      await this.#readPages();
    }
    this.#isReading = false;
  }

  async #readPages(): Promise<void> {
    for (let isMore = true; isMore && this.#watches.size > 0;) {
      const from = this.#head;
      const page = await this.#deps.group.view.eventsAfter(from, pageEvents);
      // During the read, all watchers left and a new one restarted the feed at another index.
      if (this.#head !== from) continue;
      if (page === "too_old") {
        this.#failAll("position_too_old");
        return;
      }
      const period = this.#period;
      const events = eventViews(this.#deps.home, page);
      this.#head = page.through;
      this.#remember(from, events);
      await this.#forEach((watch) => {
        watch.take(events, page.through);
      });
      // The feed restarted during delivery. Its new watchers did not get this page.
      if (this.#period !== period) continue;
      this.#notifiedUpTo = page.through;
      this.#settleReported(page.through);
      isMore = page.events.some(({ index }) => index <= page.through);
    }
  }

  #remember(from: LogIndex, events: readonly EventView[]): void {
    const before = this.#recent ?? { after: from, events: [] };
    const all = [...before.events, ...events];
    // Evict whole log entries only, because a cursor is just a log index.
    const cut = all.at(-maxRecentEvents - 1)?.index;
    this.#recent =
      cut === undefined
        ? { after: before.after, events: all }
        : { after: cut, events: all.filter(({ index }) => index > cut) };
  }

  /** Visits the current watchers in batches, yielding in between: sending costs more than this. */
  async #forEach(notify: (watch: LiveWatch) => void): Promise<void> {
    let count = 0;
    for (const watch of [...this.#watches]) {
      notify(watch);
      count += 1;
      if (count % reportedTogether === 0) await nextTurn();
    }
  }

  #beatLater(): void {
    this.#stopBeating = this.#deps.later(this.#deps.heartbeatMs, () => {
      this.#beat(this.#period).catch(this.#break.bind(this));
    });
  }

  async #beat(period: number): Promise<void> {
    await this.#confirm();
    const nowMs = this.#deps.clock.monotonicMs();
    await this.#forEach((watch) => {
      watch.beat(nowMs);
    });
    if (this.#watches.size > 0 && this.#period === period) this.#beatLater();
  }

  /** Confirms with a quorum that this node is up to date. On failure, reported staleness grows. */
  async #confirm(): Promise<void> {
    const { group, clock, heartbeatMs } = this.#deps;
    const atMs = clock.monotonicMs();
    try {
      const index = await group.readBarrier({ deadlineMs: atMs + heartbeatMs / 2 });
      await this.#reportedUpTo(index);
      for (const watch of this.#watches) watch.confirm({ index, atMs });
    } catch (error) {
      if (!(error instanceof RefusedError)) throw error;
    }
  }

  #reportedUpTo(index: LogIndex): Promise<void> {
    if (this.#notifiedUpTo >= index || this.#watches.size === 0) return Promise.resolve();
    return new Promise((resolve) => {
      this.#notifiedWaiters.push({ index, resolve });
      this.#wake();
    });
  }

  #settleReported(index: number): void {
    const done = this.#notifiedWaiters.filter((waiter) => waiter.index <= index);
    this.#notifiedWaiters = this.#notifiedWaiters.filter((waiter) => waiter.index > index);
    for (const { resolve } of done) resolve();
  }
}
