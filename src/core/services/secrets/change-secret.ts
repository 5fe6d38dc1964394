// The operations that change a secret's labels, tags or deletion state, but not its values.
import { requireActive } from "../regions/new-secrets.ts";
import { deferDeletion, lenderOf } from "./defer-deletion.ts";
import { mintSecretArn, type SecretReference } from "../../../base/arn.ts";
import { refuseCall, RefusedError } from "../../../contract/errors/errors.ts";
import { recoveryWindowDays } from "../../secrets/limits.ts";
import {
  owningServiceOf,
  owningServiceTag,
  requireStoredValue,
  hasStoredValue,
} from "../../secrets/owning-service.ts";
import { isReplica, explicitCopies } from "../../secrets/placement.ts";
import { currentLabel, pendingLabel, type SecretRecord } from "../../secrets/secret.ts";
import type { RequestOf, ResponseOf } from "../../../contract/operations.ts";
import { findOwnSecret, findSecret, lookUpSecret, findLiveSecret } from "./find-secret.ts";
import { propose, type Handler, type OperationCall } from "../operation-call.ts";
import { auditAbandoned, auditVersions } from "./audit-events.ts";
import { completeTags, requireDistinctKeys } from "../request-tags.ts";
import { kindOf } from "../extensions.ts";
import { markIn, plainTag } from "../../../contract/sensitive.ts";
import {
  updateVersionStage,
  type UpdateVersionStage,
} from "../../secrets/commands/update-version-stage.ts";
import { findVersionMark } from "./version-marks.ts";

/** AWS: UpdateSecretVersionStage. */
export const updateSecretVersionStage: Handler<"UpdateSecretVersionStage"> = async (
  call,
  request,
) => {
  const { secretId, versionStage, removeFromVersionId, moveToVersionId } = request;

  const secret = findOwnSecret(call, secretId);
  const { name, arn } = secret;
  requireStoredValue(secret);
  if (removeFromVersionId === undefined && moveToVersionId === undefined) {
    throw refuseCall("label_change_missing", {});
  }
  if (hasNothingPending(secret, request)) return { arn, name };
  const command = {
    kind: "update_version_stage",
    name,
    arn,
    label: versionStage,
    removeFrom: removeFromVersionId,
    moveTo: moveToVersionId,
    limits: call.deps.limits.secret,
  } as const;
  await removeStaleMark(call, secret, command);
  const reply = await propose(call, command);
  auditAbandoned(call.deps, secret);
  return reply;
};

/** Removes the secret's mark if the move makes a version current that the mark does not cover. */
async function removeStaleMark(
  call: OperationCall,
  secret: SecretRecord,
  command: UpdateVersionStage,
): Promise<void> {
  const { group, clock, extensions } = call.deps;
  const { name, arn, label, moveTo } = command;
  const mark = markIn(secret.tags);
  if (mark === undefined || label !== currentLabel || moveTo === undefined) return;
  const moved = updateVersionStage(secret, command, clock.now());
  if (!moved.ok || findVersionMark(group.view, secret, moveTo) === mark) return;
  // If protection or a review rejects the move, the mark must stay.
  const planned = { before: secret, after: moved.state.secret, steps: [command] };
  await extensions.environments?.reviewBatch(call, { dryRun: true }, new Map([[name, planned]]));
  await propose(call, { kind: "untag_resource", name, arn, tagKeys: [plainTag] });
}

/**
 * Whether the request removes AWSPENDING from a version that had no value yet when its rotation was
 * ended manually. The version no longer exists, but AWS tells users to make this call, so it
 * succeeds (AWS: CancelRotateSecret).
 */
function hasNothingPending(
  secret: SecretRecord,
  { versionStage, removeFromVersionId, moveToVersionId }: RequestOf<"UpdateSecretVersionStage">,
): boolean {
  const run = secret.rotation?.run;
  if (run === undefined || isReplica(secret)) return false;
  const isRemoval = versionStage === pendingLabel && moveToVersionId === undefined;
  const isEmpty = removeFromVersionId === run.versionId && !secret.versions.has(run.versionId);
  return isRemoval && isEmpty && ["cancelled", "abandoned"].includes(run.state);
}

/**
 * AWS: TagResource. Also throws `access_denied` if the new tags would deny the caller this call.
 */
export const tagResource: Handler<"TagResource"> = async (call, request) => {
  const tags = completeTags(request.tags);

  const secret = findOwnSecret(call, request.secretId);
  requireDistinctKeys(tags);
  const { name, arn } = secret;
  const { secret: limits } = call.deps.limits;
  const command = { kind: "tag_resource", name, arn, tags, limits } as const;
  await propose(call, command);
  return {};
};

/** AWS: UntagResource. Throws `access_denied` as TagResource does. */
export const untagResource: Handler<"UntagResource"> = async (call, request) => {
  const secret = findOwnSecret(call, request.secretId);
  if (request.tagKeys.includes(owningServiceTag) && owningServiceOf(secret) !== undefined) {
    throw refuseCall("reserved_tag_key", { key: owningServiceTag });
  }
  const { name, arn } = secret;
  const command = { kind: "untag_resource", name, arn, tagKeys: request.tagKeys } as const;
  await propose(call, command);
  return {};
};

/** AWS: RestoreSecret. */
export const restoreSecret: Handler<"RestoreSecret"> = async (call, request) => {
  const secret = findSecret(call, request.secretId);
  const { name, arn, deletion } = secret;
  const reply = await propose(call, { kind: "restore_secret", name, arn });
  if (deletion !== undefined) auditVersions(call.deps, "CancelSecretVersionDelete", secret);
  return reply;
};

/**
 * AWS: DeleteSecret. A forced deletion of a secret that does not exist returns a normal response,
 * so that a retry after a lost response succeeds.
 */
export const deleteSecret: Handler<"DeleteSecret"> = (call, request) =>
  deleteOrElse(call, request, (lender, name) => deferDeletion(call, lender, name));

/** A batch changes only secrets, so it cannot keep a deletion for a lost region. */
export const deleteInBatch: Handler<"DeleteSecret"> = (call, request) =>
  deleteOrElse(call, request, () => Promise.reject(refuseCall("secret_not_found", {})));

async function deleteOrElse(
  call: OperationCall,
  request: RequestOf<"DeleteSecret">,
  defer: (lender: string, nameOrArn: string) => Promise<void>,
): Promise<ResponseOf<"DeleteSecret">> {
  const { reference, secret } = lookUpSecret(call, request.secretId);
  if (request.forceDeleteWithoutRecovery !== true) requireUndeleted(secret);
  if (secret !== undefined) requireDeletable(secret);
  const days = recoveryWindow(request);
  if (secret === undefined) {
    const reply = nothingToDelete(call, reference);
    // The active region may have a secret of this name that has not arrived here.
    requireActive(call.deps, { name: reply.name ?? "", tags: undefined });
    const lender = lenderOf(call, reply.name ?? "");
    if (lender !== undefined) {
      await defer(lender, (reference.kind === "arn" ? reply.arn : reply.name) ?? "");
    }
    return reply;
  }
  const { name, arn } = secret;
  if (days === 0 && !hasStoredValue(secret)) await releaseFirst(call, secret);
  const command = { kind: "delete_secret", name, arn, recoveryWindowDays: days } as const;
  try {
    const reply = await propose(call, command);
    const event = days === 0 ? "EndSecretVersionDelete" : "StartSecretVersionDelete";
    auditVersions(call.deps, event, secret);
    return reply;
  } catch (error) {
    // Another request may have deleted the secret between the lookup and the proposal.
    const isGone = error instanceof RefusedError && error.refusal.code === "secret_not_found";
    if (days !== 0 || !isGone) throw error;
    return nothingToDelete(call, { kind: "arn", name, arn });
  }
}

/** Scheduling the deletion stops new values. Throws if the old ones are still in use. */
async function releaseFirst(call: OperationCall, secret: SecretRecord): Promise<void> {
  const { name, arn, deletion } = secret;
  const kind = kindOf(call.deps.extensions.secretKinds, secret);
  if (kind === undefined) requireStoredValue(secret);
  if (kind?.isInUse(secret) !== true) return;
  const window = { recoveryWindowDays: recoveryWindowDays.least };
  if (deletion === undefined) await propose(call, { kind: "delete_secret", name, arn, ...window });
  await kind.release(call, secret);
}

/** Throws `secret_not_found` and `secret_already_deleted`. */
function requireUndeleted(secret: SecretRecord | undefined): void {
  if (secret === undefined) throw refuseCall("secret_not_found", {});
  if (secret.deletion !== undefined) throw refuseCall("secret_already_deleted", {});
}

/** Throws `replica_read_only` and `secret_has_replicas`: replicas must be removed first. */
function requireDeletable(secret: SecretRecord): void {
  if (isReplica(secret)) throw refuseCall("replica_read_only", {});
  const regions = explicitCopies(secret).map(({ region }) => region);
  const { name, arn } = secret;
  if (regions.length > 0) throw refuseCall("secret_has_replicas", { name, arn, regions });
}

/** In days; 0 for none. Throws `recovery_window_with_force` and `recovery_window_out_of_range`. */
function recoveryWindow(request: RequestOf<"DeleteSecret">): number {
  const { recoveryWindowInDays: days, forceDeleteWithoutRecovery: isForced = false } = request;
  if (isForced) {
    if (days !== undefined) throw refuseCall("recovery_window_with_force", {});
    return 0;
  }
  if (days === undefined) return recoveryWindowDays.standard;
  if (days < recoveryWindowDays.least || days > recoveryWindowDays.most) {
    throw refuseCall("recovery_window_out_of_range", {});
  }
  return days;
}

/** Succeeds without a proposal. An ARN of another region or account throws `secret_not_found`. */
function nothingToDelete(
  { deps }: OperationCall,
  reference: SecretReference,
): ResponseOf<"DeleteSecret"> {
  const { identity, entropy, clock } = deps;
  if (reference.kind === "elsewhere") throw refuseCall("secret_not_found", {});
  const { name } = reference;
  const arn =
    reference.kind === "arn"
      ? reference.arn
      : mintSecretArn(identity, name, (limit) => entropy.below(limit));
  return { arn, name, deletionDate: clock.now() };
}

/** Succeeds for a secret that no service manages, so that it can be retried. */
export const releaseSecret: Handler<"ReleaseSecret"> = async (call, { secretId }) => {
  const secret = findLiveSecret(call, secretId);
  if (isReplica(secret)) throw refuseCall("replica_read_only", {});
  const { name, arn } = secret;
  if (owningServiceOf(secret) === undefined) return { arn, name };
  requireStoredValue(secret);
  const tagKeys = [owningServiceTag];
  return propose(call, { kind: "untag_resource", name, arn, tagKeys });
};
