// Sends every change that a user makes. This is the only file that can write secrets, because the
// type of `call` rejects those operations. A page therefore cannot forget the check.
//
// A write of secrets has two checks. For example, a user moves AWSCURRENT of `shared/db` to a
// version without the key `host`, to which `shop/prod/URL` refers:
//
// 1. A dry run returns the effect, and the user must accept each hazard in it. A page that shows
//    the effect itself passes the user's consent. For any other, a common dialog asks.
// 2. The write tells the server to reject a break that the user has not accepted, such as one that
//    arises after the dry run. The common dialog then asks, and the write is repeated.
import {
  isGuardedMethod,
  toEquivalentBatch,
} from "../../features/environments/shared/guarded-writes.ts";
import type { GuardedMethod, GuardedRequest } from "../../contract/api-client.ts";
import type { Change } from "../../features/environments/shared/read-definitions.ts";
import {
  callDryRun,
  callWithoutGuard,
  type Operation,
  type RequestOf,
  type ResponseOf,
} from "../api.ts";
import { codeOf } from "./calls.ts";
import { askUser, loadContract, noConsent, sendPastHazards, type Consent } from "./consent.ts";

export const dryRunTimeoutMs = 10_000;

/**
 * Sends any operation, and checks it if it writes secrets. Rejects with an `ApiError`, or with
 * `WriteCancelled` if the user declines.
 */
export async function callWithGuard<Op extends Operation>(
  operation: Op,
  request: RequestOf<Op>,
  given?: Consent,
): Promise<ResponseOf<Op>> {
  const method = operation.charAt(0).toLowerCase() + operation.slice(1);
  if (operation === "RemoveMember") {
    return sendPastHazards(({ force }) => callWithoutGuard(operation, { ...request, force }));
  }
  if (!isGuardedMethod(method)) return callWithoutGuard(operation, request);
  const changes = toEquivalentBatch(method, request as GuardedRequest<GuardedMethod>);
  const defaults = operation === "ChangeSecrets" && { protectProduction: true };
  const consent = given ?? (await askAboutEffect(changes));
  const { toRequestFields } = await loadContract();
  return sendPastHazards((accepted) => {
    const checked = { ...defaults, ...request, ...toRequestFields(method, accepted) };
    return consent.withShares(() => callWithoutGuard(operation, checked));
  }, consent).catch(async (error: unknown) => {
    const needsReview = codeOf(error) === "review_required" && changes.length > 0;
    if (needsReview) await askUser({ unreviewed: changes });
    throw error;
  });
}

async function askAboutEffect(changes: readonly Change[]): Promise<Consent> {
  if (changes.length === 0) return noConsent;
  const options = { signal: AbortSignal.timeout(dryRunTimeoutMs) };
  // If the dry run fails, the write goes ahead, and reports its own error if it has one.
  const effect = await callDryRun("ChangeSecrets", { changes, withEffect: true }, options).then(
    (response) => response.effect,
    () => undefined,
  );
  const { findHazards } = await import("../../features/environments/shared/effect-hazards.ts");
  if (effect?.requiredReview !== undefined) return askUser({ unreviewed: changes });
  return effect && findHazards(effect).length > 0 ? askUser({ effect }) : noConsent;
}
