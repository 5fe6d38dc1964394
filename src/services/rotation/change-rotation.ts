// A change of one secret's rotation: planned on what is there, and planned again when something
// else was faster. What happened is written down for people in the same change.
import { refuseCall } from "../../contract/errors/errors.ts";
import type { EpochMs } from "../../base/ids.ts";
import type { RotationRun, SecretRotation } from "../../secrets/rotation.ts";
import type { NewVersion, SecretRecord, SecretTarget } from "../../secrets/secret.ts";
import { recordTables, readRecord } from "../../storage/codecs/record-table.ts";
import { planUntilApplied } from "../change-records.ts";
import { propose, type OperationCall, type ProposingCall } from "../operation-call.ts";
import { withEndByHand, withNote, type RunNote } from "./rotation-history.ts";
import { auditAbandoned } from "../secrets/audit-events.ts";

export interface PlannedRotation {
  readonly rotation: SecretRotation;
  /** What happened, and in which run. */
  readonly note?: (RunNote & { readonly run: RotationRun }) | undefined;
  /** The copy that a test works on. */
  readonly version?: NewVersion | undefined;
}

/**
 * Carries out what `plan` makes of the secret; nothing, if it makes nothing. Resolves with the
 * secret as it is then. Throws what `plan` throws, `secret_not_found`, and `records_changed` when
 * others kept changing it.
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
    await proposeRotation(call, secret, planned, now);
    auditAbandoned(deps, secret);
    return currentRecord(call, target);
  });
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
  { name, arn, rotation: before }: SecretRecord,
  { rotation, note, version }: PlannedRotation,
  at: EpochMs,
): Promise<void> {
  const { rotationHistory } = recordTables;
  const kept = readRecord(call.deps.group.view, rotationHistory, arn) ?? { rotations: [] };
  const told = withEndByHand(kept, before?.run);
  const history = note && rotationHistory.encode(withNote(told, note.run, { ...note, at }));
  const expectedRevision = before?.revision ?? 0;
  const change = { expectedRevision, rotation, version, history };
  await propose(call, { kind: "change_rotation", name, arn, ...change });
}
