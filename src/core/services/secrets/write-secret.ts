// The operations that write a value: CreateSecret, PutSecretValue, UpdateSecret. Each reads as its
// data flows: parse, find, check, encrypt, propose. A proposal holds no plaintext.
// Errors about the secret come before errors about the request, because AWS looks up the secret,
// and whether it is deleted, before it checks parameters or keys.
import { mintSecretArn, type SecretArn, parseSecretId } from "../../../base/arn.ts";
import { utf8 } from "../../../base/bytes.ts";
import { refuseCall } from "../../../contract/errors/errors.ts";
import type { RequestOf, ResponseOf } from "../../../contract/operations.ts";
import { isSameSecret } from "../../../base/same-secret.ts";
import type { QueryView } from "../../machine/state-view.ts";
import { mayBeRetry } from "../../secrets/commands/create-secret.ts";
import { isHiddenTombstone } from "../../secrets/placement.ts";
import type { SecretRecord, VersionId } from "../../secrets/secret.ts";
import { planUntilApplied } from "../change-records.ts";
import { requireChoice, movedDataKeys } from "../keys/key-of-secret.ts";
import {
  propose,
  requireToken,
  type Handler,
  type OperationCall,
  type AuthorizedCall,
} from "../operation-call.ts";
import { completeTags, requireDistinctKeys } from "../request-tags.ts";
import { findOwnSecret, requireAllowedName, requireUnretired } from "./find-secret.ts";
import { ownerOfNew, requireOwner } from "../managed/ownership.ts";
import { addCopies, requireReplicaRegions } from "./replication.ts";
import { requireValue, takeValue, sealFor } from "./request-value.ts";
import { auditAbandoned, auditPruned } from "./audit-events.ts";
import { required } from "../requirements.ts";
import { secretRequirements } from "./requirements.ts";
import { placementOfNew } from "../regions/new-secrets.ts";
import { localArn } from "../regions/stand-in.ts";
import { contentsOf } from "../all-records.ts";
import { recordTables } from "../../storage/codecs/record-tables.ts";
import { requireStoredValue } from "../../secrets/owning-service.ts";

/**
 * AWS: CreateSecret. A retry plans another ARN, but returns the stored one. Replicas are requested
 * once the secret exists, so a retry requests those that are missing.
 */
export const createSecret: Handler<"CreateSecret"> = (call, request) => {
  const { identity, entropy } = call.deps;
  const arn = mintSecretArn(identity, request.name, (limit) => entropy.below(limit));
  return createSecretWithArn(call, request, arn);
};

async function createSecretWithArn(
  call: AuthorizedCall,
  request: RequestOf<"CreateSecret">,
  arn: SecretArn,
): Promise<ResponseOf<"CreateSecret">> {
  const token = requireToken(request.clientRequestToken);
  const { name, description, type, addReplicaRegions } = request;

  requireAllowedName(name);
  const tags = request.tags === undefined ? undefined : completeTags(request.tags);

  const { group, limits } = call.deps;

  const existing = group.view.secret(name);
  const owningService = ownerOfNew(call, name);
  if (existing !== undefined) requirePossibleRetry(call, existing, token);

  using value = takeValue(request);
  requireDistinctKeys(tags ?? []);
  const copies = requireReplicaRegions(call, addReplicaRegions ?? []);

  const reply = await planUntilApplied(call, () => {
    const kmsKeyId = requireChoice(call, request.kmsKeyId ?? "");
    return propose(call, {
      kind: "create_secret",
      name,
      arn,
      token,
      description,
      type,
      kmsKeyId: kmsKeyId === "" ? undefined : kmsKeyId,
      tags,
      version: value && sealFor(call, { name, arn, kmsKeyId, versionId: token }, value),
      limits: limits.secret,
      regionSecretLimit: limits.secretsPerRegion,
      keepsToken: true,
      ...(owningService !== undefined && { owningService }),
      ...placementOfNew(call, { name, arn, tags }, (lender) =>
        "arn" in request
          ? required(secretRequirements, lender, "RecreateSecret", { ...request, arn })
          : required(secretRequirements, lender, "CreateSecret", request),
      ),
    });
  });
  const created = { arn: reply.arn, name: reply.name, versionId: reply.versionId };
  if (copies.length === 0) return created;
  const isForced = request.forceOverwriteReplicaSecret === true;
  const replicationStatus = await addCopies(call, name, { wanted: copies, isForced });
  return { ...created, replicationStatus };
}

/** AWS: PutSecretValue. */
export const putSecretValue: Handler<"PutSecretValue"> = async (call, request) => {
  const versionId = requireToken(request.clientRequestToken);

  const found = findOwnSecret(call, request.secretId);
  const { name, arn } = found;
  requireStoredValue(found);
  const { rotationToken } = request;
  if (rotationToken !== undefined) requireOwnRotation(found, rotationToken, versionId);
  using value = requireValue(request);
  const reply = await planUntilApplied(call, () => {
    const { kmsKeyId } = asItIs(call, found);
    return propose(call, {
      kind: "put_secret_value",
      name,
      arn,
      version: sealFor(call, { name, arn, kmsKeyId, versionId }, value),
      stages: request.versionStages,
      limits: call.deps.limits.secret,
    });
  });
  auditPruned(call.deps, found);
  auditAbandoned(call.deps, found);
  return {
    arn: reply.arn,
    name: reply.name,
    versionId: reply.versionId,
    // On a retry the version may have lost its labels. Like AWS, omit an empty list.
    versionStages: reply.stages.length === 0 ? undefined : reply.stages,
  };
};

/**
 * AWS: UpdateSecret. Without a value the token is required but unused. With a new key, the versions
 * in use are rewrapped in the same command.
 */
export const updateSecret: Handler<"UpdateSecret"> = async (call, request) => {
  const versionId: VersionId = requireToken(request.clientRequestToken);

  const { description, type } = request;

  const found = findOwnSecret(call, request.secretId);
  const { name, arn } = found;
  using value = takeValue(request);
  // Disabling a key must not stop revocation, which needs the stored settings.
  if ((value ?? request.kmsKeyId) !== undefined) requireStoredValue(found);
  const reply = await planUntilApplied(call, () => {
    const secret = asItIs(call, found);
    const chosen =
      request.kmsKeyId === undefined ? undefined : requireChoice(call, request.kmsKeyId);
    const kmsKeyId = chosen ?? secret.kmsKeyId;
    const dataKeys = chosen === undefined ? [] : movedDataKeys(call, secret, chosen);
    return propose(call, {
      kind: "update_secret",
      name,
      arn,
      description,
      type,
      kmsKeyId: chosen,
      version: value && sealFor(call, { name, arn, kmsKeyId, versionId }, value),
      limits: call.deps.limits.secret,
      ...(dataKeys.length === 0 ? {} : { dataKeys }),
    });
  });
  auditPruned(call.deps, found);
  auditAbandoned(call.deps, found);
  return { arn: reply.arn, name: reply.name, versionId: reply.versionId };
};

/**
 * A RotationToken is valid for one attempt only: a late write would take AWSPENDING from a newer
 * attempt's version. Throws `rotation_token_mismatch`.
 */
function requireOwnRotation({ rotation }: SecretRecord, token: string, versionId: VersionId): void {
  const run = rotation?.run;
  const isOwn = run?.state === "running" && run.versionId === versionId;
  const given = isOwn ? run.rotationToken : undefined;
  if (given !== undefined && isSameSecret(utf8(token), utf8(given))) return;
  throw refuseCall("rotation_token_mismatch", {});
}

/**
 * Throws `secret_name_scheduled` and `secret_exists`, unless the request may be a retry. The state
 * machine decides whether it is one.
 */
function requirePossibleRetry(call: OperationCall, existing: SecretRecord, token: VersionId): void {
  if (isHiddenTombstone(existing)) return;
  requireUnretired(call, existing);
  if (existing.deletion !== undefined) throw refuseCall("secret_name_scheduled", {});
  if (!mayBeRetry(existing, token)) throw refuseCall("secret_exists", { name: existing.name });
  requireStoredValue(existing);
  // A retry may add replicas.
  requireOwner(call, existing);
}

/** The secret may have changed since a failed attempt. If it is gone, apply reports that. */
function asItIs({ deps }: OperationCall, found: SecretRecord): SecretRecord {
  const secret = deps.group.view.secret(found.name);
  return secret?.arn === found.arn ? secret : found;
}

// RecreateSecret: CreateSecret with the ARN that a purged secret had, and without a value. Values
// and the resource policy follow through the ordinary operations, under their own authorization.

/** Throws `secret_arn_mismatch`, `secret_has_orphans`, and what CreateSecret throws. */
export const recreateSecret: Handler<"RecreateSecret"> = async (call, request) => {
  const { arn, name } = await createWithChosenArn(call, request);
  return { arn, name };
};

/** A batch may also give the first value. */
export async function createWithChosenArn(
  call: AuthorizedCall,
  request: RequestOf<"CreateSecret"> & { readonly arn: string },
): Promise<ResponseOf<"CreateSecret">> {
  const { name } = request;
  const reference = parseSecretId(call.deps.identity, localArn(call, request.arn));
  if (reference.kind !== "arn" || reference.name !== name) {
    throw refuseCall("secret_arn_mismatch", {});
  }
  const { arn } = reference;

  if (await hasOrphans(call.deps.group.view, name, arn)) {
    throw refuseCall("secret_has_orphans", {});
  }
  // The state may have changed during the scan.
  await call.reauthorize();
  return createSecretWithArn(call, request, arn);
}

/** Access to an orphan follows its secret's tags and policy, which the caller would now set. */
async function hasOrphans(view: QueryView, name: string, arn: string): Promise<boolean> {
  for await (const [orphan] of contentsOf(view, recordTables.orphan, `${name} `)) {
    if (orphan.arn === arn) return true;
  }
  return false;
}
