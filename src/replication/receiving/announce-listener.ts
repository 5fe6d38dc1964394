// Where a node listens for other regions: each node tells its leader, so that every region can say
// how it is reached.
import { nodeId } from "../../base/ids.ts";
import { RefusedError } from "../../contract/errors/errors.ts";
import { changeRecords } from "../../services/change-records.ts";
import { readRecord, recordTables } from "../../storage/codecs/record-table.ts";
import type { Handler, Handlers } from "../../services/operation-call.ts";
import type { ServiceDeps } from "../../services/deps.ts";

const { "region-listener": table } = recordTables;

/** No wire has this operation: nodes ask each other, and themselves. */
const announceListener: Handler<"AnnounceListener"> = async (call, { nodeId: node, address }) => {
  await changeRecords(call, (records) => {
    if (records.get(table, node)?.address !== address) records.put(table, node, { address });
  });
  return {};
};

export const listenerHandlers: Handlers = { AnnounceListener: announceListener };

export interface AnnouncementParts {
  readonly services: Pick<ServiceDeps, "group">;
  readonly node: string;
  readonly address: string;
  /** Tells the leader, whichever node it is. Throws `RefusedError`. */
  readonly tell: (announcement: {
    readonly nodeId: string;
    readonly address: string;
  }) => Promise<unknown>;
  readonly later: (ms: number, callback: () => void) => () => void;
  readonly onFatal: (error: unknown) => void;
}

/** After it could not be told, such as while an upgrade is under way. */
const restMs = 1_000;

export class ListenerAnnouncement {
  readonly #parts: AnnouncementParts;
  #isBusy = false;
  #stopWaiting: () => void = () => undefined;
  #underWay: Promise<void> = Promise.resolve();

  constructor(parts: AnnouncementParts) {
    this.#parts = parts;
  }

  /** Called when entries were applied. Cheap when the region knows. */
  poll(): void {
    const { services, node, address } = this.#parts;
    const { group } = services;
    if (this.#isBusy || readRecord(group.view, table, node)?.address === address) return;
    const leadership = group.leadership();
    const isLed = leadership.kind === "leader" || leadership.leader !== undefined;
    // Not before the node is one: it might be on its way in.
    if (!isLed || group.view.member(nodeId(node)) === undefined) return;
    this.#isBusy = true;
    this.#underWay = this.#tell();
  }

  async close(): Promise<void> {
    this.#isBusy = true;
    this.#stopWaiting();
    await this.#underWay;
  }

  async #tell(): Promise<void> {
    const { node, address, tell, later, onFatal } = this.#parts;
    try {
      await tell({ nodeId: node, address });
    } catch (error) {
      if (!(error instanceof RefusedError)) onFatal(error);
    }
    // What it told is applied here soon; if it was not taken, it is told again.
    this.#stopWaiting = later(restMs, () => {
      this.#isBusy = false;
      this.poll();
    });
  }
}
