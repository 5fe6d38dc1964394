// Which members of a request the audit trail may tell, for each operation. What is not listed is
// not recorded: a member that is new says nothing until somebody has decided that it may. No value,
// no token that proves anything, and no free text that people write secrets into.
import type { AuditFields } from "../audit/audit-event.ts";
import { beginningOf, wellFormed } from "../base/bytes.ts";
import type { DraftOf, PublicOperationName } from "../contract/operations.ts";

type MembersOf<Name extends PublicOperationName> = readonly (keyof DraftOf<Name> & string)[];

export const auditedMembers: {
  readonly [Name in PublicOperationName]: MembersOf<Name>;
} = {
  CreateSecret: [
    "name",
    "clientRequestToken",
    "kmsKeyId",
    "tags",
    "addReplicaRegions",
    "forceOverwriteReplicaSecret",
    "type",
  ],
  PutSecretValue: ["secretId", "clientRequestToken", "versionStages"],
  UpdateSecret: ["secretId", "clientRequestToken", "kmsKeyId", "type"],
  UpdateSecretVersionStage: ["secretId", "versionStage", "removeFromVersionId", "moveToVersionId"],
  GetSecretValue: ["secretId", "versionId", "versionStage"],
  BatchGetSecretValue: ["secretIdList", "filters", "maxResults"],
  GetRandomPassword: [
    "passwordLength",
    "excludeNumbers",
    "excludePunctuation",
    "excludeUppercase",
    "excludeLowercase",
    "includeSpace",
    "requireEachIncludedType",
  ],
  DescribeSecret: ["secretId"],
  ListSecrets: ["includePlannedDeletion", "maxResults", "filters", "sortOrder", "sortBy"],
  ListSecretVersionIds: ["secretId", "maxResults", "includeDeprecated"],
  DeleteSecret: ["secretId", "recoveryWindowInDays", "forceDeleteWithoutRecovery"],
  RestoreSecret: ["secretId"],
  TagResource: ["secretId", "tags"],
  UntagResource: ["secretId", "tagKeys"],
  RotateSecret: [
    "secretId",
    "clientRequestToken",
    "rotationLambdaArn",
    "rotationRules",
    "externalSecretRotationRoleArn",
    "rotateImmediately",
  ],
  CancelRotateSecret: ["secretId"],
  PutResourcePolicy: ["secretId", "blockPublicPolicy"],
  GetResourcePolicy: ["secretId"],
  DeleteResourcePolicy: ["secretId"],
  ValidateResourcePolicy: ["secretId"],
  ReplicateSecretToRegions: ["secretId", "addReplicaRegions", "forceOverwriteReplicaSecret"],
  RemoveRegionsFromReplication: ["secretId", "removeReplicaRegions"],
  StopReplicationToReplica: ["secretId"],
  ListRotations: ["failed", "maxResults"],
  DescribeRotation: ["secretId"],
  CheckRotation: ["secretId", "rotationLambdaArn"],
  RetryRotation: ["secretId"],
  AbandonRotation: ["secretId"],
  RegisterRotationFunction: ["name", "url", "grpc", "builtin"],
  ListRotationFunctions: [],
  RemoveRotationFunction: ["name"],
  CreateKey: ["aliasName", "tags"],
  DescribeKey: ["keyId"],
  ListKeys: ["limit"],
  UpdateKeyDescription: ["keyId"],
  TagKey: ["keyId", "tags"],
  UntagKey: ["keyId", "tagKeys"],
  CreateAlias: ["aliasName", "targetKeyId"],
  UpdateAlias: ["aliasName", "targetKeyId"],
  DeleteAlias: ["aliasName"],
  GetKeyPolicy: ["keyId"],
  PutKeyPolicy: ["keyId"],
  EnableKey: ["keyId"],
  DisableKey: ["keyId"],
  ScheduleKeyDeletion: ["keyId", "pendingWindowInDays", "force"],
  CancelKeyDeletion: ["keyId"],
  RotateKeyOnDemand: ["keyId", "destroyRetired"],
  EnableKeyRotation: ["keyId", "rotationPeriodInDays"],
  DisableKeyRotation: ["keyId"],
  ListMembers: [],
  InviteMember: ["nodeId", "lifetimeSeconds", "learner"],
  PromoteMember: ["nodeId"],
  ReplaceMember: ["nodeId", "replacementId"],
  RemoveMember: ["nodeId", "force"],
  TransferLeadership: ["nodeId"],
  WhoAmI: [],
  CreatePrincipal: ["principal", "permissionsBoundary", "tags"],
  DescribePrincipal: ["principal"],
  ListPrincipals: ["maxResults"],
  UpdatePrincipal: ["principal", "disabled", "permissionsBoundary", "tags", "removeTags"],
  DeletePrincipal: ["principal"],
  AssumeRole: ["role", "sessionName", "durationSeconds", "tags"],
  EndSessions: ["principal"],
  PutIdentityProvider: ["provider", "issuer", "audience", "keysUrl"],
  ListIdentityProviders: ["maxResults"],
  DeleteIdentityProvider: ["provider"],
  BindIdentity: ["provider", "principal", "claims"],
  UnbindIdentity: ["provider", "principal", "identityId"],
  CreateGroup: ["group"],
  ListGroups: ["maxResults"],
  DeleteGroup: ["group"],
  AddToGroup: ["principal", "group"],
  RemoveFromGroup: ["principal", "group"],
  PutPolicy: ["policyName", "holder"],
  LintPolicy: ["policyKind"],
  DescribePolicy: ["policyName", "holder"],
  ListPolicies: ["maxResults"],
  DeletePolicy: ["policyName", "holder"],
  AttachPolicy: ["policyName", "holder"],
  DetachPolicy: ["policyName", "holder"],
  CreateAccessKey: ["principal"],
  UpdateAccessKey: ["principal", "accessKeyId", "active"],
  DeleteAccessKey: ["principal", "accessKeyId"],
  CreateToken: ["principal", "lifetimeSeconds"],
  UpdateToken: ["principal", "tokenId", "active"],
  DeleteToken: ["principal", "tokenId"],
  ListCredentials: ["principal"],
  ExplainDecision: ["decisionId"],
  TestAccess: ["principal", "action", "resource"],
  ListAuditHeads: [],
  RecreateSecret: ["name", "arn", "clientRequestToken", "kmsKeyId", "tags", "type"],
  ResumeCluster: ["dryRun"],
  ListRegions: [],
  InviteRegion: ["lifetimeSeconds"],
  // The ticket lets somebody in.
  JoinRegion: [],
  ForgetRegion: ["region", "dryRun"],
  CompareRegion: ["region", "decide"],
  ProtectRegion: ["to", "prefix", "tags"],
  UnprotectRegion: ["to", "prefix", "tags"],
  ListProtection: [],
  CheckReadiness: ["to"],
  SetStandIn: ["region", "enabled"],
  ShareIdentities: ["region"],
  FollowIdentities: ["region", "force"],
  SwitchOver: ["to", "prefix", "dryRun", "name"],
  FailOver: ["from", "prefix", "dryRun", "name"],
  FailBack: ["prefix", "dryRun", "name"],
  ListOrphans: ["prefix"],
  GetOrphan: ["id"],
  AdoptOrphan: ["id", "label", "dryRun"],
  DiscardOrphan: ["id", "dryRun"],
};

/** A request may be too long to be taken, and is recorded none the less: the beginning of it. */
const textBytes = 2_048;
const listItems = 20;

/** What is recorded of a request as it came in, before anybody has checked it. */
export function auditedRequest(operation: PublicOperationName, draft: object): AuditFields {
  const told: Record<string, unknown> = {};
  for (const name of auditedMembers[operation]) {
    const member: unknown = Object.hasOwn(draft, name) ? Reflect.get(draft, name) : undefined;
    if (member === undefined) continue;
    told[name] = name === "tags" ? tagKeys(member) : fitting(member);
  }
  return told;
}

/** The values of tags are what people write into them. */
function tagKeys(tags: unknown): unknown {
  if (!Array.isArray(tags)) return null;
  return tags.slice(0, listItems).map(({ key }: { readonly key?: unknown }) => ({
    key: fitting(key),
  }));
}

export function fittingText(text: string): string {
  return beginningOf(wellFormed(text), textBytes);
}

function fitting(member: unknown): unknown {
  if (typeof member === "string") return fittingText(member);
  if (Array.isArray(member)) return member.slice(0, listItems).map(fitting);
  if (typeof member === "number" || typeof member === "boolean") return member;
  if (typeof member !== "object" || member === null || member instanceof Uint8Array) return null;
  return Object.fromEntries(Object.entries(member).map(([name, inner]) => [name, fitting(inner)]));
}
