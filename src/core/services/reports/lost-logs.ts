// The audit logs that went with a node, or with all of a region's former nodes. Searches and
// reports both name them, so that neither looks complete.
import { epochMs, nodeId } from "../../../base/ids.ts";
import type { ResponseOf } from "../../../contract/operations.ts";
import type { AuditHead } from "../../../generated/record-types.ts";
import { readRecord } from "../../storage/codecs/record-table.ts";
import { recordTables } from "../../storage/codecs/record-tables.ts";
import { allOf } from "../all-records.ts";
import { keyReplacement } from "../exposure/key-replacement.ts";
import type { OperationCall } from "../operation-call.ts";
import { memberIds } from "./member-queries.ts";

export type Missing = NonNullable<ResponseOf<"SummarizeAudit">["missingRecords"]>;

export async function auditHeads({ deps }: OperationCall): Promise<readonly AuditHead[]> {
  return (await allOf(deps.group.view, recordTables.auditHead)).map(([head]) => head);
}

/** The logs that may have had records after `since`. */
export async function lostLogs(
  call: OperationCall,
  heads: readonly AuditHead[],
  since: number,
): Promise<Missing> {
  const {
    group: { view },
    identity,
  } = call.deps;
  const members: readonly string[] = memberIds(call);
  const { rebuiltAt = 0 } = readRecord(view, recordTables.regionPast, identity.region) ?? {};
  const removed = heads
    .filter((head) => !members.includes(head.nodeId))
    // A node commits its head only every ten seconds, so its last records are later.
    .map((head) => goneLog(head, view.removedNode(nodeId(head.nodeId))?.removedAt));
  const underFormerKeys = keyReplacement(view)?.formerAuditKeys.flatMap((key) => key.heads) ?? [];
  const withHead = new Set<string>([...heads, ...underFormerKeys].map((head) => head.nodeId));
  const shortLived = (await view.removedNodes()).filter((node) => !withHead.has(node.nodeId));
  return [
    { reason: "restore", untilDate: view.forgottenTimes().at(-1)?.until },
    { reason: "rebuilt", untilDate: epochMs(rebuiltAt) },
    ...removed,
    ...shortLived.map((node) => ({
      nodeId: node.nodeId,
      reason: "gone",
      untilDate: node.removedAt,
    })),
    ...underFormerKeys.map((head) => goneLog(head)),
  ].filter(({ untilDate = 0 }) => untilDate > Math.max(since, 0));
}

export function goneLog(head: AuditHead, until = head.notedAt): Missing[number] {
  const { chainId, seq } = head;
  return { nodeId: head.nodeId, reason: "gone", untilDate: epochMs(until), last: { chainId, seq } };
}
