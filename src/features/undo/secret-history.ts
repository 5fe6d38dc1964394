// GetSecretHistory and ListPurgedSecrets: what undoing a change needs to know. Neither reveals a
// value.
import { epochMs } from "../../base/ids.ts";
import type { ResponseOf } from "../../contract/operations.ts";
import { digestOf } from "../../core/crypto/digest.ts";
import { decodePurged, purgedTable } from "../../core/machine/history.ts";
import { historyOf } from "../../core/machine/history-records.ts";
import type { StateView } from "../../core/machine/state-view.ts";
import { isEmptied } from "../../core/secrets/commands/delete-secret.ts";
import type { HistoryEntry, PurgedSecret } from "../../core/secrets/history-entry.ts";
import { isCreation, markMerged, stateAt } from "../../core/secrets/past-state.ts";
import { currentLabel, type SecretRecord } from "../../core/secrets/secret.ts";
import { authorOf } from "../../core/services/secrets/author.ts";
import { findVersionMark } from "../../core/services/secrets/version-marks.ts";
import type { Handler, OperationCall } from "../../core/services/operation-call.ts";
import { openPosition, sealPosition } from "../../core/services/page-token.ts";
import { findSecret, resourceOfEvent } from "../../core/services/secrets/find-secret.ts";
import {
  isLimited,
  mayDescribe,
  couldBeHidden,
} from "../../core/services/listing/visible-secrets.ts";
import { recordsOf } from "../../core/services/all-records.ts";
import { WorkSlices } from "../../core/services/work-slices.ts";

type Response = ResponseOf<"GetSecretHistory">;

/** The entries of one batch have the same ID, in the histories of secrets and of environments. */
export function toChangeId({ at, by }: Pick<HistoryEntry, "at" | "by">): string {
  return digestOf(`${at} ${by}`).slice(0, 8);
}

export const getSecretHistory: Handler<"GetSecretHistory"> = async (call, { secretId, at }) => {
  const secret = findSecret(call, secretId);
  const { view } = call.deps.group;
  const { since, entries: stored } = historyOf(view, secret);
  const entries = stored.map((entry) => markMerged(secret, entry));
  const describeAt = (time: number) => {
    const state = stateAt(secret, { since, entries }, { at: time, now: call.deps.clock.now() });
    const versionId = state.labels?.get(currentLabel);
    const plain = versionId && findVersionMark(view, secret, versionId, time);
    return { ...state, ...(plain && { plain }) };
  };
  return {
    arn: secret.arn,
    name: secret.name,
    entries: withUnrecordedVersions(secret, entries)
      .reverse()
      .map((each) => entryView(call, each)),
    completeSince: since === 0 ? undefined : epochMs(since),
    versionIds: [...secret.versions.keys()],
    stateAt: at === undefined ? undefined : describeAt(at),
  };
};

/**
 * Adds the versions that no entry has: their dates are known, but not their authors. Entries keep
 * their order, whatever their dates.
 */
export function withUnrecordedVersions(
  { versions }: SecretRecord,
  entries: readonly HistoryEntry[],
): HistoryEntry[] {
  const recorded = new Set(entries.flatMap((entry) => entry.versions ?? []));
  const all = [...entries];
  for (const [id, { createdAt }] of [...versions].reverse()) {
    if (recorded.has(id)) continue;
    const next = all.findIndex(({ at, latest = at }) => latest >= createdAt);
    const entry = { at: createdAt, by: "", changes: ["value"], versions: [id] };
    all.splice(next === -1 ? all.length : next, 0, entry);
  }
  return all;
}

function entryView(
  call: OperationCall,
  entry: HistoryEntry,
): NonNullable<Response["entries"]>[number] {
  const present = (text: string): string | undefined => (text === "" ? undefined : text);
  return {
    changeId: toChangeId(entry),
    date: epochMs(entry.at),
    ...authorOf(call, entry.by),
    changes: entry.changes,
    versionIds: entry.versions,
    labels: entry.labels?.map(([label, from, to]) => ({
      label,
      fromVersionId: present(from),
      toVersionId: present(to),
    })),
    tagKeys: entry.tagKeys,
    isMerged: entry.earliest === undefined ? undefined : true,
  };
}

const pageSize = 500;

export const listPurgedSecrets: Handler<"ListPurgedSecrets"> = async (call, request) => {
  const { prefix = "", nextToken } = request;
  const listing = { operation: "ListPurgedSecrets", query: prefix } as const;
  const after = openPosition(call, listing, nextToken) as string | undefined;
  const { view } = call.deps.group;
  const isOwnOnly = isLimited(call);
  const slices = new WorkSlices(call.deps.clock, call.caller.deadlineMs);
  const purged: PurgedSecret[] = [];
  let last: string | undefined;
  for await (const record of recordsOf(view, purgedTable, prefix, { after })) {
    if (slices.isOver()) await slices.rest();
    const each = decodePurged(record);
    if (hasSurvived(view, each) || (isOwnOnly && !couldDescribe(call, each))) continue;
    if (purged.push(each) < pageSize) continue;
    last = record.id;
    break;
  }
  return {
    purgedSecrets: purged.map(({ name, arn, createdAt, deletedAt, by }) => ({
      name,
      arn,
      createdDate: epochMs(createdAt),
      deletedDate: epochMs(deletedAt),
      ...authorOf(call, by),
    })),
    nextToken: last === undefined ? undefined : sealPosition(call, listing, last),
  };
};

function couldDescribe(call: OperationCall, purged: PurgedSecret): boolean {
  const resource = resourceOfEvent(call.deps.group.view, purged);
  const isDescribable = mayDescribe(call, { ...resource, asOf: purged.createdAt });
  return isDescribable && !couldBeHidden(call, purged.name);
}

/** Whether ListPurgedSecrets would show it. */
export function maySeePurged(call: OperationCall, purged: PurgedSecret): boolean {
  return !isLimited(call) || couldDescribe(call, purged);
}

/** A failover can lose a deletion. A secret recreated from a backup has a newer history. */
export function hasSurvived(view: StateView, { name, arn, deletedAt }: PurgedSecret): boolean {
  const secret = view.secret(name, "once");
  if (secret?.arn !== arn || isEmptied(secret)) return false;
  return (historyOf(view, secret).entries.find(isCreation)?.at ?? 0) < deletedAt;
}
