// The operations on orphans, the unreplicated writes retained after a failover: list, read, adopt
// and discard. None of them happens automatically.
import { arnSuffix, storedSecretArn } from "../../base/arn.ts";
import { textOf } from "../../base/bytes.ts";
import { epochMs, type ClusterId } from "../../base/ids.ts";
import { Plaintext } from "../../base/plaintext.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import type { ResponseOf } from "../../contract/operations.ts";
import { keyRefOf } from "../../crypto/sealed-blob.ts";
import type { Orphan } from "../../generated/record-types.ts";
import type { QueryView } from "../../machine/state-view.ts";
import { requireKnown } from "../known-regions.ts";
import { reached, type RegionWire } from "../region-wire.ts";
import { deliverAdoption } from "../sending/deliver-parcel.ts";
import { ownLinkKeys } from "../sending/own-link-keys.ts";
import { homeRegionOf, isReplica } from "../../secrets/placement.ts";
import type { SecretRecord, ValueKind } from "../../secrets/secret.ts";
import type { Resource } from "../../services/authorization/authorization.ts";
import { changeRecords, planUntilApplied } from "../../services/change-records.ts";
import { openingMaterial } from "../../services/keys/key-of-secret.ts";
import {
  propose,
  requireAllowed,
  requireAllowedNow,
  type Handler,
  type OperationCall,
  type Handlers,
} from "../../services/operation-call.ts";
import { requireOwner } from "../../services/secrets/ownership.ts";
import { sealFor } from "../../services/secrets/request-value.ts";
import { internal } from "../../storage/codecs/internal-codec.ts";
import { readRecord, recordTables } from "../../storage/codecs/record-table.ts";
import { decodeSecret } from "../../storage/codecs/row-codec.ts";

interface AdoptionDeps {
  readonly service: { readonly clusterId: ClusterId };
  readonly wire: RegionWire;
}

const { orphan: table } = recordTables;
const pageSize = 100;
const maxCounted = 1_000;

export async function countOrphans(view: QueryView): Promise<number> {
  const range = { table: table.name, prefix: "", after: undefined, limit: maxCounted };
  return (await view.records(range)).length;
}

const listOrphans: Handler<"ListOrphans"> = async (call, { prefix = "", after }) => {
  await requireAllowedNow(call, "ListOrphans", undefined);
  const range = { table: table.name, prefix, after, limit: pageSize };
  const found = await call.deps.group.view.records(range);
  return {
    orphans: found.map(({ id, content }) => {
      const { name, versionId, home, writtenAt, labels } = table.decode(content);
      return { id, name, versionId, writtenIn: home, writtenAt: epochMs(writtenAt), labels };
    }),
    next: found.length < pageSize ? undefined : found.at(-1)?.id,
  };
};

/** Reading an orphan's value needs the same permission as GetSecretValue. */
const getOrphan: Handler<"GetOrphan"> = async (call, { id }) => {
  const { orphan, secret } = await requireOrphan(call, "GetOrphan", id);
  const { name, versionId, binary } = orphan;
  const { deps, caller } = call;
  requireAllowed({ deps, caller, context: { versionId } }, "GetSecretValue", secret);
  if (orphan.settings !== undefined) {
    requireAllowed(call, "DescribeSecret", secret);
    if (orphan.policy !== undefined) requireAllowed(call, "GetResourcePolicy", secret);
    return { name, ...settingsOf(orphan, orphan.settings) };
  }
  using value = openedOrphan(call, orphan);
  const bytes = value.reveal();
  const shown = binary ? { secretBinary: Uint8Array.from(bytes) } : { secretString: textOf(bytes) };
  return { name, versionId, ...shown };
};

function settingsOf(
  { policy }: Orphan,
  row: Uint8Array,
): Omit<ResponseOf<"GetOrphan">, "name" | "versionId"> {
  const { description, labels, tags } = decodeSecret(row);
  return {
    description,
    labels: [...labels].map(([label, version]) => `${label}=${version}`),
    tags: tags?.map(({ key, value }) => `${key}=${value}`),
    resourcePolicy: policy,
  };
}

/** The value becomes a version of the secret as it is now, wherever its primary region is. */
function adoptOrphan(deps: AdoptionDeps): Handler<"AdoptOrphan"> {
  return async (call, { id, label, dryRun }) => {
    const { orphan, secret: resource } = await requireOrphan(call, "AdoptOrphan", id);
    requireAllowed(call, "PutSecretValue", resource);
    const secret = call.deps.group.view.secret(orphan.name);
    if (secret?.arn !== orphan.arn) throw refuseCall("secret_not_found", {});
    requireOwner(call, secret);
    // Only a caller who could make this region the primary may write through it.
    if (isReplica(secret)) requireAllowed(call, "FailOver", undefined);
    const { name } = secret;
    // Another version may have its name by now.
    const isFree = orphan.versionId !== undefined && !secret.versions.has(orphan.versionId);
    const versionId = isFree ? orphan.versionId : call.deps.entropy.uuid();
    using plaintext = openedOrphan(call, orphan);
    if (dryRun === true) return { name, versionId };
    const adopted = { secret, versionId, label, value: { kind: kindOf(orphan), plaintext } };
    await (isReplica(secret) ? adoptInPrimary(deps, call, adopted) : adoptHere(call, adopted));
    await discard(call, id);
    return { name, versionId };
  };
}

interface Adopted {
  readonly secret: SecretRecord;
  readonly versionId: string;
  readonly label: string | undefined;
  readonly value: { readonly kind: ValueKind; readonly plaintext: Plaintext };
}

async function adoptHere(
  call: OperationCall,
  { secret, versionId, label, value }: Adopted,
): Promise<void> {
  const { name, arn } = secret;
  await planUntilApplied(() => {
    const { kmsKeyId } = call.deps.group.view.secret(name) ?? secret;
    return propose(call, {
      kind: "put_secret_value",
      name,
      arn,
      version: sealFor(call, { name, arn, kmsKeyId, versionId }, value),
      stages: label === undefined ? undefined : [label],
      limits: call.deps.limits.secret,
    });
  });
}

/** Throws `region_unreachable` and `orphan_not_adopted`, and what `sealFor` throws. */
async function adoptInPrimary(
  { service: { clusterId }, wire }: AdoptionDeps,
  call: OperationCall,
  { secret, versionId, label, value }: Adopted,
): Promise<void> {
  const { name, arn, placement } = secret;
  const region = homeRegionOf(secret);
  const primary = requireKnown(call, region);
  // The caller must be allowed to use the secret's key, as for any write.
  sealFor(call, { ...secret, versionId }, value);
  const keys = await ownLinkKeys(call, call.keyring);
  const leaving = { SecretId: arn, region, versionIds: [versionId] };
  await call.deps.trail.tellFirst("ReplicationStarted", [leaving]);
  const kind =
    internal.ValueKind[value.kind === "string" ? "VALUE_KIND_STRING" : "VALUE_KIND_BINARY"];
  const answer = await reached(() =>
    deliverAdoption({ call, clusterId, keys, wire }, primary, {
      name,
      suffix: arnSuffix(arn),
      family: placement?.family,
      label,
      value: { versionId, kind, value: value.plaintext.reveal() },
    }),
  );
  if (answer?.outcome === internal.ItemOutcome.ITEM_OUTCOME_DONE) return;
  const reason = answer?.reason ?? "It runs an earlier release. Adopt it after the failback.";
  throw refuseCall("orphan_not_adopted", { region, reason });
}

/** A deleted secret's settings protect its orphaned values, and discarding them lifts that. */
const discardOrphan: Handler<"DiscardOrphan"> = async (call, { id, dryRun }) => {
  const { orphan, secret } = await requireOrphan(call, "DiscardOrphan", id);
  if (orphan.settings !== undefined) {
    requireAllowed(call, "DeleteResourcePolicy", secret);
    requireAllowed(call, "UntagResource", secret);
  }
  if (dryRun !== true) await discard(call, id);
  return {};
};

export function orphanHandlers(deps: AdoptionDeps): Handlers {
  return {
    ListOrphans: listOrphans,
    GetOrphan: getOrphan,
    AdoptOrphan: adoptOrphan(deps),
    DiscardOrphan: discardOrphan,
  };
}

function discard(call: OperationCall, id: string): Promise<void> {
  return changeRecords(call, (records) => {
    records.remove(table, id);
  });
}

/**
 * Returns the orphan and its resource. Throws, in this order: `access_denied` for the action,
 * `orphan_not_found`, and `access_denied` for its secret.
 */
async function requireOrphan(
  call: OperationCall,
  operation: "AdoptOrphan" | "DiscardOrphan" | "GetOrphan",
  id: string,
): Promise<{ readonly orphan: Orphan; readonly secret: Resource }> {
  await requireAllowedNow(call, operation, undefined);
  const { view } = call.deps.group;
  const orphan = readRecord(view, table, id);
  if (orphan === undefined) throw refuseCall("orphan_not_found", {});
  const secret = await secretOfOrphan(view, orphan);
  requireAllowed(call, operation, secret);
  return { orphan, secret };
}

function kindOf({ binary }: Orphan): "binary" | "string" {
  return binary ? "binary" : "string";
}

/**
 * Throws `orphan_without_value` for settings, and for a version that never had one;
 * `kms_access_denied` and `decryption_failed` when its key may not be used.
 */
function openedOrphan(call: OperationCall, orphan: Orphan): Plaintext {
  const { arn, versionId, sealedValue, sealedDataKey } = orphan;
  if (versionId === undefined || sealedValue === undefined || sealedDataKey === undefined) {
    throw refuseCall("orphan_without_value", {});
  }
  const home = { arn: storedSecretArn(arn), versionId, kind: kindOf(orphan) };
  const under = openingMaterial(call, keyRefOf(sealedDataKey), home);
  return call.keyring.openValue(home, { sealedValue, sealedDataKey }, under);
}

// Access to an orphan follows access to its secret: the current tags and policy, or the last ones
// if the secret is gone.

/** The resource to authorize. */
async function secretOfOrphan(
  view: QueryView,
  { name, arn }: Pick<Orphan, "name" | "arn">,
): Promise<Resource> {
  const resource = { named: name, arn: storedSecretArn(arn) };
  const { settings, policy } = (await lastSettings(view, { name, arn })) ?? {};
  const secret = view.secret(name);
  const kept = settings && decodeSecret(settings);
  if (secret?.arn === resource.arn && !wasOverwritten(kept, secret)) return { ...resource, secret };
  return kept === undefined ? resource : { ...resource, secret: kept, keptPolicy: policy };
}

/** A promoted replica keeps its ARN, and so does the replica that later overwrites it. */
function wasOverwritten(kept: SecretRecord | undefined, { placement }: SecretRecord): boolean {
  const before = kept?.placement;
  return before?.copies.length === 0 && before.family !== placement?.family;
}

/** The most recently retained settings of a secret. */
async function lastSettings(
  view: QueryView,
  { name, arn }: Pick<Orphan, "name" | "arn">,
): Promise<Orphan | undefined> {
  const range = { table: table.name, prefix: `${name} `, limit: pageSize };
  let last: Orphan | undefined;
  let after: string | undefined;
  do {
    const page = await view.records({ ...range, after });
    for (const orphan of page.map(({ content }) => table.decode(content))) {
      const isMeant = orphan.settings !== undefined && orphan.arn === arn;
      if (isMeant && orphan.keptAt >= (last?.keptAt ?? 0)) last = orphan;
    }
    after = page.length < pageSize ? undefined : page.at(-1)?.id;
  } while (after !== undefined);
  return last;
}
