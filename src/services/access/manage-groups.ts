// The operations on groups: principals that share policies.
import { refuseCall } from "../../contract/errors/errors.ts";
import { epochMs } from "../../base/ids.ts";
import type { Group } from "../../generated/record-types.ts";
import { recordTables } from "../../storage/codecs/record-table.ts";
import type { Handler } from "../operation-call.ts";
import type { ResponseOf } from "../../contract/operations.ts";
import { changeAccess, requireAccess } from "./change-access.ts";
import { readPage } from "./list-records.ts";
import { entityId, parseEntity } from "./names.ts";
import {
  addGroup,
  countUse,
  needGroup,
  needPrincipal,
  withGroup,
  withoutGroup,
} from "./plan-entities.ts";

export const createGroup: Handler<"CreateGroup"> = async (call, request) => {
  const target = parseEntity(call.parts.identity.account, "group", request.group);
  const change = { action: "CreateGroup", target, effect: "takes" } as const;
  const group = await changeAccess(call, change, (records, setting) =>
    addGroup(records, target.name, setting),
  );
  return { group: shownGroup(group) };
};

export const listGroups: Handler<"ListGroups"> = async (call, request) => {
  await requireAccess(call, "ListGroups", undefined);
  const page = await readPage(call, "ListGroups", recordTables.group, request);
  return { groups: page.records.map(shownGroup), nextToken: page.nextToken };
};

export const deleteGroup: Handler<"DeleteGroup"> = async (call, request) => {
  const target = parseEntity(call.parts.identity.account, "group", request.group);
  const change = { action: "DeleteGroup", target, effect: "takes" } as const;
  await changeAccess(call, change, (records) => {
    const { memberCount, attachedPolicies } = needGroup(records, target.name);
    if (memberCount > 0) throw refuseCall("entity_in_use", { ...target, uses: memberCount });
    for (const name of attachedPolicies) countUse(records, name, -1);
    records.remove(recordTables.group, target.name);
  });
  return {};
};

export const addToGroup: Handler<"AddToGroup"> = async (call, request) => {
  await changeMembership(call, request, { action: "AddToGroup", change: withGroup });
  return {};
};

export const removeFromGroup: Handler<"RemoveFromGroup"> = async (call, request) => {
  await changeMembership(call, request, { action: "RemoveFromGroup", change: withoutGroup });
  return {};
};

interface MembershipChange {
  readonly action: "AddToGroup" | "RemoveFromGroup";
  readonly change: typeof withGroup;
}

/** Asked of the group and of the principal: either may be what somebody must not touch. */
async function changeMembership(
  call: Parameters<Handler<"AddToGroup">>[0],
  request: Parameters<Handler<"AddToGroup">>[1],
  { action, change }: MembershipChange,
): Promise<void> {
  const { account } = call.parts.identity;
  const group = parseEntity(account, "group", request.group);
  const target = parseEntity(account, "principal", request.principal);
  await requireAccess(call, action, group);
  await changeAccess(call, { action, target, effect: "gives" }, (records) => {
    const id = entityId(target);
    const changed = change(records, needPrincipal(records, id), group.name);
    records.put(recordTables.principal, id, changed);
  });
}

type GroupDescription = NonNullable<ResponseOf<"CreateGroup">["group"]>;

function shownGroup(group: Group): GroupDescription {
  const { name, arn, memberCount, policies, attachedPolicies } = group;
  return {
    group: entityId({ kind: "group", name }),
    arn,
    memberCount,
    attachedPolicies,
    createdDate: epochMs(group.createdAt),
    ownPolicies: policies.map((policy) => policy.name),
  };
}
