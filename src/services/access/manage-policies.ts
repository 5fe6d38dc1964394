// The operations on policies: those that several holders may share, and the own ones of each.
import { lintPolicy as findMistakes } from "../../access/policy-lint.ts";
import type { PolicyKind } from "../../access/policy-parse.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import { epochMs } from "../../base/ids.ts";
import type { SharedPolicy } from "../../generated/record-types.ts";
import { featureLevel, lintFeatureLevel } from "../../machine/feature-level.ts";
import { recordTables } from "../../storage/codecs/record-table.ts";
import { PlannedRecords } from "../change-records.ts";
import type { Handler, OperationCall } from "../operation-call.ts";
import { policyActions, type ResponseOf } from "../../contract/operations.ts";
import { changeAccess, requireAccess } from "./change-access.ts";
import { readPage } from "./list-records.ts";
import { entityId, parseEntity, type EntityName } from "./names.ts";
import {
  needGroup,
  needPolicy,
  needPrincipal,
  putSharedPolicy,
  withAttached,
  withDetached,
  withOwnPolicy,
  type PolicyHolder,
} from "./plan-entities.ts";

export const putPolicy: Handler<"PutPolicy"> = async (call, request) => {
  const { policyName: name, policyDocument: document } = request;
  const target = targetOf(call, request);
  await changeAccess(call, { action: "PutPolicy", target, effect: "gives" }, (records, setting) => {
    if (target.kind === "policy") putSharedPolicy(records, { name, document }, setting);
    else changeHolder(records, target, (holder) => withOwnPolicy(holder, { name, document }));
  });
  if (featureLevel(call.parts.group.view) < lintFeatureLevel) return {};
  const findings = findMistakes(document, "identity", policyActions);
  return findings.length === 0 ? {} : { findings };
};

/** It reads nothing of the region, so every authenticated caller may use it. */
export const lintPolicy: Handler<"LintPolicy"> = async (_call, request) => {
  const kind = (request.policyKind ?? "identity") as PolicyKind;
  return { findings: findMistakes(request.policyDocument, kind, policyActions) };
};

export const describePolicy: Handler<"DescribePolicy"> = async (call, request) => {
  const { policyName: name } = request;
  const target = targetOf(call, request);
  await requireAccess(call, "DescribePolicy", target);
  const records = new PlannedRecords(call.parts.group.view);
  if (target.kind === "policy") {
    const policy = needPolicy(records, name);
    return { policy: shownPolicy(policy), policyDocument: policy.document };
  }
  const own = needHolder(records, target).policies.find((policy) => policy.name === name);
  if (own === undefined) throw refuseCall("entity_not_found", { kind: "policy", name });
  const policy = { policyName: name, holder: entityId(target) };
  return { policy, policyDocument: own.document };
};

export const listPolicies: Handler<"ListPolicies"> = async (call, request) => {
  await requireAccess(call, "ListPolicies", undefined);
  const page = await readPage(call, "ListPolicies", recordTables.policy, request);
  return { policies: page.records.map(shownPolicy), nextToken: page.nextToken };
};

/** It may be one that denied something: to remove it can give. */
export const deletePolicy: Handler<"DeletePolicy"> = async (call, request) => {
  const { policyName: name } = request;
  const target = targetOf(call, request);
  await changeAccess(call, { action: "DeletePolicy", target, effect: "gives" }, (records) => {
    if (target.kind === "policy") {
      const { useCount: uses } = needPolicy(records, name);
      if (uses > 0) throw refuseCall("entity_in_use", { ...target, uses });
      records.remove(recordTables.policy, name);
      return;
    }
    changeHolder(records, target, (holder) => {
      const policies = holder.policies.filter((policy) => policy.name !== name);
      if (policies.length < holder.policies.length) return { ...holder, policies };
      throw refuseCall("entity_not_found", { kind: "policy", name });
    });
  });
  return {};
};

export const attachPolicy: Handler<"AttachPolicy"> = async (call, { policyName, holder }) => {
  const target = parseEntity(call.parts.identity.account, "holder", holder);
  await changeAccess(call, { action: "AttachPolicy", target, effect: "gives" }, (records) => {
    changeHolder(records, target, (found) => withAttached(records, found, policyName));
  });
  return {};
};

export const detachPolicy: Handler<"DetachPolicy"> = async (call, { policyName, holder }) => {
  const target = parseEntity(call.parts.identity.account, "holder", holder);
  await changeAccess(call, { action: "DetachPolicy", target, effect: "gives" }, (records) => {
    changeHolder(records, target, (found) => withDetached(records, found, policyName));
  });
  return {};
};

/** The holder of an own policy, or the shared policy itself. */
function targetOf(
  { parts }: OperationCall,
  {
    policyName: name,
    holder,
  }: { readonly policyName: string; readonly holder?: string | undefined },
): EntityName {
  if (holder === undefined) return { kind: "policy", name };
  return parseEntity(parts.identity.account, "holder", holder);
}

function needHolder(records: PlannedRecords, target: EntityName): PolicyHolder {
  return target.kind === "group"
    ? needGroup(records, target.name)
    : needPrincipal(records, entityId(target));
}

function changeHolder(
  records: PlannedRecords,
  target: EntityName,
  change: <Holder extends PolicyHolder>(holder: Holder) => Holder,
): void {
  if (target.kind === "group") {
    records.put(recordTables.group, target.name, change(needGroup(records, target.name)));
    return;
  }
  const id = entityId(target);
  records.put(recordTables.principal, id, change(needPrincipal(records, id)));
}

type PolicyDescription = NonNullable<ResponseOf<"DescribePolicy">["policy"]>;

function shownPolicy({
  name,
  arn,
  createdAt,
  changedAt,
  useCount,
}: SharedPolicy): PolicyDescription {
  const createdDate = epochMs(createdAt);
  return { policyName: name, arn, createdDate, changedDate: epochMs(changedAt), useCount };
}
