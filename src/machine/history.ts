// The history of each secret: who changed what, and when. It holds no values, descriptions or tag
// values. Apply records it for commands that name their author, which they do from feature level
// 13. From level 14, a replica stores the entries of its primary region instead of its own.
//
// A secret's newest entries are in one head record, so most writes cost one more row. Full chunks
// move to a ring buffer. Records are JSON lines, so a write appends without parsing other entries.
// All of this is part of apply: changing a format or a limit needs a new feature level.
import { concat, textOf, utf8 } from "../base/bytes.ts";
import type { EpochMs } from "../base/ids.ts";
import { isEmptied } from "../secrets/commands/delete-secret.ts";
import type {
  History,
  HistoryEntry,
  HistoryUpdate,
  LabelChange,
  PurgedSecret,
} from "../secrets/history-entry.ts";
import { compareMarks, isReplica } from "../secrets/placement.ts";
import type { SecretRecord, Tag } from "../secrets/secret.ts";
import { addedVersions } from "../secrets/versions.ts";
import type { Command, Envelope } from "./command.ts";
import { since, dataFeatureLevel } from "./feature-level.ts";
import { enqueue, journalRow, type QueuedRecord, nextPosition } from "./journal.ts";
import type { FoundRecord, RecordPlace } from "./record-place.ts";
import type { RowChange, StateView } from "./state-view.ts";
import { personOf, type Principal } from "../access/principal.ts";
import { receiptTable } from "./change-secrets.ts";

interface HistoryHead {
  /** No change after this time is missing. */
  readonly since: number;
  /** The secret's `changedAt` when this was written. A mismatch reveals an unrecorded change. */
  readonly changedAt: number;
  /** How many chunks were ever moved to the ring. */
  readonly chunks: number;
  readonly count: number;
  /** The newest `count` entries, one per line. */
  readonly lines: Uint8Array;
}

export const purgedTable = "journal-purged";
export const historyTable = "journal-history";
const chunkEntries = 4;
const ringChunks = 25;
/** The maximum number of entries retained for one secret. */
export const maxEntries = (ringChunks + 1) * chunkEntries;

const headPlace = (name: string): RecordPlace => ({ table: historyTable, id: name });
const chunkPlace = (name: string, chunk: number) => headPlace(`${name} ${chunk % ringChunks}`);

const onManySecrets: ReadonlySet<Command["kind"]> = new Set([
  "change_secrets",
  "place_secrets",
  "purge_secrets",
]);

/** History entries use state time unless it is more than this far ahead of the clock. */
const toleratedLeadMs = 1_000;

/**
 * The history fields that a proposer adds to an envelope. State time never decreases, so it stays
 * ahead after a fast clock is corrected; the history then takes its timestamps from the clock.
 */
export function historyStamp(
  view: Pick<StateView, "configuration" | "member">,
  command: Command,
  principal: Principal | undefined,
  times: Readonly<Record<"state" | "clock", EpochMs>>,
): Pick<Envelope, "author" | "clockAt"> {
  const author = authorOf(view, command, principal);
  if (author === undefined) return {};
  const isAhead = times.state - times.clock > toleratedLeadMs;
  return isAhead && isShared(view) ? { author, clockAt: times.clock } : { author };
}

function isShared(view: Pick<StateView, "configuration" | "member">): boolean {
  return dataFeatureLevel(view) >= since.sharedHistory;
}

function authorOf(
  view: Pick<StateView, "configuration" | "member">,
  command: Command,
  principal: Principal | undefined,
): string | undefined {
  const changesSecrets = "arn" in command || onManySecrets.has(command.kind);
  if (!changesSecrets || dataFeatureLevel(view) < since.batch) return undefined;
  if (principal === undefined) return "";
  const isDirect = (principal.session ?? principal.person) === undefined;
  if (isDirect || dataFeatureLevel(view) < since.accountability) return principal.arn;
  return `${principal.arn} ${personOf(principal)}`;
}

/** An author is an ARN (no spaces), then a space and the person if that is not the caller. */
export function parseAuthor(
  by: string,
): Readonly<Record<"principal" | "person", string | undefined>> {
  const space = by.indexOf(" ");
  if (space === -1) return { principal: by === "" ? undefined : by, person: undefined };
  return { principal: by.slice(0, space), person: by.slice(space + 1) };
}

type Stamp = Pick<HistoryEntry, "at" | "by" | "latest" | "batch">;

/** The history rows for `changes`, which are not in `view` yet. `at` is state time. */
export function recordHistory(
  view: StateView,
  changes: readonly RowChange[],
  { command, author: by, clockAt }: Envelope,
  at: EpochMs,
): readonly RowChange[] {
  if (by === undefined) return [];
  const dates = clockAt === undefined ? { at, by } : { at: clockAt, by, latest: at };
  const stamp = { ...dates, batch: batchOf(view, command) };
  const placed = command.kind === "place_secrets" ? command.secrets : [];
  const updates = new Map(placed.map(({ name, history }) => [name, history]));
  const transitions = transitionsOf(view, changes);
  const rows: RowChange[] = [];
  const purged: QueuedRecord[] = [];
  const lastPolicies: QueuedRecord[] = [];
  for (const { name, ended, after, ...transition } of transitions) {
    const update = updates.get(name);
    purged.push(...purgedRecords(view, { name, ended, update }, stamp));
    if (ended !== undefined) {
      lastPolicies.push(...lastPolicyRecord(view, ended));
      rows.push(...removalRows(view, name));
    }
    if (after === undefined) continue;
    const change = { ...transition, after };
    const dated = updates.has(name) && !update ? placedStamp(view, change, stamp) : stamp;
    rows.push(...(update ? updateRows(view, change, update) : entryRows(view, change, dated)));
  }
  return rows.concat(
    enqueue(view, purgedTable, purged),
    enqueue(view, lastPolicyTable, lastPolicies),
  );
}

function batchOf(view: StateView, command: Command): number | undefined {
  const isBatch = command.kind === "change_secrets" && command.secrets.length > 1;
  return isBatch && isShared(view) ? nextPosition(view, receiptTable) : undefined;
}

/** Each changed secret before and after. `ended` is one that was removed or replaced. */
function transitionsOf(view: StateView, changes: readonly RowChange[]) {
  const policies = new Map(
    changes.flatMap((row) => (row.row === "policy" ? [[row.name, row.policy]] : [])),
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
function placedStamp(
  view: StateView,
  { before, after }: Transition,
  stamp: Stamp,
): Stamp & Pick<HistoryEntry, "earliest"> {
  if (before?.placement === undefined || after.placement === undefined) return stamp;
  if (!isShared(view)) return stamp;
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

const noLines = new Uint8Array();
const newline = 0x0a;

function lineOf(content: unknown): Uint8Array {
  return Buffer.from(`${JSON.stringify(content)}\n`);
}

function parseLines(lines: Uint8Array | undefined): unknown[] {
  const texts = (textOf(lines ?? noLines) ?? "").split("\n").slice(0, -1);
  return texts.map((text): unknown => JSON.parse(text));
}

/** The rows that append `entries`: any full chunks, then the head, whose first line is metadata. */
function appendedRows(
  { name, changedAt }: SecretRecord,
  head: HistoryHead,
  entries: readonly HistoryEntry[],
): readonly RowChange[] {
  const rows: RowChange[] = [];
  let { chunks, count } = head;
  let lines = [head.lines];
  for (const entry of entries) {
    if (count >= chunkEntries) {
      rows.push(journalRow(chunkPlace(name, chunks), concat(lines)));
      [chunks, count, lines] = [chunks + 1, 0, []];
    }
    lines.push(lineOf(entry));
    count += 1;
  }
  const numbers = lineOf([head.since, changedAt, chunks, count]);
  return [...rows, journalRow(headPlace(name), concat([numbers, ...lines]))];
}

function decodeHead(content: Uint8Array): HistoryHead {
  const end = content.indexOf(newline) + 1;
  const [numbers] = parseLines(content.subarray(0, end)) as [[number, number, number, number]];
  const [since, changedAt, chunks, count] = numbers;
  return { since, changedAt, chunks, count, lines: content.subarray(end) };
}

function emptyHead(since: number): HistoryHead {
  return { since, changedAt: since, chunks: 0, count: 0, lines: noLines };
}

function headOf(view: Pick<StateView, "record">, { name, changedAt }: SecretRecord): HistoryHead {
  const stored = view.record(headPlace(name));
  if (stored === undefined) return emptyHead(changedAt);
  const head = decodeHead(stored.content);
  return head.changedAt === changedAt ? head : { ...head, since: changedAt };
}

export function historyOf(view: Pick<StateView, "record">, secret: SecretRecord): History {
  return historyReader(view, secret)(() => false);
}

/** Reads backward from the newest entry, and stops at the first that `isKnown`, excluding it. */
export type HistoryReader = (
  isKnown: (entry: HistoryEntry) => boolean,
) => History & { readonly isTail: boolean };

/** Captures the current head, so that a later read excludes entries added in the meantime. */
export function historyReader(
  view: Pick<StateView, "record">,
  secret: SecretRecord,
): HistoryReader {
  const { since, chunks, lines } = headOf(view, secret);
  return (isKnown) => {
    const first = chunks === 0 ? 0 : Math.max(0, headOf(view, secret).chunks - ringChunks);
    const entries: HistoryEntry[] = [];
    for (let chunk = chunks; chunk >= Math.min(first, chunks); chunk -= 1) {
      const stored =
        chunk === chunks ? lines : view.record(chunkPlace(secret.name, chunk))?.content;
      const parsed = parseLines(stored) as HistoryEntry[];
      const known = parsed.findLastIndex(isKnown);
      entries.unshift(...parsed.slice(known + 1));
      if (known !== -1) return { since, entries, isTail: true };
    }
    // Entries that the ring overwrote may be as recent as the oldest one that remains.
    const kept = first > 0 ? (entries[0]?.at ?? 0) : 0;
    return { since: Math.max(since, kept), entries, isTail: false };
  };
}

export function newestEntry(
  view: Pick<StateView, "record">,
  secret: SecretRecord,
): HistoryEntry | undefined {
  return parseLines(headOf(view, secret).lines).at(-1) as HistoryEntry | undefined;
}

/** The secret's name and creator's ARN, if this `historyTable` record holds the creation entry. */
export function creatorIn({ id, content }: FoundRecord): [name: string, by: string] | undefined {
  // Secret names contain no spaces, so an ID with a space belongs to a chunk.
  const lines = id.includes(" ") ? content : decodeHead(content).lines;
  const [first] = parseLines(lines) as HistoryEntry[];
  if (first?.changes[0] !== "created" || first.by === "") return undefined;
  return [id.replace(/ \d+$/, ""), parseAuthor(first.by).principal ?? ""];
}

interface Transition {
  readonly before: SecretRecord | undefined;
  readonly after: SecretRecord;
  readonly hasNewPolicy: boolean;
}

function entryRows(view: StateView, transition: Transition, stamp: Stamp): readonly RowChange[] {
  const { before, after } = transition;
  const entry = entryOf(transition, stamp);
  if (entry.changes.length === 0 && before?.changedAt === after.changedAt) return [];
  const head = before === undefined ? emptyHead(0) : headOf(view, before);
  if (entry.changes.length === 0) return appendedRows(after, head, []);
  const generation = after.placement && isShared(view) ? after.placement.generation : undefined;
  return appendedRows(after, head, [{ ...entry, generation }]);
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

function entryOf(transition: Transition, stamp: Stamp): HistoryEntry {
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
  };
  const changes =
    before === undefined
      ? ["created"]
      : [...wordsOf(has), ...wordsOf(settingsChanged(before, after))];
  return {
    ...stamp,
    changes,
    versions: unlessEmpty(versions),
    labels: unlessEmpty(labels),
    tagKeys: unlessEmpty(tagKeys),
  };
}

function settingsChanged(before: SecretRecord, after: SecretRecord): Record<string, boolean> {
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
  };
}

/** Uses a fixed order, so that a newly applied record and one read from disk compare equal. */
function ruleValues(rules: NonNullable<SecretRecord["rotation"]>["rules"]): readonly unknown[] {
  return [rules?.automaticallyAfterDays, rules?.duration, rules?.scheduleExpression];
}

function wordsOf(has: Readonly<Record<string, boolean>>): readonly string[] {
  return Object.keys(has).filter((word) => has[word]);
}

function unlessEmpty<Item>(items: readonly Item[]): readonly Item[] | undefined {
  return items.length === 0 ? undefined : items;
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

function removalRows(view: StateView, name: string): readonly RowChange[] {
  const stored = view.record(headPlace(name));
  if (stored === undefined) return [];
  const ring = Array.from(
    { length: Math.min(decodeHead(stored.content).chunks, ringChunks) },
    (_, at) => chunkPlace(name, at),
  );
  return [headPlace(name), ...ring].map((place) => journalRow(place, undefined));
}

interface Ending {
  readonly name: string;
  readonly ended: SecretRecord | undefined;
  readonly update: HistoryUpdate | undefined;
}

/**
 * New records of purged secrets: those received from the primary region, and `ended` unless it is a
 * replica. Only the primary region can distinguish a deleted secret from a removed replica.
 */
function purgedRecords(
  view: StateView,
  { name, ended, update }: Ending,
  stamp: Stamp,
): readonly QueuedRecord[] {
  const received = update?.purged ?? [];
  const isOwn = ended && !isReplica(ended) && !received.some(({ arn }) => arn === ended.arn);
  return received
    .filter(({ id }) => view.record({ table: purgedTable, id }) === undefined)
    .map(({ id, ...rest }) => ({ id, content: utf8(JSON.stringify({ name, ...rest })) }))
    .concat(isOwn === true ? [purgedRecord(view, ended, stamp)] : []);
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
  const family = isShared(view) ? secret.placement?.family : undefined;
  return { id, content: utf8(JSON.stringify({ ...purged, family, batch: stamp.batch })) };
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
  if (dataFeatureLevel(view) < since.accountability) return [];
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
