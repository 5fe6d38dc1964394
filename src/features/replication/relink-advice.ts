// Which of the three ways links a region again. This region cannot see whether the other was moved,
// restored or rebuilt, so the advice follows from their roles, and works in each of those cases.
import { quotedCommand } from "../../contract/commands/remedy.ts";
import {
  matchesAll,
  rulesFor,
  rulesFrom,
  standbyRules,
} from "../../core/services/authorization/replication-rules.ts";
import { relinkId } from "../../core/services/follow-ups.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import { decidingRegion } from "../../core/services/regions/identity-home.ts";
import { readRecord } from "../../core/storage/codecs/record-table.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import type { KnownRegion } from "../../generated/record-types.ts";
import { identityHome } from "./identity-source.ts";
import { findLender } from "./takeover.ts";

function chooseWay(
  { group: { view }, identity }: ServiceDeps,
  { region, clusterId }: KnownRegion,
): "link" | "standby" | "follow" {
  const home = identityHome(view);
  const isSource = home?.regions.includes(region) && decidingRegion(home) === identity.region;
  if (isSource !== true) return "link";
  // After a theft, the other region must give up whatever identities its backup had.
  if (clusterId === "") return "follow";
  // A region that was itself restored may have been replaced, and must not claim the identities.
  if (readRecord(view, recordTables.followUp, relinkId)?.regions.includes(region)) return "link";
  const lender = findLender(view);
  if (lender !== undefined && lender !== region) return "follow";
  const rules = lender === region ? rulesFrom(view, region) : rulesFor(view, region);
  return standbyRules(rules).some(matchesAll) ? "standby" : "follow";
}

/** Such as: run "holdfast region invite" here, and "holdfast region join TOKEN" there. */
export function describeRelink(deps: ServiceDeps, known: KnownRegion): string {
  const way = chooseWay(deps, known);
  const invite = quotedCommand("region invite", { standby: way === "standby" });
  const join = quotedCommand("region join", "TOKEN", { follow: way === "follow" });
  return `run ${invite} here, and ${join} there`;
}

/** Returns the sentences that follow the failure of a link. */
export function adviseOnFailure(deps: ServiceDeps, known: KnownRegion): string {
  const { region } = known;
  const relink = describeRelink(deps, known);
  const home = identityHome(deps.group.view);
  if (home === undefined || decidingRegion(home) !== region) {
    return `If ${region} was restored or rebuilt, or has new addresses, ${relink}.`;
  }
  // An empty region cannot manage the identities, so a plain link would leave the work half done.
  const failover = quotedCommand("region failover", { to: deps.identity.region });
  return `If ${region} was rebuilt empty, run ${failover} first. If it was restored, or has new addresses, ${relink}.`;
}
