// A region exchanges nothing with one below feature level 19, the level of release 0.9.0. Every
// call passes `withLevelCheck` when it is sent, and `requireCallerLevel` when it is received.
//
// Few messages of 0.9.0 state a level: a join does, the response to an offer does, and the offer of
// a round has an identity format that only level 19 uses. For all other calls, the level that is
// stored with the link decides.
import { describeRefusal, refuseCall } from "../../contract/errors/errors.ts";
import { oldestFeatureLevel } from "../../contract/feature-levels.ts";
import { changeRecords } from "../../core/services/change-records.ts";
import type { ProposingCall } from "../../core/services/operation-call.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import type { KnownRegion } from "../../generated/record-types.ts";
import { requireKnown, type RegionServiceDeps } from "./known-regions.ts";
import { prepareLeaderCall } from "./receiving/take-batch.ts";
import {
  identityFormat,
  probe,
  type LinkRequest,
  type LinkResponse,
  type RegionWire,
} from "./region-wire.ts";

function isSupported(level: number | null | undefined): boolean {
  return (level ?? 0) >= oldestFeatureLevel;
}

/**
 * Returns a wire that throws `region_too_old`. It probes a region whose stored level is too low
 * before each call, so an older region receives nothing but probes, which change nothing there.
 */
export function withLevelCheck(wire: RegionWire): RegionWire {
  const requireLevel = ({ region }: KnownRegion, { featureLevel }: LinkResponse<"offer">): void => {
    if (!isSupported(featureLevel)) throw refuseCall("region_too_old", { region });
  };
  return {
    async ask(to, call, request) {
      if (!isSupported(to.featureLevel)) requireLevel(to, await probe(wire, to));
      const response = await wire.ask(to, call, request);
      if (call === "offer") requireLevel(to, response);
      return response;
    },
  };
}

/** Throws `malformed_request`, because every release prints the reason of that error as it is. */
export function requireCallerLevel(region: string, level: number | null | undefined): void {
  if (isSupported(level)) return;
  const reason = describeRefusal({ code: "region_too_old", facts: { region } });
  throw refuseCall("malformed_request", { reason });
}

/** Checks a linked caller, and stores its level if its offer shows that it has been upgraded. */
export async function admitCaller(
  deps: RegionServiceDeps,
  from: KnownRegion,
  offer: LinkRequest<"offer"> | undefined,
): Promise<void> {
  const format = offer?.identityFormat ?? 0;
  if (format > 0) requireCallerLevel(from.region, format < identityFormat ? 0 : oldestFeatureLevel);
  if (isSupported(from.featureLevel)) return;
  // Only the leader's record is certain to be current, and the caller tries another node otherwise.
  const { call } = await prepareLeaderCall(deps);
  if (format > 0) await noteFeatureLevel(call, from, oldestFeatureLevel);
  requireCallerLevel(from.region, requireKnown(call, from.region).featureLevel);
}

/** Stores the region's level, so that any later leader knows it while that region is down. */
export async function noteFeatureLevel(
  call: ProposingCall,
  { region, featureLevel: noted }: KnownRegion,
  featureLevel: number,
): Promise<void> {
  if (noted === featureLevel) return;
  await changeRecords(call, (records) => {
    const known = records.get(recordTables.region, region);
    if (known !== undefined) records.put(recordTables.region, region, { ...known, featureLevel });
  });
}
