// Compares a node's audit log with the values that its clients received.
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { AuditEvent } from "../../src/core/audit/audit-event.ts";
import type { Call } from "./history.ts";

/** The records of reads of the secrets below `prefix`. A kill may leave an incomplete line. */
export function recordedReads(folder: string, prefix: string): readonly AuditEvent[] {
  return readdirSync(folder)
    .filter((name) => name.endsWith(".jsonl"))
    .flatMap((name) => readFileSync(join(folder, name), "utf8").split("\n").slice(0, -1))
    .filter((line) => line.includes(`"secretId":"${prefix}/`) && line.includes('"GetSecretValue"'))
    .map((line) => JSON.parse(line) as AuditEvent);
}

/** `calls` and `records` are those of one node. */
export function checkAudit(calls: readonly Call[], records: readonly AuditEvent[]) {
  const superseded = new Set(records.map((each) => each.additionalEventData?.["supersedes"]));
  const standing = records.filter(({ eventID }) => !superseded.has(eventID));
  const findings: string[] = [];
  if (new Set(standing.map(({ requestID }) => requestID)).size < standing.length) {
    findings.push("a read has two audit records, and neither supersedes the other");
  }
  const unclaimed = standing.flatMap((each) => each.additionalEventData?.["versionId"] ?? []);
  const reads = calls.filter(({ operation }) => operation.op.startsWith("get_"));
  for (const { id, outcome } of reads) {
    if (outcome.kind !== "ok" || outcome.answer.kind !== "value") continue;
    const at = unclaimed.indexOf(outcome.answer.token);
    if (at === -1) findings.push(`call ${id} received a version without an audit record`);
    else unclaimed.splice(at, 1);
  }
  if (unclaimed.length > reads.filter(mayHaveLostResponse).length) {
    findings.push(`the audit log claims ${unclaimed.length} reads that no client received`);
  }
  return { findings, superseded: records.length - standing.length };
}

function mayHaveLostResponse({ outcome }: Call): boolean {
  if (outcome.kind !== "refused") return outcome.kind === "unknown";
  return outcome.code === "timed_out" || outcome.code === "audit_unavailable";
}
