// The operations that prepare for the loss of a region: replication rules, readiness checks, and
// making this region a stand-in for another.
import { refuseCall } from "../../../contract/errors/errors.ts";
import { epochMs } from "../../../base/ids.ts";
import { changeRecords } from "../../../core/services/change-records.ts";
import { readRecord } from "../../../core/storage/codecs/record-table.ts";
import type {
  AuthorizedCall,
  Handler,
  OperationCall,
  HandlersFor,
} from "../../../core/services/operation-call.ts";
import type { RequestOf, ResponseOf } from "../../../contract/operations.ts";
import { requireDistinctKeys } from "../../../core/services/request-tags.ts";
import { shareIdentities } from "./identity-handlers.ts";
import { knownRegions, requireKnown } from "../known-regions.ts";
import { activeElsewhere, assessedPair, explained, isBlocking } from "../rules/findings.ts";
import type { ReplicationRules } from "../rules/replication-rules.ts";

import {
  rulesFor,
  type RuleFilter,
} from "../../../core/services/authorization/replication-rules.ts";
import { isSameFilter, putRule, writeStandIn } from "../stored-rules.ts";
import { quotedCommand } from "../../../contract/commands/remedy.ts";
import { findStoppedEnvironments } from "../rules/stopped-environments.ts";
import { isLinkError, type RegionWire } from "../region-wire.ts";
import { retiredRegions } from "../../../core/services/authorization/retired-regions.ts";
import { changeRetired } from "../retire-regions.ts";
import { callRegion } from "../relayed-calls.ts";
import { isRebuilt, isSharedWith } from "../peer-gaps.ts";
import { recordTables } from "../../../core/storage/codecs/record-tables.ts";
import { replicationTables } from "../tables.ts";

const { readinessReport } = replicationTables;
const { replicationRules: table } = recordTables;

export function ruleHandlers(
  replicationRules: ReplicationRules,
  wire: RegionWire,
): HandlersFor<
  | "ProtectRegion"
  | "UnprotectRegion"
  | "PlanUnprotectRegion"
  | "ListProtection"
  | "CheckReadiness"
  | "SetStandIn"
> {
  return {
    ProtectRegion: protectRegion,
    UnprotectRegion: unprotectRegion,
    PlanUnprotectRegion: planUnprotectRegion,
    ListProtection: listProtection,
    CheckReadiness: checkReadiness(replicationRules, wire),
    SetStandIn: setStandIn,
  };
}

/** Requires permission to share identities, as it sends values and credentials to a peer. */
const protectRegion: Handler<"ProtectRegion"> = async (call, request) => {
  const { group, clock } = call.deps;
  const { to } = request;
  const standby = request.standby === true ? { standby: true } : undefined;
  requireKnown(call, to);
  const filter = filterOf(request);
  if (!isSharedWith(group.view, to)) await shareIdentities(call, { region: to });
  const rule = { ...filter, ...standby, createdAt: clock.now() };
  return changeRecords(call, (records) => ({ added: putRule(records, to, rule) }));
};

const unprotectRegion: Handler<"UnprotectRegion"> = async (call, request) => {
  const filter = filterOf(request);
  return changeRecords(call, (records) => {
    const known = records.get(table, request.to)?.rules ?? [];
    const rules = known.filter((rule) => !isSameFilter(rule, filter));
    const removed = rules.length < known.length;
    if (removed) records.put(table, request.to, { rules });
    return { removed };
  });
};

const planUnprotectRegion: Handler<"PlanUnprotectRegion"> = async (call, request) => {
  const filter = filterOf(request);
  const known = rulesFor(call.deps.group.view, request.to);
  const remaining = known.filter((rule) => !isSameFilter(rule, filter));
  if (remaining.length === known.length) return {};
  return findStoppedEnvironments(call, request.to, remaining);
};

const listProtection: Handler<"ListProtection"> = async (call) => {
  const { group, access } = call.deps;
  const rules = (await knownRegions(group.view)).flatMap(({ region }) =>
    rulesFor(group.view, region).map(({ createdAt, ...rule }) => ({
      to: region,
      ...rule,
      createdAt: epochMs(createdAt),
    })),
  );
  return { rules, standsInFor: access.known.standsInFor() };
};

/** Also requires permission to list secrets, because the findings name them. */
function checkReadiness(
  replicationRules: ReplicationRules,
  wire: RegionWire,
): Handler<"CheckReadiness"> {
  return async (call, request) => {
    const { to, maxLagSeconds, cached } = request;
    const { region } = call.deps.identity;
    const active = to === region ? activeElsewhere(call.deps) : undefined;
    if (active !== undefined) {
      // The active region reports this assessment here. If it fails to, the last must not count.
      if (cached !== true && maxLagSeconds === undefined) replicationRules.forgetAssessed(active);
      return ownReadiness(call, wire, active, request);
    }
    const known = requireKnown(call, to);
    const isCached = cached === true && maxLagSeconds === undefined;
    const recent = isCached ? replicationRules.recentAssessment(to) : undefined;
    const { replicas, ...readiness } =
      recent ?? (await replicationRules.assess(call, known, maxLagSeconds));
    // This is normal in a standby, so only a caller who asks there is told.
    const isStandby = readiness.secrets === 0 && replicas > 0;
    const gaps = isStandby ? [{ kind: "only_replicas", count: replicas, examples: [] }] : [];
    const pair = assessedPair(call.deps, to, readiness.secrets);
    const all = explained(call, [...gaps, ...readiness.findings], pair);
    const [findings, warnings] = [all.filter(isBlocking), all.filter((each) => !isBlocking(each))];
    return { ...readiness, region, to, ready: findings.length === 0, findings, warnings };
  };
}

/** Only the active region knows what a standby lacks. It authorizes the caller again. */
async function ownReadiness(
  call: AuthorizedCall,
  wire: RegionWire,
  region: string,
  request: RequestOf<"CheckReadiness">,
): Promise<ResponseOf<"CheckReadiness">> {
  const { to } = request;
  try {
    const relayed = { region, operation: "CheckReadiness", request: JSON.stringify(request) };
    const { response = "" } = await callRegion(wire)(call, relayed);
    return JSON.parse(response) as ResponseOf<"CheckReadiness">;
  } catch (error) {
    if (!isLinkError(error) || !(error instanceof Error)) throw error;
    const advice = `If ${region} is up, run ${quotedCommand("region readiness", { to })} there.`;
    const gap = { kind: "unreachable", count: 1, examples: [`${error.message} ${advice}`] };
    return { region, to, ready: false, findings: explained(call, [gap], { from: to, to: region }) };
  }
}

/** While enabled, policies that name the other region can also allow requests served here. */
const setStandIn: Handler<"SetStandIn"> = async (call, { region, enabled }) => {
  const { access, identity } = call.deps;
  if (retiredRegions(access.known.records).some((each) => each.region === region)) {
    await changeRecords(call, (records) => {
      changeRetired(records, { region, here: identity.region }, (retired) => ({
        ...retired,
        isDisabled: !enabled,
      }));
    });
    return {};
  }
  if (enabled) {
    requireKnown(call, region);
    const { view } = call.deps.group;
    if (!isSharedWith(view, region) && !isRebuilt(view, region)) {
      throw refuseCall("identities_not_shared", { region });
    }
  }
  await changeRecords(call, (records) => {
    writeStandIn(records, region, enabled ? [region] : []);
  });
  return {};
};

/** Returns the last readiness findings from `from`, and whether this region stands in for it. */
export function reportedFindings(
  call: OperationCall,
  from: string,
): Pick<ResponseOf<"FailOver">, "findings" | "findingsAt" | "standsIn"> {
  const { group, access, identity } = call.deps;
  const standsIn = access.known.standsInFor().includes(from);
  const report = readRecord(group.view, readinessReport, from);
  if (report === undefined) return { standsIn };
  const current = report.findings.filter(({ kind }) => !standsIn || kind !== "stand_in_missing");
  const findings = explained(call, current, { from, to: identity.region });
  return { standsIn, findings, findingsAt: epochMs(report.reportedAt) };
}

function filterOf({ prefix = "", tags = [] }: RequestOf<"ProtectRegion">): RuleFilter {
  const complete = tags.map(({ key, value = "" }) => ({ key, value }));
  requireDistinctKeys(complete);
  return { prefix, tags: complete.toSorted((one, other) => (one.key < other.key ? -1 : 1)) };
}
