// Who decides about identities, as regions tell each other: of two that claim it, the later one
// does. Each region keeps one record of it, and changes it by what it hears and what it is asked.
import type { IdentityHome } from "../generated/record-types.ts";
import type { QueryView } from "../machine/state-view.ts";
import { decidingRegion, identityHomeId } from "../services/identity-home.ts";
import { readRecord, recordTables } from "../storage/codecs/record-table.ts";

export type Reign = Pick<IdentityHome, "region" | "epoch">;

/** Nothing: this region decides for itself, and nobody follows it. */
export function identityHome(view: Pick<QueryView, "record">): IdentityHome | undefined {
  return readRecord(view, recordTables.identityHome, identityHomeId);
}

/** Two regions that took over at once have one outcome. */
export function isLater(one: Reign, other: Reign): boolean {
  return one.epoch === other.epoch ? one.region > other.region : one.epoch > other.epoch;
}

export function isSameReign(one: Reign, other: Reign): boolean {
  return one.epoch === other.epoch && one.region === other.region;
}

/** Another region decides from now on; what was heard before counts for nothing. */
export function underReign(
  { regions, replaced = [] }: Pick<IdentityHome, "regions"> & Partial<IdentityHome>,
  reign: Reign,
): IdentityHome {
  const { region, epoch } = reign;
  return {
    region,
    epoch,
    regions,
    heardFrom: "",
    revision: 0,
    digest: new Uint8Array(),
    replaced,
  };
}

/** The record of the region `here` once it has learnt of a later reign. */
export function afterHearingOf(reign: Reign, home: IdentityHome, here: string): IdentityHome {
  const deposed = reign.region !== here && (decidingRegion(home) === here || home.deposed === true);
  return { ...underReign(home, reign), deposed };
}

/**
 * This region takes over from one that does not answer. What was given to that one it may have
 * taken, and nobody has heard of it: this region's word is later than that.
 */
export function takenOver(
  home: IdentityHome,
  { region, from }: { readonly region: string; readonly from: string },
): IdentityHome {
  const epoch = home.epoch + (home.givenTo === undefined ? 1 : 2);
  return { ...underReign(home, { region, epoch }), before: from };
}

/** What is left of it without `region`: nothing, when that one decides or is about to. */
export function withoutRegion(home: IdentityHome, region: string): IdentityHome | undefined {
  if (decidingRegion(home) === region) return undefined;
  return { ...home, regions: home.regions.filter((each) => each !== region) };
}
