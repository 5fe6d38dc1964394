// The operations on regions: peering, status and comparison, and the table of all region handlers.
import {
  decodeToken,
  encodeToken,
  standbyMark,
  type PeeringToken,
} from "../../../contract/peering-token.ts";
import { featureLevel } from "../../../core/machine/feature-level.ts";
import { awaitReadiness, becomeStandby, requireActive } from "../standby-setup.ts";
import { epochMs, optionalTime } from "../../../base/ids.ts";
import { describeRefusal, refuseCall } from "../../../contract/errors/errors.ts";
import type { QueryView, StateView } from "../../../core/machine/state-view.ts";
import { identityHome } from "../identity-source.ts";
import {
  knownRegions,
  maxKnownRegions,
  ownAddresses,
  requireKnown,
  cardFrom,
  ownCard,
  type RegionServiceDeps,
} from "../known-regions.ts";
import { forgetRegion } from "./forget-region.ts";
import { undoneChanges } from "../../../core/services/regions/access-changes.ts";
import { failBack } from "./failback.ts";
import { failOver } from "./failover.ts";
import { switchOver } from "./switchover.ts";
import { countOrphans, orphanHandlers, type AdoptionDeps } from "./orphan-handlers.ts";
import { peeringTokenId } from "../receiving/link-handlers.ts";
import { type LinkResponse, type LinkRequest, probe, reached } from "../region-wire.ts";
import { ownLinkKeys } from "../sending/own-link-keys.ts";
import { lagOf, type RegionLag } from "../sending/failed-replicas.ts";
import type { LinkState, RegionLinks } from "../sending/region-links.ts";
import { without } from "../../../base/objects.ts";
import { createFetchLatest } from "./fetch-latest.ts";
import { repairReplicas, type RepairOptions } from "../sending/repair-replicas.ts";
import { changeRecords, PlannedRecords } from "../../../core/services/change-records.ts";
import { decidingRegion } from "../../../core/services/regions/identity-home.ts";
import type { RequestOf, ResponseOf } from "../../../contract/operations.ts";
import { nameVisibleTo } from "../../../core/services/listing/visible-secrets.ts";
import type { Handler, OperationCall, HandlersFor } from "../../../core/services/operation-call.ts";
import { readRecord } from "../../../core/storage/codecs/record-table.ts";
import { recordCreator } from "../../../core/services/cluster/join-tokens.ts";
import { forgottenTrouble, putLinked, rebuiltDetails } from "../peer-gaps.ts";
import { adviseOnFailure } from "../relink-advice.ts";
import { requireNotRetired } from "../retire-regions.ts";
import { servedRetiredRegions } from "../../../core/services/authorization/retired-regions.ts";
import { withoutPeriod } from "../../../contract/health/finding.ts";
import type { KnownRegion } from "../../../generated/record-types.ts";
import { putPast } from "../region-past.ts";
import { isOnHold } from "../../../core/storage/recovery-hold.ts";
import { recordTables } from "../../../core/storage/codecs/record-tables.ts";
import { isMet, own, listing } from "../../../core/services/requirements.ts";
import { quotedCommand } from "../../../contract/commands/remedy.ts";
import { findSilentSince } from "../receiving/silence.ts";

export interface RegionHandlerDeps extends AdoptionDeps {
  readonly service: Omit<RegionServiceDeps, "onContact">;
  readonly links: RegionLinks;
  /** Presents a peering token to its issuer. Throws `RegionUnreachable` and `RefusedError`. */
  readonly join: (
    ticket: PeeringToken,
    request: LinkRequest<"join">,
  ) => Promise<LinkResponse<"join">>;
}

const defaultLifetimeSeconds = 3_600;

export function regionHandlers(
  deps: RegionHandlerDeps,
): HandlersFor<"ListRegions" | "InviteRegion" | "JoinRegion" | "ForgetRegion" | "CompareRegion"> &
  HandlersFor<"SwitchOver" | "FailOver" | "FailBack"> &
  ReturnType<typeof orphanHandlers> {
  return {
    ListRegions: async (call, request) => visibleTo(call, await listRegions(deps)(call, request)),
    InviteRegion: inviteRegion(deps),
    JoinRegion: joinRegion(deps),
    ForgetRegion: forgetRegion,
    CompareRegion: compareRegion(deps),
    SwitchOver: switchOver(deps.wire),
    FailOver: failOver(deps),
    FailBack: failBack(deps.wire),
    ...orphanHandlers(deps),
  };
}

/** The handler of `ListRegions`, which the health checks also call. */
export function listRegions({ service, links }: Pick<RegionHandlerDeps, "service" | "links">) {
  return async (
    call: Pick<OperationCall, "deps">,
    { history }: RequestOf<"ListRegions">,
  ): Promise<ResponseOf<"ListRegions">> => {
    const { view } = call.deps.group;
    const regions = (await knownRegions(view)).map(async (known) => {
      const { region, clusterId, addresses, knownSince } = known;
      const state = links.stateOf(known.region);
      const { heardAt, calledAt, remote } = state;
      const lag = await lagOf(known.region, view);
      const now = call.deps.clock.now();
      return {
        region,
        clusterId,
        addresses,
        knownSince: epochMs(knownSince),
        heardAt: optionalTime(heardAt),
        silentSince: optionalTime(findSilentSince(view, known, { calledAt, now })),
        trouble:
          holdTrouble(view) ??
          forgottenTrouble(call, known) ??
          rebuiltTrouble(call, known.region) ??
          linkTrouble(call, known, state) ??
          replicationTrouble(view, known.region, lag) ??
          identityTrouble(view, known.region, remote),
        hasOrphans: remote?.hasOrphans,
        sharesIdentities: remote?.sharesIdentities,
        ...lag,
        ...(history === true && { lagHistory: links.lagHistoryOf(known.region) }),
        behindSeconds: Math.max(0, Math.floor((now - (lag.behindSince ?? now)) / 1_000)),
      };
    });
    const home = identityHome(view);
    return {
      region: call.deps.identity.region,
      clusterId: service.clusterId,
      regions: await Promise.all(regions),
      orphans: await countOrphans(view),
      identityHome: home && decidingRegion(home),
      replacedIdentities: (home?.replaced ?? []).map((place) => readable(view, place)),
      undoneChanges: await undoneChanges(view),
      identityRegions: home?.regions ?? [],
    };
  };
}

/** The changes of identities name principals, groups and folders. */
function visibleTo(
  call: OperationCall,
  response: ResponseOf<"ListRegions">,
): ResponseOf<"ListRegions"> {
  if (isMet(call, [own({ operation: "ListPrincipals", context: {} }), listing])) return response;
  const hidden = (): string => "(a change that you may not see)";
  return {
    ...response,
    replacedIdentities: response.replacedIdentities?.map(hidden),
    undoneChanges: response.undoneChanges?.map(hidden),
  };
}

function holdTrouble(view: QueryView): string | undefined {
  return isOnHold(view) ? describeRefusal({ code: "cluster_on_hold", facts: {} }) : undefined;
}

function rebuiltTrouble(call: Pick<OperationCall, "deps">, region: string): string | undefined {
  const facts = rebuiltDetails(call, region);
  return facts && describeRefusal({ code: "region_rebuilt", facts });
}

function linkTrouble(
  { deps }: Pick<OperationCall, "deps">,
  known: KnownRegion,
  { trouble, isFailing, isTooOld }: LinkState,
): string | undefined {
  if (trouble === undefined || !isFailing || isTooOld) return trouble;
  return `${withoutPeriod(trouble)}. ${adviseOnFailure(deps, known)}`;
}

/** Reports an identity source that does not share, as when its backup predates the sharing. */
function identityTrouble(
  view: QueryView,
  region: string,
  remote: LinkState["remote"],
): string | undefined {
  const home = identityHome(view);
  const isFollowed = home !== undefined && decidingRegion(home) === region;
  if (!isFollowed || remote?.sharesIdentities !== false) return undefined;
  return (
    `This region follows the identities of ${region}, which does not share them: ` +
    `run ${quotedCommand("region identities share")} there.`
  );
}

/** Reports problems of a working link: an incomplete index, or failed replicas. */
function replicationTrouble(view: QueryView, region: string, lag: RegionLag): string | undefined {
  if (!view.isIndexComplete()) return "The index is being rebuilt; the counts are incomplete.";
  const [name] = lag.failedSecrets;
  if (name === undefined) return undefined;
  const copy = view.secret(name)?.placement?.copies.find((each) => each.region === region);
  return (
    `Failed replicas: ${lag.failed}, such as ${name} (${copy?.failure ?? ""}). ` +
    `Fix the cause; ${quotedCommand("region compare", region)} retries them immediately.`
  );
}

function inviteRegion({ service }: RegionHandlerDeps): Handler<"InviteRegion"> {
  return async (call, { lifetimeSeconds = defaultLifetimeSeconds, standby = false }) => {
    const { clock, entropy, identity, group } = call.deps;
    const token =
      (standby ? standbyMark : "") + Buffer.from(entropy.bytes(32)).toString("base64url");
    const expiresAt = epochMs(clock.now() + lifetimeSeconds * 1_000);
    const { "region-ticket": table } = recordTables;
    await changeRecords(call, (records) => {
      if (standby) requireActive(records, identity.region);
      records.put(table, peeringTokenId(token), { expiresAt });
    });
    const tokenId = await recordCreator(call, peeringTokenId(token), expiresAt);
    const addresses = await requireAddresses(group.view);
    const [clusterId, authority] = [service.clusterId, service.authority()];
    const { region } = identity;
    return {
      ticket: encodeToken({ region, clusterId, authority, addresses: [...addresses], token }),
      expiresAt,
      tokenId,
    };
  };
}

/** The other region learns new addresses only by calling one that it knows. */
async function requireAddresses(view: QueryView): Promise<readonly string[]> {
  const addresses = await ownAddresses(view);
  if (addresses.length > 0) return addresses;
  throw refuseCall("region_join_impossible", { reason: "not_listening" });
}

function joinRegion({ service, join, links, wire }: RegionHandlerDeps): Handler<"JoinRegion"> {
  return async (call, { ticket: text, standby: isConfirmed, waitSeconds = 0 }) => {
    const ticket = decodeToken(text);
    if (ticket === undefined) throw refuseCall("region_ticket_refused", { reason: "malformed" });
    const { identity, group } = call.deps;
    if ((await knownRegions(group.view)).length >= maxKnownRegions) {
      throw refuseCall("region_join_impossible", { reason: "too_many" });
    }
    requireNotRetired(call.deps.access.known.records, ticket.region);
    const standby = ticket.token.startsWith(standbyMark);
    if (standby && isConfirmed !== true) {
      throw refuseCall("standby_impossible", { reason: "unconfirmed", region: ticket.region });
    }
    await requireAddresses(group.view);
    const keys = await ownLinkKeys(call, call.keyring);
    const card = await ownCard(service, keys);
    const present = (request: LinkRequest<"join">): Promise<LinkResponse<"join">> =>
      reached(() =>
        join(ticket, {
          ...request,
          token: ticket.token,
          card,
          standby,
          featureLevel: featureLevel(group.view),
        }),
      );
    const plan = (
      records: PlannedRecords,
      response: LinkResponse<"join">,
      level?: number,
    ): ResponseOf<"JoinRegion"> => {
      const known = { ...inviterFrom(call, ticket, response), featureLevel: level };
      const { region, clusterId } = known;
      putPast(records, group.view, known);
      putLinked(records, known);
      if (!standby) return { region, clusterId };
      const awaitsFailback = response.hasTakenOver === true;
      becomeStandby(records, { here: identity.region, region, awaitsFailback });
      return { region, clusterId, awaitsFailback };
    };
    // The other region must not commit a set-up that this one then rejects.
    if (standby) plan(new PlannedRecords(group.view), await present({ dryRun: true }));
    const admitted = await present({});
    // A region reports its level only to one that it has admitted.
    const { featureLevel: level } = await reached(() =>
      probe(wire, inviterFrom(call, ticket, admitted)),
    );
    const joined = await changeRecords(call, (records) => plan(records, admitted, level ?? 0));
    links.poll();
    const { inviter } = admitted;
    if (!standby || !inviter?.length) return joined;
    const readiness = await awaitReadiness(call, wire, {
      region: ticket.region,
      inviter,
      waitSeconds,
    });
    const retired = servedRetiredRegions(call.deps.access.known.records);
    return { ...joined, readiness, retiredRegions: retired.map(({ region }) => region) };
  };
}

/** Throws `region_join_impossible` unless the card is that of the token's issuer. */
function inviterFrom(
  { deps }: OperationCall,
  ticket: PeeringToken,
  card: LinkResponse<"join">,
): KnownRegion {
  const known = cardFrom(card, deps.identity, deps.clock.now());
  if (known.region === ticket.region && known.clusterId === ticket.clusterId) return known;
  throw refuseCall("region_join_impossible", { reason: "not_authentic" });
}

function compareRegion({ links, wire, service }: RegionHandlerDeps): Handler<"CompareRegion"> {
  const deps = {
    wire,
    clusterId: service.clusterId,
    fetchLatest: createFetchLatest({ service, wire }),
  };
  return async (call, { region, decide = false, force = false }) => {
    const known = requireKnown(call, region);
    const options: RepairOptions = {
      undecided: decide ? "decide" : "name",
      ifUnchecked: force ? "take_over" : "wait",
    };
    const found = await reached(() => repairReplicas({ ...deps, call }, known, options));
    links.noteComparison(region, found);
    const isVisible = nameVisibleTo(call);
    const shown = (name: string): string =>
      isVisible(name) ? name : "(a secret that you may not see)";
    return {
      repaired: found.repaired,
      stranded: found.stranded.map(shown),
      undecided: found.undecided.map(shown),
      unchecked: found.unchecked.map((each) => without(each, "secrets")),
    };
  };
}

/** The record of a holder's grants has a digest for its ID. */
function readable(view: Pick<StateView, "record">, place: string): string {
  const [table, id = ""] = place.split(" ");
  const { grants } = recordTables;
  const holder = table === grants.name ? readRecord(view, grants, id)?.holder : undefined;
  return holder === undefined ? place : `${table} of ${holder}`;
}
