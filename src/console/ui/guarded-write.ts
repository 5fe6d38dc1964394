// Sends every change that a user makes. This is the only file that can write secrets, because the
// type of `call` rejects those operations. A page therefore cannot forget the check.
//
// A write of secrets has two checks. For example, a user moves AWSCURRENT of `shared/db` to a
// version without the key `host`, to which `shop/prod/URL` refers:
//
// 1. A dry run returns the effect, and the user must accept each break and lock-out in it. A page
//    that shows the effect itself passes the user's consent. For any other, a common dialog asks.
// 2. The write tells the server to reject what the user has not accepted. That covers a break that
//    arises after the dry run, and a write whose dry run failed or does not exist. The common
//    dialog then shows the server's reason, and the write is repeated if the user accepts it.
//
// The second check does not replace the first, because it finds no lock-out in an unprotected
// environment.
import { effectRows, needsConsent } from "../../features/environments/shared/effect.ts";
import {
  isGuardedMethod,
  toEquivalentBatch,
} from "../../features/environments/shared/guarded-writes.ts";
import type { GuardedMethod, GuardedRequest } from "../../contract/api-client.ts";
import type { Change } from "../../features/environments/shared/read-definitions.ts";
import {
  ApiError,
  callDryRun,
  callWithoutGuard,
  type Operation,
  type RequestOf,
  type ResponseOf,
} from "../api.ts";
import { askUser, noConsent, type Consent } from "./consent.ts";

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
  if (!isGuardedMethod(method)) return callWithoutGuard(operation, request);
  const changes = toEquivalentBatch(method, request as GuardedRequest<GuardedMethod>);
  let consent = given ?? (await askAboutEffect(changes));
  for (;;) {
    const { acceptsBreaks, overridesProtection: overrideProtection } = consent;
    const checked = { ...request, rejectBreaks: !acceptsBreaks, overrideProtection };
    try {
      return await consent.withShares(() => callWithoutGuard(operation, checked));
    } catch (error) {
      consent = await askAboutRejection(error, consent);
    }
  }
}

async function askAboutEffect(changes: readonly Change[]): Promise<Consent> {
  if (changes.length === 0) return noConsent;
  const options = { signal: AbortSignal.timeout(dryRunTimeoutMs) };
  // If the dry run fails, the write goes ahead, and reports its own error if it has one.
  const effect = await callDryRun("ChangeSecrets", { changes, withEffect: true }, options).then(
    (response) => response.effect,
    () => undefined,
  );
  return effect && needsConsent(effectRows(effect)) ? askUser({ effect }) : noConsent;
}

/** Returns a wider consent. Rethrows an error that no further consent can resolve. */
async function askAboutRejection(error: unknown, consent: Consent): Promise<Consent> {
  if (!(error instanceof ApiError)) throw error;
  if (error.code === "environment_protected" && !consent.overridesProtection) {
    return askUser({ rejection: error, needed: { ...consent, overridesProtection: true } });
  }
  if (error.code === "environments_broken" && !consent.acceptsBreaks) {
    return askUser({ rejection: error, needed: { ...consent, acceptsBreaks: true } });
  }
  throw error;
}
