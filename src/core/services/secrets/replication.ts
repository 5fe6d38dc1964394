// Replicas of a secret in other regions (AWS: "Replicate secrets across Regions"). These handlers
// store the requested state with the secret; replication/ sends it to the other regions.
import type { SecretArn } from "../../../base/arn.ts";
import { textOf } from "../../../base/bytes.ts";
import { refuseCall } from "../../../contract/errors/errors.ts";
import { defaultKeyAlias } from "../../keys/keyring-record.ts";
import {
  copyRegions,
  firstPlacement,
  grown,
  homeRegionOf,
  isHolder,
  isOwed,
  isReplica,
  owedCopy,
  ownSecret,
  primaryRegionOf,
  explicitCopies,
  isLinkedByRule,
  madeExplicit,
  type Placement,
  type RegionCopy,
} from "../../secrets/placement.ts";
import type { SecretRecord } from "../../secrets/secret.ts";
import { findLiveSecret, findOwnSecret } from "./find-secret.ts";
import type { Handler, OperationCall } from "../operation-call.ts";
import type { RequestOf, ResponseOf } from "../../../contract/operations.ts";
import { encodePrincipal, storedPrincipal } from "../principal-codec.ts";
import { placeSecrets } from "./place-secrets.ts";
import { dayToTime } from "./secret-view.ts";
import { recordTables } from "../../storage/codecs/record-tables.ts";

type ReplicaRegions = RequestOf<"ReplicateSecretToRegions">["addReplicaRegions"];
type ReplicationStatus = NonNullable<ResponseOf<"DescribeSecret">["replicationStatus"]>;

/** Throws `invalid_replica_region` if a region is missing, unknown, or this region itself. */
export function requireReplicaRegions(
  { deps }: Pick<OperationCall, "deps">,
  regions: ReplicaRegions,
): readonly WantedCopy[] {
  return regions.map(({ region, kmsKeyId }, at) => {
    if (region !== undefined) {
      requireForm(deps, region, `addReplicaRegions.${at + 1}.member.region`);
    }
    const isKnown =
      region !== undefined && region !== deps.identity.region && isLinked(deps, region);
    if (!isKnown) throw refuseCall("invalid_replica_region", {});
    return { region, kmsKeyId: kmsKeyId === "" ? undefined : kmsKeyId };
  });
}

function isLinked({ group }: OperationCall["deps"], region: string): boolean {
  return group.view.record({ table: recordTables.region.name, id: region }) !== undefined;
}

const awsRegion = /^([a-z]+-)+\d+$/;

/** The deployment's regions may have any name. Other names are validated as AWS does. */
function requireForm(deps: OperationCall["deps"], region: string, path: string): void {
  if (awsRegion.test(region) || region === deps.identity.region || isLinked(deps, region)) return;
  const violation = `Value '${region}' at '${path}' failed to satisfy constraint: Member must satisfy regular expression pattern: ${awsRegion.source}`;
  throw refuseCall("validation_failed", { violations: [violation] });
}

type WantedCopy = Pick<RegionCopy, "region" | "kmsKeyId">;

/**
 * AWS: ReplicateSecretToRegions. Repeating the request retries a region where replication failed.
 * Also throws `kms_access_denied` and `replica_release_under_way`.
 */
export const replicateSecretToRegions: Handler<"ReplicateSecretToRegions"> = async (
  call,
  request,
) => {
  const secret = findOwnSecret(call, request.secretId);
  const wanted = requireReplicaRegions(call, request.addReplicaRegions);

  const { name, arn } = secret;
  const isForced = request.forceOverwriteReplicaSecret === true;
  return { arn, replicationStatus: await addCopies(call, name, { wanted, isForced }) };
};

/** Returns the status of every replica. Throws `replica_release_under_way`. */
export async function addCopies(
  call: OperationCall,
  name: string,
  { wanted, isForced }: { readonly wanted: readonly WantedCopy[]; readonly isForced: boolean },
): Promise<ReplicationStatus> {
  const at = call.deps.clock.now();
  await placeSecrets(call, [name], ({ arn, placement: known }) => {
    const placement = known ?? firstPlacementOf(call, arn);
    const fresh = wanted.filter(
      (copy) => !isUnderWay(placement, copy) || isLinkedByRule({ arn, placement }, copy.region),
    );
    if (fresh.length === 0) return undefined;
    requireReleased(placement, fresh);
    const kept = placement.copies.filter(
      ({ region }) => !fresh.some((copy) => copy.region === region),
    );
    const added = fresh.map((copy): RegionCopy => ({
      ...owedCopy(copy, "copy", at),
      ...(isForced && overwriting(call)),
    }));
    const { region: here } = call.deps.identity;
    const explicit = fresh.reduce(
      (each, { region }) => madeExplicit(each, here, region),
      placement,
    );
    return { kind: "placed", placement: grown(explicit, at, [...kept, ...added]) };
  });
  return statusNow(call, name);
}

/** The replica region decides whether this caller may overwrite its secret of the same name. */
function overwriting({
  caller,
}: Pick<OperationCall, "caller">): Pick<RegionCopy, "overwrites" | "overwrittenBy"> {
  const principal = encodePrincipal(storedPrincipal(caller.principal), caller);
  return { overwrites: true, overwrittenBy: textOf(principal) ?? "" };
}

function firstPlacementOf({ keyring }: Pick<OperationCall, "keyring">, arn: SecretArn): Placement {
  const placement = firstPlacement(arn);
  return { ...placement, family: keyring.familyOf(arn, placement.epoch) };
}

function isUnderWay({ copies }: Placement, { region, kmsKeyId }: WantedCopy): boolean {
  return copies.some(
    (copy) =>
      copy.region === region &&
      copy.task === "copy" &&
      copy.failure === undefined &&
      copy.kmsKeyId === kmsKeyId,
  );
}

/** A former primary region that never received the release would keep sending its own secret. */
function requireReleased({ copies }: Placement, wanted: readonly WantedCopy[]): void {
  for (const { region, task } of copies) {
    if (task !== "release" || !wanted.some((copy) => copy.region === region)) continue;
    throw refuseCall("replica_release_under_way", { region });
  }
}

/** AWS: RemoveRegionsFromReplication. A region that has no replica is ignored. */
export const removeRegionsFromReplication: Handler<"RemoveRegionsFromReplication"> = async (
  call,
  { secretId, removeReplicaRegions },
) => {
  const found = findOwnSecret(call, secretId);
  const { name, arn } = found;
  for (const [index, region] of removeReplicaRegions.entries()) {
    if (isHolder(found, region)) continue;
    requireForm(call.deps, region, `removeReplicaRegions.${index + 1}.member`);
  }
  const at = call.deps.clock.now();
  await placeSecrets(call, [name], (secret) => {
    const { placement } = secret;
    const isLeaving = ({ region, task }: RegionCopy): boolean =>
      task === "copy" && removeReplicaRegions.includes(region) && !isLinkedByRule(secret, region);
    if (placement?.copies.some(isLeaving) !== true) return undefined;
    const copies = placement.copies.map((copy) =>
      isLeaving(copy) ? owedCopy(copy, "remove", at) : copy,
    );
    return { kind: "placed", placement: grown(placement, at, copies) };
  });
  return { arn, replicationStatus: statusNow(call, name) };
};

/**
 * AWS: StopReplicationToReplica, called in the replica's region. The replica becomes a standalone
 * secret; its former primary region is notified and stops replicating to it.
 */
export const stopReplicationToReplica: Handler<"StopReplicationToReplica"> = async (
  call,
  { secretId },
) => {
  const found = findLiveSecret(call, secretId);
  const { region } = call.deps.identity;
  const at = call.deps.clock.now();
  const placed = await placeSecrets(call, [found.name], (secret) => {
    const { placement } = secret;
    if (placement === undefined || !isReplica(secret)) return undefined;
    const home = { region: homeRegionOf(secret), kmsKeyId: undefined };
    const release = owedCopy(home, "release", at);
    const familyOf = (epoch: number): string => call.keyring.familyOf(secret.arn, epoch);
    return { kind: "placed", placement: ownSecret(placement, release, { region, familyOf }) };
  });
  if (placed.length === 0) throw refuseCall("not_a_replica", {});
  return { arn: found.arn };
};

function statusNow({ deps }: OperationCall, name: string): ReplicationStatus {
  const secret = deps.group.view.secret(name);
  return secret === undefined ? [] : replicationStatus(secret);
}

/** AWS: PrimaryRegion and ReplicationStatus. Only a replicated secret has either. */
export function replicationView(
  secret: SecretRecord,
): Pick<ResponseOf<"DescribeSecret">, "primaryRegion" | "replicationStatus"> {
  const primaryRegion = primaryRegionOf(secret);
  if (primaryRegion === undefined) return {};
  if (isReplica(secret)) return { primaryRegion };
  return { primaryRegion, replicationStatus: replicationStatus(secret) };
}

/** AWS clients do not notice these replicas. */
export function describeRuleReplicas(secret: SecretRecord): { ruleReplicas?: ReplicationStatus } {
  const copies = copyRegions(secret).filter(({ region }) => isLinkedByRule(secret, region));
  if (copies.length === 0 || isReplica(secret)) return {};
  return { ruleReplicas: replicationStatus(secret, copies) };
}

function replicationStatus(
  secret: SecretRecord,
  copies = explicitCopies(secret),
): ReplicationStatus {
  const { placement } = secret;
  if (placement === undefined) return [];
  return copies.map((copy) => ({
    region: copy.region,
    kmsKeyId: copy.kmsKeyId ?? defaultKeyAlias,
    ...statusOf(copy, placement),
    ...(copy.accessedDay !== undefined && { lastAccessedDate: dayToTime(copy.accessedDay) }),
  }));
}

function statusOf(
  copy: RegionCopy,
  placement: Placement,
): Pick<ReplicationStatus[number], "status" | "statusMessage"> {
  // A retry does not hide the failure: it stays until the region has applied the secret.
  if (copy.failure !== undefined) return { status: "Failed", statusMessage: copy.failure };
  if (isOwed(copy, placement)) return { status: "InProgress" };
  return { status: "InSync", statusMessage: "Replication succeeded" };
}
