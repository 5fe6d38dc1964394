// A document that replaces another may lack changes that took access away. The two histories show
// which changes those may be. They are stored until the primary region has examined them.
import { arnSuffix } from "../../../base/arn.ts";
import type { RecordWrite } from "../../../core/machine/change-records.ts";
import { historyOf } from "../../../core/machine/history-records.ts";
import type { StateView } from "../../../core/machine/state-view.ts";
import { isEmptied } from "../../../core/secrets/commands/delete-secret.ts";
import type { History, HistoryEntry } from "../../../core/secrets/history-entry.ts";
import { dayMs, recoveryWindowDays } from "../../../core/secrets/limits.ts";
import type { SecretRecord } from "../../../core/secrets/secret.ts";
import type { LostRestriction } from "../../../generated/record-types.ts";
import { entriesAfterFork } from "../shared-history.ts";
import { replicationTables } from "../tables.ts";

const { lostRestriction: table } = replicationTables;

interface Winner {
  readonly secret: SecretRecord;
  /** Its whole history. Undefined if that continues the local one, or was not sent. */
  readonly history: History | undefined;
}

/** For a secret whose settings become an orphan. Returns at most one write. */
export function lostRestrictions(
  view: StateView,
  local: SecretRecord,
  winner: Winner,
): readonly RecordWrite[] {
  const { name, arn, placement } = winner.secret;
  const family = placement?.family;
  if (!family || local.placement?.family !== family) return [];
  const entries = lostEntries(view, local, winner);
  const lastAt = (isMeant: (entry: Change) => boolean | undefined) => entries.findLast(isMeant)?.at;
  const { deletion, policyPrincipals = [] } = local;
  const hasPolicy = entries.some(({ changes }) => changes.includes("policy"));
  const lost: LostRestriction = {
    name,
    suffix: arnSuffix(arn),
    family,
    policy: hasPolicy
      ? { document: view.resourcePolicy(name), principals: policyPrincipals }
      : undefined,
    tags: [...new Set(entries.flatMap(({ tagKeys = [] }) => tagKeys))].map((key) => ({
      key,
      value: local.tags?.find((tag) => tag.key === key)?.value,
      at: lastAt(({ tagKeys }) => tagKeys?.includes(key)) ?? 0,
    })),
    deletedAt: deletion && lastAt(({ changes }) => changes.includes("deleted")),
    recoveryMs:
      deletion && !isEmptied(local)
        ? deletion.scheduledFor - deletion.requestedAt
        : recoveryWindowDays.standard * dayMs,
  };
  if (!hasPolicy && lost.tags.length === 0 && lost.deletedAt === undefined) return [];
  return [{ table: table.name, id: `${name} ${local.changedAt}`, content: table.encode(lost) }];
}

type Change = Pick<HistoryEntry, "at" | "changes" | "tagKeys">;

function lostEntries(
  view: StateView,
  local: SecretRecord,
  { secret, history }: Winner,
): readonly Change[] {
  const isSame = arnSuffix(local.arn) === arnSuffix(secret.arn);
  if (!isSame && local.createdAt <= secret.createdAt) return [];
  if (isEmptied(local)) return [{ at: local.changedAt, changes: ["deleted"] }];
  const own = historyOf(view, local);
  if (isSame) {
    if (history === undefined) return [];
    return entriesAfterFork(own, history) ?? own.entries.filter(({ at }) => at > history.since);
  }
  // The name was deleted and is in use again. Applications must go on reading it, so the earlier
  // secret stays, with no more access than the later one gave.
  const tagKeys = [local, secret].flatMap(({ tags = [] }) => tags.map(({ key }) => key));
  return [{ at: local.createdAt, changes: ["policy"], tagKeys }, ...own.entries];
}
