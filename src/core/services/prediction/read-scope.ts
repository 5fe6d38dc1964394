// Tells from a principal's grants and policies alone which secrets it cannot read, and which it is
// sure to read. Both answers cost far less than a simulated read, so a search among all principals
// simulates only those in between. The grants of a group are searched once for all its members.
//
// Neither answer holds for a secret with a resource policy, and `surelyReads` ignores keys.
import { memoized } from "../../../base/lru-cache.ts";
import { policyAction } from "../../../contract/operations.ts";
import { includesLevel } from "../../access/grant-policy.ts";
import { contains, exceptionsOf, overlaps, sourcePrefix } from "../../access/grant-scope.ts";
import { recordIdOf, type Principal } from "../../access/principal.ts";
import { allowedPrefixes, couldDeny } from "../../access/statement-prefixes.ts";
import { holderNamesOf } from "../authorization/grant-holders.ts";
import type { GrantedPolicy } from "../authorization/known-principals.ts";
import type { ServiceDeps } from "../deps.ts";

const reading = policyAction("GetSecretValue");
const describing = policyAction("DescribeSecret");

export interface ReadScope {
  /** Returns false only if no grant and no policy allows a read of the secret. */
  couldRead(name: string): boolean;
  /**
   * Returns true only if a grant opens all that the source has or will have, and nothing limits it.
   * The source is a folder with its final slash, or a secret's name.
   */
  surelyReads(source: string): boolean;
}

/** Returns a function that finds the scope of a user, or of a session without session policies. */
export function findReadScopes({ access, clock }: ServiceDeps): (of: Principal) => ReadScope {
  const { known } = access;
  const byHolder = new Map<string, ReadScope>();
  return (principal) => {
    const own = known.principal(principal.session?.role.id ?? recordIdOf(principal.arn));
    if (own === undefined || principal.kind === "administrator") {
      return { couldRead: () => true, surelyReads: () => false };
    }
    // A service token gets nothing from any grant but its own.
    const token = own.record.serviceToken;
    const isOfToken = ({ grant }: GrantedPolicy): boolean => grant.id === token?.grantId;
    const held = token
      ? [scopeOfGrants(own.grants.filter(isOfToken), clock.now())]
      : holderNamesOf(known.records, principal).map((holder) =>
          byHolder.getOrInsertComputed(holder, () =>
            scopeOfGrants(known.grantsOf(holder), clock.now()),
          ),
        );
    const allowed = allowedPrefixes(own.identity, reading);
    const mayBeDenied = memoized((source) =>
      [reading, describing].some((action) => couldDeny(own.identity, action, source)),
    );
    return {
      couldRead: (name) =>
        allowed.some((each) => name.startsWith(each)) || held.some((each) => each.couldRead(name)),
      surelyReads: (source) =>
        own.boundary === undefined &&
        held.some((each) => each.surelyReads(source)) &&
        !mayBeDenied(source),
    };
  };
}

function scopeOfGrants(grants: readonly GrantedPolicy[], now: number): ReadScope {
  const findAbove = (name: string) =>
    grants.filter(({ readsOnly }) => readsOnly === undefined || name.startsWith(readsOnly));
  // A person's requested grant may have lapsed when they were offboarded.
  const opens = ({ grant }: GrantedPolicy, source: string): boolean =>
    !grant.isRequested &&
    (grant.expiresAt ?? Infinity) > now &&
    includesLevel(grant.level, "read") &&
    contains(grant.prefix, sourcePrefix(source)) &&
    !exceptionsOf(grant.prefix).some((each) => overlaps(each, source));
  return {
    couldRead: memoized((name) => findAbove(name).length > 0),
    surelyReads: memoized((source) => findAbove(source).some((each) => opens(each, source))),
  };
}
