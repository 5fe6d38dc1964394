// Finds the grants by which a caller manages or owns a folder.
import type { Grant } from "../../../generated/record-types.ts";
import { includesLevel } from "../../access/grant-policy.ts";
import { contains, secretPrefix } from "../../access/grant-scope.ts";
import { effectivePolicies } from "../authorization/effective-policies.ts";
import type { CallerInState } from "../requirements.ts";

/** The grant by which the caller manages the folder for long enough, and without a boundary. */
export function manageGrantOf(
  call: CallerInState,
  prefix: string,
  until: number,
): Grant | undefined {
  return listManaging(call, prefix).find(({ expiresAt = Infinity }) => expiresAt >= until);
}

export function listManaging(call: CallerInState, prefix: string): readonly Grant[] {
  return listDelegable(call).filter(
    (grant) => includesLevel(grant.level, "manage") && prefix.startsWith(grant.prefix),
  );
}

/** The grant by which the caller owns the folder permanently, and without a boundary. */
export function ownGrantOf(call: CallerInState, prefix: string): Grant | undefined {
  return listDelegable(call).find((grant) => isOwnership(grant) && prefix.startsWith(grant.prefix));
}

/** Whether any grant of the caller covers the secret, also one from an access request. */
export function holdsGrant({ deps: { access }, caller }: CallerInState, name: string): boolean {
  const effective = effectivePolicies(caller.principal, access.known, access.clock.now());
  return (
    typeof effective !== "string" &&
    effective.identity.some((it) => "grant" in it && contains(it.grant.prefix, secretPrefix(name)))
  );
}

export function ownsAnyFolder(call: CallerInState): boolean {
  return listDelegable(call).some(isOwnership);
}

/** Returns the stored prefixes of all that the caller owns permanently, and without a boundary. */
export function listOwnedPrefixes(call: CallerInState): readonly string[] {
  return listDelegable(call)
    .filter(isOwnership)
    .map(({ prefix }) => prefix);
}

function isOwnership({ level, expiresAt }: Grant): boolean {
  return level === "own" && expiresAt === undefined;
}

/** Returns the caller's grants, except those from access requests. A boundary leaves none. */
function listDelegable({
  deps: { access },
  caller: { principal },
}: CallerInState): readonly Grant[] {
  const effective = effectivePolicies(principal, access.known, access.clock.now());
  if (typeof effective === "string" || effective.boundary) return [];
  return effective.identity
    .flatMap((each) => ("grant" in each ? each.grant : []))
    .filter((grant) => !grant.isRequested);
}
