// Each region keeps a copy of the replication rules and the stand-in setting that a peer has for
// it. A restored or rebuilt peer must merge that copy before it may replace it. When in doubt a
// rule is kept: an extra rule costs a replica, but a missing one leaves secrets unprotected.
import { isDeepStrictEqual } from "node:util";
import { without } from "../../base/objects.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import { digestOf } from "../../core/crypto/digest.ts";
import type { KnownRegion, ProtectionCopy } from "../../generated/record-types.ts";
import type { StateView } from "../../core/machine/state-view.ts";
import { standInId } from "../../core/services/authorization/known-principals.ts";
import { changeRecords } from "../../core/services/change-records.ts";
import type { ProposingCall } from "../../core/services/operation-call.ts";
import { bytesOr } from "../../core/storage/codecs/message-fields.ts";
import { readRecord } from "../../core/storage/codecs/record-table.ts";
import type { LinkResponse, LinkRequest, RegionWire } from "./region-wire.ts";
import { rulesFor, standbyRules } from "../../core/services/authorization/replication-rules.ts";
import { isSameFilter, maxRules, otherStandbys, writeStandIn } from "./stored-rules.ts";
import { isSharedWith } from "./peer-gaps.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";

const { rulesCopy: copies, replicationRules, standIn } = recordTables;

function digestOfCopy(content: Uint8Array): string {
  return digestOf(Buffer.from(content).toString("base64"));
}

/** The digest of the copy kept for `region`: empty if there is none yet, undefined if unused. */
export function copyDigest(view: StateView, region: string): string | undefined {
  if (!isSharedWith(view, region)) return undefined;
  const stored = readRecord(view, copies, region);
  return stored ? digestOfCopy(copies.encode(without(stored, "newestCreatedAt"))) : "";
}

/** Throws `identities_not_shared` and `MalformedBytesError`. */
export async function storeCopy(
  call: ProposingCall,
  { region, clusterId }: KnownRegion,
  request: LinkRequest<"rules">,
): Promise<LinkResponse<"rules">> {
  if (!isSharedWith(call.deps.group.view, region)) {
    throw refuseCall("identities_not_shared", { region });
  }
  const copy = copies.decode(bytesOr(request.copy));
  if (copy.rules.length > maxRules) throw refuseCall("too_many_rules", { limit: maxRules });
  return changeRecords(call, (records) => {
    const known = records.get(copies, region);
    if (known !== undefined && ![clusterId, request.mergedFrom].includes(known.clusterId)) {
      return { earlier: copies.encode(known) };
    }
    const times = copy.rules.map(({ createdAt }) => createdAt);
    const newestCreatedAt = Math.max(known?.newestCreatedAt ?? 0, ...times);
    records.put(copies, region, { ...copy, clusterId, newestCreatedAt });
    return {};
  });
}

/** Brings the copy in `to` up to date, given the digest that it has reported. */
export async function sendCopy(
  {
    call,
    clusterId,
    wire,
  }: { readonly call: ProposingCall; readonly clusterId: string; readonly wire: RegionWire },
  to: KnownRegion,
  reported: string | null | undefined,
): Promise<void> {
  const { view } = call.deps.group;
  if (typeof reported !== "string" || !isSharedWith(view, to.region)) return;
  const current = (): Uint8Array => {
    const standsIn = readRecord(view, standIn, standInId)?.regions.includes(to.region) === true;
    const rules = rulesFor(view, to.region);
    return copies.encode({
      clusterId,
      rules,
      standsIn,
      otherStandbys: otherStandbys(view, to.region),
    });
  };
  if (digestOfCopy(current()) === reported) return;
  const { earlier } = await wire.ask(to, "rules", { copy: current() });
  if (!earlier) return;
  const returned = copies.decode(earlier);
  await mergeCopy(call, to.region, returned);
  await wire.ask(to, "rules", { copy: current(), mergedFrom: returned.clusterId });
}

async function mergeCopy(
  call: ProposingCall,
  region: string,
  { rules: returned, standsIn, newestCreatedAt = 0 }: ProtectionCopy,
): Promise<void> {
  // Only a rule from the backup can have been removed since.
  const backupAt = call.deps.group.view.forgottenTimes().at(-1)?.after ?? 0;
  const seenUntil = Math.min(newestCreatedAt, backupAt);
  const isChanged = await changeRecords(call, (records) => {
    const own = records.get(replicationRules, region)?.rules ?? [];
    const added = returned.filter((rule) => !own.some((each) => isSameFilter(each, rule)));
    // The copy saw every rule created up to `seenUntil`, so one that it lacks was removed.
    const kept = own.filter(
      (rule) => rule.createdAt > seenUntil || returned.some((each) => isSameFilter(each, rule)),
    );
    // A rule may have become a standby's since the backup.
    const rules = [...kept, ...added]
      .map((rule) => standbyRules(returned).find((each) => isSameFilter(each, rule)) ?? rule)
      .slice(0, maxRules);
    if (!isDeepStrictEqual(rules, own)) {
      records.put(replicationRules, region, { rules });
    }
    if (standsIn) writeStandIn(records, region, [region]);
    return records.writes.length > 0;
  });
  if (isChanged) call.deps.trail.record("ReceiveProtection", { region });
}
