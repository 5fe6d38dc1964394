// Watch: streams the events of secrets as they happen, until the caller cancels.
import { refuseCall, RefusedError } from "../../contract/errors/errors.ts";
import { logIndex, type LogIndex } from "../../base/ids.ts";
import type { WatchRequest, WatchResponse } from "../../generated/public-contract.ts";
import type { EventPage } from "../../core/machine/state-view.ts";
import type { SecretEvent } from "../../core/secrets/secret-event.ts";
import type { Requester, Authorize } from "../../core/services/authorization/authorization.ts";
import type { Caller } from "../../core/services/authorization/caller.ts";
import { requireKeyring, type KeyringHolder } from "../../core/services/deps.ts";
import {
  heartbeat,
  LiveWatch,
  type Confirmation,
  isAfter,
  eventViews,
  WatchQueue,
} from "./live-watch.ts";
import { WatchFeed, type WatchFeedDeps } from "./watch-feed.ts";
import {
  parsePosition,
  positionText,
  type WatchPosition,
  watchFilter,
  type WatchFilter,
} from "./watch-request.ts";
import { requirePermission, toList } from "../../core/services/requirements.ts";
import { resourceOfEvent } from "../../core/services/secrets/find-secret.ts";
import { toSeeEvent } from "../../core/services/secrets/requirements.ts";

export interface WatchDeps extends Omit<WatchFeedDeps, "heartbeatMs"> {
  readonly authorize: Authorize;
  readonly keys: KeyringHolder;
  readonly limits: WatchLimits;
}

export interface WatchLimits {
  /** The most streams that this node serves, in total and per principal. */
  readonly streams: number;
  readonly streamsPerPrincipal: number;
  /** The most bytes that are queued for one slow watcher. */
  readonly queueBytes: number;
  readonly heartbeatMs: number;
}

export const usualWatchLimits: WatchLimits = {
  streams: 4_000,
  streamsPerPrincipal: 2_000,
  queueBytes: 1_048_576,
  heartbeatMs: 5_000,
};

/** The state of one stream that is fixed when it starts. */
interface Stream {
  readonly caller: Caller;
  readonly filter: WatchFilter;
  /** The result of the read barrier at the start of the stream. */
  readonly begun: Confirmation;
}

const pageEvents = 200;

export class WatchService {
  readonly #deps: WatchDeps;
  readonly #feed: WatchFeed;
  readonly #streamsOf = new Map<string, number>();
  #streams = 0;
  #isClosed = false;

  constructor(deps: WatchDeps) {
    this.#deps = deps;
    this.#feed = new WatchFeed({ ...deps, heartbeatMs: deps.limits.heartbeatMs });
  }

  /**
   * Yields heartbeats and events until the caller aborts its signal or stops iterating. Throws
   * `validation_failed`, `access_denied`, `too_many_watches`, `position_elsewhere`,
   * `position_in_future`, `position_too_old`, `watcher_too_slow`, `watch_ended`, `node_locked`,
   * `no_leader` and `timed_out`.
   */
  async *watch(caller: Caller, request: WatchRequest): AsyncGenerator<WatchResponse> {
    const filter = watchFilter(request);
    const given =
      request.position === undefined ? undefined : parsePosition(this.#deps.home, request.position);
    const { arn } = caller.principal;
    this.#admit(arn);
    try {
      for await (const response of this.#stream(caller, filter, given)) {
        // The node may have been sealed since the stream began.
        requireKeyring(this.#deps.keys);
        yield response;
      }
    } catch (error) {
      if (!(error instanceof RefusedError)) this.#deps.onBroken(error);
      throw error;
    } finally {
      this.#release(arn);
    }
  }

  /** Ends all streams and rejects new ones, for node shutdown. */
  close(): void {
    this.#isClosed = true;
    this.#feed.close();
  }

  async *#stream(
    caller: Caller,
    filter: WatchFilter,
    given: WatchPosition | undefined,
  ): AsyncGenerator<WatchResponse> {
    const atMs = this.#deps.clock.monotonicMs();
    const index = await this.#deps.group.readBarrier(caller);
    this.#requireListing(caller);
    if (given !== undefined && given.index > index) throw refuseCall("position_in_future", {});
    const stream = { caller, filter, begun: { index, atMs } };
    const live = yield* this.#catchUp(stream, given ?? { index, seen: "all" });
    if (live !== undefined) yield* this.#follow(caller, live);
  }

  /** Replays the events after `start`, until the watcher can attach to the feed. */
  async *#catchUp(
    stream: Stream,
    start: WatchPosition,
  ): AsyncGenerator<WatchResponse, LiveWatch | undefined> {
    const { clock, limits } = this.#deps;
    let at = start;
    let beatMs = -Infinity;
    while (stream.caller.signal?.aborted !== true) {
      if (this.#isClosed) throw refuseCall("watch_ended", {});
      const page = await this.#deps.group.view.eventsAfter(before(at), pageEvents);
      // Checked before the heartbeat, which would confirm a position that cannot be resumed.
      if (page === "too_old") throw refuseCall("position_too_old", {});
      if (clock.monotonicMs() - beatMs >= limits.heartbeatMs) {
        beatMs = clock.monotonicMs();
        yield this.#beatOf(stream, at);
      }
      yield* this.#responsesOf(stream, page, at);
      at = { index: logIndex(Math.max(page.through, at.index)), seen: "all" };
      const isLast = page.events.length < pageEvents;
      const live = isLast ? this.#attach(stream, at.index) : undefined;
      if (live !== undefined) return live;
    }
    return undefined;
  }

  *#responsesOf(
    { caller, filter }: Stream,
    page: EventPage,
    after: WatchPosition,
  ): Generator<WatchResponse> {
    for (const shown of eventViews(this.#deps.home, page)) {
      const isMeant = isAfter(shown, after) && filter(shown.event);
      if (isMeant && this.#mayKnow(caller, shown.event)) yield shown.item.response;
    }
  }

  async *#follow({ signal, ...caller }: Caller, live: LiveWatch): AsyncGenerator<WatchResponse> {
    const leave = (): void => {
      live.queue.close();
    };
    signal?.addEventListener("abort", leave);
    try {
      if (signal?.aborted === true) return;
      for (let item = await live.queue.next(); item !== undefined; item = await live.queue.next()) {
        if (item.event === undefined) this.#requireListing(caller);
        else if (!this.#mayKnow(caller, item.event)) continue;
        yield item.response;
      }
    } finally {
      signal?.removeEventListener("abort", leave);
      live.queue.close();
      this.#feed.detach(live);
    }
  }

  #attach({ filter, begun }: Stream, cursor: LogIndex): LiveWatch | undefined {
    if (this.#isClosed) return undefined;
    const { home, limits } = this.#deps;
    const queue = new WatchQueue(limits.queueBytes);
    const deps = { home, filter, queue, heartbeatMs: limits.heartbeatMs };
    const live = new LiveWatch(deps, cursor, begun);
    return this.#feed.attach(live) === "attached" ? live : undefined;
  }

  /** Until the watcher has caught up, a heartbeat has its position but no staleness. */
  #beatOf({ begun }: Stream, at: WatchPosition): WatchResponse {
    const { home, clock, limits } = this.#deps;
    return heartbeat({
      position: positionText(home, at),
      intervalMs: limits.heartbeatMs,
      ...(at.seen === "all" && at.index >= begun.index
        ? { staleMs: clock.monotonicMs() - begun.atMs }
        : {}),
    });
  }

  #admit(principal: string): void {
    if (this.#isClosed) throw refuseCall("watch_ended", {});
    const { streams, streamsPerPrincipal } = this.#deps.limits;
    if (this.#streams >= streams) {
      throw refuseCall("too_many_watches", { limit: streams, per: "node" });
    }
    const own = this.#streamsOf.get(principal) ?? 0;
    if (own >= streamsPerPrincipal) {
      throw refuseCall("too_many_watches", { limit: streamsPerPrincipal, per: "principal" });
    }
    this.#streams += 1;
    this.#streamsOf.set(principal, own + 1);
  }

  #release(principal: string): void {
    this.#streams -= 1;
    const own = (this.#streamsOf.get(principal) ?? 1) - 1;
    if (own === 0) this.#streamsOf.delete(principal);
    else this.#streamsOf.set(principal, own);
  }

  #requireListing(caller: Requester): void {
    requirePermission(this.#deps.authorize, caller, toList({ deps: this.#deps, caller }));
  }

  /** Evaluated when an event is about to be sent, not when it happened. */
  #mayKnow(caller: Requester, event: SecretEvent): boolean {
    const { action, resource } = toSeeEvent(resourceOfEvent(this.#deps.group.view, event));
    return this.#deps.authorize({ ...caller, silent: true }, action, resource) === undefined;
  }
}

/** The index to read after. A partly delivered log entry is read again in full. */
function before({ index, seen }: WatchPosition): LogIndex {
  return seen === "all" ? index : logIndex(Math.max(index - 1, 0));
}
