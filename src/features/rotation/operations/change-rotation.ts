// Changes one secret's rotation state optimistically, planning again after a conflicting write. The
// same command appends the event to the rotation history.
import { refuseCall } from "../../../contract/errors/errors.ts";
import type { EpochMs } from "../../../base/ids.ts";
import type { RotationRun, SecretRotation } from "../../../core/secrets/rotation.ts";
import {
  type NewVersion,
  type SecretRecord,
  type SecretTarget,
  currentLabel,
} from "../../../core/secrets/secret.ts";
import { readRecord } from "../../../core/storage/codecs/record-table.ts";
import { planUntilApplied } from "../../../core/services/change-records.ts";
import {
  propose,
  type OperationCall,
  type ProposingCall,
} from "../../../core/services/operation-call.ts";
import { withEndByHand, withNote, type RunNote } from "./rotation-history.ts";
import { auditAbandoned } from "../../../core/services/secrets/audit-events.ts";
import { rotationTables } from "./tables.ts";
import { findRotationFunction } from "./rotation-functions.ts";
import type { ServiceDeps } from "../../../core/services/deps.ts";

export interface PlannedRotation {
  readonly rotation: SecretRotation;
  /** The event to add to the history, and the run that it belongs to. */
  readonly note?: (RunNote & { readonly run: RotationRun }) | undefined;
  /** The copy of the current value that a test rotation uses. */
  readonly version?: NewVersion | undefined;
}

/**
 * Commits the change that `plan` returns, if any. Resolves with the secret's resulting state.
 * Throws what `plan` throws, `secret_not_found`, and `records_changed` if every attempt conflicts.
 */
export async function changeRotation(
  call: ProposingCall,
  target: SecretTarget,
  plan: (secret: SecretRecord, now: EpochMs) => PlannedRotation | undefined,
): Promise<SecretRecord> {
  const { deps, caller } = call;
  await deps.group.readBarrier(caller);
  return planUntilApplied({}, async () => {
    const authorizing = call.reauthorize?.();
    if (authorizing !== undefined) await authorizing;
    const secret = currentRecord(call, target);
    const now = deps.group.stateTime();
    const planned = plan(secret, now);
    if (planned === undefined) return secret;
    const rotation = withoutOutdatedRun(secret, planned.rotation);
    await proposeRotation(call, secret, { ...planned, rotation }, now);
    auditAbandoned(deps, secret);
    return currentRecord(call, target);
  });
}

/**
 * Applying a rotation's record makes the version of its successful run current. If someone has
 * written another value since that run, a later change such as `rotation cancel` would bring the
 * old password back. The record therefore loses that run, which stays in the history.
 */
function withoutOutdatedRun(secret: SecretRecord, rotation: SecretRotation): SecretRotation {
  const { run } = rotation;
  if (run?.state !== "succeeded" || run.purpose === "test") return rotation;
  const hadEnded = secret.rotation?.run?.state === "succeeded";
  const isOutdated = hadEnded && secret.labels.get(currentLabel) !== run.versionId;
  return isOutdated ? { ...rotation, run: undefined } : rotation;
}

function currentRecord(
  { deps }: Pick<OperationCall, "deps">,
  { name, arn }: SecretTarget,
): SecretRecord {
  const secret = deps.group.view.secret(name);
  if (secret?.arn !== arn) throw refuseCall("secret_not_found", {});
  return secret;
}

async function proposeRotation(
  call: Pick<OperationCall, "deps" | "caller">,
  { name, arn, rotation: before, labels }: SecretRecord,
  { rotation, note, version }: PlannedRotation,
  at: EpochMs,
): Promise<void> {
  const { rotationHistory } = rotationTables;
  const kept = readRecord(call.deps.group.view, rotationHistory, arn) ?? { rotations: [] };
  const recorded = withEndByHand(kept, before?.run);
  const isFinished = note?.outcome === "succeeded" && note.run.purpose === "rotation";
  const proof = isFinished && {
    builtin: builtInOf(call.deps, rotation),
    finishedVersionId: note.run.versionId,
    replacedVersionId: labels.get(currentLabel),
  };
  const history =
    note && rotationHistory.encode(withNote(recorded, note.run, { ...note, at }, { ...proof }));
  const expectedRevision = before?.revision ?? 0;
  const change = { expectedRevision, rotation, version, history };
  await propose(call, { kind: "change_rotation", name, arn, ...change });
}

/** The built-in function that the rotation calls, under whichever name it is registered. */
export function builtInOf(
  { group: { view }, identity, functionRules }: ServiceDeps,
  rotation: SecretRotation | undefined,
): string | undefined {
  return findRotationFunction({ view, identity, functionRules }, rotation?.functionArn ?? "")
    ?.builtin;
}
