// Each node reports its address for other regions to the leader, so that the region can list them
// all.
import { nodeId } from "../../base/ids.ts";
import { RefusedError } from "../../contract/errors/errors.ts";
import { changeRecords } from "../../services/change-records.ts";
import { readRecord, recordTables } from "../../storage/codecs/record-table.ts";
import type { Handler, Handlers } from "../../services/operation-call.ts";
import type { ServiceDeps } from "../../services/deps.ts";

const { "region-listener": table } = recordTables;

/** An internal operation, which no transport exposes to clients. */
const announceListener: Handler<"AnnounceListener"> = async (call, { nodeId: node, address }) => {
  await changeRecords(call, (records) => {
    if (records.get(table, node)?.address !== address) records.put(table, node, { address });
  });
  return {};
};

export const listenerHandlers: Handlers = { AnnounceListener: announceListener };

export interface AnnouncementDeps {
  readonly services: Pick<ServiceDeps, "group">;
  readonly node: string;
  readonly address: string;
  /** Sends the announcement to the leader. Throws `RefusedError`. */
  readonly tell: (announcement: {
    readonly nodeId: string;
    readonly address: string;
  }) => Promise<unknown>;
  readonly later: (ms: number, callback: () => void) => () => void;
  readonly onFatal: (error: unknown) => void;
}

/** The delay before a retry, as during an upgrade. */
const retryMs = 1_000;

export class ListenerAnnouncement {
  readonly #deps: AnnouncementDeps;
  #isBusy = false;
  #cancelTimer: () => void = () => undefined;
  #inProgress: Promise<void> = Promise.resolve();

  constructor(deps: AnnouncementDeps) {
    this.#deps = deps;
  }

  /** Called when entries were applied. Cheap once the address is stored. */
  poll(): void {
    const { services, node, address } = this.#deps;
    const { group } = services;
    if (this.#isBusy || readRecord(group.view, table, node)?.address === address) return;
    const leadership = group.leadership();
    const isLed = leadership.kind === "leader" || leadership.leader !== undefined;
    // Wait until this node is a member and knows a leader.
    if (!isLed || group.view.member(nodeId(node)) === undefined) return;
    this.#isBusy = true;
    this.#inProgress = this.#tell();
  }

  async close(): Promise<void> {
    this.#isBusy = true;
    this.#cancelTimer();
    await this.#inProgress;
  }

  async #tell(): Promise<void> {
    const { node, address, tell, later, onFatal } = this.#deps;
    try {
      await tell({ nodeId: node, address });
    } catch (error) {
      if (!(error instanceof RefusedError)) onFatal(error);
    }
    // Check again later: the entry is applied here by then, or the call is repeated.
    this.#cancelTimer = later(retryMs, () => {
      this.#isBusy = false;
      this.poll();
    });
  }
}
