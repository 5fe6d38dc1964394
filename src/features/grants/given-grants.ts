// The grants that one holder has made or approved. They outlast the holder's own access.
import { keyOf, overlaps, prefixText, withoutExceptions } from "../../core/access/grant-scope.ts";
import { foldedAddress, personId, signOnName } from "../../core/access/principal.ts";
import { nameGrant } from "../../core/services/authorization/shown-names.ts";
import type { Grant } from "../../generated/record-types.ts";
import type { RecordReader } from "../../core/storage/codecs/record-table.ts";
import { contentsOf } from "../../core/services/all-records.ts";
import {
  byAddress,
  holderNamed,
  holdersNamed,
} from "../../core/services/authorization/grant-holders.ts";
import { personNamed } from "../../core/services/authorization/persons.ts";
import { findKey, keyResource, keySearch } from "../../core/services/keys/find-key.ts";
import {
  isMet,
  own as ownPermission,
  type CallerInState,
} from "../../core/services/requirements.ts";
import { isDeniedSecret, isInForce } from "./folders.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import { commandLine } from "../../contract/commands/remedy.ts";
import { holderOfGrant, isShare } from "../../core/services/authorization/shares.ts";
import { mayOnFolder } from "../../core/services/access/folder-resource.ts";

/** Tests `displayName`, under which a grant or an approval records its maker. */
export function makerTest(records: RecordReader, holder: string): (name: string) => boolean {
  const person = personNamed(records, holder);
  if (person === undefined) return (name) => name === holder;
  const { issuer, names } = person;
  const forms = new Set(
    [...names].flatMap((each) => [each, signOnName(each), personId({ issuer, subject: each })]),
  );
  return (name) => forms.has(foldedAddress(name));
}

/**
 * A caller who may list a folder's grants also sees those that it inherits from above. A share is
 * also visible to a caller who may describe the secrets in its readers' folder. The grants on a
 * key say who may use it, as its policy does, so they need the same permission.
 */
export function maySeeGrant(call: CallerInState, grant: Grant, folder: string): boolean {
  const keyId = keyOf(grant.prefix);
  if (keyId !== undefined) return maySeeKeyPolicy(call, keyId);
  const own = withoutExceptions(grant.prefix);
  const inner = own.length > folder.length ? own : folder;
  const seesReaders = isShare(grant) && mayOnFolder(call, "DescribeSecret", grant.readersOf);
  return (seesReaders || mayOnFolder(call, "ListGrants", inner)) && !isDeniedSecret(call, own);
}

function maySeeKeyPolicy(call: CallerInState, keyId: string): boolean {
  const resource = keyResource(call.deps.identity, keyId, findKey(keySearch(call.deps), keyId));
  return isMet(call, [ownPermission({ operation: "GetKeyPolicy", context: {} }, resource)]);
}

export function closingCommand(holder: string, { id, prefix, isRequested }: Grant): string {
  const keyId = keyOf(prefix);
  if (keyId !== undefined) return commandLine("key revoke", keyId, holder);
  return isRequested
    ? commandLine("access end", id)
    : commandLine("access revoke", holder, prefixText(prefix));
}

interface GivenGrant {
  /** Such as `read shop/ to group/leads`. */
  readonly name: string;
  readonly command: string;
}

const hidden: GivenGrant = {
  name: "a grant that you may not see",
  command: "ask someone who has holdfast:ListGrants",
};

/**
 * Those in force that reach the folder. `revoked`: grants of the
 * holder, under which any of its members may have granted.
 */
export async function givenBy(
  call: CallerInState,
  maker: string,
  folder: string,
  revoked: readonly Grant[] = [],
): Promise<readonly GivenGrant[]> {
  const { group, access, clock } = call.deps;
  const { records } = access.known;
  const isMaker = makerTest(records, maker);
  const isGiven = ({ id, grantedBy, madeUnder, isRequested }: Grant): boolean => {
    const request = isRequested ? records.get(recordTables.accessRequest, id) : undefined;
    const makers = [grantedBy, ...(request?.approvals ?? []).map(({ name }) => name)];
    return makers.some(isMaker) || revoked.some((each) => each.id === madeUnder);
  };
  const isMeant = (grant: Grant): boolean =>
    isInForce(grant, clock.now()) &&
    overlaps(withoutExceptions(grant.prefix), folder) &&
    isGiven(grant);
  const own = new Set(holdersNamed(records, maker).map(({ id }) => id));
  const given: GivenGrant[] = [];
  for await (const [{ holder, grants }, id] of contentsOf(group.view, recordTables.grants)) {
    for (const grant of own.has(id) ? [] : grants.filter(isMeant)) {
      if (holderNamed(records, holder)?.id !== id) continue;
      // A service token belongs to its folder. Only its credentials matter (left-behind.ts).
      if (records.get(recordTables.principal, holder)?.serviceToken !== undefined) continue;
      const to = byAddress(records, holderOfGrant(holder, grant));
      const name = `${nameGrant(records, grant)} to ${to}`;
      const isVisible = maySeeGrant(call, grant, folder);
      given.push(isVisible ? { name, command: closingCommand(to, grant) } : hidden);
    }
  }
  return given;
}
