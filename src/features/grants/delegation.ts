// Decides who may give access to a folder. Nobody gives what they could not give themselves: the
// caller either manages the folder, or is an administrator who may write the holder's policies.
import {
  personIdsOf,
  personOf,
  federatedPersonOf,
  type Principal,
} from "../../core/access/principal.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import { toChangePolicy, toGrantAll } from "../../core/services/access/delegation.ts";
import { entityOfHolder, holderName } from "../../core/services/access/holder-names.ts";
import { isNamedBy, personNamed } from "../../core/services/authorization/persons.ts";
import { callersNamed } from "../../core/services/prediction/callers.ts";
import {
  isMet,
  own,
  required,
  type CallerInState,
  type Permission,
  type Requirement,
  type Scope,
} from "../../core/services/requirements.ts";
import { isCircumvention, isDeniedInside, withSources, type Gift } from "./giver-limits.ts";
import { folderResource } from "../../core/services/access/folder-resource.ts";
import { listManaging, manageGrantOf, ownGrantOf } from "../../core/services/access/held-grants.ts";

/** `prefix` is in its stored form. */
export function onFolder(scope: Scope, prefix: string | undefined): Permission {
  return own(scope, prefix === undefined ? undefined : folderResource(scope, prefix));
}

/** A folder stands for every secret in it, so a Deny of the action on a part of it applies. */
export function requireAllOf(scope: Scope, gift: Omit<Gift, "level"> & Partial<Gift>): void {
  for (const { prefix } of withSources(scope, { level: "read", ...gift })) {
    const permission = onFolder(scope, prefix);
    if (isDeniedInside(scope, permission, { ...gift, prefix })) {
      throw refuseCall("denied_inside_folder", { action: permission.action });
    }
  }
}

interface Delegation {
  readonly prefix: string | undefined;
  /** An approval rule or a share has no holder here, because it can give access to anyone. */
  readonly holder?: string | undefined;
  readonly isShare?: boolean;
  readonly level?: string | undefined;
  /** When the access that the caller gives ends. */
  readonly until: number;
  /** The caller must own the folder permanently. Otherwise managing it is enough. */
  readonly needsOwner?: boolean;
}

export async function toDelegate(
  scope: Scope,
  delegation: Delegation,
): Promise<Iterable<Requirement>> {
  const { prefix, holder, level = "list", until, isShare, needsOwner } = delegation;
  const isManager =
    prefix !== undefined &&
    (needsOwner ? ownGrantOf(scope, prefix) : manageGrantOf(scope, prefix, until)) !== undefined &&
    !(await isCircumvention(scope, { prefix, level, isShare, to: soleCaller(scope, holder) }));
  return delegating(scope, delegation, isManager ? "manager" : "administrator");
}

function* delegating(
  scope: Scope,
  { prefix, holder, until, isShare, needsOwner }: Delegation,
  part: "manager" | "administrator",
): Generator<Requirement> {
  yield onFolder(scope, prefix);
  if (prefix !== undefined) requireAllOf(scope, { prefix, isShare });
  const isOwn = holder !== undefined && isCaller(scope, holderName(scope, holder));
  if (part === "manager" && !isOwn) {
    yield { grantsAccessTo: holder ?? "*" };
    return;
  }
  if (!isMet(scope, toAdminister(scope, holder))) {
    if (part === "manager") throw refuseCall("grant_to_self", {});
    const lacksOwner = needsOwner && prefix !== undefined && !ownGrantOf(scope, prefix);
    if (lacksOwner) throw refuseCall("owner_required", {});
    throw refuseCall("grant_exceeds_own", describeEarlierEnd(scope, prefix, until));
  }
  yield* toAdminister(scope, holder);
}

/** Says when the caller stops managing the folder, if that is before `until`. */
function describeEarlierEnd(
  scope: Scope,
  prefix: string | undefined,
  until: number,
): { readonly ownEndsAt?: string } {
  if (prefix === undefined) return {};
  const ends = listManaging(scope, prefix).map(({ expiresAt = Infinity }) => expiresAt);
  const last = Math.max(...ends);
  return ends.length > 0 && last < until ? { ownEndsAt: new Date(last).toISOString() } : {};
}

function toAdminister(scope: Scope, holder: string | undefined): Iterable<Requirement> {
  const isEntity = holder !== undefined && entityOfHolder(scope, holder).kind !== "provider";
  return isEntity
    ? required({ PutPolicy: toChangePolicy }, scope, "PutPolicy", { holder })
    : toGrantAll(scope);
}

/** Throws `owner_required` unless the caller may end the holder's grant of `own` on the folder. */
export function requireMayEndOwnership(scope: Scope, holder: string, prefix: string): void {
  if (ownGrantOf(scope, prefix) !== undefined || isMet(scope, toAdminister(scope, holder))) return;
  throw refuseCall("owner_required", {});
}

/** Whether the holder is the caller itself, and not a group or a role that it shares. */
function isCaller({ records, caller: { principal } }: Scope, holder: string): boolean {
  const person = personNamed(records, holder);
  if (person !== undefined) return isNamedBy(person, federatedPersonOf(principal));
  const [first = personOf(principal)] = personIdsOf(principal);
  return holder === first;
}

/** Undefined if several callers stand behind the holder, whose limits may differ. */
export function soleCaller(call: CallerInState, holder: string | undefined): Principal | undefined {
  if (holder === undefined || !/^(?:user|[^:/]+:person)\//.test(holder)) return undefined;
  const person = personNamed(call.deps.access.known.records, holder);
  const [only, other] = person && !person.grantee ? [] : callersNamed(call.deps, holder);
  return other === undefined ? only : undefined;
}
