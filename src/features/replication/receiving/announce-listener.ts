// Each node reports to the leader the address on which it listens for other regions, so that the
// region can give its peers a complete list.
import { nodeId } from "../../../base/ids.ts";
import { changeRecords } from "../../../core/services/change-records.ts";
import { readRecord } from "../../../core/storage/codecs/record-table.ts";
import type { Handler, HandlersFor } from "../../../core/services/operation-call.ts";
import type { ServiceDeps } from "../../../core/services/deps.ts";
import { BackgroundJob, type JobDeps } from "../../../core/services/background-job.ts";
import { recordTables } from "../../../core/storage/codecs/record-tables.ts";

const { "region-listener": table } = recordTables;

/** An internal operation, which no transport exposes to clients. */
const announceListener: Handler<"AnnounceListener"> = async (call, { nodeId: node, address }) => {
  await changeRecords(call, (records) => {
    if (records.get(table, node)?.address !== address) records.put(table, node, { address });
  });
  return {};
};

export const listenerHandlers: HandlersFor<"AnnounceListener"> = {
  AnnounceListener: announceListener,
};

export interface AnnouncementDeps extends JobDeps {
  readonly services: Pick<ServiceDeps, "group">;
  readonly node: string;
  readonly address: string;
  /** Sends the announcement to the leader. Throws `RefusedError`. */
  readonly send: (announcement: {
    readonly nodeId: string;
    readonly address: string;
  }) => Promise<unknown>;
}

/** The interval between checks, and between retries of a rejected call, as during an upgrade. */
const retryMs = 1_000;
/** The poll interval until this node is a member and knows a leader; peering must wait for it. */
const startingMs = 20;

export function startAnnouncing(deps: AnnouncementDeps): BackgroundJob {
  const { services, node, address, send } = deps;
  const { group } = services;
  const round = async (): Promise<number> => {
    if (readRecord(group.view, table, node)?.address === address) return retryMs;
    const leadership = group.leadership();
    const isLed = leadership.kind === "leader" || leadership.leader !== undefined;
    if (!isLed || group.view.member(nodeId(node)) === undefined) return startingMs;
    await send({ nodeId: node, address });
    return retryMs;
  };
  return new BackgroundJob(deps, {
    name: "region-listener",
    round,
    firstMs: 0,
    retryMs,
    maxRetryMs: retryMs,
  });
}
