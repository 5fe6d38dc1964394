// The three ways to change the primary region of secrets, behind one interface.
import type { Hazard } from "../../contract/hazards.ts";
import {
  findFailoverHazards,
  findSwitchoverHazards,
} from "../../features/replication/shared/region-moves.ts";
import type { FailBackRequest, FailOverResponse } from "../../generated/public-contract.ts";
import { call } from "../api.ts";
import { can } from "../ui/can.ts";

/** A response of any of them. */
export interface Moved {
  /** The new primary regions. */
  readonly to: readonly string[];
  readonly secrets?: number;
  readonly complete?: boolean;
  readonly hasMore?: boolean;
  readonly waiting: readonly string[];
  readonly problems?: readonly string[];
  readonly cancelledProposals?: readonly string[];
  readonly failover?: FailOverResponse;
}

export interface Move {
  readonly id: "failover" | "switchover" | "failback";
  readonly operation: "FailOver" | "SwitchOver" | "FailBack";
  readonly title: string;
  readonly purpose: string;
  /** The label of the other region. Absent: the server knows it. */
  readonly other?: string;
  readonly send: (other: string, scope: FailBackRequest) => Promise<Moved>;
  readonly findHazards?: (other: string, scope: FailBackRequest, plan: Moved) => Promise<Hazard[]>;
}

export const moves: readonly Move[] = [
  {
    id: "failover",
    operation: "FailOver",
    title: "Fail over",
    purpose: "Take over the secrets of a region that is down.",
    other: "Unavailable region",
    send: async (from, scope) => {
      const failover = await call("FailOver", { from, ...scope });
      return { ...failover, to: [failover.region ?? ""], waiting: [], failover };
    },
    findHazards: async (from, { prefix, name }, { failover }) => {
      if (prefix || name || failover === undefined) return [];
      const links = await call("ListRegions", {}).catch(() => ({ identityHome: from }));
      return findFailoverHazards(failover, links);
    },
  },
  {
    id: "failback",
    operation: "FailBack",
    title: "Fail back",
    purpose:
      "Return the secrets to the region that had them before the last failover or switchover, without loss.",
    send: (_, scope) => call("FailBack", scope),
  },
  {
    id: "switchover",
    operation: "SwitchOver",
    title: "Switch over",
    purpose: "Hand this region's secrets to another, without loss.",
    other: "New primary region",
    send: async (to, scope) => ({ ...(await call("SwitchOver", { to, ...scope })), to: [to] }),
    findHazards: async (to) => {
      if (!(await can("CheckReadiness"))) return [];
      return findSwitchoverHazards(to, (await call("CheckReadiness", { to })).findings);
    },
  },
];
