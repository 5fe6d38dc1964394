// Carries out the deletions of services/secrets/defer-deletion.ts in the region that has returned,
// with the rights of their callers.
import { arnIn } from "../../../base/arn.ts";
import { describeRefusal, RefusedError } from "../../../contract/errors/errors.ts";
import type { KnownRegion } from "../../../generated/record-types.ts";
import { isTransient } from "../../../core/services/transient.ts";
import { isReplica } from "../../../core/secrets/placement.ts";
import { changeRecords } from "../../../core/services/change-records.ts";
import { putFollowUp } from "../../../core/services/follow-ups.ts";
import { requireKeyring } from "../../../core/services/deps.ts";
import type { ProposingCall } from "../../../core/services/operation-call.ts";
import { decodeOrigin, decodePrincipal } from "../../../core/services/principal-codec.ts";
import { perform } from "../../../core/services/requirements.ts";
import { deleteSecret } from "../../../core/services/secrets/change-secret.ts";
import { resourceNamed } from "../../../core/services/secrets/find-secret.ts";
import { secretRequirements } from "../../../core/services/secrets/requirements.ts";
import { counterOf, type Fields } from "../../../core/storage/codecs/internal-codec.ts";
import { bytesOr, textOr } from "../../../core/storage/codecs/message-fields.ts";
import { readRecord } from "../../../core/storage/codecs/record-table.ts";
import { isParticipant, isRebuilt } from "../peer-gaps.ts";
import { outcomes, type ItemAnswer } from "../region-wire.ts";
import { deliverAlone } from "./deliver-batch.ts";
import type { PushDeps } from "./push-documents.ts";
import { recordTables } from "../../../core/storage/codecs/record-tables.ts";

const { takeover: table } = recordTables;

/** Sends the oldest one. Returns whether there was any. */
export async function sendForcedDeletion(deps: PushDeps, to: KnownRegion): Promise<boolean> {
  const { view } = deps.call.deps.group;
  const [first] = readRecord(view, table, to.region)?.deletions ?? [];
  if (first === undefined || isRebuilt(view, to.region)) return false;
  const { name, at, principal } = first;
  const [answer] = await deliverAlone(deps, to, { forced: { name, atMs: at, principal } });
  await changeRecords(deps.call, (records) => {
    const takeover = records.get(table, to.region);
    if (takeover === undefined) return;
    const deletions = takeover.deletions.filter((each) => each.name !== name || each.at !== at);
    records.put(table, to.region, { ...takeover, deletions });
    if (answer?.outcome === outcomes.ITEM_OUTCOME_DONE) return;
    putFollowUp(records, `deletion:${name}`, {
      secret: name,
      message: `${name} was deleted here while ${to.region} was away, which may still have it. ${answer?.reason ?? ""}`,
      remedy: `Delete it in ${to.region}.`,
    });
  });
  return true;
}

/** Idempotent. Throws `MalformedBytesError`, and what a later attempt may not. */
export async function takeForcedDeletion(
  { deps, caller: own }: ProposingCall,
  from: string,
  { name, atMs, principal: encoded }: Fields<"ForcedDeletion">,
): Promise<ItemAnswer> {
  const done = { outcome: outcomes.ITEM_OUTCOME_DONE };
  const { secret } = resourceNamed(deps, arnIn(textOr(name), from, deps.identity.region));
  if (!secret || isReplica(secret) || secret.createdAt > counterOf(atMs, "a time")) return done;
  const failed = (reason: string): ItemAnswer => ({
    outcome: outcomes.ITEM_OUTCOME_FAILED,
    reason,
  });
  if (!isParticipant(deps.group.view, from)) return failed("The regions do not share identities.");
  const origin = {
    principal: decodePrincipal(bytesOr(encoded)),
    ...decodeOrigin(bytesOr(encoded)),
  };
  const request = { secretId: secret.arn, forceDeleteWithoutRecovery: true };
  const operation = {
    name: "DeleteSecret",
    table: secretRequirements,
    handler: deleteSecret,
  } as const;
  // The other region has already acknowledged this deletion, so protection must not hold it up.
  const overriding = { ...deps, writeOptions: { overrideProtection: true } };
  try {
    await deps.trail.recorded("DeleteSecret", { ...own, ...origin }, request, (caller) =>
      perform({ deps: overriding, caller, keyring: requireKeyring(deps.keys) }, operation, request),
    );
    return done;
  } catch (error) {
    if (!(error instanceof RefusedError) || isTransient(error)) throw error;
    return failed(describeRefusal(error.refusal));
  }
}
