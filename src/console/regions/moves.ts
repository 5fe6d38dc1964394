// The three ways to change the primary region of secrets, behind one interface.
import type { FailBackRequest, FailOverResponse } from "../../generated/public-contract.ts";
import { call } from "../api.ts";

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
  },
  {
    id: "failback",
    operation: "FailBack",
    title: "Fail back",
    purpose: "Return each secret to the region where it began, without loss.",
    send: (_, scope) => call("FailBack", scope),
  },
  {
    id: "switchover",
    operation: "SwitchOver",
    title: "Switch over",
    purpose: "Hand this region's secrets to another, without loss.",
    other: "New primary region",
    send: async (to, scope) => ({ ...(await call("SwitchOver", { to, ...scope })), to: [to] }),
  },
];
