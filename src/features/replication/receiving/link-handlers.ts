// The calls that a region serves to other regions. Only the leader serves them; the caller tries
// the next node on `no_leader`. Every call but `join` comes from a linked region.
import { createHash } from "node:crypto";
import { hasSameBytes, utf8 } from "../../../base/bytes.ts";
import { refuseCall } from "../../../contract/errors/errors.ts";
import type { KnownRegion } from "../../../generated/record-types.ts";
import { standbyMark } from "../../../contract/peering-token.ts";
import { admitStandby } from "../standby-setup.ts";
import { serveRelayed } from "../relayed-calls.ts";
import { listReads } from "../replica-reads.ts";
import { differentBuckets } from "../document-digests.ts";
import {
  knownRegions,
  ownAddresses,
  cardFrom,
  ownCard,
  type RegionServiceDeps,
} from "../known-regions.ts";
import { type LinkResponse, type LinkCall, type LinkRequest } from "../region-wire.ts";
import { listLostHandovers } from "../lost-handovers.ts";
import { listPrimaries } from "../primary-states.ts";
import { historyCursor } from "../shared-history.ts";
import { missingVersions } from "../offered-secret.ts";
import { serveReadiness } from "../rules/target-status.ts";
import { noteAnnounced } from "./announced-secrets.ts";
import { takeBundle } from "./take-bundle.ts";
import { cursorFor, narrowedRecords } from "./take-identities.ts";
import { maxNamedFailures } from "../sending/failed-replicas.ts";
import { isHolder } from "../../../core/secrets/placement.ts";
import type { SecretRecord } from "../../../core/secrets/secret.ts";
import { changeRecords, PlannedRecords } from "../../../core/services/change-records.ts";
import { WorkSlices } from "../../../core/services/work-slices.ts";
import { counterOf, present, type Fields } from "../../../core/storage/codecs/internal-codec.ts";
import { textOr } from "../../../core/storage/codecs/message-fields.ts";
import { readRecord } from "../../../core/storage/codecs/record-table.ts";
import { hasEndedWithCreator } from "../../../core/services/cluster/join-tokens.ts";
import { forgetLackedTables, putLinked, isRebuilt } from "../peer-gaps.ts";
import { putPast, rebuiltAt } from "../region-past.ts";
import { copyDigest, storeCopy } from "../rules-copy.ts";
import { cursorOf, prepareLeaderCall, takeBatch, type LeaderCall } from "./take-batch.ts";
import { serveFetch, serveSurvey } from "../sending/serve-survey.ts";
import { replicationTables } from "../tables.ts";
import { recordTables } from "../../../core/storage/codecs/record-tables.ts";
import { takePurged } from "../purged-records.ts";
import { featureLevel } from "../../../core/machine/feature-level.ts";
import { admitCaller, requireCallerLevel } from "./admit-caller.ts";
import { requireNotRetired } from "../retire-regions.ts";
import { backlogFor } from "../sending/backlog.ts";
import { reportKeys } from "../key-reports.ts";

/** Serves one call. `from`: the region that the caller's certificate names. */
type LinkHandler<Call extends LinkCall> = (
  deps: RegionServiceDeps,
  request: LinkRequest<Call>,
  from: KnownRegion,
) => Promise<LinkResponse<Call>>;

const anyOrphan = { table: recordTables.orphan.name, prefix: "", after: undefined };

/** Serves a call of a linked region, unless that region is too old. */
export async function serveLinked<Call extends Exclude<LinkCall, "join">>(
  deps: RegionServiceDeps,
  call: Call,
  request: LinkRequest<Call>,
  from: KnownRegion,
): Promise<LinkResponse<Call>> {
  await admitCaller(deps, from, call === "offer" ? request : undefined);
  return linkHandlers[call](deps, request, from);
}

const linkHandlers: {
  readonly [Call in Exclude<LinkCall, "join">]: LinkHandler<Call>;
} = {
  offer: async (deps, offer, from) => {
    const { secrets = [], owed, failed } = offer;
    const { view, call, keys } = await prepareLeaderCall(deps);
    deps.onContact(from.region);
    const names = (secrets ?? []).map(({ name }) => textOr(name));
    // An offer with a backlog but no names is a probe, and keeps the last announcement. So does an
    // offer from a rebuilt region: a failover must still list what its predecessor did not deliver.
    const isAnnouncement = names.length > 0 || counterOf(owed, "a count of documents") === 0;
    const missing = new Set([...names, ...(failed ?? []).slice(0, maxNamedFailures)]);
    if (isAnnouncement && !isRebuilt(view, from.region)) {
      await noteAnnounced(call, from.region, [...missing]);
      await forgetLackedTables(call, from, offer);
    }
    await takePurged(call, from.region, offer);
    const cursor = cursorOf(deps, from.region);
    return {
      sequence: cursor.sequence,
      previous: cursor.previous,
      wanted: await wantedOf(call, from.region, secrets ?? []),
      addresses: [...(await ownAddresses(view))],
      lostHandovers: listLostHandovers(view, offer),
      narrowed: narrowedRecords(view, from.region, offer),
      primaries: listPrimaries(view, from.region, offer),
      identities: await cursorFor({ ...deps, keys }, from, offer),
      keys: reportKeys(view, from.region, offer),
      hasOrphans: (await view.records({ ...anyOrphan, limit: 1 })).length > 0,
      protectionDigest: copyDigest(view, from.region),
      isRebuilt: isRebuilt(view, from.region),
      rebuiltAtMs: rebuiltAt(view, from.region),
      featureLevel: featureLevel(view),
      backlog: offer.wantsBacklog === true ? await backlogFor(view, from.region) : [],
    };
  },

  deliver: async (deps, batch, from) => ({
    answers: [...(await takeBatch(deps, batch, from, "pushed")).values()],
  }),

  survey: async (deps, survey, from) => {
    const { call } = await prepareLeaderCall(deps);
    return serveSurvey(call, from.region, survey);
  },

  fetch: async (deps, request, from) => {
    const { call, keys } = await prepareLeaderCall(deps);
    return serveFetch({ call, keys, clusterId: deps.clusterId }, from, request);
  },

  trust: async (deps, request, from) => {
    const { call } = await prepareLeaderCall(deps);
    await takeBundle(call, from, request);
    return {};
  },

  compare: async (deps, digests, from) => {
    const { view } = await prepareLeaderCall(deps);
    const different = await differentBuckets(view, from.region, digests, deps.signal);
    // Release 0.9.0 fetches the reads only if it is told that it can.
    return { ...different, tellsReads: true };
  },

  relay: async (deps, request, from) => {
    await prepareLeaderCall(deps);
    return serveRelayed(deps, request, from.region);
  },

  reads: async (deps, request, from) => {
    await prepareLeaderCall(deps);
    return listReads(deps.services, from.region, request, deps.signal);
  },

  readiness: async (deps, request, from) => {
    const { call } = await prepareLeaderCall(deps);
    if (request.assessment) {
      const { findings } = replicationTables.readinessReport.decode(request.assessment);
      deps.onAssessed?.(from.region, findings);
    }
    return serveReadiness(call, deps.health, from.region, request);
  },

  rules: async (deps, request, from) => {
    const { call } = await prepareLeaderCall(deps);
    return storeCopy(call, from, request);
  },
};

/** For each offered secret, the versions whose values this region lacks. */
async function wantedOf(
  { deps: { group, clock }, caller }: LeaderCall["call"],
  from: string,
  secrets: readonly Fields<"OfferedSecret">[],
): Promise<Fields<"WantedValues">[]> {
  const slices = new WorkSlices(clock, caller.deadlineMs);
  const wanted: Fields<"WantedValues">[] = [];
  for (const offered of secrets) {
    if (slices.isOver()) await slices.rest();
    const local = group.view.secret(textOr(offered.name));
    // A sender that is not a known holder must send all values, to prove that it is one.
    const held = local && isHolder(local, from) ? local : undefined;
    const shared = held && keepsKey(held, offered) ? held : undefined;
    const historyAfter = historyCursor(group.view, held);
    wanted.push({ versionIds: [...missingVersions(shared, offered)], historyAfter });
  }
  return wanted;
}

/** A replica whose key changes requests its values again, to encrypt them under the new key. */
function keepsKey({ kmsKeyId = "" }: SecretRecord, offered: Fields<"OfferedSecret">): boolean {
  return (offered.kmsKeyId ?? kmsKeyId) === kmsKeyId;
}

/** Links a region that presents a peering token. A repeated call with the same keys succeeds. */
export async function admitRegion(
  deps: RegionServiceDeps,
  { token, card, dryRun, featureLevel: level }: LinkRequest<"join">,
): Promise<LinkResponse<"join">> {
  const { keys, call } = await prepareLeaderCall(deps);
  const { identity, clock } = deps.services;
  const presenter = cardFrom(present(card, "who a region is"), identity, clock.now());
  requireCallerLevel(presenter.region, level);
  const joining = { ...presenter, featureLevel: level ?? 0 };
  const ticket = peeringTokenId(textOr(token));
  const { region: regions, "region-ticket": tickets } = recordTables;
  const standby = textOr(token).startsWith(standbyMark);
  const admission = {
    joining: joining.region,
    linked: await knownRegions(call.deps.group.view),
  };
  const plan = (records: PlannedRecords): boolean => {
    const known = records.get(regions, joining.region);
    const isAgain =
      known?.clusterId === joining.clusterId && hasSameBytes(known.signingKey, joining.signingKey);
    const presented = records.get(tickets, ticket);
    const setUp = (): boolean => standby && admitStandby(records, call.deps, admission);
    if (presented === undefined) {
      const hasTakenOver = isAgain && setUp();
      // Without a valid token, a call can only confirm what is already set up.
      if (isAgain && records.writes.length === 0) return hasTakenOver;
      throw refuseCall("region_ticket_refused", { reason: "unknown" });
    }
    if (presented.expiresAt < clock.now()) {
      throw refuseCall("region_ticket_refused", { reason: "expired" });
    }
    if (hasEndedWithCreator(call.deps, "InviteRegion", ticket, { standby })) {
      throw refuseCall("region_ticket_refused", { reason: "revoked" });
    }
    requireNotRetired(records, joining.region);
    records.remove(tickets, ticket);
    putPast(records, call.deps.group.view, joining);
    // The region's cursor is never reset, so that an earlier batch cannot be replayed.
    putLinked(records, joining);
    return setUp();
  };
  const own = await ownCard(deps, keys);
  if (dryRun === true) {
    return { ...own, hasTakenOver: plan(new PlannedRecords(call.deps.group.view)) };
  }
  const hasTakenOver = await changeRecords(call, plan);
  const { region, clusterId } = joining;
  deps.services.trail.record("AdmitRegion", { region, clusterId, ...(standby && { standby }) });
  const creator = readRecord(call.deps.group.view, recordTables.tokenCreator, ticket);
  return { ...own, hasTakenOver, inviter: standby ? creator?.principal : undefined };
}

export function peeringTokenId(token: string): string {
  return createHash("sha256").update(utf8(token)).digest("hex");
}
