// SummarizeAudit: each node counts in its own files. The page token holds a cursor for each node.
import { maxPageBytes, type TrailCursor, type TrailSummary } from "../../core/audit/scan-trail.ts";
import { epochMs, optionalTime, type NodeId } from "../../base/ids.ts";
import type { AuditHead } from "../../generated/record-types.ts";
import { allOf } from "../../core/services/all-records.ts";
import type { Handler, OperationCall } from "../../core/services/operation-call.ts";
import {
  auditHeads,
  goneLog,
  lostLogs,
  type Missing,
} from "../../core/services/reports/lost-logs.ts";
import { openPosition, sealPosition } from "../../core/services/page-token.ts";
import {
  chooseActivityQuery,
  memberIds,
  memberWaitMs,
  missingNode,
  queryMember,
} from "../../core/services/reports/member-queries.ts";
import { limitToOwned } from "../../core/services/reports/owner-view.ts";
import { activityFilterOf, allRegions, parseWho } from "../../core/services/prediction/who.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import { sessionsEndedAt } from "./ended-sessions.ts";

type Position = readonly (readonly [NodeId, TrailCursor?])[];

export const summarizeAudit: Handler<"SummarizeAudit"> = async (call, request) => {
  const { who, secretName, view = "reads", nextToken } = request;
  const since = limitToOwned(call, secretName, request.since ?? 0);
  const { principal, person } =
    who === undefined ? {} : activityFilterOf(call, parseWho(call, who));
  const filter = { view, secretName, principal, person, since: new Date(since).toISOString() };
  const listing = { operation: "SummarizeAudit", query: filter } as const;
  const position: Position =
    (openPosition(call, listing, nextToken) as Position | undefined) ??
    memberIds(call).map((nodeId) => [nodeId]);
  const bounds = { maxMs: memberWaitMs(call) / 4, maxBytes: maxPageBytes / position.length };
  const query = chooseActivityQuery(call);
  const results = await Promise.all(
    position.map(async ([nodeId, from]) => ({
      nodeId,
      result: await queryMember(call, nodeId, query, { filter, from, ...bounds }),
    })),
  );
  const found = results.flatMap(({ nodeId, result }) =>
    typeof result === "string" ? [] : [{ nodeId, ...result }],
  );
  const next = found.flatMap(({ nodeId, rest }) => (rest === undefined ? [] : [[nodeId, rest]]));
  const heads = await auditHeads(call);
  const times = found.flatMap(({ oldest }) => oldest?.at ?? []);
  return {
    activities: found
      .flatMap(({ activities }) => activities)
      .map((each) => ({
        ...each,
        firstDate: optionalTime(each.firstDate),
        lastDate: optionalTime(each.lastDate),
      })),
    nextToken: next.length === 0 ? undefined : sealPosition(call, listing, next),
    missingNodes: results.flatMap(({ nodeId, result }) =>
      typeof result === "string" ? [missingNode(nodeId, result)] : [],
    ),
    missingRecords: [
      ...(await lostLogs(call, heads, since)),
      ...(await unlinkedRegions(call)),
      ...found.flatMap((each) => missingIn(each, heads)),
    ].filter(({ untilDate = 0 }) => untilDate > since),
    scanned: found.reduce((sum, { scanned }) => sum + scanned, 0),
    oldestDate: times.length === 0 ? undefined : epochMs(Math.min(...times)),
    reached: found
      .flatMap(({ oldest }) => oldest ?? [])
      .map(({ chainId, seq }) => ({ chainId, seq })),
    filter: JSON.stringify(filter),
    sessionsEndedDate:
      principal === undefined ? undefined : epochMs(sessionsEndedAt(call.deps, principal)),
    regions: await allRegions(call),
  };
};

/** What a node's log lacks. Its start is known only once its scan has ended. */
function missingIn(
  { nodeId, oldest, rest, brokenAt }: TrailSummary & { readonly nodeId: string },
  heads: readonly AuditHead[],
): Missing {
  const holes =
    brokenAt === undefined ? [] : [{ nodeId, reason: "damage", untilDate: epochMs(brokenAt) }];
  if (rest !== undefined || oldest === undefined) return holes;
  const former = heads.filter((head) => head.nodeId === nodeId && head.chainId !== oldest.chainId);
  const last = { chainId: oldest.chainId, seq: oldest.seq - 1 };
  const deleted = { nodeId, reason: "retention", untilDate: epochMs(oldest.at), last };
  return [...holes, ...former.map((head) => goneLog(head)), ...(oldest.seq > 1 ? [deleted] : [])];
}

/** A region's cursor outlives its link. */
async function unlinkedRegions(call: OperationCall): Promise<Missing> {
  const linked = await allRegions(call);
  return (await allOf(call.deps.group.view, recordTables["region-cursor"]))
    .filter(([, region]) => !linked.includes(region))
    .map(([{ heardAt }, region]) => ({ region, reason: "unlinked", untilDate: epochMs(heardAt) }));
}
