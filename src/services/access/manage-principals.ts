// The operations on principals: who there is, who comes, who goes.
import { refuseCall } from "../../contract/errors/errors.ts";
import { epochMs } from "../../base/ids.ts";
import type { PrincipalRecord } from "../../generated/record-types.ts";
import { recordTables, readRecord } from "../../storage/codecs/record-table.ts";
import type { PlannedRecords } from "../change-records.ts";
import type { Handler, OperationCall } from "../operation-call.ts";
import type { ResponseOf } from "../../contract/operations.ts";
import { completeTags, requireDistinctKeys } from "../request-tags.ts";
import { boundaryOfCaller, changeAccess, requireAccess, denyCall } from "./change-access.ts";
import { readPage } from "./list-records.ts";
import { entityId, parseEntity } from "./names.ts";
import {
  addPrincipal,
  needPrincipal,
  removePrincipal,
  withBoundary,
  withTrust,
} from "./plan-entities.ts";

const tagsMost = 50;

/** Whoever is taken for somebody may know for whom. */
export const whoAmI: Handler<"WhoAmI"> = async ({ caller }) => {
  const { arn, account, userId, credential } = caller.principal;
  return { arn, account, userId, credential };
};

export const createPrincipal: Handler<"CreatePrincipal"> = async (call, request) => {
  const target = parseEntity(call.parts.identity.account, "principal", request.principal);
  const tags = completeTags(request.tags ?? []);
  requireDistinctKeys(tags);
  const kind = target.kind === "role" ? "role" : "user";
  const change = { action: "CreatePrincipal", target, effect: "gives" } as const;
  const record = await changeAccess(call, change, (records, setting) => {
    const added = addPrincipal(records, { kind, name: target.name, tags }, setting);
    const made = withTrust(records, added, request.trustPolicy);
    const inherited = boundaryOfCaller(call, records);
    const wanted = request.permissionsBoundary ?? inherited;
    requireSameBoundary(call, entityId(target), { own: inherited, wanted });
    return put(records, withBoundary(records, made, wanted));
  });
  return { principal: shownPrincipal(record) };
};

export const describePrincipal: Handler<"DescribePrincipal"> = async (call, request) => {
  const target = parseEntity(call.parts.identity.account, "principal", request.principal);
  await requireAccess(call, "DescribePrincipal", target);
  const found = readRecord(call.parts.group.view, recordTables.principal, entityId(target));
  if (found === undefined) throw refuseCall("entity_not_found", target);
  return { principal: shownPrincipal(found) };
};

export const listPrincipals: Handler<"ListPrincipals"> = async (call, request) => {
  await requireAccess(call, "ListPrincipals", undefined);
  const page = await readPage(call, "ListPrincipals", recordTables.principal, request);
  return { principals: page.records.map(shownPrincipal), nextToken: page.nextToken };
};

export const updatePrincipal: Handler<"UpdatePrincipal"> = async (call, request) => {
  const target = parseEntity(call.parts.identity.account, "principal", request.principal);
  const { disabled, permissionsBoundary: wanted, removeTags = [] } = request;
  const tags = completeTags(request.tags ?? []);
  requireDistinctKeys(tags);
  const change = { action: "UpdatePrincipal", target, effect: "gives" } as const;
  const record = await changeAccess(call, change, (records) => {
    let changed = withTrust(records, needPrincipal(records, entityId(target)), request.trustPolicy);
    if (wanted !== undefined) {
      const next = wanted === "" ? undefined : wanted;
      requireSameBoundary(call, entityId(target), {
        own: boundaryOfCaller(call, records),
        wanted: next,
      });
      changed = withBoundary(records, changed, next);
    }
    const replaced = new Set([...removeTags, ...tags.map(({ key }) => key)]);
    const merged = [...changed.tags.filter(({ key }) => !replaced.has(key)), ...tags];
    if (merged.length > tagsMost) {
      throw refuseCall("access_limit", { what: "principal_tags", limit: tagsMost });
    }
    return put(records, { ...changed, tags: merged, disabled: disabled ?? changed.disabled });
  });
  return { principal: shownPrincipal(record) };
};

export const deletePrincipal: Handler<"DeletePrincipal"> = async (call, request) => {
  const target = parseEntity(call.parts.identity.account, "principal", request.principal);
  const change = { action: "DeletePrincipal", target, effect: "takes" } as const;
  await changeAccess(call, change, (records) => {
    removePrincipal(records, needPrincipal(records, entityId(target)));
  });
  return {};
};

/** Throws `beyond_boundary`: who is under a boundary takes it from nobody, and changes none. */
function requireSameBoundary(
  call: OperationCall,
  target: string,
  { own, wanted }: { readonly own: string | undefined; readonly wanted: string | undefined },
): void {
  if (own !== undefined && wanted !== own) {
    throw denyCall(call, "beyond_boundary", { target, boundary: own });
  }
}

function put(records: PlannedRecords, principal: PrincipalRecord): PrincipalRecord {
  records.put(recordTables.principal, entityId(principal), principal);
  return principal;
}

type PrincipalDescription = NonNullable<ResponseOf<"DescribePrincipal">["principal"]>;

function shownPrincipal(record: PrincipalRecord): PrincipalDescription {
  const { arn, uniqueId, disabled, groups, policies, attachedPolicies, tags } = record;
  return {
    principal: entityId(record),
    arn,
    uniqueId,
    disabled,
    groups,
    attachedPolicies,
    tags,
    createdDate: epochMs(record.createdAt),
    permissionsBoundary: record.boundary,
    trustPolicy: record.trustPolicy,
    ownPolicies: policies.map(({ name }) => name),
  };
}
