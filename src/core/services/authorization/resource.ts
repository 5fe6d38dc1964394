// The resource that an action is authorized on, and what a caller may learn about it.
import type { Key, PrincipalRecord } from "../../../generated/record-types.ts";
import type { SecretRecord } from "../../secrets/secret.ts";
import type { RequestContext } from "../../access/access-attributes.ts";

export interface Resource {
  /** The name as the caller wrote it. A denial shows only this, so it cannot reveal what exists. */
  readonly named: string;
  /** The ARN that policies match. If the resource does not exist, the one it might have. */
  readonly arn: string;
  /** What `arn` would be if the resource did not exist. Default: `arn`. */
  readonly arnIfAbsent?: string | undefined;
  /** A second ARN that policies may use: that of an OIDC provider, or a key's in a lost region. */
  readonly otherArn?: string | undefined;
  /** The secret, whose tags and resource policy apply. */
  readonly secret?: SecretRecord | undefined;
  /** A secret that only selects the deciding region; its policy does not apply. */
  readonly placed?: SecretRecord;
  /** For a denial's advice: the environment being read, and its source that has this secret. */
  readonly readFor?:
    | { readonly environment: string; readonly source?: string | undefined }
    | undefined;
  /** The call concerns the secret of this time, such as a purged one. A retirement may cover it. */
  readonly asOf?: number | undefined;
  /** The last resource policy of a deleted secret. */
  readonly keptPolicy?: string | undefined;
  /** The unique IDs of the principals that `keptPolicy` named. */
  readonly keptPrincipals?: readonly string[] | undefined;
  /** The last tags of a deleted secret, or those of an environment's definition. */
  readonly keptTags?: SecretRecord["tags"];
  /** The request creates the resource, so the request's tags count as the resource's. */
  readonly isNew?: true;
  /** A KMS key, whose policy must allow the caller. A key that is being created has no ID yet. */
  readonly key?:
    | (Pick<Key, "policy" | "policyPrincipals" | "tags" | "aliases"> & { readonly id?: string })
    | undefined;
  /** For `AssumeRole`: the role, whose trust policy must allow the caller. */
  readonly role?: Pick<PrincipalRecord, "trustPolicy" | "trusted" | "tags"> | undefined;
  /** A principal, policy or provider that is being administered. It has tags, and no policy. */
  readonly entity?: Pick<PrincipalRecord, "tags"> | undefined;
}

/** The resource that the same request would name if it did not exist. */
export function asIfAbsent(resource: Resource): Resource {
  const { named, arn, arnIfAbsent = arn, role, isNew } = resource;
  const otherArn = resource.otherArn === named ? named : undefined;
  return { named, arn: arnIfAbsent, otherArn, role: role && { tags: [] }, ...(isNew && { isNew }) };
}

/** The action that describes each type of resource, and the one that returns its policy. */
const describingActions: readonly (readonly [RegExp, describe: string, getPolicy?: string])[] = [
  [/^arn:aws:secretsmanager:/, "secretsmanager:DescribeSecret", "secretsmanager:GetResourcePolicy"],
  [/^arn:aws:kms:[^/]*:key\//, "kms:DescribeKey", "kms:GetKeyPolicy"],
  [/^arn:aws:iam::\d+:(?:user|role)\//, "holdfast:DescribePrincipal"],
  [/^arn:aws:iam::\d+:group\//, "holdfast:DescribeGroup"],
  [/^arn:aws:iam::\d+:policy\//, "holdfast:DescribePolicy"],
  [/^arn:aws:iam::\d+:provider\//, "holdfast:DescribeIdentityProvider"],
];

/** An action on a resource, as in a request to CheckPermissions. */
export interface Check {
  readonly action: string;
  readonly resource: string;
}

/** The permissions that a caller needs to see the resource's ARN, tags and policy. */
export function checksToDescribe({
  named,
  arn,
  secret,
  key,
  isNew,
}: Omit<Resource, "role">): readonly Check[] {
  const [, describe, getPolicy] = describingActions.find(([form]) => form.test(arn)) ?? [];
  if (describe === undefined || isNew === true) return [];
  const hasPolicy = secret?.hasResourcePolicy === true || key !== undefined;
  const actions = hasPolicy && getPolicy !== undefined ? [describe, getPolicy] : [describe];
  return actions.map((action) => ({ action, resource: named }));
}

/** The permissions needed to see the looked-up ARNs of the condition keys that `reasons` quote. */
export function checksForContext(
  context: RequestContext | undefined,
  reasons: readonly string[],
): readonly Check[] {
  const quoted = reasons.join().toLowerCase();
  const lookedUp = [
    ["", "secretsmanager:DescribeSecret", context?.keyUse?.secretArn],
    ["kmskeyarn", "kms:DescribeKey", context?.kmsKeyId],
    ["iam:policyarn", "holdfast:DescribePolicy", context?.policyArn],
    ["iam:permissionsboundary", "holdfast:DescribePolicy", context?.boundaryArn],
  ] as const;
  return lookedUp.flatMap(([key, action, resource]) =>
    resource !== undefined && quoted.includes(key) ? [{ action, resource }] : [],
  );
}
