// The history of each secret: who changed what, and when. It holds no values, descriptions or tag
// values. Apply records it for commands that name their author, which they do from feature level
// 13. It is local to a region: replication does not carry it.
//
// A secret's newest entries are in one record, so most writes cost one more row. Full chunks move
// to a ring. Records are lines of JSON, so a write appends an entry without parsing the others.
// All of this is part of apply: changing a format or a figure needs a feature level.
import { concat, textOf, utf8 } from "../base/bytes.ts";
import { isEmptied } from "../secrets/commands/delete-secret.ts";
import { isReplica } from "../secrets/placement.ts";
import type { SecretRecord, Tag } from "../secrets/secret.ts";
import { addedVersions } from "../secrets/versions.ts";
import type { Command } from "./command.ts";
import {
  batchFeatureLevel,
  dataFeatureLevel,
  accountabilityFeatureLevel,
} from "./feature-level.ts";
import { enqueue, journalRow, type QueuedRecord } from "./journal.ts";
import type { FoundRecord, RecordPlace } from "./record-place.ts";
import type { RowChange, StateView } from "./state-view.ts";
import { personOf, type Principal } from "../access/principal.ts";

/** The empty string stands for no version. */
type LabelChange = readonly [label: string, from: string, to: string];

export interface HistoryEntry {
  readonly at: number;
  /** As `authorOf` writes it; empty if unknown. */
  readonly by: string;
  /** The words that changes.proto lists for `HistoryEntry.changes`. */
  readonly changes: readonly string[];
  readonly versions?: readonly string[] | undefined;
  readonly labels?: readonly LabelChange[] | undefined;
  readonly tagKeys?: readonly string[] | undefined;
}

interface HistoryHead {
  /** No change after this time is missing. */
  readonly since: number;
  /** The secret's `changedAt` when this was written. Another one reveals an unrecorded change. */
  readonly changedAt: number;
  /** How many chunks were ever moved to the ring. */
  readonly chunks: number;
  readonly count: number;
  /** The newest `count` entries, a line each. */
  readonly lines: Uint8Array;
}

/** What is remembered of a secret that was deleted permanently. */
export interface PurgedSecret {
  readonly name: string;
  readonly arn: string;
  readonly createdAt: number;
  readonly deletedAt: number;
  readonly by: string;
}

export const purgedTable = "journal-purged";
export const historyTable = "journal-history";
const chunkEntries = 4;
const ringChunks = 25;

const headPlace = (name: string): RecordPlace => ({ table: historyTable, id: name });
const chunkPlace = (name: string, chunk: number) => headPlace(`${name} ${chunk % ringChunks}`);

const onManySecrets: ReadonlySet<Command["kind"]> = new Set([
  "change_secrets",
  "place_secrets",
  "purge_secrets",
]);

/** What a proposer puts into `Envelope.author`. */
export function authorOf(
  view: Pick<StateView, "configuration" | "member">,
  command: Command,
  principal: Principal | undefined,
): string | undefined {
  const changesSecrets = "arn" in command || onManySecrets.has(command.kind);
  if (!changesSecrets || dataFeatureLevel(view) < batchFeatureLevel) return undefined;
  if (principal === undefined) return "";
  const isDirect = (principal.session ?? principal.person) === undefined;
  if (isDirect || dataFeatureLevel(view) < accountabilityFeatureLevel) return principal.arn;
  return `${principal.arn} ${personOf(principal)}`;
}

/** An author is an ARN, which has no space, then the person if that is not the caller. */
export function parseAuthor(
  by: string,
): Readonly<Record<"principal" | "person", string | undefined>> {
  const space = by.indexOf(" ");
  if (space === -1) return { principal: by === "" ? undefined : by, person: undefined };
  return { principal: by.slice(0, space), person: by.slice(space + 1) };
}

/** The rows that record `changes`, which are not in `view` yet. */
export function recordHistory(
  view: StateView,
  changes: readonly RowChange[],
  stamp: Pick<HistoryEntry, "at" | "by">,
): readonly RowChange[] {
  const rows: RowChange[] = [];
  const purged: QueuedRecord[] = [];
  const lastPolicies: QueuedRecord[] = [];
  const policies = new Map(
    changes.flatMap((row) => (row.row === "policy" ? [[row.name, row.policy]] : [])),
  );
  for (const change of changes) {
    if (change.row !== "secret") continue;
    const { name } = change;
    const [found, after] = [existing(view.secret(name)), existing(change.record)];
    const before = found?.arn === after?.arn ? found : undefined;
    if (found !== undefined && before === undefined) {
      purged.push(...purgedRecord(view, found, stamp));
      lastPolicies.push(...lastPolicyRecord(view, found));
      rows.push(...removalRows(view, name));
    }
    if (after === undefined) continue;
    const hasNewPolicy = policies.has(name) && policies.get(name) !== view.resourcePolicy(name);
    rows.push(...entryRows(view, { before, after, hasNewPolicy }, stamp));
  }
  return rows.concat(
    enqueue(view, purgedTable, purged),
    enqueue(view, lastPolicyTable, lastPolicies),
  );
}

/** A tombstone counts as gone. */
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

/** The first line has the head's numbers. */
function headRow(name: string, head: HistoryHead, added: Uint8Array = noLines): RowChange {
  const { since, changedAt, chunks, count, lines } = head;
  return journalRow(
    headPlace(name),
    concat([lineOf([since, changedAt, chunks, count]), lines, added]),
  );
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

/** Oldest first. No change after `since` is missing from `entries`. */
export function historyOf(
  view: Pick<StateView, "record">,
  secret: SecretRecord,
): { readonly since: number; readonly entries: readonly HistoryEntry[] } {
  const { since, chunks, lines } = headOf(view, secret);
  const entries: HistoryEntry[] = [];
  for (let chunk = Math.max(0, chunks - ringChunks); chunk < chunks; chunk += 1) {
    entries.push(
      ...(parseLines(view.record(chunkPlace(secret.name, chunk))?.content) as HistoryEntry[]),
    );
  }
  entries.push(...(parseLines(lines) as HistoryEntry[]));
  // What the ring dropped may be as recent as the oldest entry that it kept.
  const kept = chunks > ringChunks ? (entries[0]?.at ?? 0) : 0;
  return { since: Math.max(since, kept), entries };
}

/** The secret and its creator's ARN, if this record of `historyTable` has the creation. */
export function creatorIn({ id, content }: FoundRecord): [name: string, by: string] | undefined {
  // No name has a space, so only a chunk's ID does.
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

function entryRows(
  view: StateView,
  transition: Transition,
  stamp: Pick<HistoryEntry, "at" | "by">,
): readonly RowChange[] {
  const { before, after } = transition;
  const { name, changedAt } = after;
  const entry = entryOf(transition, stamp);
  if (entry.changes.length === 0 && before?.changedAt === changedAt) return [];
  const { since, chunks, count, lines } =
    before === undefined ? emptyHead(0) : headOf(view, before);
  if (entry.changes.length === 0) {
    return [headRow(name, { since, changedAt, chunks, count, lines })];
  }
  const added = lineOf(entry);
  if (count < chunkEntries) {
    return [headRow(name, { since, changedAt, chunks, count: count + 1, lines }, added)];
  }
  return [
    journalRow(chunkPlace(name, chunks), lines),
    headRow(name, { since, changedAt, chunks: chunks + 1, count: 1, lines: added }),
  ];
}

function entryOf(
  transition: Transition,
  { at, by }: Pick<HistoryEntry, "at" | "by">,
): HistoryEntry {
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
    at,
    by,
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

/** In a fixed order: a record that was just applied and one read from disk must compare alike. */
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

/** None for a replica: the secret may live on in its primary region. */
function purgedRecord(
  view: StateView,
  secret: SecretRecord,
  { at, by }: Pick<HistoryEntry, "at" | "by">,
): readonly QueuedRecord[] {
  if (isReplica(secret)) return [];
  const { name, arn, createdAt, deletion } = secret;
  const scheduled = historyOf(view, secret).entries.findLast(({ changes }) =>
    changes.includes("deleted"),
  );
  const purged: PurgedSecret =
    deletion === undefined
      ? { name, arn, createdAt, deletedAt: at, by }
      : { name, arn, createdAt, deletedAt: deletion.requestedAt, by: scheduled?.by ?? "" };
  return [{ id: `${name} ${at} ${secret.order}`, content: utf8(JSON.stringify(purged)) }];
}

// Events about a secret may be delivered after it is purged. Its last resource policy still decides
// who may receive them.

const lastPolicyTable = "journal-last-policy";

interface LastPolicy {
  readonly policy: string;
  readonly principals?: readonly string[] | undefined;
}

function lastPolicyRecord(view: StateView, secret: SecretRecord): readonly QueuedRecord[] {
  if (dataFeatureLevel(view) < accountabilityFeatureLevel) return [];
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
