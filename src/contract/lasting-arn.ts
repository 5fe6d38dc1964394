// The ARN of a key that the command line and the console give to applications.
import { arnIn } from "../base/arn.ts";
import type { StatusResponse } from "../generated/public-contract.ts";

/**
 * A sops file stores the ARN, which must therefore work in every region, and after every move.
 * If no region stands in for another, the ARN names the region to which a failback would return.
 */
export function lastingArn(
  arn: string,
  status: Pick<StatusResponse, "region" | "lastingRegion" | "replacedRegion">,
): string {
  const lasting = status.lastingRegion ?? status.replacedRegion;
  return status.region && lasting ? arnIn(arn, status.region, lasting) : arn;
}
