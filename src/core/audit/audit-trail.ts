// A node's audit log: queues events, hash-chains them, and writes them with group commit. Events
// that queue up during one sync are written by the next, so many requests share its cost.
//
// Invariant: the files hold events in the order in which they were accepted. If the disk fails,
// queued events stay in memory, up to a bound, and are written when it recovers. Events beyond the
// bound are counted, and the count is recorded.
import { assert } from "../../base/assert.ts";
import { ownBytes } from "../../base/bytes.ts";
import type { Clock } from "../../base/clock.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import {
  type AuditEvent,
  type AuditFields,
  serviceEvent,
  type ServiceEventDeps,
} from "./audit-event.ts";
import type { AuditSink } from "./audit-sinks.ts";
import { ChainedLines, eventText, type ChainHead } from "./chain.ts";
import { type RecalledHead, signatureOn, type TrailSigner } from "./trail-signature.ts";
import { takeUpTrail, type TrailEnd } from "./trail-files.ts";
import { TrailWriter, type TrailFolder, type TrailPosition } from "./trail-writer.ts";
import type { ServiceEventName } from "../../contract/service-events.ts";

export interface AuditTrailDeps extends ServiceEventDeps {
  readonly clock: Pick<Clock, "now" | "monotonicMs">;
  readonly folder: TrailFolder;
  /** The size at which the log rolls over to a new file, until `limitFileBytes` is called. */
  readonly fileBytes: number;
  /** Each is offered every record once it is durable. */
  readonly sinks: readonly AuditSink[];
  /** Calls `callback` after `ms` milliseconds. Returns a function that cancels the timer. */
  readonly later: (ms: number, callback: () => void) => () => void;
  /** Called when writes to the disk start to fail, and when they succeed again. */
  readonly onDisk: (state: DiskState, error?: unknown) => void;
  /** Notified when another process changed the open file. The trail continues in a new one. */
  readonly onFileChanged?: (error: Error) => void;
}

/** The content of a `RemoveAuditFiles` record, which tells `audit verify` where the log begins. */
export interface Removal {
  /** The oldest first. */
  readonly files: readonly string[];
  /** Absent only if no retained file begins with an intact record. */
  readonly firstKept?: { readonly chainId: string; readonly seq: number; readonly prev: string };
}

type DiskState = "whole" | "broken";

export interface TrailHealth {
  readonly isWritable: boolean;
  /** Records that were not written since the node started. */
  readonly missed: number;
  /** Records that did not reach another sink; the files have them. */
  readonly dropped: number;
  /** When another process last removed or changed the open file, since the node started. */
  readonly lostFileAt?: number;
}

/** The longest delay before writing an event that no caller waits for. */
const lazyMs = 50;
/** A disk that takes longer than this for one group is treated as failed. */
const stuckMs = 4_000;
const retryMs = 1_000;
/** About how many bytes the chain adds to an event. */
const chainBytes = 350;

export class AuditTrail {
  readonly #deps: AuditTrailDeps;
  readonly #writer: TrailWriter;
  readonly #waiting = new WaitingEvents();
  /** The sequence number of the last intact record when the node started. */
  readonly #foundSeq: number;
  #head: ChainHead;
  /** The sequence number of the latest signature. If it is the head, there is nothing to sign. */
  #signedSeq = 0;
  /** Records missed since the last `MissAuditRecords` record. */
  #missed = 0;
  #missedInAll = 0;
  #disk: DiskState = "whole";
  #underWay: Promise<void> | undefined;
  #stopTimer: (() => void) | undefined;
  #onNewFile: (() => void) | undefined;
  #isClosed = false;
  #lostFileAt: number | undefined;

  private constructor(deps: AuditTrailDeps, end: TrailEnd) {
    this.#deps = deps;
    this.#foundSeq = end.head.seq;
    this.#head = end.head;
    this.#writer = new TrailWriter(
      {
        ...deps,
        onChanged: (change, writtenBytes) => {
          this.#waiting.add(this.#own("LoseAuditFile", { file: change.file, writtenBytes }));
          this.#lostFileAt = deps.clock.now();
          deps.onFileChanged?.(change);
        },
      },
      end,
    );
  }

  /** Continues the chain in the existing files. Rejects if they cannot be read or written. */
  static async open(deps: AuditTrailDeps): Promise<AuditTrail> {
    const { folder, nodeId, uuid } = deps;
    const end = await takeUpTrail(folder, nodeId, () => `${nodeId}/${uuid()}`);
    const trail = new AuditTrail(deps, end);
    await trail.#writer.open();
    const { torn } = end;
    if (torn.length > 0) {
      trail.record(serviceEvent(deps, "ContinueAuditTrail", { torn }));
    }
    return trail;
  }

  /** The last durable record. */
  get head(): ChainHead {
    return this.#head;
  }

  /** The files are final up to here. */
  get position(): TrailPosition {
    return this.#writer.position;
  }

  /** Whether records can be written. While they cannot, the node returns no secret. */
  get isWritable(): boolean {
    return !this.#isClosed && this.#disk === "whole" && !this.#waiting.isFull;
  }

  /** The state of the log, for monitoring. */
  get health(): TrailHealth {
    const { sinks } = this.#deps;
    return {
      isWritable: this.isWritable,
      missed: this.#missedInAll,
      ...(this.#lostFileAt !== undefined && { lostFileAt: this.#lostFileAt }),
      dropped: sinks.reduce((sum, { dropped }) => sum + dropped, 0),
    };
  }

  /** Queues an event without waiting. A closed log or a full queue counts it as missed. */
  record(event: AuditEvent): void {
    if (this.#isClosed || this.#waiting.isFull) {
      this.miss();
      return;
    }
    this.#waiting.add({ text: eventText(event) });
    this.#wait(lazyMs);
  }

  /**
   * Writes the events in one group, and resolves when they are durable. Rejects with
   * `audit_unavailable` if that cannot be confirmed; they may still be written later.
   */
  recordFirst(...events: readonly AuditEvent[]): Promise<void> {
    return new Promise((resolve, reject) => {
      assert(events.length > 0, "whoever waits has an event");
      const settle = (fate: Fate): void => {
        if (fate === "written") resolve();
        else reject(refuseCall("audit_unavailable", {}));
      };
      if (this.isWritable) {
        for (const event of events) this.#waiting.add({ text: eventText(event), settle });
        this.#begin();
      } else {
        for (const event of events) this.record(event);
        settle("not_written");
      }
    });
  }

  /**
   * Records the head of this chain that the region had committed before the node started. Rejects
   * with `audit_unavailable`.
   */
  async recall({ chainId, seq, hash }: ChainHead): Promise<void> {
    if (!this.isWritable) throw refuseCall("audit_unavailable", {});
    const fields = { chainId, seq, hash, foundSeq: this.#foundSeq } satisfies RecalledHead;
    await this.recordFirst(serviceEvent(this.#deps, "RecallAuditHead", fields));
  }

  /**
   * Appends a record that signs all earlier ones, unless the last record is a signature or the log
   * is not writable. If the write fails, the record stays queued until the disk recovers.
   */
  async sign(signer: TrailSigner, appliedIndex: number): Promise<void> {
    if (this.#signedSeq === this.#head.seq || !this.isWritable) return;
    const { clock } = this.#deps;
    const event = serviceEvent(this.#deps, "SignAuditTrail");
    const textAfter = (before: ChainHead): string => {
      const fields = { appliedIndex, monotonicMs: Math.round(clock.monotonicMs()) };
      const additionalEventData = { ...signatureOn(before, signer, fields) };
      return eventText({ ...event, additionalEventData });
    };
    await new Promise<Fate>((settle) => {
      this.#waiting.add({ text: "", textAfter, settle });
      this.#begin();
    });
  }

  /**
   * Resolves once the removal of files is recorded, so that they can be deleted. On a full disk it
   * resolves earlier, and the record follows when the deletion has made room for it.
   */
  async recordRemoval(removal: Removal): Promise<void> {
    const event = this.#own("RemoveAuditFiles", { ...removal });
    if (!this.isWritable) {
      this.#waiting.add(event);
      return;
    }
    await new Promise<Fate>((settle) => {
      this.#waiting.add({ ...event, settle });
      this.#begin();
    });
  }

  limitFileBytes(bytes: number): void {
    this.#writer.maxFileBytes = bytes;
  }

  /** Calls `listener` whenever a file is full, and the log has moved on to the next. */
  onNewFile(listener: () => void): void {
    this.#onNewFile = listener;
  }

  /** Counts a request that was rejected because it could not be recorded. */
  miss(): void {
    this.#missed += 1;
    this.#missedInAll += 1;
  }

  /** Flushes the queue, if the disk allows. Later events are not recorded. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#unlessStuck(async () => {
      await this.#underWay;
      await this.#writeAll();
      await this.#writer.close();
    });
    this.#stopTimer?.();
    await Promise.all(this.#deps.sinks.map((sink) => sink.close()));
  }

  /** Waits at most `stuckMs` for `work`, so that a hung disk cannot block shutdown. */
  async #unlessStuck(work: () => Promise<void>): Promise<void> {
    let stop: () => void = () => undefined;
    const stuck = new Promise<void>((resolve) => {
      stop = this.#deps.later(stuckMs, resolve);
    });
    await Promise.race([work(), stuck]);
    stop();
  }

  #wait(ms: number): void {
    if (this.#underWay !== undefined) return;
    this.#stopTimer ??= this.#deps.later(ms, () => {
      this.#begin();
    });
  }

  #begin(): void {
    if (this.#underWay !== undefined) return;
    this.#underWay = this.#writeAll().then((disk) => {
      this.#underWay = undefined;
      if (disk === "broken" && !this.#isClosed) this.#wait(retryMs);
      else if (!this.#waiting.isEmpty) this.#begin();
    });
  }

  async #writeAll(): Promise<DiskState> {
    this.#stopTimer?.();
    this.#stopTimer = undefined;
    // Wait a tick, so that requests resumed together share one sync. The write then overlaps with
    // reading other requests.
    await new Promise((resolve) => {
      process.nextTick(resolve);
    });
    try {
      if (!this.#writer.isOpen) await this.#watched(() => this.#writer.open());
      while (!this.#waiting.isEmpty) await this.#writeGroup();
      this.#setDisk("whole");
      return "whole";
    } catch (error) {
      this.#setDisk("broken", error);
      return "broken";
    }
  }

  async #writeGroup(): Promise<void> {
    const group = this.#waiting.all();
    const expectedBytes = group.reduce((sum, { text }) => sum + text.length + chainBytes, 0);
    const lines = new ChainedLines(this.#head, expectedBytes);
    for (const { text, textAfter } of group) lines.add(textAfter?.(lines.head) ?? text);
    const { head, bytes } = lines;
    await this.#watched(() => this.#writer.append(bytes));
    this.#head = head;
    if (group.at(-1)?.textAfter !== undefined) this.#signedSeq = head.seq;
    this.#setDisk("whole");
    this.#waiting.written(group.length);
    // A sink may retain the bytes for long, so they must not share a buffer with other data.
    for (const sink of this.#deps.sinks) sink.offer(ownBytes(bytes), group.length);
    const isTidy = this.#missed === 0 && !this.#writer.isFull;
    if (!isTidy) await this.#watched(() => this.#tidyUp());
  }

  /** Marks the disk as failed if `work` takes over `stuckMs`, which releases waiting callers. */
  async #watched<Done>(work: () => Promise<Done>): Promise<Done> {
    const stopWatching = this.#deps.later(stuckMs, () => {
      this.#setDisk("broken", new Error("A write to the audit disk timed out after 4 seconds"));
    });
    try {
      return await work();
    } finally {
      stopWatching();
    }
  }

  async #tidyUp(): Promise<void> {
    if (this.#missed > 0) {
      this.#waiting.add(this.#own("MissAuditRecords", { missed: this.#missed }));
      this.#missed = 0;
    }
    if (await this.#writer.roll()) this.#onNewFile?.();
  }

  #own(name: ServiceEventName, fields: AuditFields): WaitingEvent {
    return { text: eventText(serviceEvent(this.#deps, name, fields)) };
  }

  /** A failure settles every waiting caller with `not_written`. */
  #setDisk(disk: DiskState, error?: unknown): void {
    if (disk === "broken") this.#waiting.giveUpWaiting();
    if (disk === this.#disk) return;
    this.#disk = disk;
    this.#deps.onDisk(disk, error);
  }
}

// The queue of events that are not yet durable, in arrival order, with their waiting callers.

interface WaitingEvent {
  readonly text: string;
  /** Replaces `text` for a record whose content depends on the preceding record. */
  readonly textAfter?: ((before: ChainHead) => string) | undefined;
  /** Called at least once; only the first call counts. Absent if no caller waits. */
  readonly settle?: ((fate: Fate) => void) | undefined;
}

type Fate = "written" | "not_written";

/** The capacity of the queue, in characters. */
const maxBytes = 16 * 1024 * 1024;

class WaitingEvents {
  #events: WaitingEvent[] = [];
  #length = 0;

  get isEmpty(): boolean {
    return this.#events.length === 0;
  }

  get isFull(): boolean {
    return this.#length >= maxBytes;
  }

  add(event: WaitingEvent): void {
    this.#events.push(event);
    this.#length += event.text.length;
  }

  /** A snapshot of the queue. The events stay queued until `written` is called. */
  all(): readonly WaitingEvent[] {
    return [...this.#events];
  }

  /** Removes the first `count` events, which are now durable, and notifies their callers. */
  written(count: number): void {
    for (const { text, settle } of this.#events.splice(0, count)) {
      this.#length -= text.length;
      settle?.("written");
    }
  }

  /** Settles all waiting callers with `not_written`. Their events stay queued. */
  giveUpWaiting(): void {
    const events = this.#events;
    this.#events = events.map(({ text, textAfter }) => ({ text, textAfter }));
    for (const { settle } of events) settle?.("not_written");
  }
}
