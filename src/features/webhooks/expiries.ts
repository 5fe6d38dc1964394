// Announces the entries of the list of expiries, each once at each stage.
import { members } from "../../core/raft/configuration.ts";
import { dayMs } from "../../core/secrets/limits.ts";
import { readRecord } from "../../core/storage/codecs/record-table.ts";
import { webhookTables } from "./tables.ts";
import { isoTime, type Condition } from "../../core/services/conditions.ts";
import { describeExpiry, type Expiry, type ExpiryScan } from "../../core/services/expiries.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";

/**
 * A stage begins this many days before the expiry. Only a CA is listed early enough for the stages
 * of 90 and 365 days.
 */
const stageDays = [0, 1, 7, 30, 90, 365];

export function announceExpiry(entry: Expiry, now: number): Condition {
  const { event, expiresAt, renewal, secret, isVisibleTo } = entry;
  const common = {
    type: event.type,
    at: now,
    summary: describeExpiry(entry, now),
    ...(secret && { secret }),
    ...(event.folder && { folder: event.folder }),
    ...(isVisibleTo && { isVisibleTo }),
  };
  if (typeof expiresAt === "string") {
    const detail = { ...event.detail, expiresAt: null, expired: false, renewal };
    return { ...common, key: `${event.key} unreadable`, detail };
  }
  const days = stageDays.find((each) => expiresAt - now <= each * dayMs);
  const detail = { ...event.detail, expiresAt: isoTime(expiresAt), expired: days === 0, renewal };
  return { ...common, key: `${event.key} ${expiresAt} ${String(days)}`, detail };
}

/**
 * A member cannot report its certificates once its peer certificate has expired. For such a
 * member, this lists the expiries that it has stored while it could.
 */
export function findStoredExpiries({ view, reports }: ExpiryScan): readonly Expiry[] {
  const found: Expiry[] = [];
  for (const nodeId of members(view.configuration())) {
    if (reports.get(nodeId) !== undefined) continue;
    const stored = readRecord(view, webhookTables.expiringCertificates, nodeId);
    for (const certificate of ["server", "peer"] as const) {
      const expiresAt = stored?.[certificate];
      if (expiresAt === undefined) continue;
      const key = `${nodeId} ${certificate}`;
      found.push({
        kind: "certificate",
        subject: `The ${certificate} certificate of node ${nodeId}`,
        expiresAt,
        renewal: `On its machine, run ${quotedCommand("doctor", { dataDir: "DIR" })}, which says how to renew it.`,
        member: nodeId,
        event: { type: "certificate.expiring", key, detail: { nodeId, certificate } },
      });
    }
  }
  return found;
}
