// AWS's names for calls that Holdfast serves under another action. They only restrict: a Deny that
// lists one denies the operation on every API, and an Allow that lists one in NotAction does not
// allow it. Source: AWS's service authorization reference.
import type { PublicOperationName } from "./operations.ts";

interface AwsAction {
  readonly operation: PublicOperationName;
  /** The kind of entity that the request must name. Absent: any. */
  readonly kind?: string | undefined;
  /** The request must have one of these fields. Absent: every request. */
  readonly fields?: readonly string[] | undefined;
}

type Row = readonly [names: string, operation: PublicOperationName, fields?: string];

const ofPrincipals = (kind: "User" | "Role"): readonly Row[] => [
  [`Create${kind}`, "CreatePrincipal"],

  [
    `Get${kind} List${kind}Tags List${kind}Policies ListAttached${kind}Policies`,
    "DescribePrincipal",
  ],
  [`List${kind}s`, "ListPrincipals"],
  [`Delete${kind}`, "DeletePrincipal"],
  [`Tag${kind}`, "UpdatePrincipal", "tags"],
  [`Tag${kind}`, "CreatePrincipal", "tags"],
  [`Untag${kind}`, "UpdatePrincipal", "removeTags"],
  [
    `Put${kind}PermissionsBoundary Delete${kind}PermissionsBoundary`,
    "UpdatePrincipal",
    "permissionsBoundary",
  ],
];

const ofHolders = (kind: "User" | "Role" | "Group"): readonly Row[] => [
  [`Put${kind}Policy`, "PutPolicy"],
  [`Get${kind}Policy`, "DescribePolicy"],
  [`Delete${kind}Policy`, "DeletePolicy"],
  [`Attach${kind}Policy`, "AttachPolicy"],
  [`Detach${kind}Policy`, "DetachPolicy"],
];

const oidc = "OpenIDConnectProvider";

/** By the kind of entity. */
const iamRows: Readonly<Record<string, readonly Row[]>> = {
  user: [
    ...ofPrincipals("User"),
    ...ofHolders("User"),
    ["ListGroupsForUser", "ListGroups", "member"],
  ],
  role: [
    ...ofPrincipals("Role"),
    ...ofHolders("Role"),
    ["UpdateAssumeRolePolicy", "UpdatePrincipal", "trustPolicy"],
    ["UpdateRole", "UpdatePrincipal", "description maxSessionSeconds"],
    ["UpdateRoleDescription", "UpdatePrincipal", "description"],
  ],
  group: ofHolders("Group"),
  policy: [
    ["CreatePolicy CreatePolicyVersion", "PutPolicy"],
    ["GetPolicy GetPolicyVersion ListPolicyVersions ListPolicyTags", "DescribePolicy"],
    ["DeletePolicy", "DeletePolicy"],
  ],
  any: [
    ["CreateGroup", "CreateGroup"],
    ["GetGroup ListGroupPolicies ListAttachedGroupPolicies", "DescribeGroup"],
    ["ListGroups", "ListGroups"],
    ["DeleteGroup", "DeleteGroup"],
    ["AddUserToGroup", "AddToGroup"],
    ["RemoveUserFromGroup", "RemoveFromGroup"],
    ["CreatePolicy", "CreatePolicy"],
    ["TagPolicy", "TagPolicy", "tags"],
    ["TagPolicy", "CreatePolicy", "tags"],
    ["UntagPolicy", "TagPolicy", "removeTags"],
    ["CreatePolicyVersion", "CreatePolicyVersion"],
    ["SetDefaultPolicyVersion", "SetDefaultPolicyVersion"],
    ["DeletePolicyVersion", "DeletePolicyVersion"],
    ["ListPolicies", "ListPolicies"],
    ["ListEntitiesForPolicy", "ListPolicyHolders"],
    ["CreateAccessKey", "CreateAccessKey"],
    ["UpdateAccessKey", "UpdateAccessKey"],
    ["DeleteAccessKey", "DeleteAccessKey"],
    ["ListAccessKeys", "ListCredentials"],
    ["GetAccessKeyLastUsed", "DescribeAccessKey"],
    [`Create${oidc}`, "PutIdentityProvider"],
    [`Get${oidc} List${oidc}Tags`, "DescribeIdentityProvider"],
    [`List${oidc}s`, "ListIdentityProviders"],
    [`Delete${oidc}`, "DeleteIdentityProvider"],
    [`Tag${oidc}`, "UpdateIdentityProvider", "tags"],
    [`Tag${oidc}`, "PutIdentityProvider", "tags"],
    [`Untag${oidc}`, "UpdateIdentityProvider", "removeTags"],
    [`AddClientIDTo${oidc}`, "UpdateIdentityProvider", "addAudiences"],
    [`RemoveClientIDFrom${oidc}`, "UpdateIdentityProvider", "removeAudiences"],
    [`Update${oidc}Thumbprint`, "UpdateIdentityProvider", "thumbprints clearThumbprints"],
    // Putting a named provider may replace one.
    [
      `AddClientIDTo${oidc} RemoveClientIDFrom${oidc} Update${oidc}Thumbprint`,
      "PutIdentityProvider",
      "provider",
    ],
    ["PassRole", "RotateSecret", "externalSecretRotationRoleArn"],
  ],
};

const kmsRows: readonly Row[] = [
  ["GetKeyRotationStatus ListKeyRotations ListKeyPolicies ListResourceTags", "DescribeKey"],
];

function expanded(
  service: string,
  kind: string,
  rows: readonly Row[],
): (AwsAction & { action: string })[] {
  return rows.flatMap(([names, operation, fields]) =>
    names.split(" ").map((name) => ({
      action: `${service}:${name}`,
      operation,
      kind: kind === "any" ? undefined : kind,
      fields: fields?.split(" "),
    })),
  );
}

/** A name may have several rows. */
export const awsActions: readonly (AwsAction & { readonly action: string })[] = [
  ...Object.entries(iamRows).flatMap(([kind, rows]) => expanded("iam", kind, rows)),
  ...expanded("kms", "any", kmsRows),
];

export const awsActionsByOperation = new Map<string, typeof awsActions>();
for (const row of awsActions) {
  awsActionsByOperation.set(row.operation, [
    ...(awsActionsByOperation.get(row.operation) ?? []),
    row,
  ]);
}

/** The names among an operation's `rows` that apply to a request, in lower case. */
export function awsActionsOf(
  rows: typeof awsActions,
  request: Readonly<Record<string, unknown>>,
): readonly string[] {
  const { principal, holder, member, kind: listed, policyName } = request;
  const named =
    principal ?? holder ?? member ?? listed ?? (policyName === undefined ? "" : "policy");
  const [, kind] =
    /^(?:arn:aws:iam::\d*:)?([a-z]+)/.exec(typeof named === "string" ? named : "") ?? [];
  const has = (field: string): boolean => [request[field] ?? []].flat().length > 0;
  return rows
    .filter((row) => (row.kind ?? kind) === (kind ?? row.kind) && (row.fields?.some(has) ?? true))
    .map(({ action }) => action.toLowerCase());
}
