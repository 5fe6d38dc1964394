// The managed policies that every region has. One is stored as a record only while it is in use,
// and a region's own policy of the same name takes its place.
import { iamName } from "../../base/arn.ts";
import type { SharedPolicy } from "../../generated/record-types.ts";

const of = (service: string, names: string): string[] =>
  names.split(" ").map((name) => `${service}:${name}`);

const metadata = [
  ...of("secretsmanager", "ListSecrets DescribeSecret ListSecretVersionIds"),
  ...of("kms", "ListKeys ListAliases DescribeKey"),
];

interface ReadyMade {
  /** In place of an account in its ARN. */
  readonly owner: "aws" | "holdfast";
  readonly description: string;
  readonly actions: readonly string[];
  /** Allowed only when Secrets Manager uses a key for the caller. */
  readonly keyActions?: readonly string[];
}

const readyMade: Readonly<Record<string, ReadyMade>> = {
  auditor: {
    owner: "holdfast",
    description: "Reads the audit log and all metadata, policies and grants, but no value.",
    actions: [
      ...metadata,
      ...["secretsmanager:GetResourcePolicy", "kms:GetKeyPolicy"],
      ...of("holdfast", "List* Describe* SearchAudit GetUsage TestAccess ExplainDecision"),
      "holdfast:CheckReadiness",
    ],
  },
  operator: {
    owner: "holdfast",
    description: "Runs nodes, backups and failovers. Reads no value and changes no permission.",
    actions: [
      ...metadata,
      ...of("holdfast", "ListMembers PromoteMember ReplaceMember RemoveMember TransferLeadership"),
      ...of("holdfast", "ListJoinTokens RevokeJoinToken CreateBackup ResumeCluster GetUsage"),
      ...of("holdfast", "DismissFollowUp"),
      ...of("holdfast", "RotateCa DescribeCa ListLeases"),
      ...of("holdfast", "ListRegions ListProtection CheckReadiness CompareRegion ListOrphans"),
      ...of("holdfast", "SwitchOver FailOver FailBack ListWebhooks DescribeWebhook TestWebhook"),
      ...of("holdfast", "ListRotations DescribeRotation ListRotationFunctions ListExposures"),
    ],
  },
  // Of AWS's two, only the permissions on services that Holdfast has.
  SecretsManagerReadWrite: {
    owner: "aws",
    description: "Allows every operation of Secrets Manager on every secret.",
    actions: ["secretsmanager:*", ...of("kms", "ListKeys ListAliases DescribeKey")],
  },
  AWSSecretsManagerClientReadOnlyAccess: {
    owner: "aws",
    description: "Reads and describes every secret.",
    actions: of("secretsmanager", "GetSecretValue BatchGetSecretValue DescribeSecret"),
    keyActions: ["kms:Decrypt"],
  },
};

/** By name or ARN. */
export function readyMadePolicy(named: string): SharedPolicy | undefined {
  const name = iamName(named);
  const found = Object.hasOwn(readyMade, name) ? readyMade[name] : undefined;
  if (found === undefined) return undefined;
  const { owner, description, actions, keyActions } = found;
  const viaService = { StringLike: { "kms:ViaService": "secretsmanager.*.amazonaws.com" } };
  const statements = [
    { Effect: "Allow", Action: actions, Resource: "*" },
    ...(keyActions
      ? [{ Effect: "Allow", Action: keyActions, Resource: "*", Condition: viaService }]
      : []),
  ];
  const document = JSON.stringify({ Version: "2012-10-17", Statement: statements }, undefined, 2);
  const arn = `arn:aws:iam::${owner}:policy/${name}`;
  return { name, arn, document, description, createdAt: 0, changedAt: 0, useCount: 0, tags: [] };
}

export function isReadyMade({ arn }: Pick<SharedPolicy, "arn">): boolean {
  return /^arn:aws:iam::(?:aws|holdfast):/.test(arn);
}
