// Decides which audit records a caller without `holdfast:SearchAudit` may see.
//
// A permanent owner sees those of the secrets and folders that they own. Each of these also needs
// `holdfast:SearchFolderAudit`, which the grant allows, so a Deny or a session policy can take it
// away. That action alone opens nothing. A Deny of `holdfast:SearchAudit` closes the whole view.
import { exactNameIn, secretNameIn } from "../../../base/arn.ts";
import { searchFolderAudit } from "../../../contract/operations.ts";
import { contains, sourcePrefix, withoutExceptions } from "../../access/grant-scope.ts";
import type { OwnedSince } from "../../audit/owned-records.ts";
import { folderResource } from "../access/folder-resource.ts";
import { listOwnedPrefixes, ownGrantOf } from "../access/held-grants.ts";
import { listRetiredFolders } from "../authorization/retired-folders.ts";
import {
  isMet,
  own,
  unlessDenied,
  type CallerInState,
  type Permission,
  type Requirements,
  type Scope,
} from "../requirements.ts";
import { resourceNamed, resourceOfEvent } from "../secrets/find-secret.ts";

/** Whether the caller lacks the right to the whole log, and so can only be asking as an owner. */
export function isAskingAsOwner(call: CallerInState, context: Scope["context"] = {}): boolean {
  return !isMet(call, [own({ operation: "SearchAudit", context })]);
}

/** Returns what it takes to learn who has read one secret, or one environment by its folder. */
export function toSeeReaders(scope: Scope, secretName: string | undefined): readonly Permission[] {
  const asOwner =
    secretName === undefined ? undefined : toSeeOwned(scope, listOwnedPrefixes(scope), secretName);
  return chooseRight(scope, asOwner);
}

/** A search of what the caller does not own is denied, because no records would mean no reads. */
export const toSearchAudit: Requirements<"SearchAudit"> = (scope, { secretName, folder = "" }) => {
  if (secretName !== undefined) return toSeeReaders(scope, secretName);
  const searched = listOwnedPrefixes(scope).flatMap((prefix) => {
    if (contains(prefix, folder)) return folder;
    return prefix.startsWith(folder) ? withoutExceptions(prefix) : [];
  });
  const options = searched.map((prefix) => [
    { action: searchFolderAudit, resource: folderResource(scope, prefix) },
  ]);
  return chooseRight(scope, options.find((each) => isMet(scope, each)) ?? options[0]);
};

function chooseRight(
  scope: Scope,
  asOwner: readonly Permission[] | undefined,
): readonly Permission[] {
  const whole = own({ operation: "SearchAudit", context: scope.context });
  return asOwner === undefined || isMet(scope, [whole])
    ? [whole]
    : [...asOwner, unlessDenied(whole)];
}

/** Returns undefined if the caller does not own the secret or folder. */
function toSeeOwned(
  { deps }: CallerInState,
  prefixes: readonly string[],
  name: string,
  arn?: string,
): readonly Permission[] | undefined {
  if (!prefixes.some((prefix) => contains(prefix, sourcePrefix(name)))) return undefined;
  const isStored = arn !== undefined && !name.endsWith("/");
  const resource = isStored
    ? resourceOfEvent(deps.group.view, { name, arn })
    : resourceNamed(deps, name).resource;
  // A secret that a Deny hides from the owner's listings must not appear here either.
  const toDescribe = own({ operation: "DescribeSecret", context: {} }, resource);
  return [{ action: searchFolderAudit, resource }, unlessDenied(toDescribe)];
}

/** Bounds the memory of a scan, because a denied request can name anything. */
const maxRemembered = 10_000;

/** Returns the test for the names in the records of one scan. */
export function buildOwnerTest(call: CallerInState): OwnedSince {
  const prefixes = listOwnedPrefixes(call);
  const allows = (name: string, arn?: string): boolean => {
    const permissions = toSeeOwned(call, prefixes, name, arn);
    return permissions !== undefined && isMet(call, permissions);
  };
  const decide = (id: string): boolean => {
    const name = secretNameIn(id);
    if (!allows(name)) return false;
    if (name === id) return true;
    // An ARN that no secret has now belonged to a purged secret, or was given without its suffix.
    const exact = exactNameIn(id, (each) => call.deps.group.view.secret(each, "once")?.arn);
    return exact === name || (allows(name, id) && allows(exact));
  };
  const decided = new Map<string, number>();
  return (id) => {
    const since = decided.get(id) ?? (decide(id) ? findStart(call, secretNameIn(id)) : Infinity);
    if (decided.size < maxRemembered) decided.set(id, since);
    return since;
  };
}

/** Moves `since` to the first time whose records of the secret the caller may see. */
export function limitToOwned(call: CallerInState, name: string | undefined, since: number): number {
  return name !== undefined && isAskingAsOwner(call)
    ? Math.max(since, findStart(call, name))
    : since;
}

/** The records up to a retirement are only for the owners of a folder around the retired one. */
function findStart(call: CallerInState, name: string): number {
  const closed = listRetiredFolders(call.deps.access.known.records, name).filter(
    ({ parent }) => ownGrantOf(call, parent) === undefined,
  );
  return Math.max(0, ...closed.map(({ at }) => at + 1));
}
