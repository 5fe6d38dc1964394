// Operations on managed (shared) policies and inline policies.
import { lintPolicy as findMistakes } from "../../access/policy-lint.ts";
import type { PolicyKind } from "../../access/policy-parse.ts";
import { refuseCall } from "../../../contract/errors/errors.ts";
import { epochMs } from "../../../base/ids.ts";
import type { Group, PrincipalRecord, SharedPolicy } from "../../../generated/record-types.ts";
import { PlannedRecords } from "../change-records.ts";
import type { Handler } from "../operation-call.ts";
import { actionCatalog } from "../../../contract/action-catalog.ts";
import type { ResponseOf } from "../../../contract/operations.ts";
import { changeAccess } from "./change-access.ts";
import { lowering } from "./lowered-access.ts";
import { isUnder, kindOf, referenceTo } from "./list-records.ts";
import {
  derivedId,
  entityId,
  parseEntity,
  policyNamed,
  type EntityName,
  needPrincipal,
} from "../entity-names.ts";
import {
  changedTags,
  needGroup,
  needPolicy,
  putSharedPolicy,
  withAttached,
  withDetached,
  withOwnPolicy,
  type PolicyHolder,
  requireChangeable,
} from "./plan-entities.ts";
import {
  changePolicy,
  findingsIn,
  needVersion,
  policyVersionView,
  versionsOf,
} from "./policy-versions.ts";
import { policyTarget } from "./entity-resource.ts";
import { readPage } from "../all-records.ts";
import { recordTables } from "../../storage/codecs/record-tables.ts";

export const putPolicy: Handler<"PutPolicy"> = async (call, request) => {
  const { policyName: name, policyDocument: document } = request;
  const target = policyTarget(call, request) ?? policyNamed(name);
  await changeAccess(call, (records, setting) => {
    if (target.kind === "policy") putSharedPolicy(records, { name, document }, setting);
    else changeHolder(records, target, (holder) => withOwnPolicy(holder, { name, document }));
  });
  return findingsIn(document);
};

export const createPolicy: Handler<"CreatePolicy"> = async (call, request) => {
  const { policyName: name, policyDocument: document, path = "/", description } = request;

  const tags = changedTags([], request);
  const created = await changeAccess(call, (records, setting) => {
    if (records.get(recordTables.policy, name) !== undefined) {
      throw refuseCall("entity_exists", { kind: "policy", name });
    }
    const policy = {
      ...putSharedPolicy(records, { name, path, document }, setting),
      description,
      tags,
    };
    records.put(recordTables.policy, name, policy);
    return policy;
  });
  return { policy: policyView(created), ...findingsIn(document) };
};

export const tagPolicy: Handler<"TagPolicy"> = async (call, request) => {
  await changePolicy(call, request.policyName, (policy) => ({
    ...policy,
    tags: changedTags(policy.tags, request),
  }));
  return {};
};

/** Reads no state, so every authenticated caller may use it. */
export const lintPolicy: Handler<"LintPolicy"> = async (_call, request) => {
  const kind = (request.policyKind ?? "identity") as PolicyKind;
  return { findings: findMistakes(request.policyDocument, kind, actionCatalog) };
};

export const describePolicy: Handler<"DescribePolicy"> = async (call, request) => {
  const { policyName: name } = request;
  const target = policyTarget(call, request) ?? policyNamed(name);
  const records = new PlannedRecords(call.deps.group.view);
  if (target.kind === "policy") {
    const policy = needPolicy(records, name);
    const version = needVersion(policy, request.versionId);
    return {
      policy: policyView(policy),
      policyDocument: version.document,
      version: policyVersionView(policy, version),
    };
  }
  const own = needHolder(records, target).policies.find((policy) => policy.name === name);
  if (own === undefined) throw refuseCall("entity_not_found", { kind: "policy", name });
  const policy = { policyName: name, holder: entityId(target) };
  return { policy, policyDocument: own.document };
};

export const listPolicies: Handler<"ListPolicies"> = async (call, request) => {
  const { pathPrefix, onlyUsed = false } = request;
  const page = await readPage(call, "ListPolicies", recordTables.policy, {
    ...request,
    filter: { pathPrefix, onlyUsed: request.onlyUsed },
    matches: (policy) => (!onlyUsed || policy.useCount > 0) && isUnder(pathPrefix, policy),
  });
  return { policies: page.records.map(policyView), nextToken: page.nextToken };
};

export const listPolicyHolders: Handler<"ListPolicyHolders"> = async (call, request) => {
  const { name } = needPolicy(new PlannedRecords(call.deps.group.view), request.policyName);
  const { kind, usage, pathPrefix } = request;
  const uses = (holder: Group | PrincipalRecord): boolean =>
    (usage !== "boundary" && holder.attachedPolicies.includes(name)) ||
    (usage !== "attached" && "kind" in holder && holder.boundary === name);
  const tables = [recordTables.group, recordTables.principal];
  const page = await readPage<Group | PrincipalRecord>(call, "ListPolicyHolders", tables, {
    ...request,
    filter: { name, kind, usage, pathPrefix },
    matches: (holder) =>
      uses(holder) && (kind ?? kindOf(holder)) === kindOf(holder) && isUnder(pathPrefix, holder),
  });
  return { holders: page.records.map(referenceTo), nextToken: page.nextToken };
};

export const deletePolicy: Handler<"DeletePolicy"> = async (call, request) => {
  const { policyName: name } = request;
  const target = policyTarget(call, request) ?? policyNamed(name);
  const plan = (records: PlannedRecords): void => {
    if (target.kind === "policy") {
      const { useCount: uses } = requireChangeable(needPolicy(records, name));
      if (uses > 0) throw refuseCall("entity_in_use", { ...target, uses });
      records.remove(recordTables.policy, target.name);
      return;
    }
    changeHolder(records, target, (holder) => {
      const policies = holder.policies.filter((policy) => policy.name !== name);
      if (policies.length < holder.policies.length) return { ...holder, policies };
      throw refuseCall("entity_not_found", { kind: "policy", name });
    });
  };
  return lowering(call, { ...request, holder: entityId(target) }, () => changeAccess(call, plan));
};

export const attachPolicy: Handler<"AttachPolicy"> = async (call, { policyName, holder }) => {
  const target = parseEntity(call.deps.identity.account, "holder", holder);
  await changeAccess(call, (records) => {
    changeHolder(records, target, (found) => withAttached(records, found, policyName));
  });
  return {};
};

export const detachPolicy: Handler<"DetachPolicy"> = (call, request) => {
  const target = parseEntity(call.deps.identity.account, "holder", request.holder);
  const plan = (records: PlannedRecords): void => {
    changeHolder(records, target, (found) => withDetached(records, found, request.policyName));
  };
  return lowering(call, { ...request, holder: entityId(target) }, () => changeAccess(call, plan));
};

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

function policyView(policy: SharedPolicy): PolicyDescription {
  const { name, arn, useCount, description, tags } = policy;
  const versions = versionsOf(policy).map((version) => policyVersionView(policy, version));
  return {
    policyName: name,
    arn,
    createdDate: epochMs(policy.createdAt),
    changedDate: epochMs(policy.changedAt),
    useCount,
    uniqueId: derivedId("ANPA", policy),
    description,
    tags,
    defaultVersionId: versions.find(({ isDefault }) => isDefault)?.versionId,
    versions,
  };
}
