// A region that stands in for another serves requests addressed to that one, by a signature's scope
// or by a secret's ARN, so that applications survive a failover without a change. Such a request
// sees only the secrets that the two regions share, under the other region's ARNs.
import { arnIn, type SecretArn } from "../../../base/arn.ts";
import {
  firstPlacement,
  grown,
  owedCopy,
  withNewHome,
  isHiddenTombstone,
  type Placement,
  type RegionCopy,
} from "../../secrets/placement.ts";
import { isKnownIn } from "../../secrets/retired-holders.ts";
import { servedRetiredRegions } from "../authorization/retired-regions.ts";
import { decidesHere } from "./identity-home.ts";
import type { SecretRecord } from "../../secrets/secret.ts";
import type { StateView } from "../../machine/state-view.ts";
import { readRecord } from "../../storage/codecs/record-table.ts";
import { identityHomeId, recordTables } from "../../storage/codecs/record-tables.ts";
import { addressedRegion } from "../authorization/evaluation.ts";
import type { Caller } from "../authorization/caller.ts";
import type { OperationCall } from "../operation-call.ts";
import { operationKind, type CallName } from "../../../contract/operations.ts";
import type { KnownPrincipals } from "../authorization/known-principals.ts";

/**
 * The caller of a request for `secretId`. The lost region's ARN addresses the whole request to that
 * region, the use of keys included, as a signature would.
 */
export function addressedCaller(
  { access }: Pick<OperationCall["deps"], "access">,
  caller: Caller,
  secretId: unknown,
): Caller {
  if (typeof secretId !== "string" || !secretId.startsWith("arn:")) return caller;
  const signedFor = addressedRegion(access.known, caller.principal, secretId);
  if (signedFor === undefined) return caller;
  return { ...caller, principal: { ...caller.principal, signedFor } };
}

export type KeyFields = Partial<
  Record<"keyId" | "sourceKeyId" | "destinationKeyId" | "targetKeyId" | "kmsKeyId", string>
>;

/**
 * Returns the other region that a request addresses by naming a key's ARN. An encrypted file stores
 * that ARN, and gRPC has no signature that could name the region.
 *
 * A change is served in this way only after a takeover. Before that, deleting the primary region's
 * key by its ARN must not delete the standby's. A retired region's ARN names the active one's key.
 */
export function regionOfKeyIn(
  known: Pick<KnownPrincipals, "standsInFor" | "records">,
  operation: CallName,
  draft: KeyFields,
  here: string,
): string | undefined {
  const keyId =
    draft.keyId ??
    draft.sourceKeyId ??
    draft.destinationKeyId ??
    draft.targetKeyId ??
    draft.kmsKeyId;
  const region = keyId && /^arn:aws:kms:([^:]+):/.exec(keyId)?.[1];
  if (!region || !known.standsInFor().includes(region)) return undefined;
  if (operationKind(operation) !== "write") return region;
  if (servedRetiredRegions(known.records).some((each) => each.region === region)) {
    return decidesHere(known.records, here) ? region : undefined;
  }
  const home = known.records.get(recordTables.identityHome, identityHomeId);
  return home?.before === region ? region : undefined;
}

/**
 * The region whose ARNs applications should store, because another region stands in for it. The
 * regions that share identities list each other in one order, which no move changes, so all of them
 * choose the same one.
 */
export function findLastingRegion(
  known: Pick<KnownPrincipals, "standsInFor" | "records">,
  here: string,
): string | undefined {
  const { records } = known;
  const [oldest] = servedRetiredRegions(records);
  if (oldest !== undefined) return oldest.region;
  const regions = records.get(recordTables.identityHome, identityHomeId)?.regions ?? [];
  const hasStandIn = regions.some((each) => records.get(recordTables.rulesCopy, each)?.standsIn);
  return regions.find((each) => (each === here ? hasStandIn : known.standsInFor().includes(each)));
}

/** Translates an ARN to this region, if the caller addressed the lost region and used its ARN. */
export function localArn(
  { deps, caller }: Pick<OperationCall, "deps"> & { readonly caller: Pick<Caller, "principal"> },
  arn: string,
): string {
  const addressed = addressedRegion(deps.access.known, caller.principal);
  return addressed === undefined ? arn : arnIn(arn, addressed, deps.identity.region);
}

/** Whether a secret exists for a request addressed to `addressed` (undefined: this region). */
export function isVisible(secret: SecretRecord, addressed: string | undefined): boolean {
  return !isHiddenTombstone(secret) && (addressed === undefined || isKnownIn(secret, addressed));
}

/** The replication state of a local secret, as if it had been taken over from `origin`. */
export function takenFrom(
  { deps, keyring }: Pick<OperationCall, "deps" | "keyring">,
  origin: string,
  { arn, placement }: { readonly arn: SecretArn; readonly placement?: Placement | undefined },
): Placement {
  const { region } = deps.identity;
  const first = { ...firstPlacement(arn), family: keyring.familyOf(arn, 1), generation: 0 };
  const known = placement ?? { ...first, home: origin, grantedBy: origin };
  const owed = (to: string): RegionCopy =>
    owedCopy({ region: to, kmsKeyId: undefined }, "copy", deps.clock.now());
  const standbys = otherStandbysOf(deps.group.view, origin);
  const others = [
    ...known.copies.filter((copy) => ![origin, ...standbys].includes(copy.region)),
    ...standbys.map(owed),
  ];
  const taken = { home: region, grantedBy: region, copies: [...others, owed(origin)] };
  const regions = [region, ...others.map((copy) => copy.region)];
  // A new epoch would tie with that of a region that has taken over from this one meanwhile.
  const next =
    known.home === region
      ? grown(known, deps.clock.now(), taken.copies)
      : withNewHome(known, taken);
  return { ...next, byRule: { origin, regions } };
}

/** The origin's other standbys, as far as this region is linked with them and trusts them. */
function otherStandbysOf(view: StateView, origin: string): readonly string[] {
  const named = readRecord(view, recordTables.rulesCopy, origin)?.otherStandbys ?? [];
  return named.filter((each) => Boolean(readRecord(view, recordTables.region, each)?.clusterId));
}

/** The fields of the AWS API that hold an ARN which this region translates, or a list of such. */
const arnFields: ReadonlySet<string> = new Set([
  "aliasArn",
  "aliases",
  "arn",
  "destinationKeyId",
  "keyId",
  "keyMetadata",
  "keys",
  "kmsKeyId",
  "kmsKeyIds",
  "rotationLambdaArn",
  "secretList",
  "secretValues",
  "sourceKeyId",
  "targetKeyId",
  "versions",
]);

/**
 * A request or response with the ARNs of `from` replaced by those of `to`. Values are untouched.
 */
export function withArnsIn<Message>(message: Message, from: string, to: string): Message {
  const translated = (value: unknown): unknown => {
    if (typeof value === "string") return arnIn(value, from, to);
    if (Array.isArray(value)) return value.map(translated);
    if (typeof value !== "object" || value === null) return value;
    return Object.fromEntries(
      Object.entries(value).map(([name, each]) => [
        name,
        arnFields.has(name) ? translated(each) : each,
      ]),
    );
  };
  return translated(message) as Message;
}
