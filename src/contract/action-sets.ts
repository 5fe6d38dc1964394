// The actions of each grant level and of each ready-made policy. A name that no operation has does
// not compile. The order is visible in the policies' text.
import type { CallName } from "./operations.ts";
import { furtherActions } from "./operation-table.ts";

type Service = "secretsmanager" | "holdfast" | "kms";
type Name = CallName | "ListPermittedSecrets" | "*" | "List*" | "Describe*";
type Action = `${Service}:${Name}` | (typeof furtherActions)[number] | "kms:ReEncryptFrom";

function of(service: Service, ...names: readonly Name[]): readonly Action[] {
  return names.map((name) => `${service}:${name}` as const);
}

export const grantLevels = ["list", "read", "write", "manage", "own"] as const;

export type GrantLevel = (typeof grantLevels)[number];

export interface LevelActions {
  /** On the secrets in the folder. */
  readonly secrets: readonly Action[];
  /** On `*`. */
  readonly region: readonly Action[];
  /** On any key, only to use it for those secrets. Its key policy must allow that too. */
  readonly keys: readonly Action[];
}

/**
 * What each level adds to the one before. None can change a resource policy, which would give
 * access that outlasts the grant.
 */
export const actionsAddedBy: Readonly<Record<GrantLevel, LevelActions>> = {
  list: {
    secrets: [
      ...of("secretsmanager", "DescribeSecret", "ListSecretVersionIds"),
      "holdfast:DescribeRotation",
    ],
    region: ["holdfast:ListPermittedSecrets"],
    keys: [],
  },
  read: {
    secrets: of("secretsmanager", "GetSecretValue", "GetResourcePolicy"),
    region: ["secretsmanager:BatchGetSecretValue"],
    keys: ["kms:Decrypt"],
  },
  write: {
    secrets: [
      ...of(
        "secretsmanager",
        "CreateSecret",
        "PutSecretValue",
        "UpdateSecret",
        "UpdateSecretVersionStage",
      ),
      ...of("secretsmanager", "TagResource", "UntagResource", "RestoreSecret"),
    ],
    region: ["secretsmanager:GetRandomPassword"],
    keys: ["kms:GenerateDataKey"],
  },
  manage: {
    secrets: [
      ...of("secretsmanager", "DeleteSecret", "RotateSecret", "CancelRotateSecret"),
      ...of("secretsmanager", "ReplicateSecretToRegions", "RemoveRegionsFromReplication"),
      ...of(
        "holdfast",
        "CheckRotation",
        "RetryRotation",
        "AbandonRotation",
        "PutGrant",
        "DeleteGrant",
        "ListGrants",
      ),
      ...of("holdfast", "CreateLeasedSecret", "UpdateLeasedSecret", "ListLeases", "RevokeLeases"),
      ...of(
        "holdfast",
        "PutApprovalRule",
        "DeleteApprovalRule",
        "ListApprovalRules",
        "ListAccessRequests",
      ),
      "holdfast:ListSecretAccess",
    ],
    region: of("holdfast", "ListRotationFunctions", "ListPeople"),
    keys: ["kms:Encrypt"],
  },
  own: {
    secrets: [
      ...of(
        "holdfast",
        "CreateServiceToken",
        "ListServiceTokens",
        "RenewServiceToken",
        "RevokeServiceToken",
      ),
      ...of(
        "holdfast",
        "CreateWebhook",
        "ListWebhooks",
        "DescribeWebhook",
        "TestWebhook",
        "DeleteWebhook",
      ),
      "holdfast:SearchFolderAudit",
      ...of("holdfast", "PlanRetirement", "FinishRetirement"),
      ...of("holdfast", "CreateSync", "ListSyncs", "UpdateSync", "RunSync"),
      ...of("holdfast", "PauseSync", "ResumeSync", "DeleteSync"),
    ],
    region: [],
    keys: [],
  },
};

const toEncrypt = [
  ...of("kms", "DescribeKey", "Encrypt", "GenerateDataKey", "GenerateDataKeyWithoutPlaintext"),
  "kms:ReEncryptTo",
] as const;

/** These actions return a plaintext to a direct caller, or move it under a key of their choice. */
export const decryptingActions = ["kms:Decrypt", "kms:ReEncryptFrom"] as const;

/** What each level of a grant on a key allows. It applies only to direct calls. */
export const keyGrantActions: ReadonlyMap<string, readonly Action[]> = new Map<
  string,
  readonly Action[]
>([
  ["encrypt", toEncrypt],
  ["decrypt", [...toEncrypt, ...decryptingActions]],
]);

const metadata = [
  ...of("secretsmanager", "ListSecrets", "DescribeSecret", "ListSecretVersionIds"),
  ...of("kms", "ListKeys", "ListAliases", "DescribeKey"),
];

/** Limits a statement to the use of a key for a secret. A direct call has no `kms:ViaService`. */
export const viaSecretsManager = { "kms:ViaService": "secretsmanager.*.amazonaws.com" } as const;

/** Limits a statement to the calls in which an application uses a key for its own data. */
export const onlyDirectCalls = { Null: { "kms:ViaService": "true" } } as const;

interface ReadyMade {
  /** In place of an account in its ARN. */
  readonly owner: "aws" | "holdfast";
  readonly description: string;
  readonly actions: readonly Action[];
  /** Allowed only when Secrets Manager uses a key for the caller. */
  readonly keyActions?: readonly Action[];
}

export const readyMade: Readonly<Record<string, ReadyMade>> = {
  auditor: {
    owner: "holdfast",
    description: "Reads the audit log and all metadata, policies and grants, but no value.",
    actions: [
      ...metadata,
      "secretsmanager:GetResourcePolicy",
      "kms:GetKeyPolicy",
      ...of(
        "holdfast",
        "List*",
        "Describe*",
        "SearchAudit",
        "GetUsage",
        "TestAccess",
        "ExplainDecision",
      ),
      "holdfast:CheckReadiness",
    ],
  },
  operator: {
    owner: "holdfast",
    description: "Runs nodes, backups and failovers. Reads no value and changes no permission.",
    actions: [
      ...metadata,
      ...of(
        "holdfast",
        "ListMembers",
        "PromoteMember",
        "ReplaceMember",
        "RemoveMember",
        "TransferLeadership",
      ),
      ...of(
        "holdfast",
        "ListJoinTokens",
        "RevokeJoinToken",
        "CreateBackup",
        "ResumeCluster",
        "GetUsage",
      ),
      "holdfast:DismissFollowUp",
      ...of("holdfast", "RotateCa", "DescribeCa", "ListLeases"),
      ...of(
        "holdfast",
        "ListRegions",
        "ListProtection",
        "CheckReadiness",
        "CompareRegion",
        "ListOrphans",
      ),
      ...of(
        "holdfast",
        "SwitchOver",
        "FailOver",
        "FailBack",
        "ListWebhooks",
        "DescribeWebhook",
        "TestWebhook",
      ),
      ...of(
        "holdfast",
        "ListRotations",
        "DescribeRotation",
        "ListRotationFunctions",
        "ListExposures",
        "ListSyncs",
        "ListIdentityProviders",
      ),
    ],
  },
  // Of AWS's two, only the permissions on services that Holdfast has.
  SecretsManagerReadWrite: {
    owner: "aws",
    description: "Allows every operation of Secrets Manager on every secret.",
    actions: ["secretsmanager:*", ...of("kms", "ListKeys", "ListAliases", "DescribeKey")],
  },
  AWSSecretsManagerClientReadOnlyAccess: {
    owner: "aws",
    description: "Reads and describes every secret.",
    actions: of("secretsmanager", "GetSecretValue", "BatchGetSecretValue", "DescribeSecret"),
    keyActions: ["kms:Decrypt"],
  },
};

/** Actions that disclose a secret value or assume a role. Administrators need an explicit grant. */
export const neverImplied = [
  "secretsmanager:GetSecretValue",
  "secretsmanager:BatchGetSecretValue",
  "holdfast:GetOrphan",
  "sts:AssumeRole",
];

/** A service token is denied these actions. */
export const onlyForPeople = [
  ...of("holdfast", "CreateConsoleLink", "CreateProposal", "ApproveProposal", "RejectProposal"),
  ...of("holdfast", "RequestAccess", "ApproveAccessRequest", "RejectAccessRequest"),
];
