// A region that rejects writes as one does whose secrets have moved.
import { refuseCall } from "../../src/contract/errors/errors.ts";
import type { StatusResponse } from "../../src/generated/public-contract.ts";
import { serveRegion } from "../support/grpc-region.ts";

interface Rejections {
  /** How many writes it rejects before it accepts one. */
  readonly count: number;
  /** Whether it knows that a move is the cause. */
  readonly isMoving: boolean;
  readonly status?: Partial<StatusResponse>;
}

export async function serveRejecting({ count, isMoving, status: own }: Rejections) {
  const seen = { writes: 0 };
  const region = await serveRegion(
    async (operation) => {
      if (operation === "DescribeSecret") return { replicationStatus: [{ region: "us-east-1" }] };
      seen.writes += 1;
      if (seen.writes <= count) throw refuseCall("replica_read_only", {});
      return { name: "db" };
    },
    {
      status: { members: [], ...own },
      misdirected: {
        includes: () => true,
        isMoving: async () => isMoving,
        hold: async () => refuseCall("region_moving", {}),
      },
    },
  );
  return Object.assign(region, { seen });
}
