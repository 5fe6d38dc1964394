// Last-access dates (AWS: LastAccessedDate, to the day). Each node buffers its reads and reports
// them to the leader in batches, so that a read writes nothing to the log.
import type { Clock } from "../base/clock.ts";
import type { RaftGroup, WaitOptions } from "../consensus/raft-group.ts";
import { RefusedError } from "../contract/errors/errors.ts";
import { readOn, type SecretRead } from "../secrets/commands/note-accesses.ts";
import { dayMs } from "../secrets/limits.ts";
import type { SecretRecord, VersionId, VersionRecord } from "../secrets/secret.ts";

/** The buffer's limit. The oldest notes are dropped, because a read must never wait. */
export interface NoteLimits {
  readonly versions: number;
  readonly bytes: number;
}

const defaultNoteLimits: NoteLimits = { versions: 50_000, bytes: 16 * 1024 * 1024 };

/** One day's notes, to report to the leader. */
export interface NotedReads {
  /** In whole days since the Unix epoch. */
  readonly day: number;
  readonly reads: readonly SecretRead[];
}

interface NotedSecret {
  readonly name: string;
  readonly arn: SecretRecord["arn"];
  readonly days: Map<VersionId, number>;
}

/** The approximate size of a note without its strings. */
const secretBytes = 300;
const versionBytes = 150;

export class AccessNotes {
  readonly #clock: Pick<Clock, "now">;
  readonly #limits: NoteLimits;
  /** By ARN, oldest first. */
  readonly #noted = new Map<string, NotedSecret>();
  #versions = 0;
  #bytes = 0;

  constructor(clock: Pick<Clock, "now">, limits: NoteLimits = defaultNoteLimits) {
    this.#clock = clock;
    this.#limits = limits;
  }

  /** How many versions are noted. */
  get size(): number {
    return this.#versions;
  }

  /** A version was read. Cheap, and nothing at all for the second time in a day. */
  note(secret: SecretRecord, versionId: VersionId): void {
    const today = Math.floor(this.#clock.now() / dayMs);
    const { name, arn } = secret;
    if (isKnown(secret.versions.get(versionId)?.accessedDay, today)) return;
    const noted = this.#noted.get(arn) ?? { name, arn, days: new Map<VersionId, number>() };
    const before = noted.days.get(versionId);
    if (isKnown(before, today)) return;
    if (noted.days.size === 0) this.#bytes += bytesOfSecret(noted);
    if (before === undefined) {
      this.#versions += 1;
      this.#bytes += bytesOfVersion(versionId);
    }
    noted.days.set(versionId, today);
    this.#noted.set(arn, noted);
    this.#dropOldest();
  }

  /** The secret with the buffered dates applied. */
  shown(secret: SecretRecord): SecretRecord {
    const noted = this.#noted.get(secret.arn);
    if (noted === undefined) return secret;
    const versions = new Map<VersionId, VersionRecord>(secret.versions);
    for (const [versionId, day] of noted.days) {
      const version = versions.get(versionId);
      if (version !== undefined) versions.set(versionId, readOn(version, day));
    }
    return { ...readOn(secret, Math.max(...noted.days.values())), versions };
  }

  /** The oldest notes, all of one day. They stay buffered until `settle`. */
  batch(most: number): NotedReads | undefined {
    let day: number | undefined;
    let room = most;
    const reads: SecretRead[] = [];
    for (const { name, arn, days } of this.#noted.values()) {
      day ??= days.values().next().value;
      const versionIds = [...days].filter(([, each]) => each === day).map(([id]) => id);
      if (versionIds.length > 0) reads.push({ name, arn, versionIds: versionIds.slice(0, room) });
      room -= versionIds.length;
      if (room <= 0) break;
    }
    return day === undefined ? undefined : { day, reads };
  }

  /** Drops notes that this node's state now reflects. Reads of a later day stay. */
  settle({ day, reads }: NotedReads): void {
    for (const { arn, versionIds } of reads) {
      const noted = this.#noted.get(arn);
      if (noted === undefined) continue;
      for (const versionId of versionIds) {
        if (noted.days.get(versionId) === day) this.#forget(noted, versionId);
      }
    }
  }

  #dropOldest(): void {
    while (this.#versions > this.#limits.versions || this.#bytes > this.#limits.bytes) {
      const [oldest] = this.#noted.values();
      const [versionId] = oldest?.days.keys() ?? [];
      if (oldest === undefined || versionId === undefined) return;
      this.#forget(oldest, versionId);
    }
  }

  #forget(noted: NotedSecret, versionId: VersionId): void {
    noted.days.delete(versionId);
    this.#versions -= 1;
    this.#bytes -= bytesOfVersion(versionId);
    if (noted.days.size > 0) return;
    this.#noted.delete(noted.arn);
    this.#bytes -= bytesOfSecret(noted);
  }
}

function isKnown(day: number | undefined, today: number): boolean {
  return day !== undefined && day >= today;
}

function bytesOfSecret({ name, arn }: NotedSecret): number {
  return secretBytes + 2 * (name.length + arn.length);
}

function bytesOfVersion(versionId: VersionId): number {
  return versionBytes + 2 * versionId.length;
}

// Periodically reports reads, or uses of credentials, to the leader. No request waits for it, and a
// failed report is repeated later.

export interface AccessReportDeps<Batch> {
  readonly notes: {
    /** The oldest notes, up to a limit. They stay buffered until `settle`. */
    batch(most: number): Batch | undefined;
    settle(told: Batch): void;
  };
  /** Sends a batch to the leader. Throws `RefusedError`. */
  readonly tell: (batch: Batch, options: WaitOptions) => Promise<unknown>;
  readonly group: Pick<RaftGroup, "readBarrier">;
  readonly clock: Pick<Clock, "monotonicMs">;
  /** A whole number in `[0, below)`. */
  readonly below: (below: number) => number;
  /** Calls back after so many milliseconds; returns how to stop it. */
  readonly later: (ms: number, callback: () => void) => () => void;
  /** Called for unexpected errors. */
  readonly onFatal: (error: unknown) => void;
}

/** Between two reports, plus up to as much jitter, so that nodes do not report together. */
const restMs = { least: 3_000, spread: 4_000 } as const;
/** An entry is applied in one step on every node, and a full one takes up to 100 ms. */
const notesAtOnce = 100;
/** For one batch. */
const timeoutMs = 2_000;
/** For the final flush, which shutdown waits for. */
const lastPatienceMs = 1_000;

export class AccessReport<Batch> {
  readonly #parts: AccessReportDeps<Batch>;
  #isClosed = false;
  #stopWaiting: () => void = () => undefined;
  #underWay: Promise<void> = Promise.resolve();

  constructor(parts: AccessReportDeps<Batch>) {
    this.#parts = parts;
    this.#wait();
  }

  /** Reports the remaining notes, if there is a leader. Later notes are lost. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#stopWaiting();
    await this.#underWay;
    const deadlineMs = this.#parts.clock.monotonicMs() + lastPatienceMs;
    await this.#tellAll(() => ({ deadlineMs }));
  }

  #wait(): void {
    const { later, below, clock } = this.#parts;
    this.#stopWaiting = later(restMs.least + below(restMs.spread), () => {
      const soon = (): WaitOptions | undefined =>
        this.#isClosed ? undefined : { deadlineMs: clock.monotonicMs() + timeoutMs };
      this.#underWay = this.#tellAll(soon).then(() => {
        if (!this.#isClosed) this.#wait();
      });
    });
  }

  /** `options` for the next batch; undefined to stop. */
  async #tellAll(options: () => WaitOptions | undefined): Promise<void> {
    const { notes, tell, group, onFatal } = this.#parts;
    try {
      for (;;) {
        const batch = notes.batch(notesAtOnce);
        const wait = options();
        if (batch === undefined || wait === undefined) return;
        await tell(batch, wait);
        // Behind a barrier this node's state has the dates too, so the notes can go.
        await group.readBarrier(wait);
        notes.settle(batch);
      }
    } catch (error) {
      // Such as no leader: the notes stay buffered.
      if (!(error instanceof RefusedError)) onFatal(error);
    }
  }
}
