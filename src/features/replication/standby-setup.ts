// What a standby's peering token does besides linking. Each region commits its part together with
// the link, and replication does the rest, so the set-up needs no further request of the caller.
import { setTimeout as pause } from "node:timers/promises";
import { refuseCall } from "../../contract/errors/errors.ts";
import type { ResponseOf } from "../../contract/operations.ts";
import type { PlannedRecords } from "../../core/services/change-records.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { decidingRegion } from "../../core/services/regions/identity-home.ts";
import { recordTables, identityHomeId } from "../../core/storage/codecs/record-tables.ts";
import type { KnownRegion } from "../../generated/record-types.ts";
import { findLender } from "./takeover.ts";
import { retireRegions } from "./retire-regions.ts";
import { requireKnown } from "./known-regions.ts";
import { isSharedWith } from "./peer-gaps.ts";
import { isLinkError, type RegionWire } from "./region-wire.ts";
import { putRule, writeStandIn } from "./stored-rules.ts";
import { putFollowed, putShared } from "./identity-source.ts";
import { relinkId } from "../../core/services/follow-ups.ts";

const { identityHome: homes, region: regions } = recordTables;

/** Throws `standby_impossible`. */
export function requireActive(records: PlannedRecords, here: string): void {
  const home = records.get(homes, identityHomeId);
  const region = home === undefined ? here : decidingRegion(home);
  if (region !== here) throw refuseCall("standby_impossible", { reason: "inactive", region });
}

interface Admission {
  readonly joining: string;
  /** The regions that were linked before. */
  readonly linked: readonly KnownRegion[];
}

/**
 * The inviting region's part. Returns true if it has taken over from the joining one, which gets
 * its rules back from the copy here. A rule added in a takeover would outlast the failback, so
 * another standby is admitted only once the lender is forgotten. That retires the lender.
 */
export function admitStandby(
  records: PlannedRecords,
  deps: ServiceDeps,
  { joining, linked }: Admission,
): boolean {
  const { identity, clock, group, access } = deps;
  requireActive(records, identity.region);
  const lender = findLender(group.view);
  if (lender === joining) return true;
  if (lender !== undefined) {
    const others = linked.filter(({ region }) => region !== joining);
    const lost = access.known
      .standsInFor()
      .filter((each) =>
        others.some(({ region, clusterId }) => region === each && clusterId === ""),
      );
    if (!lost.includes(lender)) {
      throw refuseCall("standby_impossible", { reason: "takeover", region: lender });
    }
    retireRegions(records, deps, {
      // The lender is where the secrets began, so its name is the oldest.
      lost: [lender, ...lost.filter((each) => each !== lender)],
      trusted: [
        joining,
        ...others.filter(({ clusterId }) => clusterId !== "").map(({ region }) => region),
      ],
    });
  }
  putShared(records, identity.region, joining);
  putRule(records, joining, { prefix: "", tags: [], standby: true, createdAt: clock.now() });
  return false;
}

interface Joining {
  readonly here: string;
  /** The inviting region, whose link `records` already has. */
  readonly region: string;
  readonly awaitsFailback: boolean;
}

/** The joining region's part. Only a restored region gives up identities that it shares. */
export function becomeStandby(
  records: PlannedRecords,
  { here, region, awaitsFailback }: Joining,
): void {
  const home = records.get(homes, identityHomeId);
  if (home === undefined || home.regions.length < 2) putFollowed(records, here, region);
  else {
    const source = decidingRegion(home);
    if (records.get(regions, region)?.rebuilt === true) {
      throw refuseCall("region_rebuilt", { region, here, source });
    }
    // A restored region learns of the takeover at the first contact.
    if (source !== region && !(awaitsFailback && home.regions.includes(region))) {
      const isRestored = records.get(recordTables.followUp, relinkId) !== undefined;
      if (!awaitsFailback || !isRestored) {
        throw refuseCall("standby_impossible", { reason: "shared", region: source });
      }
      // The backup is older than the region that has taken over, and so are its identities.
      putFollowed(records, here, region);
    }
  }
  if (!awaitsFailback) writeStandIn(records, region, [region]);
}

/** Findings that the first rounds of replication resolve. */
const passing = ["unreachable", "identities_not_shared", "stand_in_missing", "lagging_replica"];
const pollMs = 500;

/**
 * Waits for the replicas, and returns the active region's last readiness report. The caller's
 * credentials end meanwhile, so the report is requested for `inviter`, the token's creator.
 */
export async function awaitReadiness(
  call: OperationCall,
  wire: RegionWire,
  {
    region,
    inviter,
    waitSeconds,
  }: { readonly region: string; readonly inviter: Uint8Array; readonly waitSeconds: number },
): Promise<ResponseOf<"CheckReadiness"> | undefined> {
  const { clock, group, identity } = call.deps;
  const { requestId, signal } = call.caller;
  const request = JSON.stringify({ to: identity.region });
  const relayed = { operation: "CheckReadiness", request, principal: inviter, requestId };
  const endMs = clock.monotonicMs() + waitSeconds * 1_000;
  let readiness: ResponseOf<"CheckReadiness"> | undefined;
  while (clock.monotonicMs() < endMs && signal?.aborted !== true) {
    await pause(pollMs);
    if (!isSharedWith(group.view, region)) continue;
    try {
      const { response } = await wire.ask(requireKnown(call, region), "relay", relayed);
      readiness = JSON.parse(response ?? "") as ResponseOf<"CheckReadiness">;
      if (isSettled(readiness)) break;
    } catch (error) {
      if (!isLinkError(error)) throw error;
    }
  }
  return readiness;
}

function isSettled(readiness: ResponseOf<"CheckReadiness">): boolean {
  const { ruleSecrets = 0, ruleInSync = 0, ruleFailed = 0, findings = [] } = readiness;
  return (
    ruleInSync + ruleFailed >= ruleSecrets &&
    !findings.some(({ kind = "" }) => passing.includes(kind))
  );
}
