// The status of a region from each of its members directly. What one node knows of the others is a
// second old, and a restart takes less.
import { HoldfastClient, type ClientOptions } from "../client/client.ts";
import { HoldfastError } from "../client/call-errors.ts";
import type { ClusterMember, StatusResponse } from "../generated/public-contract.ts";

export interface MemberSurvey {
  /** As the first node lists it. */
  readonly member: ClusterMember;
  /** Its own response; absent when there was none from this member. */
  readonly status: StatusResponse | undefined;
  /** Why there was none. */
  readonly failure: string | undefined;
}

export interface RegionSurvey {
  /** From the node that responded at the configured endpoints. */
  readonly first: StatusResponse;
  readonly members: readonly MemberSurvey[];
}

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
      if (!(error instanceof HoldfastError)) throw error;
      return failed(error.message);
    }
  });
  return { first, members: await Promise.all(members) };
}

async function statusAt(
  options: ClientOptions,
  endpoints: readonly string[],
): Promise<StatusResponse> {
  using client = new HoldfastClient({
    ...options,
    endpoints,
    otherRegions: [],
    deadlineMs: deadlineMs * endpoints.length,
  });
  return await client.clusterStatus();
}
