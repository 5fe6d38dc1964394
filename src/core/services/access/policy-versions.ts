// The versions of a managed policy. The default version's text stays in the record's `document`,
// so authorization needs to know nothing of versions.
import { lintPolicy } from "../../access/policy-lint.ts";
import { epochMs, type EpochMs } from "../../../base/ids.ts";
import { refuseCall } from "../../../contract/errors/errors.ts";
import { actionCatalog } from "../../../contract/action-catalog.ts";
import type { ResponseOf } from "../../../contract/operations.ts";
import type {
  PolicyVersion,
  PolicyVersions,
  SharedPolicy,
} from "../../../generated/record-types.ts";
import type { Handler, AuthorizedCall } from "../operation-call.ts";
import { changeAccess } from "./change-access.ts";
import { needPolicy, requireValidPolicy, requireChangeable } from "./plan-entities.ts";
import { recordTables } from "../../storage/codecs/record-tables.ts";

/** AWS: IAM quotas. */
const maxVersions = 5;

export const createPolicyVersion: Handler<"CreatePolicyVersion"> = async (call, request) => {
  const { policyName, policyDocument: document, setAsDefault = false } = request;
  const policy = await changePolicy(call, policyName, (before, now) => {
    requireValidPolicy(document, "identity");
    const versions = storedVersions(before);
    if (versions.others.length + 1 >= maxVersions) {
      throw refuseCall("access_limit", { what: "policy_versions", limit: maxVersions });
    }
    const added = { number: versions.lastNumber + 1, document, createdAt: now };
    const others = [...versions.others, added];
    const after = { ...before, versions: { ...versions, lastNumber: added.number, others } };
    return setAsDefault ? withDefault(after, added, now) : after;
  });
  const version = needVersion(policy, `v${storedVersions(policy).lastNumber}`);
  return { version: policyVersionView(policy, version), ...findingsIn(document) };
};

export const setDefaultPolicyVersion: Handler<"SetDefaultPolicyVersion"> = async (
  call,
  request,
) => {
  await changePolicy(call, request.policyName, (policy, now) =>
    withDefault(policy, needVersion(policy, request.versionId), now),
  );
  return {};
};

export const deletePolicyVersion: Handler<"DeletePolicyVersion"> = async (call, request) => {
  const { policyName, versionId } = request;
  await changePolicy(call, policyName, (policy) => {
    const { number } = needVersion(policy, versionId);
    const versions = storedVersions(policy);
    if (number === versions.defaultNumber) {
      throw refuseCall("policy_version_in_use", { name: policy.name, versionId });
    }
    const others = versions.others.filter((each) => each.number !== number);
    return { ...policy, versions: { ...versions, others } };
  });
  return {};
};

/** Commits a change to an existing managed policy, named by name or ARN. */
export function changePolicy(
  call: AuthorizedCall,
  named: string,
  change: (policy: SharedPolicy, now: EpochMs) => SharedPolicy,
): Promise<SharedPolicy> {
  return changeAccess(call, (records, { now }) => {
    const changed = change(requireChangeable(needPolicy(records, named)), now);
    records.put(recordTables.policy, changed.name, changed);
    return changed;
  });
}

function storedVersions({ versions, changedAt }: SharedPolicy): PolicyVersions {
  return versions ?? { defaultNumber: 1, defaultCreatedAt: changedAt, lastNumber: 1, others: [] };
}

/** Newest first. */
export function versionsOf(policy: SharedPolicy): readonly PolicyVersion[] {
  const { defaultNumber: number, defaultCreatedAt: createdAt, others } = storedVersions(policy);
  const all = [{ number, document: policy.document, createdAt }, ...others];
  return all.sort((one, other) => other.number - one.number);
}

/** Without `versionId`, returns the default version. Throws `policy_version_not_found`. */
export function needVersion(
  policy: SharedPolicy,
  versionId = `v${storedVersions(policy).defaultNumber}`,
): PolicyVersion {
  const found = versionsOf(policy).find(({ number }) => `v${number}` === versionId);
  if (found !== undefined) return found;
  throw refuseCall("policy_version_not_found", { name: policy.name, versionId });
}

function withDefault(policy: SharedPolicy, version: PolicyVersion, now: EpochMs): SharedPolicy {
  const versions = {
    defaultNumber: version.number,
    defaultCreatedAt: version.createdAt,
    lastNumber: storedVersions(policy).lastNumber,
    others: versionsOf(policy).filter(({ number }) => number !== version.number),
  };
  return { ...policy, document: version.document, changedAt: now, versions };
}

export function policyVersionView(
  policy: SharedPolicy,
  { number, createdAt }: PolicyVersion,
): NonNullable<ResponseOf<"CreatePolicyVersion">["version"]> {
  const isDefault = number === storedVersions(policy).defaultNumber;
  return { versionId: `v${number}`, isDefault, createdDate: epochMs(createdAt) };
}

export function findingsIn(document: string): ResponseOf<"PutPolicy"> {
  const findings = lintPolicy(document, "identity", actionCatalog);
  return findings.length === 0 ? {} : { findings };
}
