// One watcher that has seen all that was there when it came: from now on it is told as things
// happen.
import type { LogIndex } from "../../base/ids.ts";
import { refuseCall, type RefusedError } from "../../contract/errors/errors.ts";
import type { WatchResponse, WatchEvent } from "../../generated/public-contract.ts";
import type { EventPage } from "../../machine/state-view.ts";
import type { SecretEvent } from "../../secrets/secret-event.ts";
import {
  positionText,
  type WatchHome,
  type WatchPosition,
  type WatchFilter,
} from "./watch-request.ts";

/** That a quorum said at `atMs`, monotonic, that nothing had happened after `index`. */
export interface Confirmation {
  readonly index: LogIndex;
  readonly atMs: number;
}

export interface LiveWatchParts {
  readonly home: WatchHome;
  readonly filter: WatchFilter;
  readonly queue: WatchQueue;
  readonly heartbeatMs: number;
}

const heartbeatBytes = 100;

export class LiveWatch {
  readonly queue: WatchQueue;
  readonly #parts: LiveWatchParts;
  #cursor: LogIndex;
  #confirmed: Confirmation;

  /** It was told everything up to what was confirmed, or more: up to `cursor`. */
  constructor(parts: LiveWatchParts, cursor: LogIndex, confirmed: Confirmation) {
    this.queue = parts.queue;
    this.#parts = parts;
    this.#cursor = cursor;
    this.#confirmed = confirmed;
  }

  /** Up to here nothing is missing. */
  get cursor(): LogIndex {
    return this.#cursor;
  }

  /** `events` has all after the cursor, and maybe some before it; they reach to `through`. */
  take(events: readonly ShownEvent[], through: LogIndex): void {
    for (const { index, event, item } of events) {
      if (index > this.#cursor && this.#parts.filter(event)) this.queue.push(item);
    }
    if (through > this.#cursor) this.#cursor = through;
  }

  confirm(confirmation: Confirmation): void {
    if (this.#cursor >= confirmation.index) this.#confirmed = confirmation;
  }

  beat(nowMs: number): void {
    const { home, heartbeatMs } = this.#parts;
    const response = heartbeat({
      position: positionText(home, { index: this.#cursor, seen: "all" }),
      staleMs: nowMs - this.#confirmed.atMs,
      intervalMs: heartbeatMs,
    });
    this.queue.push({ response, event: undefined, sizeBytes: heartbeatBytes });
  }
}

export function heartbeat({
  staleMs,
  ...rest
}: {
  readonly position: string;
  readonly staleMs?: number;
  readonly intervalMs: number;
}): WatchResponse {
  const told = staleMs === undefined ? {} : { staleMs: Math.max(Math.ceil(staleMs), 0) };
  return { heartbeat: { ...rest, ...told } };
}

// Events of the state as watchers are shown them, each with its place; made once for all watchers.

export interface ShownEvent {
  readonly index: LogIndex;
  /** From one, among the events of its entry. */
  readonly ordinal: number;
  readonly event: SecretEvent;
  readonly item: WatchItem;
}

/** Besides its texts: the tags and lengths of a message, a position, a time. */
const restBytes = 150;

/** Those of whole entries, in order: what is applied while a page is read may be torn. */
export function shownEvents(home: WatchHome, page: EventPage): readonly ShownEvent[] {
  const events = page.events.filter(({ index }) => index <= page.through);
  let ordinal = 0;
  return events.map(({ index, event }, at) => {
    ordinal = events[at - 1]?.index === index ? ordinal + 1 : 1;
    const isLast = events[at + 1]?.index !== index;
    const position = positionText(home, { index, seen: isLast ? "all" : ordinal });
    const response = { event: shownEvent(event, position) };
    return { index, ordinal, event, item: { response, event, sizeBytes: sizeOf(event) } };
  });
}

export function isAfter({ index, ordinal }: ShownEvent, position: WatchPosition): boolean {
  if (index !== position.index) return index > position.index;
  return position.seen !== "all" && ordinal > position.seen;
}

function shownEvent({ kind, name, arn, at, labels }: SecretEvent, position: string): WatchEvent {
  const versionIdsToStages: Record<string, string[]> = {};
  for (const [label, versionId] of labels) (versionIdsToStages[versionId] ??= []).push(label);
  return { kind, name, arn, versionIdsToStages, time: at, position };
}

function sizeOf({ name, arn, labels }: SecretEvent): number {
  let bytes = restBytes + name.length + arn.length;
  for (const [label, versionId] of labels) bytes += label.length + versionId.length + 8;
  return bytes;
}

// What waits for one watcher: no more than so many bytes. Whoever takes it too slowly is cut, and
// goes on at its last position when it can.

export interface WatchItem {
  readonly response: WatchResponse;
  /** What it tells of; absent from a heartbeat. */
  readonly event: SecretEvent | undefined;
  /** About as many as it takes on the wire. */
  readonly sizeBytes: number;
}

export class WatchQueue {
  readonly #limitBytes: number;
  #items: WatchItem[] = [];
  #bytes = 0;
  #end: RefusedError | "closed" | undefined;
  #wake: (() => void) | undefined;

  constructor(limitBytes: number) {
    this.#limitBytes = limitBytes;
  }

  get isOpen(): boolean {
    return this.#end === undefined;
  }

  push(item: WatchItem): void {
    if (this.#end !== undefined) return;
    // A heartbeat says all that one before it said.
    const last = this.#items.at(-1);
    if (item.event === undefined && last !== undefined && last.event === undefined) {
      this.#items.pop();
      this.#bytes -= last.sizeBytes;
    }
    this.#items.push(item);
    this.#bytes += item.sizeBytes;
    if (this.#bytes > this.#limitBytes) {
      this.fail(refuseCall("watcher_too_slow", { limitBytes: this.#limitBytes }));
    }
    this.#wake?.();
  }

  /** Drops what waits: the watcher will ask for it again. */
  fail(error: RefusedError): void {
    this.#finish(error);
  }

  /** Nobody takes anything any more. */
  close(): void {
    this.#finish("closed");
  }

  /** The next, as soon as there is one; nothing once it is closed. Throws what it failed with. */
  async next(): Promise<WatchItem | undefined> {
    for (;;) {
      if (this.#end === "closed") return undefined;
      if (this.#end !== undefined) throw this.#end;
      const item = this.#items.shift();
      if (item !== undefined) {
        this.#bytes -= item.sizeBytes;
        return item;
      }
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
      this.#wake = undefined;
    }
  }

  #finish(end: RefusedError | "closed"): void {
    this.#end ??= end;
    this.#items = [];
    this.#bytes = 0;
    this.#wake?.();
  }
}
