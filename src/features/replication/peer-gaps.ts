// Tracks peers that lack records because they never had them: rebuilt regions, and those whose data
// is from 0.1.0. Such records were not deleted, so the peer's identities must not replace ours.
import { hasSameBytes } from "../../base/bytes.ts";
import type { KnownRegion } from "../../generated/record-types.ts";
import type { StateView } from "../../core/machine/state-view.ts";
import { changeRecords, type PlannedRecords } from "../../core/services/change-records.ts";
import { decidingRegion } from "../../core/services/regions/identity-home.ts";
import type { ProposingCall, OperationCall } from "../../core/services/operation-call.ts";
import { counterOf, type Fields } from "../../core/storage/codecs/internal-codec.ts";
import { readRecord } from "../../core/storage/codecs/record-table.ts";
import { identityHome } from "./identity-source.ts";
import { describeRelink } from "./relink-advice.ts";
import { findLender } from "./takeover.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import { recordTables, identityHomeId } from "../../core/storage/codecs/record-tables.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";

const { region: regions, identityHome: homes } = recordTables;

const maxFormerKeys = 8;

type Gaps = Pick<KnownRegion, "rebuilt" | "lacksTables" | "wasForgotten">;

/**
 * Stores a region's card. A backup includes the link keys, so a known name with other keys is a
 * cluster that started empty.
 */
export function putLinked(records: PlannedRecords, card: KnownRegion): void {
  const { signingKey, formerKeys, rebuilt, lacksTables, wasForgotten } =
    records.get(regions, card.region) ?? card;
  const trusted = rebuilt === true ? formerKeys : [...formerKeys, signingKey];
  const others = trusted.filter((key) => !hasSameBytes(key, card.signingKey));
  const isShared = records.get(homes, identityHomeId)?.regions.includes(card.region) === true;
  const isEmpty = others.length === trusted.length;
  const past = { formerKeys: others.slice(-maxFormerKeys), lacksTables, wasForgotten };
  records.put(regions, card.region, { ...card, ...past, rebuilt: isShared && isEmpty });
}

export function putGaps(records: PlannedRecords, region: string, gaps: Gaps): void {
  const known = records.get(regions, region);
  if (known !== undefined) records.put(regions, region, { ...known, ...gaps });
}

/** Whether the region started empty, and has yet to receive the identities that it once shared. */
export function isRebuilt(view: Pick<StateView, "record">, region: string): boolean {
  if (readRecord(view, regions, region)?.rebuilt !== true) return false;
  return identityHome(view)?.regions.includes(region) === true;
}

/** The details of `region_rebuilt`, if that applies. */
export function rebuiltDetails(
  { deps }: Pick<OperationCall, "deps">,
  region: string,
): Readonly<Record<"region" | "here" | "source", string>> | undefined {
  const home = identityHome(deps.group.view);
  if (home === undefined || !isRebuilt(deps.group.view, region)) return undefined;
  return { region, here: deps.identity.region, source: decidingRegion(home) };
}

/** What to do about a region that was forgotten, and is still stood in for. */
export function forgottenTrouble(
  { deps }: Pick<OperationCall, "deps">,
  known: KnownRegion,
): string | undefined {
  const { region, clusterId } = known;
  if (clusterId !== "") return undefined;
  const isReplaceable =
    findLender(deps.group.view) === region && deps.access.known.standsInFor().includes(region);
  const otherwise = isReplaceable
    ? `add a standby with another name in the active region; the name ${region} then goes on working`
    : `end any stand-in with ${quotedCommand("region stand-in disable", region)}, and run ${quotedCommand("region forget", region)}`;
  return `${region} is no longer trusted. Once it runs as a new cluster, ${describeRelink(deps, known)}. If it will never return, ${otherwise}.`;
}

/** Throws `region_rebuilt`, or `region_unreachable` for a region that was forgotten. */
export function requireNotRebuilt(call: Pick<OperationCall, "deps">, region: string): void {
  const known = readRecord(call.deps.group.view, regions, region);
  const reason = known && forgottenTrouble(call, known);
  if (reason !== undefined) throw refuseCall("region_unreachable", { reason });
  const facts = rebuiltDetails(call, region);
  if (facts !== undefined) throw refuseCall("region_rebuilt", facts);
}

/** Whether the region has this region's identities, or is about to. */
export function isParticipant(view: Pick<StateView, "record">, region: string): boolean {
  return identityHome(view)?.regions.includes(region) === true && !isRebuilt(view, region);
}

/**
 * Releases 0.2.0 to 0.9.0 stored `lacksTables` for a peer that ran 0.1.0. A follower receives those
 * tables within a round, but a source lacks them until this region has returned its records.
 */
export async function forgetLackedTables(
  call: ProposingCall,
  { region, lacksTables }: KnownRegion,
  { identityEpoch }: Fields<"RegionOffer">,
): Promise<void> {
  const isSource = counterOf(identityEpoch, "an epoch") > 0;
  if (lacksTables !== true || isSource) return;
  await changeRecords(call, (records) => {
    putGaps(records, region, { lacksTables: false });
  });
}

/** Whether this region shares identities with `region` and has received or originated them. */
export function isSharedWith(view: Pick<StateView, "record">, region: string): boolean {
  // Epoch 0 means that this region is set to follow but has not received the identities yet.
  return (identityHome(view)?.epoch ?? 0) > 0 && isParticipant(view, region);
}
