// SearchAudit: each node scans its own files, and this node merges the results by time. The page
// token holds a cursor for each node, so that any node can serve the next page.
import type { AuditEvent } from "../../audit/audit-event.ts";
import {
  maxPageBytes,
  type FoundLine,
  type ScannedTrail,
  type TrailCursor,
} from "../../audit/scan-trail.ts";
import { epochMs, type NodeId } from "../../../base/ids.ts";
import { summarizeEvent, type AuditFilter } from "../../../contract/audit-search.ts";
import { describeGap } from "../../../contract/audit-gaps.ts";
import type { RequestOf, ResponseOf } from "../../../contract/operations.ts";
import { tokenIdOr } from "../../../contract/token-text.ts";
import { findKey, keySearch } from "../keys/find-key.ts";
import type { Handler } from "../operation-call.ts";
import { openPosition, sealPosition } from "../page-token.ts";
import { allRegions } from "../prediction/who.ts";
import { auditHeads, lostLogs } from "./lost-logs.ts";
import {
  memberIds,
  memberWaitMs,
  missingNode,
  queryMember,
  type MissingReason,
} from "./member-queries.ts";
import { isAskingAsOwner } from "./owner-view.ts";

/** The most bytes that each node scans for one page. */
const maxScannedBytes = 64 * 1_048_576;

/**
 * Where each unfinished node continues. A node that failed stays out of the search: its records
 * would be out of order on a later page.
 */
type Position = readonly (readonly [NodeId, (TrailCursor | MissingReason)?])[];

interface Source {
  readonly nodeId: NodeId;
  /** Newest first. The merge removes what it takes. */
  readonly lines: FoundLine[];
  readonly rest: ScannedTrail["rest"];
}

type AuditRecord = NonNullable<ResponseOf<"SearchAudit">["records"]>[number];

export const searchAudit: Handler<"SearchAudit"> = async (call, request) => {
  const { maxResults: maxRecords = 100, nextToken } = request;
  const filter = filterOf(request);
  const query = isAskingAsOwner(call, request) ? "ScanOwnedAudit" : "ScanAudit";
  const listing = {
    operation: "SearchAudit",
    query: query === "ScanAudit" ? filter : [query, filter],
  } as const;
  const position: Position =
    (openPosition(call, listing, nextToken) as Position | undefined) ??
    memberIds(call).map((nodeId) => [nodeId]);

  const sources: Source[] = [];
  const missing: (readonly [NodeId, MissingReason])[] = [];
  // An owner sees no record of a key, and must not learn which key an alias names.
  const keyName = query === "ScanAudit" ? request.secret : undefined;
  const keyId = keyName === undefined ? undefined : findKey(keySearch(call.deps), keyName)?.id;
  const scan = {
    filter: { ...filter, keyId },
    maxRecords,
    maxScannedBytes,
    maxMs: memberWaitMs(call) / 2,
  };
  const results = position.map(async ([nodeId, from]) => {
    if (typeof from === "string") return [nodeId, from] as const;
    return [nodeId, await queryMember(call, nodeId, query, { ...scan, from })] as const;
  });
  for (const [nodeId, result] of await Promise.all(results)) {
    if (typeof result === "string") missing.push([nodeId, result]);
    else sources.push({ nodeId, lines: [...result.found], rest: result.rest });
  }

  const page = merge(sources, maxRecords);
  const next = sources.flatMap(({ nodeId, lines, rest }) => {
    const cursor = (lines[0] ?? rest)?.cursor;
    return cursor === undefined ? [] : [[nodeId, cursor] as const];
  });
  return {
    ...page,
    keyId,
    regions: await allRegions(call),
    nextToken: next.length === 0 ? undefined : sealPosition(call, listing, [...next, ...missing]),
    missingNodes: missing.map((each) => missingNode(...each)),
    lostLogs: (await lostLogs(call, await auditHeads(call), request.since ?? 0)).map(
      ({ nodeId = "", reason = "", untilDate = 0 }) => ({
        nodeId: nodeId || undefined,
        reason,
        message: describeGap({ region: call.deps.identity.region, nodeId, reason, untilDate }),
      }),
    ),
  };
};

function filterOf(request: RequestOf<"SearchAudit">): AuditFilter {
  const { secret, secretName, folder, category, action, outcome } = request;
  const principal = request.principal && tokenIdOr(request.principal);
  const [since, until] = [request.since, request.until].map((ms) =>
    ms === undefined ? undefined : new Date(ms).toISOString(),
  );
  return { principal, secret, secretName, folder, category, action, outcome, since, until };
}

/** Ends early where a node's unscanned files may hold the next record. */
function merge(sources: readonly Source[], maxRecords: number): ResponseOf<"SearchAudit"> {
  const records: AuditRecord[] = [];
  const nextTime = ({ lines, rest }: Source): string => (lines[0] ?? rest)?.time ?? "";
  let bytes = 0;
  while (records.length < maxRecords && sources.length > 0) {
    const { nodeId, lines, rest } = sources.reduce((newest, each) =>
      nextTime(each) > nextTime(newest) ? each : newest,
    );
    const [line] = lines;
    if (line === undefined) {
      if (rest?.why !== "bound") break;
      // A scan that found no record has no timestamp.
      return { records, scanStoppedAt: epochMs(Date.parse(rest.time) || 0) };
    }
    bytes += Buffer.byteLength(line.text);
    if (bytes > maxPageBytes) break;
    lines.shift();
    records.push(recordOf(nodeId, line));
  }
  return { records };
}

function recordOf(nodeId: string, { time, text }: FoundLine): AuditRecord {
  const event = JSON.parse(text) as AuditEvent;
  const eventTime = epochMs(Date.parse(time));
  return { eventTime, eventId: event.eventID, nodeId, json: text, ...summarizeEvent(event) };
}
