// Where a new secret belongs when regions share identities. The region that manages them is the
// active one. What it creates during a takeover belongs to the region that it took over from, the
// lender, so that it is replicated there and returns with the failback.
import type { SecretArn } from "../../../base/arn.ts";
import { refuseCall } from "../../../contract/errors/errors.ts";
import type { StatusResponse } from "../../../generated/public-contract.ts";
import type { IdentityHome, RetiredRegion } from "../../../generated/record-types.ts";
import type { StateView } from "../../machine/state-view.ts";
import { firstPlacement, isHiddenTombstone, type Placement } from "../../secrets/placement.ts";
import { withRetiredHolders } from "../../secrets/retired-holders.ts";
import type { SecretRecord } from "../../secrets/secret.ts";
import { readRecord, recordsIn } from "../../storage/codecs/record-table.ts";
import { recordTables, identityHomeId } from "../../storage/codecs/record-tables.ts";
import { addressedRegion } from "../authorization/evaluation.ts";
import type { ServiceDeps } from "../deps.ts";
import type { OperationCall } from "../operation-call.ts";
import { enforce, isMet, type CallerInState, type Requirement } from "../requirements.ts";
import { servedRetiredRegions } from "../authorization/retired-regions.ts";
import { decidesHere, decidingRegion } from "./identity-home.ts";
import {
  isMatched,
  matchesAll,
  rulesFor,
  rulesFrom,
  standbyRules,
  standbyRulesWith,
  type Matchable,
  withRuleReplica,
} from "../authorization/replication-rules.ts";
import { takenFrom } from "./stand-in.ts";

type View = Pick<StateView, "record">;
/** What the request requires of the given caller. */
type Needs = (call: CallerInState) => Iterable<Requirement>;

function homeIn(view: View): IdentityHome | undefined {
  return readRecord(view, recordTables.identityHome, identityHomeId);
}

/** Undefined if this region shares identities with no other. */
export function activeRegion(view: View): string | undefined {
  const home = homeIn(view);
  return home && decidingRegion(home);
}

/** Tells a client of several regions where to create and delete secrets. */
export function standbyStatus(view: View): Pick<StatusResponse, "standby"> {
  const home = homeIn(view);
  const peers = home?.regions.filter((each) => standbyRulesWith(view, each).some(matchesAll)) ?? [];
  if (home === undefined || peers.length === 0) return {};
  const otherRegions = peers.flatMap((each) => [
    each,
    ...(readRecord(view, recordTables.rulesCopy, each)?.otherStandbys ?? []),
  ]);
  // A client that still lists a retired region first must find the active one too.
  otherRegions.push(...servedRetiredRegions(recordsIn(view)).map(({ region }) => region));
  return { standby: { activeRegion: decidingRegion(home), otherRegions } };
}

/** Tells a client that has fallen back to stay, also under a replication rule without a standby. */
export function takeoverStatus(view: View): Pick<StatusResponse, "replacedRegion"> {
  const replacedRegion = homeIn(view)?.regions.find(
    (each) => isTakeoverOpen(view, each) && rulesFrom(view, each).some(matchesAll),
  );
  return replacedRegion === undefined ? {} : { replacedRegion };
}

/** Throws `region_inactive` if a standby rule leaves this secret to another region. */
export function requireActive({ group: { view }, identity }: ServiceDeps, secret: Matchable): void {
  const home = homeIn(view);
  if (home === undefined || decidingRegion(home) === identity.region) return;
  if (home.regions.some((each) => isMatched(standbyRulesWith(view, each), secret))) {
    throw refuseCall("region_inactive", { region: decidingRegion(home) });
  }
}

export function isTakeoverOpen(view: View, lender: string): boolean {
  const takeover = readRecord(view, recordTables.takeover, lender);
  return takeover !== undefined && takeover.endOrder === undefined;
}

/**
 * The replication state of a secret that is about to be created. Throws `region_inactive`,
 * `stand_in_required`, and a denial by the lender's policies.
 */
export function placementOfNew(
  call: OperationCall,
  secret: Matchable & Pick<SecretRecord, "arn">,
  needs: Needs,
): { readonly placement?: Placement } {
  const { deps, caller } = call;
  const before = deps.group.view.secret(secret.name);
  // A retry creates nothing.
  if (before !== undefined && !isHiddenTombstone(before)) return {};
  requireActive(deps, secret);
  const addressed = addressedRegion(deps.access.known, caller.principal);
  const retired = retiredRegionsToJoin(call, secret, needs);
  // If a retired region's policies decide who reads the secret, the lender's have no say.
  const lender =
    addressed === undefined || retired.includes(addressed)
      ? lenderToJoin(call, secret, retired.length === 0 ? needs : () => [])
      : addressed;
  const inherited = before?.placement && withRetiredHolders(before.placement, []);
  const placement =
    lender === undefined
      ? withStandbys(call, secret, inherited)
      : takenFrom(call, lender, { arn: secret.arn, placement: inherited });
  if (retired.length === 0) return placement === undefined ? {} : { placement };
  const placed = { arn: secret.arn, placement: placement ?? inherited };
  return { placement: underRetiredNames(call, placed, retired) };
}

function addressedTo({ deps, caller }: OperationCall, signedFor: string): CallerInState {
  return { deps, caller: { ...caller, principal: { ...caller.principal, signedFor } } };
}

/**
 * The retired regions whose clients must find the new secret, oldest first: those whose
 * replication rules match it. The oldest one's policies will decide who reads it, so they must
 * allow it.
 */
function retiredRegionsToJoin(call: OperationCall, secret: Matchable, needs: Needs): string[] {
  const { access, identity } = call.deps;
  const addressed = addressedRegion(access.known, call.caller.principal);
  const isCovered = ({ region, rules }: RetiredRegion): boolean => {
    if (!decidesHere(access.known.records, identity.region)) return false;
    if (isMatched(standbyRules(rules), secret)) return true;
    const there = addressedTo(call, region);
    return isMatched(rules, secret) && isMet(there, needs(there));
  };
  const regions = servedRetiredRegions(access.known.records)
    .filter((each) => each.region === addressed || isCovered(each))
    .map(({ region }) => region);
  const [oldest] = regions;
  if (oldest !== undefined && oldest !== addressed) {
    enforce(addressedTo(call, oldest), needs(addressedTo(call, oldest)));
  }
  return regions;
}

function underRetiredNames(
  { deps, keyring }: OperationCall,
  { arn, placement }: { readonly arn: SecretArn; readonly placement: Placement | undefined },
  regions: readonly string[],
): Placement {
  const known = placement ?? { ...firstPlacement(arn), family: keyring.familyOf(arn, 1) };
  const governs = [known.byRule?.origin ?? deps.identity.region, ...regions.slice(1)];
  return withRetiredHolders(
    known,
    regions.map((region, age) => ({ region, hadSameKey: true, governs: age === 0 ? governs : [] })),
  );
}

/** A standby's replica is pending from the start, so that no later write overtakes the creation. */
function withStandbys(
  { deps: { group, clock }, keyring }: OperationCall,
  secret: Matchable & Pick<SecretRecord, "arn">,
  inherited: Placement | undefined,
): Placement | undefined {
  let placement: Placement | undefined;
  for (const region of homeIn(group.view)?.regions ?? []) {
    if (!isMatched(standbyRules(rulesFor(group.view, region)), secret)) continue;
    const known = placement ?? inherited;
    const placed = { arn: secret.arn, deletion: undefined, ...(known && { placement: known }) };
    placement = withRuleReplica(placed, { region, keyring, now: clock.now() }) ?? placement;
  }
  return placement;
}

/** The lender's policies will decide who reads the secret, so they must allow its creation too. */
function lenderToJoin(call: OperationCall, secret: Matchable, needs: Needs): string | undefined {
  const { deps } = call;
  const { view } = deps.group;
  const home = homeIn(view);
  if (home === undefined || decidingRegion(home) !== deps.identity.region) return undefined;
  const standsInFor = deps.access.known.standsInFor();
  const primary = home.regions.find((each) =>
    isMatched(standbyRules(rulesFrom(view, each)), secret),
  );
  if (primary !== undefined) {
    if (!standsInFor.includes(primary)) throw refuseCall("stand_in_required", { region: primary });
    enforce(addressedTo(call, primary), needs(addressedTo(call, primary)));
    return primary;
  }
  return standsInFor.find(
    (each) =>
      isTakeoverOpen(view, each) &&
      isMatched(rulesFrom(view, each), secret) &&
      !isMatched(rulesFor(view, each), secret) &&
      isMet(addressedTo(call, each), needs(addressedTo(call, each))),
  );
}
