// Why a credential lets nobody in, in words for whoever may ask. To callers one is like another: a
// stranger must not learn from an answer which there are.
import type { EpochMs } from "../../base/ids.ts";
import type { KnownPrincipals } from "./known-principals.ts";

/** By its public id. What is not kept here, such as a session, is told as far as it can be. */
export function whyRefused(id: string, known: KnownPrincipals, now: EpochMs): string {
  const kept = known.accessKey(id) ?? known.accessToken(id);
  if (kept === undefined) return whyUnknown(id, known);
  const { principal, active, expiresAt = Infinity } = kept;
  const named = `The credential ${id} of ${principal}`;
  if (!active) return `${named} is switched off.`;
  if (expiresAt <= now) return `${named} ended at ${new Date(expiresAt).toISOString()}.`;
  const holder = known.principal(principal)?.record;
  if (holder?.disabled !== false) return `${named} is good, but ${principal} is disabled.`;
  return `${named} is good: it was not used with its own secret, or what was signed was changed.`;
}

function whyUnknown(id: string, known: KnownPrincipals): string {
  if (id.startsWith("ASIA")) {
    return (
      `${id} is of a session. It is over or was ended, with its role or by whoever may, or what ` +
      "was shown with it does not belong to it."
    );
  }
  if (id.startsWith("identity:")) {
    return "Another platform vouched for it: that is over, was unbound, or is not trusted any more.";
  }
  const first = "That of a first administrator ends as soon as somebody else has taken over.";
  if (id.startsWith("one-time")) return first;
  const unknown = `This region has no access key or token ${id}: it was deleted, or is of elsewhere.`;
  return known.isAdministratorReplaced() ? `${unknown} ${first}` : unknown;
}
