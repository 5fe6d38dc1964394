// A watcher that has caught up and now receives events as they are applied, and its bounded queue.
import type { LogIndex } from "../../base/ids.ts";
import { refuseCall, type RefusedError } from "../../contract/errors/errors.ts";
import type { WatchResponse, WatchEvent } from "../../generated/public-contract.ts";
import type { EventPage } from "../../core/machine/state-view.ts";
import { isMove, type SecretEvent } from "../../core/secrets/secret-event.ts";
import {
  positionText,
  type WatchHome,
  type WatchPosition,
  type WatchFilter,
} from "./watch-request.ts";

/** A quorum confirmed at `atMs` (monotonic) that nothing had happened after `index`. */
export interface Confirmation {
  readonly index: LogIndex;
  readonly atMs: number;
}

export interface LiveWatchDeps {
  readonly home: WatchHome;
  readonly filter: WatchFilter;
  readonly queue: WatchQueue;
  readonly heartbeatMs: number;
}

const heartbeatBytes = 100;

export class LiveWatch {
  readonly queue: WatchQueue;
  readonly #deps: LiveWatchDeps;
  #cursor: LogIndex;
  #confirmed: Confirmation;

  /** The watcher has received everything up to `cursor`, which is at least what was confirmed. */
  constructor(deps: LiveWatchDeps, cursor: LogIndex, confirmed: Confirmation) {
    this.queue = deps.queue;
    this.#deps = deps;
    this.#cursor = cursor;
    this.#confirmed = confirmed;
  }

  /** Every matching event up to this log index has been delivered or queued. */
  get cursor(): LogIndex {
    return this.#cursor;
  }

  /** `events` must hold every event after the cursor up to `through`; earlier ones are skipped. */
  take(events: readonly EventView[], through: LogIndex): void {
    for (const { index, event, item } of events) {
      if (index > this.#cursor && this.#deps.filter(event)) this.queue.push(item);
    }
    if (through > this.#cursor) this.#cursor = through;
  }

  confirm(confirmation: Confirmation): void {
    if (this.#cursor >= confirmation.index) this.#confirmed = confirmation;
  }

  beat(nowMs: number): void {
    const { home, heartbeatMs } = this.#deps;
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
  const staleness = staleMs === undefined ? {} : { staleMs: Math.max(Math.ceil(staleMs), 0) };
  return { heartbeat: { ...rest, ...staleness } };
}

// Events as watchers receive them, each with its position; built once for all watchers.

export interface EventView {
  readonly index: LogIndex;
  /** The event's number within its log entry, starting at 1. */
  readonly ordinal: number;
  readonly event: SecretEvent;
  readonly item: WatchItem;
}

/** The size of an event without its strings: field tags, lengths, position and time. */
const restBytes = 150;

/** The events up to `page.through`, in order. An entry applied during the read may be partial. */
export function eventViews(home: WatchHome, page: EventPage): readonly EventView[] {
  const events = page.events.filter(({ index, event }) => index <= page.through && !isMove(event));
  let ordinal = 0;
  return events.map(({ index, event }, at) => {
    ordinal = events[at - 1]?.index === index ? ordinal + 1 : 1;
    const isLast = events[at + 1]?.index !== index;
    const position = positionText(home, { index, seen: isLast ? "all" : ordinal });
    const response = { event: eventView(event, position) };
    return { index, ordinal, event, item: { response, event, sizeBytes: sizeOf(event) } };
  });
}

export function isAfter({ index, ordinal }: EventView, position: WatchPosition): boolean {
  if (index !== position.index) return index > position.index;
  return position.seen !== "all" && ordinal > position.seen;
}

function eventView({ kind, name, arn, at, labels }: SecretEvent, position: string): WatchEvent {
  const versionIdsToStages: Record<string, string[]> = {};
  for (const [label, versionId] of labels) (versionIdsToStages[versionId] ??= []).push(label);
  return { kind, name, arn, versionIdsToStages, time: at, position };
}

function sizeOf({ name, arn, labels }: SecretEvent): number {
  let bytes = restBytes + name.length + arn.length;
  for (const [label, versionId] of labels) bytes += label.length + versionId.length + 8;
  return bytes;
}

// One watcher's queue is bounded in bytes. A slow watcher is disconnected, and resumes from its
// last position.

export interface WatchItem {
  readonly response: WatchResponse;
  /** Absent for a heartbeat. */
  readonly event: SecretEvent | undefined;
  /** The approximate encoded size. */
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

  push(item: WatchItem): void {
    if (this.#end !== undefined) return;
    // A heartbeat supersedes the previous one.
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

  /** Drops the queued items: the watcher will request them again. */
  fail(error: RefusedError): void {
    this.#finish(error);
  }

  /** The consumer is gone. */
  close(): void {
    this.#finish("closed");
  }

  /** Waits for the next item; undefined after closing. Throws the error that it failed with. */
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
