// Operations on groups, whose members share the group's policies.
import { refuseCall } from "../../../contract/errors/errors.ts";
import { epochMs } from "../../../base/ids.ts";
import type { Group } from "../../../generated/record-types.ts";
import { PlannedRecords } from "../change-records.ts";
import type { Handler, OperationCall } from "../operation-call.ts";
import type { ResponseOf } from "../../../contract/operations.ts";
import { changeAccess } from "./change-access.ts";
import { lowering } from "./lowered-access.ts";
import { isUnder, policyArns, referenceTo, type PolicyArns } from "./list-records.ts";
import { derivedId, entityId, parseEntity, needPrincipal } from "../entity-names.ts";
import {
  addGroup,
  countUse,
  needGroup,
  requireEmpty,
  withGroup,
  withoutGroup,
} from "./plan-entities.ts";
import { readPage } from "../all-records.ts";
import { recordTables } from "../../storage/codecs/record-tables.ts";

export const createGroup: Handler<"CreateGroup"> = async (call, request) => {
  const named = parseEntity(call.deps.identity.account, "group", request.group);
  const target = { ...named, path: request.path ?? "/" };
  const group = await changeAccess(call, (records, setting) => addGroup(records, target, setting));
  return { group: groupView(group, policyArns(call)) };
};

export const describeGroup: Handler<"DescribeGroup"> = async (call, request) => {
  const target = parseEntity(call.deps.identity.account, "group", request.group);
  const found = needGroup(new PlannedRecords(call.deps.group.view), target.name);
  const group = groupView(found, policyArns(call));
  if (found.memberCount === 0) return { group, members: [] };
  const { records, nextToken } = await readPage(call, "DescribeGroup", recordTables.principal, {
    ...request,
    filter: { group: target.name },
    matches: ({ groups }) => groups.includes(target.name),
  });
  return { group, members: records.map(referenceTo), nextToken };
};

export const listGroups: Handler<"ListGroups"> = async (call, request) => {
  const { member, pathPrefix } = request;
  const names = member === undefined ? undefined : groupsOf(call, member);
  const page = await readPage(call, "ListGroups", recordTables.group, {
    ...request,
    filter: { member, pathPrefix },
    matches: (group) => (names?.includes(group.name) ?? true) && isUnder(pathPrefix, group),
  });
  const arnOf = policyArns(call);
  return { groups: page.records.map((each) => groupView(each, arnOf)), nextToken: page.nextToken };
};

function groupsOf(call: OperationCall, member: string): readonly string[] {
  const target = parseEntity(call.deps.identity.account, "principal", member);
  return needPrincipal(new PlannedRecords(call.deps.group.view), entityId(target)).groups;
}

export const deleteGroup: Handler<"DeleteGroup"> = async (call, request) => {
  const target = parseEntity(call.deps.identity.account, "group", request.group);
  await changeAccess(call, (records) => {
    const { memberCount, policies, attachedPolicies } = needGroup(records, target.name);
    if (memberCount > 0) throw refuseCall("entity_in_use", { ...target, uses: memberCount });
    if (request.onlyIfEmpty === true) {
      requireEmpty(target, { "inline policies": policies, "attached policies": attachedPolicies });
    }
    for (const name of attachedPolicies) countUse(records, name, -1);
    records.remove(recordTables.group, target.name);
  });
  return {};
};

export const addToGroup: Handler<"AddToGroup"> = async (call, request) => {
  await changeMembership(call, request, withGroup);
  return {};
};

export const removeFromGroup: Handler<"RemoveFromGroup"> = (call, request) => {
  const holder = entityId(parseEntity(call.deps.identity.account, "principal", request.principal));
  return lowering(call, { ...request, holder }, () =>
    changeMembership(call, request, withoutGroup),
  );
};

async function changeMembership(
  call: Parameters<Handler<"AddToGroup">>[0],
  request: Parameters<Handler<"AddToGroup">>[1],
  change: typeof withGroup,
): Promise<void> {
  const { account } = call.deps.identity;
  const group = parseEntity(account, "group", request.group);
  const target = parseEntity(account, "principal", request.principal);
  await changeAccess(call, (records) => {
    const id = entityId(target);
    const changed = change(records, needPrincipal(records, id), group.name);
    records.put(recordTables.principal, id, changed);
  });
}

type GroupDescription = NonNullable<ResponseOf<"CreateGroup">["group"]>;

function groupView(group: Group, arnOf: PolicyArns): GroupDescription {
  const { name, arn, memberCount, policies, attachedPolicies } = group;
  return {
    group: entityId({ kind: "group", name }),
    arn,
    memberCount,
    attachedPolicies,
    createdDate: epochMs(group.createdAt),
    ownPolicies: policies.map((policy) => policy.name),
    uniqueId: derivedId("AGPA", group),
    attachedPolicyArns: attachedPolicies.map(arnOf),
  };
}
