// The usage reports. Each node counts calls in memory and adds them to the month's record once a
// minute. A report adds what the nodes have not committed yet, so it is current without a write.
import { epochMs } from "../../base/ids.ts";
import type { ResponseOf } from "../../contract/operations.ts";
import type { UsageMonth } from "../../generated/record-types.ts";
import { dayMs } from "../../core/secrets/limits.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import { readRecord } from "../../core/storage/codecs/record-table.ts";
import { changeRecords } from "../../core/services/change-records.ts";
import type { Handler, OperationCall } from "../../core/services/operation-call.ts";
import { openPosition, sealPosition } from "../../core/services/page-token.ts";
import { type SecretPosition, type SortedSearch, searchVisible } from "../search/api.ts";
import { WorkSlices } from "../../core/services/work-slices.ts";
import { dayToTime } from "../../core/services/secrets/secret-view.ts";
import { countSecrets, retainedMonths } from "./count-secrets.ts";
import { memberIds, missingNode, queryMember } from "../../core/services/reports/member-queries.ts";
import { isMet, listing } from "../../core/services/requirements.ts";
import {
  type CallBatch,
  type UsageCounts,
  monthOf,
  UsageTally,
} from "../../core/services/notes/call-counts.ts";
import { usageTables } from "./tables.ts";

const { usageCalls, usageSecrets } = usageTables;

/** Internal only. A node resends a batch until it knows that it is committed. */
export const noteUsage: Handler<"NoteUsage"> = async (call, batch) => {
  const { id, month } = batch;
  const [owner = ""] = id.split("/");
  await changeRecords(call, (records) => {
    const before = records.get(usageCalls, month);
    const known = before?.batches ?? [];
    if (known.includes(id)) return;
    const isOwn = (each: string): boolean => each.startsWith(`${owner}/`);
    const others = known.filter((each) => !isOwn(each)).slice(-200);
    records.put(usageCalls, month, {
      ...withBatches(before, [batch]),
      batches: [...others, ...known.filter(isOwn).slice(-3), id],
      updatedAt: call.deps.clock.now(),
    });
  });
  return {};
};

function withBatches(stored: UsageMonth | undefined, batches: readonly CallBatch[]): UsageCounts {
  const tally = new UsageTally();
  if (stored !== undefined) tally.addAll(stored);
  for (const batch of batches) if (stored?.batches.includes(batch.id) !== true) tally.addAll(batch);
  return tally.counts();
}

/** Up to this many secrets are counted live for each report; above it, the hourly count is used. */
const maxCountedLive = 5_000;

export const getUsage: Handler<"GetUsage"> = async (call, request) => {
  const { deps, caller } = call;
  const { group, clock } = deps;
  const results = await Promise.all(
    memberIds(call).map(
      async (id) => [id, await queryMember(call, id, "PendingCalls", {})] as const,
    ),
  );
  const pending = results.flatMap(([, result]) => (typeof result === "string" ? [] : result));
  // A batch that a node no longer holds is committed, and so visible after this barrier.
  await group.readBarrier(caller);

  const slices = new WorkSlices(clock, caller.deadlineMs);
  const months = await retainedUsage(call, pending, slices);
  const { month = monthOf(clock.now()) } = request;
  const { calls, secrets } = months.find((each) => each.month === month) ?? {};
  // Tags often contain the names of secrets.
  const tagsWithheld = !isMet(call, [listing]);
  return {
    months: months.map(totalsOf),
    month,
    principals: rowsOf("byPrincipal", calls, secrets),
    tags: tagsWithheld ? [] : rowsOf("byTag", calls, secrets),
    tagsWithheld,
    missingNodes: results.flatMap(([id, result]) =>
      typeof result === "string" ? [missingNode(id, result)] : [],
    ),
  };
};

interface MonthUsage {
  readonly month: string;
  readonly calls: UsageCounts;
  readonly secrets: (UsageCounts & { readonly updatedAt: number }) | undefined;
}

/** Oldest first, from the first month that has a count. */
async function retainedUsage(
  { deps: { group, clock } }: OperationCall,
  pending: readonly CallBatch[],
  slices: WorkSlices,
): Promise<readonly MonthUsage[]> {
  const now = clock.now();
  const months: MonthUsage[] = [];
  for (let offset = 1 - retainedMonths; offset <= 0; offset += 1) {
    if (slices.isOver()) await slices.rest();
    const month = monthOf(now, offset);
    const batches = pending.filter((batch) => batch.month === month);
    const calls = withBatches(readRecord(group.view, usageCalls, month), batches);
    const isLive = offset === 0 && group.view.counters().secretCount <= maxCountedLive;
    const secrets = isLive
      ? { ...(await countSecrets(group.view, slices)).counts(), updatedAt: now }
      : readRecord(group.view, usageSecrets, month);
    months.push({ month, calls, secrets });
  }
  // If no month has a count, `findIndex` returns -1, which keeps only the current month.
  return months.slice(months.findIndex(({ calls, secrets }) => calls.total > 0 || secrets));
}

type Usage = Required<ResponseOf<"GetUsage">>;

function totalsOf({ month, calls, secrets }: MonthUsage): NonNullable<Usage["months"]>[number] {
  const countedDate = secrets && epochMs(secrets.updatedAt);
  return { month, secrets: secrets?.total, calls: calls.total, countedDate };
}

function rowsOf(
  by: "byPrincipal" | "byTag",
  ...counts: readonly [calls: UsageCounts | undefined, secrets: UsageCounts | undefined]
): Usage["tags"] {
  const [calls, secrets] = counts.map(
    (each) => each && new Map(each[by].map(({ name, count }) => [name, count])),
  );
  return [...new Set([...(calls?.keys() ?? []), ...(secrets?.keys() ?? [])])]
    .sort()
    .map((name) => ({
      name,
      secrets: secrets && (secrets.get(name) ?? 0),
      calls: calls?.get(name) ?? 0,
    }))
    .sort((one, other) => other.calls - one.calls || (other.secrets ?? 0) - (one.secrets ?? 0));
}

const leastRecentlyRead: SortedSearch = {
  filters: [],
  includePlannedDeletion: false,
  sortBy: "last-accessed-date",
  direction: "ascending",
};

/** How many secrets one page visits. */
const maxVisited = 1_000;

export const listUnusedSecrets: Handler<"ListUnusedSecrets"> = async (call, request) => {
  const { clock, accessNotes } = call.deps;
  const { days = 90, maxResults = 100, nextToken } = request;
  const listing = { operation: "ListUnusedSecrets", query: days } as const;
  const after = openPosition(call, listing, nextToken) as SecretPosition | undefined;
  const page = await searchVisible(call, leastRecentlyRead, { after, limit: maxVisited });

  const lastDay = Math.floor(clock.now() / dayMs) - days;
  const isUnused = ({ accessedDay, createdAt }: SecretRecord): boolean =>
    (accessedDay ?? Math.floor(createdAt / dayMs)) <= lastDay;
  const { secrets, places } = page;
  const unused = secrets.filter((secret) => isUnused(accessNotes.shown(secret)));
  const lastShown = unused.length > maxResults ? unused[maxResults - 1] : undefined;
  const hasMore = Number(page.next?.sortedBy) <= lastDay;
  const rest = hasMore ? page.next : undefined;
  const next = lastShown === undefined ? rest : places[secrets.indexOf(lastShown)];
  return {
    secretList: unused.slice(0, maxResults).map(({ name, arn, accessedDay, createdAt }) => ({
      name,
      arn,
      lastAccessedDate: dayToTime(accessedDay),
      createdDate: createdAt,
    })),
    nextToken: next && sealPosition(call, listing, next),
  };
};
