// Last-access dates (AWS: LastAccessedDate, to the day). Each node buffers them and reports them to
// the leader in batches, so that a read writes nothing to the log.
import type { Clock } from "../../../base/clock.ts";
import { isVersionRead, readOn, type SecretRead } from "../../secrets/commands/note-accesses.ts";
import { dayMs } from "../../secrets/limits.ts";
import type { SecretRecord, VersionId, VersionRecord } from "../../secrets/secret.ts";
import { memoryPlan, type MemoryPlan } from "../../../base/memory-plan.ts";

/** The buffer's limit. The oldest notes are dropped, because a read must never wait. */
export interface NoteLimits {
  readonly versions: number;
  readonly bytes: number;
}

export function noteLimits({ accessNoteBytes }: MemoryPlan = memoryPlan()): NoteLimits {
  return { versions: 500_000, bytes: accessNoteBytes };
}

/** More new notes than this between two reports are a rush, such as after an outage. */
const rushNotes = 1_000;
/** About a minute's worth. */
const maxPostponedReports = 12;

/** One day's notes, to report to the leader. */
export interface NotedReads {
  /** In whole days since the Unix epoch. */
  readonly day: number;
  readonly reads: readonly SecretRead[];
}

interface NotedSecret {
  readonly name: string;
  readonly arn: SecretRecord["arn"];
  readonly reads: Map<VersionId, NotedRead>;
}

interface NotedRead {
  readonly day: number;
  /** Of the version, as in `SecretRead`. */
  readonly createdAt: number;
}

/** The approximate size of a note without its strings. */
const secretBytes = 300;
const versionBytes = 200;

export class AccessNotes {
  readonly #clock: Pick<Clock, "now">;
  readonly #limits: NoteLimits;
  /** By ARN, oldest first. */
  readonly #noted = new Map<string, NotedSecret>();
  #versions = 0;
  #bytes = 0;
  #newVersions = 0;
  #postponed = 0;

  constructor(clock: Pick<Clock, "now">, limits: NoteLimits = noteLimits()) {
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
    const version = secret.versions.get(versionId);
    if (isKnown(version?.accessedDay, today)) return;
    const createdAt = version?.createdAt ?? 0;
    const noted = this.#noted.get(arn) ?? { name, arn, reads: new Map<VersionId, NotedRead>() };
    const before = noted.reads.get(versionId);
    if (before?.createdAt === createdAt && isKnown(before.day, today)) return;
    if (noted.reads.size === 0) this.#bytes += bytesOfSecret(noted);
    if (before === undefined) {
      this.#versions += 1;
      this.#newVersions += 1;
      this.#bytes += bytesOfVersion(versionId);
    }
    noted.reads.set(versionId, { day: today, createdAt });
    this.#noted.set(arn, noted);
    this.#dropOldest();
  }

  /** The secret with the buffered dates applied. */
  shown(secret: SecretRecord): SecretRecord {
    const noted = this.#noted.get(secret.arn);
    if (noted === undefined) return secret;
    const versions = new Map<VersionId, VersionRecord>(secret.versions);
    let lastDay = 0;
    for (const [versionId, { day, createdAt }] of noted.reads) {
      const version = versions.get(versionId);
      if (isVersionRead(version, createdAt)) versions.set(versionId, readOn(version, day));
      lastDay = Math.max(lastDay, day);
    }
    return { ...readOn(secret, lastDay), versions };
  }

  /**
   * Whether to skip this report. Recording a date costs more than the read did, so during a rush
   * the dates wait, for a bounded time and while the buffer has room.
   */
  postpone(): boolean {
    const { versions, bytes } = this.#limits;
    const hasRoom = this.#versions < versions * 0.75 && this.#bytes < bytes * 0.75;
    const waits = this.#newVersions > rushNotes && hasRoom && this.#postponed < maxPostponedReports;
    this.#newVersions = 0;
    this.#postponed = waits ? this.#postponed + 1 : 0;
    return waits;
  }

  /** The oldest notes, all of one day. They stay buffered until `settle`. */
  batch(limit: number): NotedReads | undefined {
    let day: number | undefined;
    let room = limit;
    const reads: SecretRead[] = [];
    for (const { name, arn, reads: all } of this.#noted.values()) {
      day ??= all.values().next().value?.day;
      const taken = [...all].filter(([, read]) => read.day === day).slice(0, room);
      const versionIds = taken.map(([versionId]) => versionId);
      const createdAt = taken.map(([, read]) => read.createdAt);
      if (taken.length > 0) reads.push({ name, arn, versionIds, createdAt });
      room -= taken.length;
      if (room <= 0) break;
    }
    return day === undefined ? undefined : { day, reads };
  }

  /** Drops notes that this node's state now reflects. Reads of a later day stay. */
  settle({ day, reads }: NotedReads): void {
    for (const { arn, versionIds, createdAt } of reads) {
      const noted = this.#noted.get(arn);
      if (noted === undefined) continue;
      for (const [at, versionId] of versionIds.entries()) {
        const read = noted.reads.get(versionId);
        if (read?.day === day && read.createdAt === createdAt?.[at]) this.#forget(noted, versionId);
      }
    }
  }

  #dropOldest(): void {
    while (this.#versions > this.#limits.versions || this.#bytes > this.#limits.bytes) {
      const [oldest] = this.#noted.values();
      const [versionId] = oldest?.reads.keys() ?? [];
      if (oldest === undefined || versionId === undefined) return;
      this.#forget(oldest, versionId);
    }
  }

  #forget(noted: NotedSecret, versionId: VersionId): void {
    noted.reads.delete(versionId);
    this.#versions -= 1;
    this.#bytes -= bytesOfVersion(versionId);
    if (noted.reads.size > 0) return;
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
