// Tracks, for one webhook's sender, the secrets whose primary region changed. Each region announces
// its own changes, so an event that waited here may be older than one that another region has
// delivered. Such an event is dropped, and the secret's current state is sent instead.
import { logIndex } from "../../base/ids.ts";
import type { EventPage, IndexedEvent } from "../../core/machine/state-view.ts";
import {
  primaryStateOf,
  RemotePrimaries,
  type PrimaryState,
  type RegionWire,
} from "../replication/api.ts";
import { decodePurged, purgedTable } from "../../core/machine/history.ts";
import { recordsOf } from "../../core/services/all-records.ts";
import { dayMs } from "../../core/secrets/limits.ts";
import { isReplica } from "../../core/secrets/placement.ts";
import { currentLabel } from "../../core/secrets/secret.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";

interface MovedDeps {
  readonly services: ServiceDeps;
  readonly wire: RegionWire;
}

/** A secret whose last delivered event may not reflect its current state. */
export interface Doubt {
  readonly cause: IndexedEvent;
  /** Identifies the state that the receiver last got, if known. */
  readonly changedAt: number | undefined;
}

/** How a secret left this region. */
interface Departure {
  readonly index: number;
  /** The time of the secret's last change, if it left in a planned handover. */
  readonly handedOverAt: number | undefined;
}

/** How long the other regions' responses are cached. */
const validMs = 5_000;
/** Takeovers within this time are one failover. */
const failoverMs = 60_000;
const scanEvents = 1_000;

export class MovedSecrets {
  /** By secret name. The sender sends their current state at the end of each page. */
  readonly doubts = new Map<string, Doubt>();
  readonly #deps: MovedDeps;
  readonly #primaries: RemotePrimaries;
  /** By secret name: the departures between the sender's page and `#scanned`. */
  readonly #departures = new Map<string, readonly Departure[]>();
  #scanned = 0;
  #names: readonly string[] = [];
  #remote: ReadonlyMap<string, PrimaryState> = new Map();
  #requestedMs = -Infinity;
  #failoverMs = -Infinity;

  constructor(deps: MovedDeps) {
    this.#deps = deps;
    this.#primaries = new RemotePrimaries(deps.wire);
  }

  /** `names`: the secrets that the sender may look up, so that one remote call covers them all. */
  beginPage({ events }: EventPage, names: readonly string[]): void {
    const before = (events[0]?.index ?? 1) - 1;
    if (before >= this.#scanned) {
      this.#departures.clear();
      this.#scanned = before;
    }
    this.#names = names;
    this.expire();
  }

  /** Expires the cache, so that the next lookup queries the other regions again. */
  expire(): void {
    this.#requestedMs = -Infinity;
  }

  doubt(cause: IndexedEvent, changedAt?: number): void {
    this.doubts.set(cause.event.name, { cause, changedAt });
  }

  /** Records a change of primary region. Returns `gap` for the first takeover of a failover. */
  note(move: IndexedEvent): "gap" | undefined {
    const { group, clock } = this.#deps.services;
    const { kind, name, at, labels } = move.event;
    if (kind !== "taken_over") {
      this.#failoverMs = -Infinity;
      if (!this.doubts.has(name)) this.doubt(move, at);
      return undefined;
    }
    // The lost region retries an event for a day. A newer value has its own event.
    const isSame = group.view.secret(name)?.labels.get(currentLabel) === labels.get(currentLabel);
    if (isSame && group.stateTime() - at < dayMs) this.doubt(move);
    if (clock.monotonicMs() - this.#failoverMs < failoverMs) return undefined;
    this.#failoverMs = clock.monotonicMs();
    return "gap";
  }

  /** A new replica may have a namesake, whose later deletion this region has announced. */
  async noteArrival(arrival: IndexedEvent): Promise<void> {
    const { view } = this.#deps.services.group;
    const { name } = arrival.event;
    const createdAt = view.secret(name)?.createdAt ?? Infinity;
    for await (const record of recordsOf(view, purgedTable, `${name} `)) {
      if (decodePurged(record).deletedAt > createdAt) this.doubt(arrival);
    }
  }

  /** Whether the change may be lost, or another region may have announced a later one. */
  async isOutdated({ index, event: { name } }: IndexedEvent): Promise<boolean> {
    const state = await this.stateOf(name);
    await this.#scan();
    // A change in the same entry as a departure is another region's deletion.
    const departures = (this.#departures.get(name) ?? []).filter((each) => each.index >= index);
    if (departures.length > 0) {
      return (
        state === undefined || departures.some((each) => each.handedOverAt !== state.changedAt)
      );
    }
    const secret = this.#deps.services.group.view.secret(name);
    return this.#remote.has(name) || (secret !== undefined && isReplica(secret));
  }

  /** The state in the primary region, or else in the local record unless that is superseded. */
  async stateOf(name: string): Promise<PrimaryState | undefined> {
    const { group, clock } = this.#deps.services;
    if (clock.monotonicMs() - this.#requestedMs > validMs) {
      this.#remote = await this.#primaries.find(group.view, this.#names);
      this.#requestedMs = clock.monotonicMs();
    }
    const secret = group.view.secret(name);
    const isCurrent = secret !== undefined && secret.placement?.supersededBy === undefined;
    return this.#remote.get(name) ?? (isCurrent ? primaryStateOf(secret) : undefined);
  }

  /** Reads ahead of the sender, because a secret may have left and come back since an event. */
  async #scan(): Promise<void> {
    const { view } = this.#deps.services.group;
    for (let isMore = true; isMore;) {
      const page = await view.eventsAfter(logIndex(this.#scanned), scanEvents);
      if (page === "too_old") return;
      for (const { index, event } of page.events) {
        const { kind, name, at } = event;
        if (kind !== "handed_over" && kind !== "superseded") continue;
        const departure = { index, handedOverAt: kind === "handed_over" ? at : undefined };
        this.#departures.set(name, [...(this.#departures.get(name) ?? []), departure]);
      }
      this.#scanned = page.through;
      isMore = page.events.length >= scanEvents;
    }
  }
}
