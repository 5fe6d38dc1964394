// What WhoAmI tells callers about their own groups, grants and session.
import { optionalTime, type EpochMs } from "../../../base/ids.ts";
import type { ResponseOf } from "../../../contract/operations.ts";
import { keyOf, prefixText } from "../../access/grant-scope.ts";
import { foldedAddress, type Principal } from "../../access/principal.ts";
import { effectivePolicies } from "../authorization/effective-policies.ts";
import { byAddress, holderNamesOf, requesterName } from "../authorization/grant-holders.ts";
import type { KnownPrincipals } from "../authorization/known-principals.ts";
import { identityExpiry } from "../authorization/outside-identity.ts";
import type { OperationCall } from "../operation-call.ts";
import type { CallerInState } from "../requirements.ts";

const groupForm = /^(?:[^:/]+:)?group\//;

export function ownAccess({
  caller: { principal },
  deps: { access, clock },
}: Pick<OperationCall, "caller" | "deps">): ResponseOf<"WhoAmI">["access"] {
  const { known } = access;
  // The administrator of the configuration file has no record, though a user may have its name.
  const hasRecord = principal.kind === "user" || principal.kind === "session";
  const names = hasRecord ? holderNamesOf(known.records, principal) : [];
  const grants = names.flatMap((name) =>
    known
      .storedGrantsOf(name)
      .filter(({ prefix, expiresAt = Infinity }) => !keyOf(prefix) && expiresAt > clock.now())
      .map(({ prefix, level, expiresAt }) => ({
        prefix: prefixText(prefix),
        level,
        group: groupForm.test(name) ? name : undefined,
        expiresDate: optionalTime(expiresAt),
      })),
  );
  const all = [...grants, ...listShared(known, principal, clock.now())];
  const [record] = names;
  return {
    holder: record && byAddress(known.records, requesterName(principal) ?? record),
    groups: names.filter((name) => groupForm.test(name)).sort(),
    grants: all.sort((one, other) => one.prefix.localeCompare(other.prefix, "en")),
    sessionEndDate: optionalTime(sessionEnd(known, principal)),
  };
}

/** Whether `holder` names the caller: their own user or role, or their single sign-on. */
export function isOwnHolder(
  { caller: { principal }, deps }: CallerInState,
  holder: string,
): boolean {
  if (principal.kind !== "user" && principal.kind !== "session") return false;
  const names = holderNamesOf(deps.access.known.records, principal);
  // The first name is the user or role. A person who signs on is not the role that all share.
  const own = principal.session?.person?.signOn ? names.slice(1) : names;
  return (
    !groupForm.test(holder) && own.some((name) => foldedAddress(name) === foldedAddress(holder))
  );
}

/** Lists the folders and secrets that shares open to the caller. */
function listShared(known: KnownPrincipals, principal: Principal, now: EpochMs) {
  const effective = effectivePolicies(principal, known, now);
  const policies = typeof effective === "string" ? [] : effective.identity;
  return policies.flatMap((each) => {
    if (!("grant" in each) || each.through === undefined) return [];
    const { prefix, level, expiresAt } = each.grant;
    const sharedWith = each.through.share.readersOf;
    return { prefix: prefixText(prefix), level, sharedWith, expiresDate: optionalTime(expiresAt) };
  });
}

function sessionEnd(known: KnownPrincipals, principal: Principal): number | undefined {
  const { console, session, credential = "" } = principal;
  const end = Math.min(
    console?.expiresAt ?? Infinity,
    console?.parent?.expiresAt ?? Infinity,
    session?.expiresAt ?? Infinity,
    known.accessToken(credential)?.expiresAt ?? identityExpiry(credential) ?? Infinity,
  );
  return end === Infinity ? undefined : end;
}
