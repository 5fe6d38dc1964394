// A node's audit trail: takes events, chains them, and writes them in groups. Whatever is waiting
// when a sync ends goes out with the next one, so that many requests share its cost.
//
// Invariant: the files hold every event in the order in which it was taken. When the disk fails,
// what waits stays in memory, up to a bound, and is written once the disk takes it again; what is
// beyond the bound is counted, and the count is recorded.
import { assert } from "../base/assert.ts";
import { ownBytes } from "../base/bytes.ts";
import type { Clock } from "../base/clock.ts";
import { refuseCall } from "../contract/errors/errors.ts";
import {
  type AuditEvent,
  type AuditFields,
  serviceEvent,
  type ServiceEventName,
  type ServiceEventParts,
} from "./audit-event.ts";
import type { AuditSink } from "./audit-sinks.ts";
import { ChainedLines, eventText, type ChainHead } from "./chain.ts";
import { type RecalledHead, signatureOn, type TrailSigner } from "./trail-signature.ts";
import { surplusFiles, takeUpTrail, type TrailEnd } from "./trail-files.ts";
import { TrailWriter, type TrailFolder } from "./trail-writer.ts";

export interface AuditTrailParts extends ServiceEventParts {
  readonly clock: Pick<Clock, "now" | "monotonicMs">;
  readonly folder: TrailFolder;
  /** A file that has come so far is followed by another. */
  readonly fileBytes: number;
  /** Beyond so much in all, the oldest files are removed. */
  readonly keptBytes: number;
  /** Told of every record once it is on the disk. */
  readonly sinks: readonly AuditSink[];
  /** Calls back after so many milliseconds; returns how to stop it. */
  readonly later: (ms: number, callback: () => void) => () => void;
  /** Told when the disk takes no records any more, and when it does again. */
  readonly onDisk: (state: DiskState, error?: unknown) => void;
  /** Notified when another process changed the open file. The trail continues in a new one. */
  readonly onFileChanged?: (error: Error) => void;
}

type DiskState = "whole" | "broken";

export interface TrailHealth {
  readonly isWritable: boolean;
  /** Records that were not written, since the start. */
  readonly missed: number;
  /** Records that did not reach another sink; the files have them. */
  readonly dropped: number;
}

/** What nobody waits for goes to the disk after so long at the latest. */
const lazyMs = 50;
/** A disk that takes longer for one group is as good as broken. */
const stuckMs = 4_000;
const retryMs = 1_000;
const usualLineBytes = 1_400;

export class AuditTrail {
  readonly #parts: AuditTrailParts;
  readonly #writer: TrailWriter;
  readonly #waiting = new WaitingEvents();
  /** Where the files ended when the node started. */
  readonly #foundSeq: number;
  #head: ChainHead;
  /** The number of the last record, if that is a signature: there is nothing new to sign. */
  #signedSeq = 0;
  /** Since the last record that says how many. */
  #missed = 0;
  #missedInAll = 0;
  #disk: DiskState = "whole";
  #underWay: Promise<void> | undefined;
  #stopTimer: (() => void) | undefined;
  /** Files that are to go, once the record that says so is on the disk. */
  #surplus: readonly string[] = [];
  #isClosed = false;

  private constructor(parts: AuditTrailParts, end: TrailEnd) {
    this.#parts = parts;
    this.#foundSeq = end.head.seq;
    this.#head = end.head;
    this.#writer = new TrailWriter(
      {
        ...parts,
        onChanged: (change, writtenBytes) => {
          this.#waiting.add(this.#own("LoseAuditFile", { file: change.file, writtenBytes }));
          parts.onFileChanged?.(change);
        },
      },
      end,
    );
  }

  /** Goes on where the files end. Rejects when they cannot be read, or not be written to. */
  static async open(parts: AuditTrailParts): Promise<AuditTrail> {
    const { folder, nodeId, uuid } = parts;
    const end = await takeUpTrail(folder, nodeId, () => `${nodeId}/${uuid()}`);
    const trail = new AuditTrail(parts, end);
    await trail.#writer.open();
    const { torn } = end;
    if (torn.length > 0) {
      trail.record(serviceEvent(parts, "ContinueAuditTrail", { torn }));
    }
    return trail;
  }

  /** The last record that is on the disk. */
  get head(): ChainHead {
    return this.#head;
  }

  /** Whether the disk takes records. While it does not, nobody is given a secret. */
  get isWritable(): boolean {
    return !this.#isClosed && this.#disk === "whole" && !this.#waiting.isFull;
  }

  /** How it fares, for whoever watches the node. */
  get health(): TrailHealth {
    const { sinks } = this.#parts;
    return {
      isWritable: this.isWritable,
      missed: this.#missedInAll,
      dropped: sinks.reduce((sum, { dropped }) => sum + dropped, 0),
    };
  }

  /** Takes an event that nobody waits for. */
  record(event: AuditEvent): void {
    if (this.#isClosed || this.#waiting.isFull) {
      this.miss();
      return;
    }
    this.#waiting.add({ text: eventText(event) });
    this.#wait(lazyMs);
  }

  /**
   * Resolves when the events are on the disk, where they go in one group. Refuses
   * `audit_unavailable` when they may not be.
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
   * Writes down what the region had committed of this trail before the node started. Refuses
   * `audit_unavailable`.
   */
  async recall({ chainId, seq, hash }: ChainHead): Promise<void> {
    if (!this.isWritable) throw refuseCall("audit_unavailable", {});
    const told = { chainId, seq, hash, foundSeq: this.#foundSeq } satisfies RecalledHead;
    await this.recordFirst(serviceEvent(this.#parts, "RecallAuditHead", told));
  }

  /**
   * Signs all that is on the disk, in a record of its own; nothing when that is the last one. A
   * disk that does not take it now takes it later.
   */
  async sign(signer: TrailSigner, appliedIndex: number): Promise<void> {
    if (this.#signedSeq === this.#head.seq || !this.isWritable) return;
    const { clock } = this.#parts;
    const event = serviceEvent(this.#parts, "SignAuditTrail");
    const textAfter = (before: ChainHead): string => {
      const told = { appliedIndex, monotonicMs: Math.round(clock.monotonicMs()) };
      const additionalEventData = { ...signatureOn(before, signer, told) };
      return eventText({ ...event, additionalEventData });
    };
    await new Promise<Fate>((settle) => {
      this.#waiting.add({ text: "", textAfter, settle });
      this.#begin();
    });
  }

  /** Counts a request that was turned away because it could not be recorded. */
  miss(): void {
    this.#missed += 1;
    this.#missedInAll += 1;
  }

  /** Writes what waits, if the disk takes it. What comes after is not recorded. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#unlessStuck(async () => {
      await this.#underWay;
      await this.#writeAll();
      await this.#writer.close();
    });
    this.#stopTimer?.();
    await Promise.all(this.#parts.sinks.map((sink) => sink.close()));
  }

  /** A node that is to stop does not wait for a disk that has. */
  async #unlessStuck(work: () => Promise<void>): Promise<void> {
    let stop: () => void = () => undefined;
    const stuck = new Promise<void>((resolve) => {
      stop = this.#parts.later(stuckMs, resolve);
    });
    await Promise.race([work(), stuck]);
    stop();
  }

  #wait(ms: number): void {
    if (this.#underWay !== undefined) return;
    this.#stopTimer ??= this.#parts.later(ms, () => {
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
    // Requests that were let go together share one sync. The disk works while others are read.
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
    const lines = new ChainedLines(this.#head, usualLineBytes * group.length);
    for (const { text, textAfter } of group) lines.add(textAfter?.(lines.head) ?? text);
    const { head, bytes } = lines;
    await this.#watched(() => this.#writer.append(bytes));
    this.#head = head;
    if (group.at(-1)?.textAfter !== undefined) this.#signedSeq = head.seq;
    this.#setDisk("whole");
    this.#waiting.written(group.length);
    // A sink may keep them for long, and must keep nothing that lies beside them.
    for (const sink of this.#parts.sinks) sink.offer(ownBytes(bytes), group.length);
    const isTidy = this.#surplus.length === 0 && this.#missed === 0 && !this.#writer.isFull;
    if (!isTidy) await this.#watched(() => this.#tidyUp());
  }

  /** Nobody waits for long for a disk that hangs, whatever it was asked for. */
  async #watched<Done>(work: () => Promise<Done>): Promise<Done> {
    const stopWatching = this.#parts.later(stuckMs, () => {
      this.#setDisk("broken", new Error("A write to the audit disk timed out after 4 seconds"));
    });
    try {
      return await work();
    } finally {
      stopWatching();
    }
  }

  async #tidyUp(): Promise<void> {
    const { folder, nodeId, keptBytes } = this.#parts;
    for (const name of this.#surplus) await folder.remove(name);
    this.#surplus = [];
    if (this.#missed > 0) {
      this.#waiting.add(this.#own("MissAuditRecords", { missed: this.#missed }));
      this.#missed = 0;
    }
    if (!(await this.#writer.roll())) return;
    const surplus = await surplusFiles(folder, nodeId, keptBytes);
    if (surplus === undefined) return;
    this.#waiting.add(this.#own("RemoveAuditFiles", { ...surplus }));
    this.#surplus = surplus.files;
  }

  #own(name: ServiceEventName, told: AuditFields): WaitingEvent {
    return { text: eventText(serviceEvent(this.#parts, name, told)) };
  }

  /** Whoever waits for a disk that has just failed is told so. */
  #setDisk(disk: DiskState, error?: unknown): void {
    if (disk === "broken") this.#waiting.giveUpWaiting();
    if (disk === this.#disk) return;
    this.#disk = disk;
    this.#parts.onDisk(disk, error);
  }
}

// The events that are not on the disk yet, in the order in which they came, and who waits for them.

interface WaitingEvent {
  readonly text: string;
  /** In the place of `text`, for a record that tells of the one before it. */
  readonly textAfter?: ((before: ChainHead) => string) | undefined;
  /** Told at least once, and the first time counts; absent when nobody waits. */
  readonly settle?: ((fate: Fate) => void) | undefined;
}

type Fate = "written" | "not_written";

/** In characters. */
const limit = 16 * 1024 * 1024;

class WaitingEvents {
  #events: WaitingEvent[] = [];
  #length = 0;

  get isEmpty(): boolean {
    return this.#events.length === 0;
  }

  get isFull(): boolean {
    return this.#length >= limit;
  }

  add(event: WaitingEvent): void {
    this.#events.push(event);
    this.#length += event.text.length;
  }

  /** All there are. They stay until they are told to be written. */
  all(): readonly WaitingEvent[] {
    return [...this.#events];
  }

  /** The first `count` of them are on the disk. */
  written(count: number): void {
    for (const { text, settle } of this.#events.splice(0, count)) {
      this.#length -= text.length;
      settle?.("written");
    }
  }

  /** The disk does not take them now. They stay, but nobody waits for them any more. */
  giveUpWaiting(): void {
    const events = this.#events;
    this.#events = events.map(({ text, textAfter }) => ({ text, textAfter }));
    for (const { settle } of events) settle?.("not_written");
  }
}
