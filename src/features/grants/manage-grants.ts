// PutGrant, DeleteGrant and ListGrants.
import { rankOf } from "../../core/access/grant-policy.ts";
import {
  exceptionsOf,
  overlaps,
  prefixText,
  secretPrefix,
  withoutExceptions,
  secretOf,
} from "../../core/access/grant-scope.ts";
import { hex } from "../../base/bytes.ts";
import { epochMs, optionalTime } from "../../base/ids.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import type { ResponseOf } from "../../contract/operations.ts";
import type { Grant, GrantHolder, HolderGrants } from "../../generated/record-types.ts";
import { recordsIn, type RecordReader } from "../../core/storage/codecs/record-table.ts";
import { changeShared } from "../../core/services/access/change-access.ts";
import { removeGrants } from "../../core/services/access/plan-entities.ts";
import { unmatchedHolders } from "../../core/services/access/unmatched-names.ts";
import { readPage } from "../../core/services/all-records.ts";
import {
  byAddress,
  holderIdsOf,
  holderNamed,
  holdersNamed,
  holderText,
} from "../../core/services/authorization/grant-holders.ts";
import { changeRecords, type PlannedRecords } from "../../core/services/change-records.ts";
import type { Handler, OperationCall } from "../../core/services/operation-call.ts";
import { addGrant, isInForce, parsePrefix } from "./folders.ts";
import { closingCommand, makerTest, maySeeGrant } from "./given-grants.ts";
import { warningsFor } from "./grant-warnings.ts";
import { remainingAccess } from "./remaining-access.ts";
import { allTables, closeRequest, stepOf } from "../../core/services/access/request-records.ts";
import { manageGrantOf } from "./requirements.ts";
import { revokedPrefix, targetOf } from "./targets.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import { displayName, holderName, needHolder } from "../../core/services/access/holder-names.ts";
import { missingSources } from "./missing-sources.ts";

export const putGrant: Handler<"PutGrant"> = async (call, request) => {
  const { level, durationSeconds } = request;
  const { prefix } = await targetOf(call, request);
  const { view, grant, earlier, outer } = await changeShared(call, (records, { now, entropy }) => {
    const named = needHolder(call, records, request.holder);
    const terms = { level, prefix, expiresAt: durationSeconds && now + durationSeconds * 1_000 };
    const isHere = (each: Grant): boolean => !each.isRequested && each.prefix === prefix;
    const aliases = aliasesOf(records, named);
    const grantsOf = ({ id }: GrantHolder) => records.get(recordTables.grants, id)?.grants ?? [];
    const before = aliases.flatMap(grantsOf);
    // A new ID or holder would revoke the old grant, also in a region that never gets the new one.
    const isWidened = (each: Grant): boolean =>
      isHere(each) && isReplacedBy(each, terms) && covers(terms, each);
    const places = named.isByAddress ? aliases : [named];
    const to = places.find((each) => grantsOf(each).some(isWidened)) ?? named;
    const widened = grantsOf(to).filter(isWidened);
    const isReplaced = (each: Grant): boolean => isHere(each) && isReplacedBy(each, terms);
    const replaced = aliases.flatMap(({ id }) =>
      removeGrants(records, recordTables.grants, id, isReplaced),
    );
    const added: Grant = {
      ...terms,
      id: (widened.find((each) => !each.expiresAt) ?? widened[0])?.id ?? hex(entropy.bytes(10)),
      grantedBy: displayName(call.caller.principal),
      createdAt: now,
      isRequested: false,
      isByAddress: to.isByAddress,
      madeUnder: manageGrantOf(call, prefix, now)?.id,
    };
    removeSelfMade(
      records,
      to.name,
      replaced.filter((each) => !covers(added, each)),
    );
    addGrant(records, recordTables.grants, to, added);
    return {
      view: grantView(records, to.name, added),
      grant: added,
      earlier: before.filter((each) => isHere(each) && isInForce(each, now)),
      outer: before.filter((each) => !isHere(each) && prefix.startsWith(each.prefix)),
    };
  });
  const { holder = "" } = view;
  const notes = earlier
    .filter((each) => !covers(grant, each))
    .map((each) =>
      isReplacedBy(each, grant)
        ? `This replaces a wider or longer grant of ${each.level} to ${holder}.`
        : `${holder} also keeps a grant of ${each.level} that does not expire.`,
    );
  const isHigher = (each: Grant): boolean => rankOf(each.level) > rankOf(level);
  const lowered = earlier.filter((each) => isReplacedBy(each, grant) && isHigher(each));
  const name = holderName(call, request.holder);
  const revoked = { holder: name, prefix, grants: lowered, keeps: level };
  return {
    grant: view,
    missingSources: await missingSources(call, holder, grant),
    warnings: [
      ...(await unmatchedHolders(call, [name])),
      ...notes,
      ...(lowered.length > 0 || outer.some(isHigher) ? await remainingAccess(call, revoked) : []),
      ...namesakeGrants(call, holder, prefix),
      ...(await warningsFor(call, holder, grant)),
    ],
  };
};

/** A person may also hold grants under an address, made before their first sign-in. */
function aliasesOf(records: RecordReader, holder: GrantHolder): readonly GrantHolder[] {
  const shown = byAddress(records, holder.name);
  const other = shown === holder.name ? undefined : holderNamed(records, shown);
  return other === undefined ? [holder] : [holder, other];
}

/** Release 0.3.0 let a manager grant to itself. That ends with the grant under which it did. */
function removeSelfMade(records: PlannedRecords, holder: string, ended: readonly Grant[]): void {
  const managed = ended.filter(({ level, isRequested }) => level === "manage" && !isRequested);
  if (managed.length === 0) return;
  const isMaker = makerTest(records, holder);
  const isSelfMade = ({ grantedBy, prefix, isRequested }: Grant): boolean =>
    !isRequested && isMaker(grantedBy) && managed.some((each) => prefix.startsWith(each.prefix));
  for (const { id } of holdersNamed(records, holder)) {
    removeGrants(records, recordTables.grants, id, isSelfMade);
  }
}

type Terms = Pick<Grant, "level" | "expiresAt">;

/** A grant that expires must not take a lasting one with it. */
function isReplacedBy(earlier: Terms, later: Terms): boolean {
  return later.expiresAt === undefined || earlier.expiresAt !== undefined;
}

function covers(one: Terms, other: Terms): boolean {
  const isAsLong = (one.expiresAt ?? Infinity) >= (other.expiresAt ?? Infinity);
  return isAsLong && rankOf(one.level) >= rankOf(other.level);
}

/** Break-glass is revoked in its own region, also if another manages identities. */
export const deleteGrant: Handler<"DeleteGrant"> = async (call, request) => {
  const { group, clock } = call.deps;
  const stored = recordsIn(group.view);
  needHolder(call, stored, request.holder);
  const holder = holderName(call, request.holder);
  const prefix = revokedPrefix(call, stored, request);
  const ids = holdersNamed(stored, holder).map(({ id }) => id);
  const isMeant = (grant: Grant): boolean =>
    withoutExceptions(grant.prefix) === prefix && isInForce(grant, clock.now());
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
  const grants = ended.length > 0 && !hasShared ? [] : await changeShared(call, revokeIn(shared));
  if (ended.length + grants.length === 0) {
    const [unmatched] = await unmatchedHolders(call, [holder]);
    const hint = unmatched ?? (await remainingAccess(call, { holder, prefix }))[0];
    throw refuseCall("grant_not_found", {
      holder,
      prefix: prefixText(prefix),
      ...(hint && { hint }),
    });
  }
  const remaining = await remainingAccess(call, { holder, prefix, grants });
  const levels = [...ended, ...grants].map(({ level }) => level);
  const several =
    levels.length > 1 ? [`This ended ${levels.length} grants: ${levels.join(", ")}.`] : [];
  return { warnings: [...several, ...namesakeGrants(call, holder, prefix), ...remaining] };
};

/** A secret and a folder may have the same name, and a grant on one is not a grant on the other. */
function namesakeGrants(call: OperationCall, holder: string, prefix: string): readonly string[] {
  const { known } = call.deps.access;
  const secret = secretOf(prefix);
  const [other, kind] =
    secret === undefined ? [secretPrefix(prefix.slice(0, -1)), "secret"] : [`${secret}/`, "folder"];
  return holdersNamed(known.records, holder)
    .flatMap(({ name }) => known.grantsOf(name))
    .map(({ grant }) => grant)
    .filter((grant) => grant.prefix === other && isInForce(grant, call.deps.clock.now()))
    .filter((grant) => maySeeGrant(call, grant, other))
    .map(
      (grant) =>
        `The grant of ${grant.level} on the ${kind} ${prefixText(other)} stays. To end it: ${closingCommand(holder, grant)}`,
    );
}

export const listGrants: Handler<"ListGrants"> = async (call, request) => {
  const { group, clock } = call.deps;
  const records = recordsIn(group.view);
  const name = request.holder && holderName(call, request.holder);
  const wanted = name && new Set(holdersNamed(records, name).map(({ id }) => id));
  const prefix = parsePrefix(request.prefix ?? "*");
  const secret = secretPrefix(request.prefix ?? "");
  const ownIds = holderIdsOf(records, call.caller.principal);
  const visibleIn = ({ holder, grants }: HolderGrants, id: string): readonly Grant[] => {
    // The record of a deleted holder stays until the next sweep.
    if ((wanted && !wanted.has(id)) || holderNamed(records, holder)?.id !== id) return [];
    return grants.filter((grant) => {
      const isOnSecret = grant.prefix === secret;
      return (
        isInForce(grant, clock.now()) &&
        (isOnSecret || overlaps(withoutExceptions(grant.prefix), prefix)) &&
        (ownIds.has(id) || maySeeGrant(call, grant, isOnSecret ? secret : prefix))
      );
    });
  };
  const grants: GrantView[] = [];
  const tables = allTables.map((each) => each.grants);
  const { nextToken } = await readPage(call, "ListGrants", tables, {
    nextToken: request.nextToken,
    maxResults: 50,
    filter: { name, prefix },
    matches: (record, id) => {
      const visible = visibleIn(record, id);
      grants.push(...visible.map((grant) => grantView(records, record.holder, grant)));
      return visible.length > 0;
    },
  });
  return { grants, nextToken };
};

type GrantView = NonNullable<ResponseOf<"PutGrant">["grant"]>;

export function grantView(records: RecordReader, name: string, grant: Grant): GrantView {
  return {
    holder: holderText(records, { name, isByAddress: grant.isByAddress ?? grant.isRequested }),
    level: grant.level,
    prefix: prefixText(grant.prefix),
    hasExceptions: exceptionsOf(grant.prefix).length > 0 || undefined,
    expiresDate: optionalTime(grant.expiresAt),
    grantedBy: grant.grantedBy,
    createdDate: epochMs(grant.createdAt),
    accessRequestId: grant.isRequested ? grant.id : undefined,
  };
}
