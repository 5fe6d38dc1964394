// Whom the policy of a secret means in a region that it came to from another. Regions that share
// identities know people by the same unique ids; any other has people of its own under the names.
import type { StateView } from "../../machine/state-view.ts";
import type { SecretRecord } from "../../secrets/secret.ts";
import { principalsNamedIn } from "../../services/named-principals.ts";
import { PlannedRecords } from "../../services/change-records.ts";
import { identityHome } from "../identity-standing.ts";

export interface HeardPolicy {
  /** Whose word it is. */
  readonly from: string;
  /** Unique ids there; absent: its names mean whoever has them. */
  readonly principals: readonly string[] | undefined;
  readonly policy: string;
}

/**
 * The unique ids to keep beside the policy. Names count when the text is first heard, and not again
 * with every change of the secret: whoever is given such a name meanwhile is not meant.
 */
export function principalsHere(
  view: StateView,
  local: SecretRecord | undefined,
  { from, principals, policy }: HeardPolicy,
): readonly string[] | undefined {
  if (identityHome(view)?.regions.includes(from) === true) return principals;
  const isKnown = local !== undefined && view.resourcePolicy(local.name) === policy;
  const own =
    (isKnown ? local.policyPrincipals : undefined) ??
    principalsNamedIn(new PlannedRecords(view), policy, "resource").uniqueIds;
  // Those of the other region are nobody's here, until the two share identities.
  return [...new Set([...(principals ?? []), ...own])].sort();
}
