// The status of a region from each member directly. What one node knows of the others is a second
// old, and a restart takes less.
import type { ClientOptions } from "../../client/client.ts";
import type { MemberSurvey, RegionSurvey } from "../../contract/local/region-health.ts";
import type { StatusResponse } from "../../generated/public-contract.ts";
import { connect } from "../core/connection.ts";
import { isCallError } from "../core/errors.ts";

const deadlineMs = 3_000;

/** Throws `HoldfastError` when no configured endpoint gives a status. */
export async function surveyRegion(options: ClientOptions): Promise<RegionSurvey> {
  const first = await statusAt(options, options.endpoints);
  const members = first.members.map(async (member): Promise<MemberSurvey> => {
    const failed = (failure: string): MemberSurvey => ({ member, status: undefined, failure });
    if (member.nodeId === first.nodeId) return { member, status: first, failure: undefined };
    if (member.grpcAddress === undefined) return failed("It has not announced its address");
    try {
      const status = await statusAt(options, [member.grpcAddress]);
      if (status.nodeId === member.nodeId) return { member, status, failure: undefined };
      return failed(`${member.grpcAddress} is the address of ${status.nodeId ?? "another node"}`);
    } catch (error) {
      if (!isCallError(error)) throw error;
      return failed(error.message);
    }
  });
  return { first, members: await Promise.all(members) };
}

async function statusAt(
  options: ClientOptions,
  endpoints: readonly string[],
): Promise<StatusResponse> {
  using client = await connect({
    ...options,
    endpoints,
    otherRegions: [],
    deadlineMs: deadlineMs * endpoints.length,
  });
  return await client.clusterStatus();
}
