// A region exchanges nothing with one below feature level 19, the level of release 0.9.0. Every
// call passes `withLevelCheck` when it is sent, and receiving/admit-caller.ts when it is received.
//
// Few messages of 0.9.0 state a level: a join does, the response to an offer does, and the offer of
// a round has an identity format that only level 19 uses. For all other calls, the level that is
// stored with the link decides.
import { RefusedError, refuseCall } from "../../contract/errors/errors.ts";
import { oldestFeatureLevel } from "../../contract/feature-levels.ts";
import { changeRecords } from "../../core/services/change-records.ts";
import type { ProposingCall } from "../../core/services/operation-call.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import type { KnownRegion } from "../../generated/record-types.ts";
import { probe, type LinkResponse, type RegionWire } from "./region-wire.ts";

export function isLevelSupported(level: number | null | undefined): boolean {
  return (level ?? 0) >= oldestFeatureLevel;
}

/**
 * Returns a wire that throws `region_too_old`. It probes a region whose stored level is too low
 * before each call, so an older region receives nothing but probes, which change nothing there.
 */
export function withLevelCheck(wire: RegionWire): RegionWire {
  const requireLevel = ({ region }: KnownRegion, { featureLevel }: LinkResponse<"offer">): void => {
    if (!isLevelSupported(featureLevel)) throw refuseCall("region_too_old", { region });
  };
  return {
    async ask(to, call, request) {
      if (!isLevelSupported(to.featureLevel)) requireLevel(to, await probe(wire, to));
      const response = await wire.ask(to, call, request);
      if (call === "offer") requireLevel(to, response);
      return response;
    },
  };
}

/** Stores the level in the response to an offer. That level falls if the region is rolled back. */
export async function noteOfferLevel(
  call: ProposingCall,
  to: KnownRegion,
  offer: Promise<LinkResponse<"offer">>,
): Promise<LinkResponse<"offer">> {
  const response = await offer.catch(async (error: unknown) => {
    if (isTooOld(error) && isLevelSupported(to.featureLevel)) await noteFeatureLevel(call, to, 0);
    throw error;
  });
  await noteFeatureLevel(call, to, response.featureLevel ?? 0);
  return response;
}

export function isTooOld(error: unknown): boolean {
  return error instanceof RefusedError && error.refusal.code === "region_too_old";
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
