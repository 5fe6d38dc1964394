// Which region is the source of shared identities. Each region keeps one record of that; of two
// claims, the later (epoch, region) wins.
import type { IdentityHome } from "../../generated/record-types.ts";
import type { QueryView } from "../../core/machine/state-view.ts";
import { decidingRegion } from "../../core/services/regions/identity-home.ts";
import { readRecord } from "../../core/storage/codecs/record-table.ts";
import { recordTables, identityHomeId } from "../../core/storage/codecs/record-tables.ts";
import type { ProposingCall } from "../../core/services/operation-call.ts";
import { changeRecords, type PlannedRecords } from "../../core/services/change-records.ts";

export type SourceTerm = Pick<IdentityHome, "region" | "epoch">;

/** Undefined if this region shares identities with no other. */
export function identityHome(view: Pick<QueryView, "record">): IdentityHome | undefined {
  return readRecord(view, recordTables.identityHome, identityHomeId);
}

/** The region's name breaks the tie between two takeovers in one epoch. */
export function isLater(one: SourceTerm, other: SourceTerm): boolean {
  return one.epoch === other.epoch ? one.region > other.region : one.epoch > other.epoch;
}

export function isSameTerm(one: SourceTerm, other: SourceTerm): boolean {
  return one.epoch === other.epoch && one.region === other.region;
}

/** The record under a new source, with the replication cursor reset. */
export function withSource(
  { regions, replaced = [], included = [] }: Pick<IdentityHome, "regions"> & Partial<IdentityHome>,
  term: SourceTerm,
): IdentityHome {
  const { region, epoch } = term;
  return {
    region,
    epoch,
    regions,
    heardFrom: "",
    revision: 0,
    digest: new Uint8Array(),
    replaced,
    included,
  };
}

/** Returns the record that region `here` stores once it learns of a later source. */
export function followingLaterSource(
  term: SourceTerm,
  home: IdentityHome,
  here: string,
): IdentityHome {
  const deposed = term.region !== here && (decidingRegion(home) === here || home.deposed === true);
  const expectsReturn = home.givenTo === term.region && home.returnable === true;
  return { ...withSource(home, term), deposed, expectsReturn };
}

/**
 * The record after a failover from `from`. If a handover to `from` was in progress, that region may
 * have started the next epoch unnoticed, so this one skips it.
 */
export function takenOver(
  home: IdentityHome,
  { region, from }: { readonly region: string; readonly from: string },
): IdentityHome {
  const epoch = home.epoch + (home.givenTo === undefined ? 1 : 2);
  // As for a secret: they are where they began, unless a switchover had moved them.
  const before =
    home.before !== region ? (home.before ?? from) : home.expectsReturn ? from : undefined;
  return { ...withSource(home, { region, epoch }), before };
}

/** The record without `region`; undefined if that region is the source or is about to be. */
export function withoutRegion(home: IdentityHome, region: string): IdentityHome | undefined {
  if (decidingRegion(home) === region) return undefined;
  return { ...home, regions: home.regions.filter((each) => each !== region) };
}

export function putShared(records: PlannedRecords, region: string, other: string): void {
  const home =
    records.get(recordTables.identityHome, identityHomeId) ??
    withSource({ regions: [region] }, { region, epoch: 1 });
  if (home.regions.includes(other)) return;
  records.put(recordTables.identityHome, identityHomeId, {
    ...home,
    regions: [...home.regions, other],
  });
}

export function putFollowed(records: PlannedRecords, region: string, other: string): void {
  const followed = withSource({ regions: [other, region] }, { region: other, epoch: 0 });
  records.put(recordTables.identityHome, identityHomeId, followed);
}

export function changeIdentityHome(
  call: ProposingCall,
  change: (home: IdentityHome, region: string) => IdentityHome | undefined,
): Promise<void> {
  return changeRecords(call, (records) => {
    const home = records.get(recordTables.identityHome, identityHomeId);
    const changed = home && change(home, call.deps.identity.region);
    if (changed !== undefined) records.put(recordTables.identityHome, identityHomeId, changed);
  });
}
