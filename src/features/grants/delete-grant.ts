// DeleteGrant.
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import type { RequestOf } from "../../contract/operations.ts";
import { keyOf, prefixText, withoutExceptions } from "../../core/access/grant-scope.ts";
import { nameServiceToken } from "../../core/access/principal.ts";
import { changeShared } from "../../core/services/access/change-access.ts";
import { needHolder } from "../../core/services/access/holder-names.ts";
import { removeGrants } from "../../core/services/access/plan-entities.ts";
import { allTables, closeRequest, stepOf } from "../../core/services/access/request-records.ts";
import { unmatchedHolders } from "../../core/services/access/unmatched-names.ts";
import { holdersNamed } from "../../core/services/authorization/grant-holders.ts";
import { changeRecords, type PlannedRecords } from "../../core/services/change-records.ts";
import type { AuthorizedCall, Handler } from "../../core/services/operation-call.ts";
import { isMet, required } from "../../core/services/requirements.ts";
import { recordsIn, type RecordReader } from "../../core/storage/codecs/record-table.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import type { Grant } from "../../generated/record-types.ts";
import { isDeniedSecret, isInForce } from "./folders.ts";
import { namesakeGrants, removeSelfMade } from "./manage-grants.ts";
import { findRemaining, remainingAccess } from "./remaining-access.ts";
import { toRevoke } from "./requirements.ts";
import { findRemainingShares, grantHolderName, parseReadersFolder } from "./shares.ts";
import { revokedPrefix } from "./targets.ts";

export const deleteGrant: Handler<"DeleteGrant"> = async (call, request) => {
  const stored = recordsIn(call.deps.group.view);
  const readersOf = parseReadersFolder(request.holder);
  if (readersOf === undefined) needHolder(call, stored, request.holder);
  const holder = grantHolderName(call, request.holder);
  const prefix = revokedPrefix(call, stored, request);
  const later = (request.laterPrefixes ?? []).map((each) =>
    revokedPrefix(call, stored, { holder, prefix: each }),
  );
  const held = listHeld(call, holder).filter((each) => each.readersOf === readersOf);
  const next = held.filter((grant) => later.some((each) => isInside(grant, each)));
  const isNext = (grant: Grant): boolean => next.some(({ id }) => id === grant.id);
  const meant = choosePrefixes(call, request, prefix, held);
  const grants = await revoke(
    call,
    holder,
    (each) => meant.has(withoutExceptions(each.prefix)) && each.readersOf === readersOf,
  );
  if (grants.length === 0) {
    const [unmatched] = await unmatchedHolders(call, [holder]);
    const hint = readersOf
      ? undefined
      : (unmatched ?? (await remainingAccess(call, { holder, prefix }))[0]);
    throw refuseCall("grant_not_found", {
      holder,
      prefix: prefixText(prefix),
      ...(hint && { hint }),
    });
  }
  const revoked = grants
    .filter((each) => each.prefix === prefix || !isDeniedSecret(call, each.prefix))
    .map((each) => `${each.level} on ${prefixText(each.prefix)}`);
  if (readersOf) {
    return { ...(await findRemainingShares(call, { readersOf, prefix }, isNext)), revoked };
  }
  const remaining = await findRemaining(call, { holder, prefix, grants, isNext });
  const notes = [...describeEndedToken(stored, holder), ...namesakeGrants(call, holder, prefix)];
  return { ...remaining, revoked, warnings: [...notes, ...remaining.warnings] };
};

function listHeld({ deps }: AuthorizedCall, holder: string): readonly Grant[] {
  const stored = recordsIn(deps.group.view);
  return holdersNamed(stored, holder)
    .flatMap(({ id }) => allTables.flatMap(({ grants }) => stored.get(grants, id)?.grants ?? []))
    .filter((each) => isInForce(each, deps.clock.now()));
}

/** A grant on a key is in no folder, not even in `*`. */
function isInside({ prefix }: Grant, folder: string): boolean {
  return prefix.startsWith(folder) && keyOf(prefix) === undefined;
}

/** An inner grant stays if the caller may not revoke it. A manager leaves an owner's grant. */
function choosePrefixes(
  call: AuthorizedCall,
  { holder, withInnerGrants }: RequestOf<"DeleteGrant">,
  folder: string,
  held: readonly Grant[],
): ReadonlySet<string> {
  const mayRevoke = ({ prefix }: Grant): boolean =>
    isMet(
      call,
      required({ DeleteGrant: toRevoke }, call, "DeleteGrant", {
        holder,
        prefix: prefixText(prefix),
      }),
    );
  const inner = withInnerGrants ? held.filter((each) => isInside(each, folder)) : [];
  return new Set([folder, ...inner.filter(mayRevoke).map((it) => withoutExceptions(it.prefix))]);
}

/** Break-glass is revoked in its own region, also if another manages identities. */
async function revoke(
  call: AuthorizedCall,
  holder: string,
  matches: (grant: Grant) => boolean,
): Promise<readonly Grant[]> {
  const { group, clock } = call.deps;
  const stored = recordsIn(group.view);
  const ids = holdersNamed(stored, holder).map(({ id }) => id);
  const isMeant = (grant: Grant): boolean => matches(grant) && isInForce(grant, clock.now());
  const revokeIn = (tables: (typeof allTables)[number]) => (records: PlannedRecords) => {
    const removed = ids.flatMap((id) => removeGrants(records, tables.grants, id, isMeant));
    for (const each of removed.flatMap(({ id }) => records.get(tables.requests, id) ?? [])) {
      closeRequest(records, each, { state: "ended", closed: stepOf(call) });
    }
    removeSelfMade(records, holder, removed);
    return removed;
  };
  const [shared, regional] = allTables;
  const ended = await changeRecords(call, revokeIn(regional));
  const hasShared = ids.some((id) => stored.get(shared.grants, id)?.grants.some(isMeant));
  if (ended.length > 0 && !hasShared) return ended;
  return [...ended, ...(await changeShared(call, revokeIn(shared)))];
}

/** A manager may end a service token's grant, as in an incident, but nobody can give it back. */
function describeEndedToken(records: RecordReader, holder: string): readonly string[] {
  const token = records.get(recordTables.principal, holder)?.serviceToken;
  if (token === undefined) return [];
  const command = token.kind === "sync" ? "sync delete" : "token revoke";
  const revocation = quotedCommand(command, token.name, { environment: token.folder });
  return [
    `The ${nameServiceToken(token)} now has no access. To replace it, an owner runs ${revocation} and creates it again.`,
  ];
}
