// The history of each secret: who changed what, and when. It holds no values, descriptions or tag
// values. Apply records it for commands that name their author, which they do from feature level
// 13. From level 14, a replica stores the entries of its primary region instead of its own.
//
// history-records.ts has the stored form.
// All of this is part of apply: changing a format or a limit needs a new feature level.
import { textOf, utf8 } from "../../base/bytes.ts";
import type { EpochMs } from "../../base/ids.ts";
import { markIn, plainTag } from "../../contract/sensitive.ts";
import { isEmptied } from "../secrets/commands/delete-secret.ts";
import {
  type HistoryEntry,
  type HistoryUpdate,
  type LabelChange,
  type PurgedSecret,
  type PurgedRecord,
  purgedName,
} from "../secrets/history-entry.ts";
import { compareMarks, isReplica } from "../secrets/placement.ts";
import type { SecretRecord, Tag } from "../secrets/secret.ts";
import { addedVersions } from "../secrets/versions.ts";
import type { Command, Envelope } from "./command.ts";
import { supports } from "./feature-level.ts";
import {
  appendedRows,
  canOpen,
  closingRows,
  emptyHead,
  firstEntryIn,
  headOf,
  historyOf,
  isDerivable,
  removalRows,
} from "./history-records.ts";
import { enqueue, type QueuedRecord, nextPosition } from "./journal.ts";
import type { FoundRecord } from "./record-place.ts";
import type { RowChange, StateView } from "./state-view.ts";
import { personOf, type Principal } from "../access/principal.ts";
import { receiptTable } from "./change-secrets.ts";
import { unlessEmpty } from "../../base/unless-empty.ts";

export const purgedTable = "journal-purged";

const onManySecrets: ReadonlySet<Command["kind"]> = new Set([
  "change_secrets",
  "place_secrets",
  "purge_secrets",
]);

/** History entries use state time unless it is more than this far ahead of the clock. */
const toleratedLeadMs = 1_000;

export interface Authors {
  /** The caller, recorded in the history of the secrets that the command changes. */
  readonly principal?: Principal | undefined;
  /** The person whose change the caller has approved, as `personOf` gives them. */
  readonly proposer?: string | undefined;
  /** The caller has skipped a required review. */
  readonly isEmergency?: boolean | undefined;
}

/**
 * The history fields that a proposer adds to an envelope. State time never decreases, so it stays
 * ahead after a fast clock is corrected; the history then takes its timestamps from the clock.
 */
export function historyStamp(
  command: Command,
  authors: Authors,
  times: Readonly<Record<"state" | "clock", EpochMs>>,
): Pick<Envelope, "author" | "clockAt"> {
  const author = authorOf(command, authors);
  if (author === undefined) return {};
  const isAhead = times.state - times.clock > toleratedLeadMs;
  return isAhead ? { author, clockAt: times.clock } : { author };
}

const emergencyMark = " in-emergency";

export function wasEmergency(by: string): boolean {
  return by.replace(/^[^ ]+/, "").startsWith(emergencyMark);
}

function authorOf(
  command: Command,
  { principal, proposer, isEmergency }: Authors,
): string | undefined {
  const changesSecrets = "arn" in command || onManySecrets.has(command.kind);
  if (!changesSecrets) return undefined;
  if (principal === undefined) return "";
  const by = proposer && ` proposed-by=${proposer.replace(/[ %]/g, encodeURIComponent)}`;
  const start = principal.arn + (isEmergency ? emergencyMark : (by ?? ""));
  const isDirect = (principal.session ?? principal.person) === undefined;
  return isDirect ? start : `${start} ${personOf(principal)}`;
}

/**
 * An author is an ARN (no spaces), then a space and the person if that is not the caller. In an
 * approved change, `proposed-by=PERSON` precedes the person, who begins with an issuer or a kind of
 * principal and so cannot imitate it. A change that skipped a review has `in-emergency` there.
 */
export function parseAuthor(
  by: string,
): Readonly<Record<"principal" | "person" | "proposer", string | undefined>> {
  const [, principal, proposer, person] =
    /^([^ ]+)(?: proposed-by=([^ ]+)| in-emergency)?(?: (.*))?$/s.exec(by) ?? [];
  return { principal, person, proposer: proposer?.replace(/%2[05]/g, decodeURIComponent) };
}

type Stamp = Pick<HistoryEntry, "at" | "by" | "latest" | "batch" | "earliest">;

/** The history rows for `changes`, which are not in `view` yet. `at` is state time. */
export function recordHistory(
  view: StateView,
  changes: readonly RowChange[],
  { command, author: by, clockAt }: Envelope,
  at: EpochMs,
): readonly RowChange[] {
  if (by === undefined) return unrecordedRows(view, changes, command);
  const latest = clockAt === undefined ? undefined : at;
  const stamp = { at: clockAt ?? at, by, latest, batch: batchOf(view, command) };
  const transitions = transitionsOf(view, changes);
  const isWrite = command.kind === "put_secret_value" || command.kind === "update_secret";
  return isWrite
    ? writeRows(view, transitions, stamp)
    : changeRows(view, transitions, command, stamp);
}

/** A change without an author must not pass for a write by the author of an open head. */
function unrecordedRows(
  view: StateView,
  changes: readonly RowChange[],
  { kind }: Command,
): readonly RowChange[] {
  // These keep the IDs, dates and order of the versions.
  if (kind === "note_accesses" || kind === "rewrap_data_keys") return [];
  return changes.flatMap((change) =>
    change.row === "secret" ? closingRows(view, change.name) : [],
  );
}

type Transitions = ReturnType<typeof transitionsOf>;

/** For a command that changes at most one existing secret, and may append a version to it. */
function writeRows(view: StateView, [only]: Transitions, stamp: Stamp): readonly RowChange[] {
  if (only?.before === undefined || only.after === undefined) return [];
  const change = { before: only.before, after: only.after, hasNewPolicy: only.hasNewPolicy };
  const entry = entryOf(view, change, stamp);
  return isDerivable(view, change, entry) ? [] : entryRows(view, change, entry);
}

function changeRows(
  view: StateView,
  transitions: Transitions,
  command: Command,
  stamp: Stamp,
): readonly RowChange[] {
  const placed = command.kind === "place_secrets" ? command.secrets : [];
  const updates = new Map(placed.map(({ name, history }) => [name, history]));
  const rows: RowChange[] = [];
  const purged = receivedRecords(view, command.kind === "place_secrets" ? command.purged : []);
  const lastPolicies: QueuedRecord[] = [];
  for (const { name, ended, before, after, hasNewPolicy } of transitions) {
    const update = updates.get(name);
    purged.push(...purgedRecords(view, { ended, update }, stamp));
    if (ended !== undefined) {
      lastPolicies.push(...lastPolicyRecord(view, ended));
      rows.push(...removalRows(view, name));
    }
    if (after === undefined) continue;
    const change = { before, after, hasNewPolicy };
    const dated = updates.has(name) && !update ? placedStamp(view, change, stamp) : stamp;
    rows.push(
      ...(update
        ? updateRows(view, change, update)
        : entryRows(view, change, entryOf(view, change, dated))),
    );
  }
  return rows.concat(
    enqueue(view, purgedTable, purged),
    enqueue(view, lastPolicyTable, lastPolicies),
  );
}

function batchOf(view: StateView, command: Command): number | undefined {
  const isBatch = command.kind === "change_secrets" && command.secrets.length > 1;
  return isBatch && supports(view, "sharedHistory") ? nextPosition(view, receiptTable) : undefined;
}

/** Each changed secret before and after. `ended` is one that was removed or replaced. */
function transitionsOf(view: StateView, changes: readonly RowChange[]) {
  const policies = new Map(
    changes.filter((row) => row.row === "policy").map(({ name, policy }) => [name, policy]),
  );
  return changes
    .filter((change) => change.row === "secret")
    .map(({ name, record }) => {
      const [found, after] = [existing(view.secret(name)), existing(record)];
      const [before, ended] = found?.arn === after?.arn ? [found, undefined] : [undefined, found];
      const hasNewPolicy = policies.has(name) && policies.get(name) !== view.resourcePolicy(name);
      return { name, before, after, ended, hasNewPolicy };
    });
}

/**
 * Dates the entry for a replicated document that arrived without its history. The entry gets the
 * time of the document's last change and, if it may cover several changes, `earliest`.
 */
function placedStamp(view: StateView, { before, after }: Transition, stamp: Stamp): Stamp {
  if (before?.placement === undefined || after.placement === undefined) return stamp;
  if (!supports(view, "sharedHistory")) return stamp;
  const next = { ...before.placement, generation: before.placement.generation + 1 };
  const dated = { at: after.changedAt, by: stamp.by };
  if (compareMarks(next, after.placement) === 0) return dated;
  // A document that replaces unreplicated writes may be older than they are.
  const known = before.changedAt < after.changedAt ? before.changedAt : after.createdAt;
  return { ...dated, earliest: known };
}

/** Treats a tombstone as a missing secret. */
function existing(secret: SecretRecord | undefined): SecretRecord | undefined {
  return secret === undefined || isEmptied(secret) ? undefined : secret;
}

/** The secret's name and creator's ARN, if this `historyTable` record holds the creation entry. */
export function creatorIn(record: FoundRecord): [name: string, by: string] | undefined {
  const first = firstEntryIn(record);
  if (first?.changes[0] !== "created" || first.by === "") return undefined;
  return [record.id.replace(/ \d+$/, ""), parseAuthor(first.by).principal ?? ""];
}

interface Transition {
  readonly before: SecretRecord | undefined;
  readonly after: SecretRecord;
  readonly hasNewPolicy: boolean;
}

function entryRows(
  view: StateView,
  { before, after }: Transition,
  entry: HistoryEntry,
): readonly RowChange[] {
  if (entry.changes.length === 0 && before?.changedAt === after.changedAt) {
    return closingRows(view, after.name);
  }
  const head = before === undefined ? emptyHead(0) : headOf(view, before);
  if (entry.changes.length === 0) return appendedRows(after, head, []);
  const isOpen = canOpen(entry, after) && supports(view, "derivedHistory");
  return appendedRows(after, head, [entry], isOpen ? after.versions.size : undefined);
}

function updateRows(
  view: StateView,
  { before, after }: Transition,
  { after: known, since, entries }: HistoryUpdate,
): readonly RowChange[] {
  if (before === undefined) return appendedRows(after, emptyHead(since), entries);
  if (known === "") {
    return [...removalRows(view, after.name), ...appendedRows(after, emptyHead(since), entries)];
  }
  const head = headOf(view, before);
  return appendedRows(after, { ...head, since: Math.max(head.since, since) }, entries);
}

function entryOf(view: StateView, transition: Transition, stamp: Stamp): HistoryEntry {
  const { before, after, hasNewPolicy } = transition;
  const versions = addedVersions(before?.versions, after.versions);
  const labels = differences(before?.labels ?? new Map<string, string>(), after.labels).map(
    (label): LabelChange => [label, before?.labels.get(label) ?? "", after.labels.get(label) ?? ""],
  );
  const tagKeys =
    before?.tags === after.tags ? [] : differences(tagMap(before?.tags), tagMap(after.tags));
  const has = {
    value: versions.length > 0,
    labels: versions.length === 0 && labels.length > 0,
    tags: tagKeys.length > 0,
    policy: hasNewPolicy,
    unmarked:
      tagKeys.includes(plainTag) &&
      markIn(before?.tags) === "true" &&
      supports(view, "markHistory"),
  };
  const changes =
    before === undefined
      ? ["created"]
      : [...wordsOf(has), ...wordsOf(settingsChanged(before, after, stamp))];
  return {
    at: stamp.at,
    by: stamp.by,
    latest: stamp.latest,
    batch: stamp.batch,
    earliest: stamp.earliest,
    changes,
    versions: unlessEmpty(versions),
    labels: unlessEmpty(labels),
    tagKeys: unlessEmpty(tagKeys),
    generation: generationOf(view, after),
  };
}

function generationOf(view: StateView, { placement }: SecretRecord): number | undefined {
  return placement && supports(view, "sharedHistory") ? placement.generation : undefined;
}

function settingsChanged(
  before: SecretRecord,
  after: SecretRecord,
  { at }: Stamp,
): Record<string, boolean> {
  const reviewEndOf = ({ definition }: SecretRecord): number =>
    Math.max(definition?.reviewUntil ?? 0, at);
  const rotationOf = ({ rotation }: SecretRecord): string =>
    JSON.stringify(
      rotation && [rotation.isEnabled, rotation.functionArn, ruleValues(rotation.rules)],
    );
  return {
    description: before.description !== after.description,
    type: before.type !== after.type,
    key: before.kmsKeyId !== after.kmsKeyId,
    rotation: before.rotation !== after.rotation && rotationOf(before) !== rotationOf(after),
    rotated: before.rotation?.rotatedAt !== after.rotation?.rotatedAt,
    deleted: before.deletion === undefined && after.deletion !== undefined,
    undeleted: before.deletion !== undefined && after.deletion === undefined,
    protected: !before.definition?.isProtected && after.definition?.isProtected === true,
    reviewed: reviewEndOf(after) > reviewEndOf(before),
    unreviewed: reviewEndOf(after) < reviewEndOf(before),
    unprotected: before.definition?.isProtected === true && !after.definition?.isProtected,
  };
}

/** Uses a fixed order, so that a newly applied record and one read from disk compare equal. */
function ruleValues(rules: NonNullable<SecretRecord["rotation"]>["rules"]): readonly unknown[] {
  return [rules?.automaticallyAfterDays, rules?.duration, rules?.scheduleExpression];
}

function wordsOf(has: Readonly<Record<string, boolean>>): readonly string[] {
  return Object.keys(has).filter((word) => has[word]);
}

function tagMap(tags: readonly Tag[] = []): ReadonlyMap<string, string> {
  return new Map(tags.map(({ key, value }) => [key, value]));
}

/** The keys whose values differ, sorted. */
function differences(
  one: ReadonlyMap<string, string>,
  other: ReadonlyMap<string, string>,
): string[] {
  const keys = new Set([...one.keys(), ...other.keys()]);
  return [...keys].filter((key) => one.get(key) !== other.get(key)).sort();
}

interface Ending {
  readonly ended: SecretRecord | undefined;
  readonly update: HistoryUpdate | undefined;
}

/**
 * New records of purged secrets: those received from the primary region, and `ended` unless it is a
 * replica. Only the primary region can distinguish a deleted secret from a removed replica.
 */
function purgedRecords(
  view: StateView,
  { ended, update }: Ending,
  stamp: Stamp,
): readonly QueuedRecord[] {
  const received = update?.purged ?? [];
  const isOwn = ended && !isReplica(ended) && !received.some(({ arn }) => arn === ended.arn);
  return receivedRecords(view, received).concat(
    isOwn === true ? [purgedRecord(view, ended, stamp)] : [],
  );
}

function receivedRecords(view: StateView, received: readonly PurgedRecord[] = []): QueuedRecord[] {
  return received
    .filter(({ id }) => view.record({ table: purgedTable, id }) === undefined)
    .map(({ id, ...rest }) => ({
      id,
      content: utf8(JSON.stringify({ name: purgedName(id), ...rest })),
    }));
}

function purgedRecord(view: StateView, secret: SecretRecord, stamp: Stamp): QueuedRecord {
  const { name, arn, deletion } = secret;
  const { entries } = historyOf(view, secret);
  const byClock = (time: number): number =>
    entries.find(({ latest }) => latest === time)?.at ?? time;
  const createdAt = byClock(secret.createdAt);
  const by = entries.findLast(({ changes }) => changes.includes("deleted"))?.by ?? "";
  const purged: PurgedSecret =
    deletion === undefined
      ? { name, arn, createdAt, deletedAt: stamp.at, by: stamp.by }
      : { name, arn, createdAt, deletedAt: byClock(deletion.requestedAt), by };
  const id = `${name} ${stamp.latest ?? stamp.at} ${secret.order}`;
  const family = supports(view, "sharedHistory") ? secret.placement?.family : undefined;
  const regions = supports(view, "followUps") ? holdersOf(secret) : undefined;
  return { id, content: utf8(JSON.stringify({ ...purged, family, regions, batch: stamp.batch })) };
}

function holdersOf({ placement }: SecretRecord): readonly string[] | undefined {
  if (placement === undefined) return undefined;
  const primaries = [placement, ...placement.lineage].map(({ home }) => home);
  return [...new Set([...primaries, ...placement.copies.map(({ region }) => region)])].sort();
}

/** The atomic batch that left this tombstone, if one did. */
export function purgingBatch(
  view: StateView,
  { name, changedAt, order }: SecretRecord,
): number | undefined {
  const stored = view.record({ table: purgedTable, id: `${name} ${changedAt} ${order}` });
  return stored && decodePurged(stored).batch;
}

export function decodePurged({ content }: Pick<FoundRecord, "content">): PurgedSecret {
  return JSON.parse(textOf(content) ?? "") as PurgedSecret;
}

// Events about a secret may be delivered after it is purged. Its last resource policy still decides
// who may receive them.

const lastPolicyTable = "journal-last-policy";

interface LastPolicy {
  readonly policy: string;
  readonly principals?: readonly string[] | undefined;
}

function lastPolicyRecord(view: StateView, secret: SecretRecord): readonly QueuedRecord[] {
  if (!supports(view, "accountability")) return [];
  // A secret that was recreated with its ARN replaces the record, even if it has no policy.
  const policy = view.resourcePolicy(secret.name) ?? "";
  if (policy === "" && lastPolicyOf(view, secret.arn) === undefined) return [];
  const last: LastPolicy = { policy, principals: secret.policyPrincipals };
  return [{ id: secret.arn, content: utf8(JSON.stringify(last)) }];
}

export function lastPolicyOf(view: Pick<StateView, "record">, arn: string): LastPolicy | undefined {
  const stored = view.record({ table: lastPolicyTable, id: arn });
  const last = stored && (JSON.parse(textOf(stored.content) ?? "") as LastPolicy);
  return last?.policy === "" ? undefined : last;
}
