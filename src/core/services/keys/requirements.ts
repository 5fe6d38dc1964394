// What each operation on KMS keys requires (AWS: "AWS KMS permissions").
import { parseResourcePolicy } from "../../access/policy-parse.ts";
import { pendingWindowDays, rotationPeriodDays } from "../../../contract/limits.ts";
import { policyAction, type KeyOperationName } from "../../../contract/operations.ts";
import { accountPolicy } from "../../keys/default-key.ts";
import { aliasArn, keyArn } from "../../keys/key-name.ts";
import { principalsNamedIn } from "../named-principals.ts";
import { completeTags } from "../request-tags.ts";
import {
  onRegion,
  own,
  type Permission,
  type RequirementTable,
  type Scope,
  type PartialRequest,
  type Requirement,
} from "../requirements.ts";
import { findKey, keyResource, keySearch } from "./find-key.ts";
import { holderOf } from "./key-aliases.ts";

function onKey(scope: Scope, keyId: string | undefined): Permission {
  const search = { ...keySearch(scope.deps), records: scope.records };
  return own(
    scope,
    keyId === undefined ? undefined : keyResource(search.identity, keyId, findKey(search, keyId)),
  );
}

function onItsKey(scope: Scope, { keyId }: { readonly keyId?: string }): readonly Permission[] {
  return [onKey(scope, keyId)];
}

function onAlias(scope: Scope, alias: string): Permission {
  const arn = aliasArn(scope.deps.identity, alias);
  return own(scope, { named: arn, arn });
}

/** Needs permission on the alias, on its target key, and on the key that has it now. */
function changeAlias(
  scope: Scope,
  { aliasName, targetKeyId }: { readonly aliasName?: string; readonly targetKeyId?: string },
): readonly Permission[] {
  if (aliasName === undefined) return [onKey(scope, targetKeyId)];
  const permissions = [onAlias(scope, aliasName)];
  if (targetKeyId !== undefined) permissions.push(onKey(scope, targetKeyId));
  if (scope.operation === "CreateAlias") return permissions;
  const holder = holderOf({ ...keySearch(scope.deps), records: scope.records }, aliasName);
  return [...permissions, own(scope, keyResource(scope.deps.identity, aliasName, holder))];
}

/** The new key has no ID yet, so it is authorized as `key/*`. */
function* createKey(
  scope: Scope,
  { tags = [], aliasName, policy }: PartialRequest<"CreateKey">,
): Generator<Requirement> {
  const { deps, records } = scope;
  yield own(scope);
  const arn = keyArn(deps.identity, "*");
  if (tags.length > 0) {
    const resource = { named: arn, arn, isNew: true } as const;
    yield { action: policyAction("TagKey"), resource, context: { tags } };
  }
  if (aliasName === undefined) return;
  const aliasing = { ...scope, operation: "CreateAlias", context: {} } as const;
  yield onAlias(aliasing, aliasName);
  // The handler rejects a malformed policy.
  const text =
    policy !== undefined && parseResourcePolicy(policy).ok ? policy : accountPolicy(deps.identity);
  const policyPrincipals = principalsNamedIn(records, text, "resource");
  const key = { policy: text, policyPrincipals, tags: completeTags(tags), aliases: [] };
  yield own(aliasing, { named: arn, arn, key });
}

export const keyRequirements: RequirementTable<KeyOperationName> = {
  CreateKey: createKey,
  DescribeKey: onItsKey,
  ListKeys: onRegion,
  UpdateKeyDescription: onItsKey,
  TagKey: onItsKey,
  UntagKey: onItsKey,
  CreateAlias: changeAlias,
  UpdateAlias: changeAlias,
  DeleteAlias: changeAlias,
  ListAliases: onRegion,
  GetKeyPolicy: onItsKey,
  PutKeyPolicy: onItsKey,
  EnableKey: onItsKey,
  DisableKey: onItsKey,
  ScheduleKeyDeletion: (scope, request) => {
    const context = {
      ...request,
      pendingWindowInDays: request.pendingWindowInDays ?? pendingWindowDays.standard,
    };
    return onItsKey({ ...scope, context }, request);
  },
  CancelKeyDeletion: onItsKey,
  RotateKeyOnDemand: onItsKey,
  EnableKeyRotation: (scope, request) => {
    const context = {
      ...request,
      rotationPeriodInDays: request.rotationPeriodInDays ?? rotationPeriodDays.standard,
    };
    return onItsKey({ ...scope, context }, request);
  },
  DisableKeyRotation: onItsKey,
};
