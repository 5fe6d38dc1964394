// PutGrant, DeleteGrant and ListGrants.
import { overlaps, prefixText, rankOf } from "../../access/grant-policy.ts";
import { hex } from "../../base/bytes.ts";
import { epochMs, optionalTime } from "../../base/ids.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import type { ResponseOf } from "../../contract/operations.ts";
import type { Grant, HolderGrants } from "../../generated/record-types.ts";
import { recordsIn, recordTables } from "../../storage/codecs/record-table.ts";
import { changeShared } from "../access/change-access.ts";
import { removeGrants } from "../access/plan-entities.ts";
import { readPage } from "../all-records.ts";
import { holderIdsOf, holderNamed } from "../authorization/grant-holders.ts";
import { changeRecords, type PlannedRecords } from "../change-records.ts";
import type { Handler } from "../operation-call.ts";
import {
  addGrant,
  displayName,
  holderName,
  mayOnFolder,
  needHolder,
  parsePrefix,
} from "./folders.ts";
import { rulesNaming, warningsFor } from "./grant-warnings.ts";
import { allTables, closeRequest, stepOf } from "./request-records.ts";

export const putGrant: Handler<"PutGrant"> = async (call, request) => {
  const { level, durationSeconds } = request;
  const prefix = parsePrefix(request.prefix);
  const { holder, grant, earlier } = await changeShared(call, (records, { now, entropy }) => {
    const to = needHolder(call, records, request.holder);
    const terms = { level, prefix, expiresAt: durationSeconds && now + durationSeconds * 1_000 };
    const isHere = (each: Grant): boolean => !each.isRequested && each.prefix === prefix;
    const before = records.get(recordTables.grants, to.id)?.grants.filter(isHere) ?? [];
    const replaced = removeGrants(
      records,
      recordTables.grants,
      to.id,
      (each) => isHere(each) && isReplacedBy(each, terms),
    );
    // A new ID would revoke the old one, also in a region that never receives the new grant.
    const widened = replaced.filter((each) => covers(terms, each));
    const added: Grant = {
      ...terms,
      id: (widened.find((each) => !each.expiresAt) ?? widened[0])?.id ?? hex(entropy.bytes(10)),
      grantedBy: displayName(call.caller.principal),
      createdAt: now,
      isRequested: false,
    };
    addGrant(records, recordTables.grants, to, added);
    return {
      holder: to.name,
      grant: added,
      earlier: before.filter((each) => isInForce(each, now)),
    };
  });
  const notes = earlier
    .filter((each) => !covers(grant, each))
    .map((each) =>
      isReplacedBy(each, grant)
        ? `This replaces a wider or longer grant of ${each.level} to ${holder}.`
        : `${holder} also keeps a grant of ${each.level} that does not expire.`,
    );
  const warnings = [...notes, ...(await warningsFor(call, holder, grant))];
  return { grant: grantView(holder, grant), warnings };
};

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
  const prefix = parsePrefix(request.prefix);
  const stored = recordsIn(group.view);
  const holder = needHolder(call, stored, request.holder);
  const isMeant = (grant: Grant): boolean =>
    grant.prefix === prefix && isInForce(grant, clock.now());
  const revokeIn = (tables: (typeof allTables)[number]) => (records: PlannedRecords) => {
    const removed = removeGrants(records, tables.grants, holder.id, isMeant);
    for (const each of removed.flatMap(({ id }) => records.get(tables.requests, id) ?? [])) {
      closeRequest(records, each, { state: "ended", closed: stepOf(call) });
    }
    return removed.length;
  };
  const [shared, regional] = allTables;
  const ended = await changeRecords(call, revokeIn(regional));
  const hasShared = stored.get(shared.grants, holder.id)?.grants.some(isMeant) === true;
  const revoked = ended > 0 && !hasShared ? 0 : await changeShared(call, revokeIn(shared));
  if (ended + revoked === 0) {
    throw refuseCall("grant_not_found", { holder: holder.name, prefix: prefixText(prefix) });
  }
  return { warnings: await rulesNaming(call, holder, prefix) };
};

/** A caller who may list a folder's grants also sees those that it inherits from above. */
export const listGrants: Handler<"ListGrants"> = async (call, request) => {
  const { group, clock } = call.deps;
  const records = recordsIn(group.view);
  const name = request.holder && holderName(call, request.holder);
  const prefix = parsePrefix(request.prefix ?? "*");
  const ownIds = holderIdsOf(records, call.caller.principal);
  const visibleIn = ({ holder, grants }: HolderGrants, id: string): readonly Grant[] => {
    // The record of a deleted holder stays until the next sweep.
    if ((name ?? holder) !== holder || holderNamed(records, holder)?.id !== id) return [];
    return grants
      .filter((grant) => isInForce(grant, clock.now()) && overlaps(grant.prefix, prefix))
      .filter(
        (grant) =>
          ownIds.has(id) ||
          mayOnFolder(
            call,
            "ListGrants",
            grant.prefix.length > prefix.length ? grant.prefix : prefix,
          ),
      );
  };
  const grants: GrantView[] = [];
  const tables = allTables.map((each) => each.grants);
  const { nextToken } = await readPage(call, "ListGrants", tables, {
    nextToken: request.nextToken,
    maxResults: 50,
    filter: { name, prefix },
    matches: (record, id) => {
      const visible = visibleIn(record, id);
      grants.push(...visible.map((grant) => grantView(record.holder, grant)));
      return visible.length > 0;
    },
  });
  return { grants, nextToken };
};

function isInForce({ expiresAt = Infinity }: Grant, now: number): boolean {
  return expiresAt > now;
}

type GrantView = NonNullable<ResponseOf<"PutGrant">["grant"]>;

function grantView(holder: string, grant: Grant): GrantView {
  return {
    holder,
    level: grant.level,
    prefix: prefixText(grant.prefix),
    expiresDate: optionalTime(grant.expiresAt),
    grantedBy: grant.grantedBy,
    createdDate: epochMs(grant.createdAt),
    accessRequestId: grant.isRequested ? grant.id : undefined,
  };
}
