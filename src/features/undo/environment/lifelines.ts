// The secrets that have had each name, with their histories, and what each was at a given time.
//
// A secret's record and its history are captured together, once for a call. A concurrent write
// therefore cannot change the past that the call sees.
import type { SecretArn } from "../../../base/arn.ts";
import { epochMs } from "../../../base/ids.ts";
import { definedFolder, definitionTag } from "../../../contract/environment-definition.ts";
import { decodePurged, purgedTable } from "../../../core/machine/history.ts";
import { historyOf } from "../../../core/machine/history-records.ts";
import { isEmptied } from "../../../core/secrets/commands/delete-secret.ts";
import type { History, HistoryEntry, PurgedSecret } from "../../../core/secrets/history-entry.ts";
import { markMerged, stateAt, type PastState } from "../../../core/secrets/past-state.ts";
import { currentLabel, type SecretRecord } from "../../../core/secrets/secret.ts";
import { recordsOf } from "../../../core/services/all-records.ts";
import { findRetiredSince } from "../../../core/services/authorization/retired-folders.ts";
import type { OperationCall } from "../../../core/services/operation-call.ts";
import { hasSurvived, maySeePurged, withUnrecordedVersions } from "../secret-history.ts";

/** Stands for a version that is no longer stored. It is never decrypted. */
const lostVersion = { createdAt: epochMs(0), keyRef: "", fingerprint: new Uint8Array() };

/** One secret from its creation until now, or until it was deleted permanently. */
export class Lifeline {
  /** This is the present record, or a stand-in for a purged secret. */
  readonly record: SecretRecord;
  readonly purged: PurgedSecret | undefined;
  readonly history: History;
  /** These are oldest first, and include the versions that are older than the history. */
  readonly entries: readonly HistoryEntry[];
  readonly #now: number;
  readonly #past = new Map<number, SecretRecord | undefined>();

  constructor(record: SecretRecord, history: History, now: number, purged?: PurgedSecret) {
    this.record = record;
    this.purged = purged;
    this.history = history;
    this.entries = purged ? history.entries : withUnrecordedVersions(record, history.entries);
    this.#now = now;
  }

  stateAt(at: number): PastState {
    return stateAt(this.record, this.history, { at, now: this.#now });
  }

  /** Returns the same object for all times between two changes. Its tags are those of today. */
  recordAt(at: number): SecretRecord | undefined {
    const last = this.entries.findLastIndex((entry) => entry.at <= at);
    const key = last === -1 && at < this.record.createdAt ? -2 : last;
    if (!this.#past.has(key)) this.#past.set(key, this.#rewind(at));
    return this.#past.get(key);
  }

  isStored(versionId: string): boolean {
    return this.purged === undefined && this.record.versions.has(versionId);
  }

  /** Whether the tag may have had another value at that time. */
  hasTagChanged(key: string, at: number): boolean {
    const changes = ({ tagKeys, at: then }: HistoryEntry) => then > at && tagKeys?.includes(key);
    return at < this.history.since || this.entries.some(changes);
  }

  #rewind(at: number): SecretRecord | undefined {
    const { record } = this;
    const { existed, labels = record.labels } = this.stateAt(at);
    if (!existed) return undefined;
    const lost = [...labels.values()].filter((id) => !record.versions.has(id));
    const versions =
      lost.length === 0
        ? record.versions
        : new Map([...record.versions, ...lost.map((id) => [id, lostVersion] as const)]);
    const past = { ...record, deletion: undefined, labels, versions };
    // Only the last acceptance is stored. An earlier version is taken to have been accepted too.
    const versionId = labels.get(currentLabel);
    const isEarlier = versionId !== undefined && versionId !== record.labels.get(currentLabel);
    return record.definition && isEarlier
      ? { ...past, definition: { ...record.definition, versionId } }
      : past;
  }
}

export class Lifelines {
  readonly #call: OperationCall;
  readonly #now: number;
  readonly #present = new Map<string, readonly Lifeline[]>();
  readonly #purged = new Map<string, readonly Lifeline[]>();
  readonly #searched: string[] = [];

  constructor(call: OperationCall) {
    this.#call = call;
    this.#now = call.deps.clock.now();
  }

  get purgedNames(): readonly string[] {
    return [...this.#purged.keys()];
  }

  /** These are the secrets that exist, among the names that were looked up. */
  get captured(): readonly Lifeline[] {
    return [...this.#present.values()].flat();
  }

  /** Oldest first. A purged secret is known only once `findPurged` has searched for it. */
  of(name: string): readonly Lifeline[] {
    const present = this.#present.get(name) ?? this.#capture(name);
    const purged = this.#purged.get(name);
    return purged === undefined ? present : [...purged, ...present];
  }

  /** Returns the lifeline that a past record belongs to. */
  behind({ name, arn, createdAt }: SecretRecord): Lifeline | undefined {
    return this.of(name).findLast(
      ({ record }) => record.arn === arn && record.createdAt === createdAt,
    );
  }

  /** Searches the folders and names that are new to it, and returns whether it found any. */
  async findPurged(sources: Iterable<string>): Promise<boolean> {
    const { view } = this.#call.deps.group;
    let hasFound = false;
    for (const source of sources) {
      // The ID of a purged secret is its name, a space, and more.
      const prefix = source.endsWith("/") ? source : `${source} `;
      if (this.#isSearched(prefix)) continue;
      for await (const record of recordsOf(view, purgedTable, prefix)) {
        const purged = decodePurged(record);
        if (this.#isSearched(record.id) || hasSurvived(view, purged)) continue;
        if (this.#isOfEarlierOwner(purged)) continue;
        const earlier = this.#purged.get(purged.name) ?? [];
        this.#purged.set(purged.name, [...earlier, describePurged(purged, this.#now)]);
        hasFound = true;
      }
      this.#searched.push(prefix);
    }
    return hasFound;
  }

  /** The past of a later application begins after the retirement, and so has no gap. */
  #isOfEarlierOwner(purged: PurgedSecret): boolean {
    const { records } = this.#call.deps.access.known;
    const isRetired = findRetiredSince(records, purged.name, purged.createdAt) !== undefined;
    return isRetired && !maySeePurged(this.#call, purged);
  }

  #isSearched(id: string): boolean {
    return this.#searched.some((prefix) => id.startsWith(prefix));
  }

  #capture(name: string): readonly Lifeline[] {
    const { view } = this.#call.deps.group;
    const secret = view.secret(name);
    const captured: Lifeline[] = [];
    if (secret !== undefined && !isEmptied(secret)) {
      const { since, entries } = historyOf(view, secret);
      const history = { since, entries: entries.map((entry) => markMerged(secret, entry)) };
      captured.push(new Lifeline(secret, history, this.#now));
    }
    this.#present.set(name, captured);
    return captured;
  }
}

/** Of a purged secret, only the times of its creation and of its last deletion are known. */
function describePurged(purged: PurgedSecret, now: number): Lifeline {
  const { name, arn, createdAt, deletedAt, by } = purged;
  const versionId = "purged";
  const isDefinition = definedFolder(name) !== undefined;
  const record: SecretRecord = {
    name,
    arn: arn as SecretArn,
    order: -1,
    createdAt: epochMs(createdAt),
    changedAt: epochMs(deletedAt),
    description: undefined,
    type: undefined,
    kmsKeyId: undefined,
    tags: isDefinition ? [{ key: definitionTag, value: "" }] : undefined,
    deletion: { requestedAt: epochMs(deletedAt), scheduledFor: epochMs(deletedAt) },
    versions: new Map([[versionId, lostVersion]]),
    labels: new Map([[currentLabel, versionId]]),
    ...(isDefinition && { definition: { versionId, sources: [] } }),
  };
  const entries = [
    { at: createdAt, by: "", changes: ["created"] },
    { at: deletedAt, by, changes: ["deleted"] },
  ];
  return new Lifeline(record, { since: 0, entries }, now, purged);
}
