// ChangeSecrets: many changes in one log entry. Each is planned by batch-steps.ts; this file makes
// the batch idempotent and proposes it.
import { concat, hasSameBytes } from "../../../base/bytes.ts";
import { Plaintext } from "../../../base/plaintext.ts";
import { decodeResponse, encodeRequest, encodeResponse } from "../../../contract/codec.ts";
import { aboutSecret, refuseCall, RefusedError } from "../../../contract/errors/errors.ts";
import type { RequestOf, ResponseOf } from "../../../contract/operations.ts";
import { folderOf } from "../../../contract/references.ts";
import { receiptTable, type ChangeSecrets, type Step } from "../../machine/change-secrets.ts";
import { planUntilApplied, PlannedRecords } from "../change-records.ts";
import { propose, requireToken, type Handler, type OperationCall } from "../operation-call.ts";
import { activeRegion } from "../regions/new-secrets.ts";
import { WorkSlices } from "../work-slices.ts";
import { planChange, type Change, type PlannedChange } from "./batch-steps.ts";
import { currentLabel } from "../../secrets/secret.ts";
import type { PlannedSecret } from "../extensions.ts";

/** Throws `batch_token_in_use`, and the error of the first failing change. */
export const changeSecrets: Handler<"ChangeSecrets"> = async (call, request) => {
  const token = requireToken(request.clientRequestToken);
  const { changes = [], dryRun = false, earlierCreations = 0 } = request;
  const { group, trail } = call.deps;

  if (changes.length === 0) return { results: [] };

  // A receipt is the request's digest followed by the response. Only the same principal finds it.
  const id = `${token} ${call.caller.principal.arn}`;
  const digest = digestOf(call, request);
  return planUntilApplied(call, async () => {
    const stored = (): Uint8Array | undefined =>
      dryRun ? undefined : group.view.record({ table: receiptTable, id })?.content;
    const receipt = stored();
    if (receipt !== undefined) {
      const isSame = hasSameBytes(receipt.subarray(0, receiptDigestBytes), digest);
      if (!isSame) throw refuseCall("batch_token_in_use", {});
      return {
        ...responseIn(receipt),
        replayed: true,
      };
    }
    const earlier = dryRun ? Math.max(earlierCreations, 0) : 0;
    const active = activeRegion(group.view);
    const planned = await planAll(call, changes, token, earlier).catch((error: unknown) => {
      // An earlier attempt of this request was applied during planning, and caused the error.
      throw stored() === undefined ? error : refuseCall("records_changed", {});
    });
    const response = {
      results: planned.map(({ result }) => result),
      protectedEnvironments: planned.flatMap(({ batched }) => findProtected(batched.steps)),
      ...(await call.deps.extensions.environments?.reviewBatch(
        call,
        request,
        plannedByName(planned),
      )),
    };
    if (dryRun) return response;
    // Planning yields, and a move that has ended meanwhile would leave the new secrets behind.
    if (activeRegion(group.view) !== active) throw refuseCall("records_changed", {});
    await propose(call, {
      kind: "change_secrets",
      secrets: planned.map(({ batched }) => batched),
      receipt: { id, content: concat([digest, encodeResponse("ChangeSecrets", response)]) },
    });
    for (const event of planned.flatMap(({ events }) => events)) trail.record(...event);
    return response;
  });
};

function findProtected(steps: readonly Step[]): string[] {
  return steps.flatMap((step) =>
    step.kind === "accept_definition" && step.definition.isProtected ? folderOf(step.name) : [],
  );
}

function plannedByName(planned: readonly PlannedChange[]): ReadonlyMap<string, PlannedSecret> {
  return new Map(planned.map(({ batched, secret }) => [batched.name, secret]));
}

export const receiptDigestBytes = 32;

/** A batch that also changes records, and applies only to the secrets as they were planned. */
export function pinnedBatch(
  planned: readonly PlannedChange[],
  id: string,
  { expected, writes }: PlannedRecords,
): ChangeSecrets {
  // Replication reads from a batch's receipt which secrets belong together.
  const response = encodeResponse("ChangeSecrets", {
    results: planned.map(({ result }) => result),
  });
  return {
    kind: "change_secrets",
    secrets: planned.map(({ batched, secret: { before } }) => ({
      ...batched,
      expectedVersionId: before?.labels.get(currentLabel) ?? "",
      expectedChangedAt: before?.changedAt,
    })),
    receipt: { id, content: concat([new Uint8Array(receiptDigestBytes), response]) },
    records: { expected, writes },
  };
}

export function responseIn(receipt: Uint8Array): ResponseOf<"ChangeSecrets"> {
  return decodeResponse("ChangeSecrets", receipt.subarray(receiptDigestBytes));
}

/** A keyed digest, because the request holds secret values. No secret has the empty name. */
function digestOf({ keyring }: OperationCall, { changes }: RequestOf<"ChangeSecrets">): Uint8Array {
  using json = Plaintext.take(encodeRequest("ChangeSecrets", { changes }));
  return keyring.fingerprint({ name: "", versionId: "batch", kind: "binary" }, json);
}

/** Authorizes and plans every step, and changes nothing. */
export async function planAll(
  call: OperationCall,
  changes: readonly Change[],
  token: string,
  earlierCreations = 0,
): Promise<readonly PlannedChange[]> {
  const slices = new WorkSlices(call.deps.clock, call.caller.deadlineMs);
  const planned = new Map<string, PlannedChange>();
  let added = earlierCreations;
  for (const change of changes) {
    try {
      if (planned.has(change.name)) {
        const reason = "The batch has two changes to this secret. Combine them into one.";
        throw refuseCall("invalid_change", { reason });
      }
      const plan = await planChange(call, change, { token, added });
      planned.set(change.name, plan);
      added += plan.added;
    } catch (error) {
      if (!(error instanceof RefusedError)) throw error;
      throw new RefusedError(aboutSecret(error.refusal, change.name));
    }
    if (slices.isOver()) await slices.rest();
  }
  return [...planned.values()];
}
