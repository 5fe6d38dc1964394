// One row per operation. The gRPC service, the fields and their limits come from proto/holdfast/v1,
// and operations.ts joins the two. An RPC without a row does not compile.
import type { callFields } from "../generated/call-fields.ts";
import type { RateGroup } from "./errors/requests.ts";

type CallFields = typeof callFields;

export interface Row<Input extends string = string, Output extends string = string> {
  /**
   * Where it runs. `read`: on any node, behind a read barrier. `write`: on the leader, through the
   * log. `lead`: on the leader, which alone has the data. `local`: on any node, without a barrier.
   */
  readonly kind: "read" | "write" | "lead" | "local";
  /**
   * What it is authorized on. `secret`: an existing secret, whose tags and resource policy count.
   * `arn`: any other resource. `*`: no resource. `anyone`: every authenticated caller may use it.
   */
  readonly on: "secret" | "arn" | "*" | "anyone";
  /**
   * The request fields that the audit log records. Never list a value, a credential or free text.
   * Tags are recorded without their values, policies as a digest, and URLs without their query.
   */
  readonly audit: readonly Input[];
  /** For a batch: each item of the response's list `of`, and of its `errors`, gets a record too. */
  readonly auditEach?: { readonly of: Output; readonly as: keyof CallFields };
  /** The policy action. Default: the service's prefix and the operation's name. */
  readonly action?: `${string}:${string}`;
  /** It reads a page of secrets, so the read barrier releases fewer such calls per turn. */
  readonly isPage?: true;
  /** Default: the service's group. */
  readonly rate?: RateGroup;
  /**
   * Whether the client may resend a request whose outcome is unknown. `read`: yes. `token`: yes,
   * because the server deduplicates by `clientRequestToken`, which the client generates.
   * `token_with_value`: likewise, but only for a request that has a value. `once`: no.
   * `replayed`: yes, because the server recognizes the repeated write without a token.
   * Default: `once` for a write, otherwise `read`.
   */
  readonly retry?: "read" | "token" | "token_with_value" | "replayed" | "once";
  /**
   * The client sends it only to the nearest region, because it would mean something else in
   * another. Default: true for every service but SecretsManager.
   */
  readonly nearOnly?: boolean;
  /** Like `nearOnly`, unless another region is active in the nearest one's place. */
  readonly orActive?: true;
  /** The client tries other regions if the nearest is down, or does not manage identities. */
  readonly anyRegion?: true;
  /** CallRegion may pass it to another region. It must be safe to repeat, and return no value. */
  readonly isRelayed?: true;
}

/** One action covers every write to a managed policy, so that a Deny of it cannot be avoided. */
const policyChange = { kind: "write", on: "arn", action: "holdfast:PutPolicy" } as const;

/** Needs no permission, because an approval rule decides. A Deny of the action still applies. */
const requestChange = { kind: "write", on: "arn", anyRegion: true } as const;

/** Proposals are stored in the region that accepts the writes. */
const onProposal = { on: "arn", orActive: true } as const;

/** Every region that has a key's material serves these, so a client may try the standby. */
const withKey = { kind: "read", on: "arn", anyRegion: true } as const;

/** A caller who may change a key's policy can already give any principal access to the key. */
const keyGrantChange = {
  kind: "write",
  on: "arn",
  action: "kms:PutKeyPolicy",
  rate: "access",
  anyRegion: true,
} as const;

/** Only the region that manages identities changes a sync, and knows its state. */
const onSync = { kind: "write", on: "arn", orActive: true } as const;

const ofDataKey = ["keyId", "encryptionContext", "keySpec", "numberOfBytes", "dryRun"] as const;

/** The defaults of each gRPC service's rows. */
export const serviceDefaults = {
  SecretsManager: { prefix: "secretsmanager", rate: "changeSecret" },
  Changes: { prefix: "holdfast", rate: "batchChange" },
  Environments: { prefix: "holdfast", rate: "getSecretValue" },
  Proposals: { prefix: "holdfast", rate: "access" },
  Keys: { prefix: "kms", rate: "cluster" },
  Encryption: { prefix: "kms", rate: "encryption" },
  Cluster: { prefix: "holdfast", rate: "cluster" },
  Reports: { prefix: "holdfast", rate: "cluster" },
  Backup: { prefix: "holdfast", rate: "cluster" },
  Regions: { prefix: "holdfast", rate: "cluster" },
  Rotation: { prefix: "holdfast", rate: "cluster" },
  Leases: { prefix: "holdfast", rate: "cluster" },
  Webhooks: { prefix: "holdfast", rate: "cluster" },
  Access: { prefix: "holdfast", rate: "access" },
  Grants: { prefix: "holdfast", rate: "access" },
  ServiceTokens: { prefix: "holdfast", rate: "access" },
  Syncs: { prefix: "holdfast", rate: "access" },
  People: { prefix: "holdfast", rate: "access" },
  Incidents: { prefix: "holdfast", rate: "access" },
  Watch: { prefix: "holdfast", rate: "watch" },
} as const;

/** The actions that some request requires and that no operation has as its own. */
export const furtherActions = [
  "holdfast:EndReview",
  "holdfast:OverrideReview",
  "holdfast:RequireReview",
  "holdfast:SearchFolderAudit",
  "kms:ReEncryptTo",
  "lambda:InvokeFunction",
  "sts:SetSourceIdentity",
  "sts:TagSession",
] as const;

export const publicRows: {
  readonly [Name in keyof CallFields]: Row<
    keyof CallFields[Name]["input"] & string,
    keyof CallFields[Name]["output"] & string
  >;
} = {
  // SecretsManager
  CreateSecret: {
    kind: "write",
    on: "arn",
    rate: "createSecret",
    audit: [
      "name",
      "clientRequestToken",
      "kmsKeyId",
      "tags",
      "addReplicaRegions",
      "forceOverwriteReplicaSecret",
      "type",
    ],
    retry: "token",
    orActive: true,
  },
  PutSecretValue: {
    kind: "write",
    on: "secret",
    audit: ["secretId", "clientRequestToken", "versionStages"],
    retry: "token",
  },
  UpdateSecret: {
    kind: "write",
    on: "secret",
    audit: ["secretId", "clientRequestToken", "kmsKeyId", "type"],
    retry: "token_with_value",
  },
  UpdateSecretVersionStage: {
    kind: "write",
    on: "secret",
    audit: ["secretId", "versionStage", "removeFromVersionId", "moveToVersionId"],
  },
  GetSecretValue: {
    kind: "read",
    on: "secret",
    rate: "getSecretValue",
    audit: ["secretId", "versionId", "versionStage"],
  },
  BatchGetSecretValue: {
    kind: "read",
    isPage: true,
    on: "*",
    rate: "batchGetSecretValue",
    audit: ["secretIdList", "filters", "maxResults"],
    auditEach: { of: "secretValues", as: "GetSecretValue" },
  },
  GetRandomPassword: {
    kind: "local",
    on: "*",
    rate: "getRandomPassword",
    audit: [
      "passwordLength",
      "excludeNumbers",
      "excludePunctuation",
      "excludeUppercase",
      "excludeLowercase",
      "includeSpace",
      "requireEachIncludedType",
    ],
  },
  DescribeSecret: { kind: "read", on: "secret", rate: "describeSecret", audit: ["secretId"] },
  ListSecrets: {
    kind: "read",
    isPage: true,
    on: "*",
    rate: "listSecrets",
    audit: ["includePlannedDeletion", "maxResults", "filters", "sortOrder", "sortBy"],
  },
  ListSecretVersionIds: {
    kind: "read",
    on: "secret",
    rate: "listSecretVersionIds",
    audit: ["secretId", "maxResults", "includeDeprecated"],
  },
  DeleteSecret: {
    kind: "write",
    on: "secret",
    rate: "deleteSecret",
    audit: ["secretId", "recoveryWindowInDays", "forceDeleteWithoutRecovery"],
    orActive: true,
  },
  RestoreSecret: { kind: "write", on: "secret", rate: "restoreSecret", audit: ["secretId"] },
  TagResource: { kind: "write", on: "secret", rate: "tagResource", audit: ["secretId", "tags"] },
  UntagResource: {
    kind: "write",
    on: "secret",
    rate: "tagResource",
    audit: ["secretId", "tagKeys"],
  },
  RotateSecret: {
    kind: "write",
    on: "secret",
    rate: "rotateSecret",
    audit: [
      "secretId",
      "clientRequestToken",
      "rotationLambdaArn",
      "rotationRules",
      "externalSecretRotationRoleArn",
      "rotateImmediately",
    ],
    isRelayed: true,
    retry: "token",
  },
  CancelRotateSecret: { kind: "write", on: "secret", rate: "rotateSecret", audit: ["secretId"] },
  PutResourcePolicy: {
    kind: "write",
    on: "secret",
    rate: "resourcePolicy",
    audit: ["secretId", "blockPublicPolicy", "resourcePolicy"],
  },
  GetResourcePolicy: { kind: "read", on: "secret", rate: "resourcePolicy", audit: ["secretId"] },
  DeleteResourcePolicy: {
    kind: "write",
    on: "secret",
    rate: "resourcePolicy",
    audit: ["secretId"],
  },
  ValidateResourcePolicy: {
    kind: "read",
    on: "secret",
    rate: "resourcePolicy",
    audit: ["secretId"],
  },
  ReplicateSecretToRegions: {
    kind: "write",
    on: "secret",
    audit: ["secretId", "addReplicaRegions", "forceOverwriteReplicaSecret"],
  },
  RemoveRegionsFromReplication: {
    kind: "write",
    on: "secret",
    audit: ["secretId", "removeReplicaRegions"],
  },
  StopReplicationToReplica: { kind: "write", on: "secret", audit: ["secretId"], nearOnly: true },

  // Changes
  // Each step of a batch is authorized and audited as the operation that it stands for.
  ChangeSecrets: {
    kind: "write",
    on: "arn",
    audit: ["clientRequestToken", "dryRun"],
    retry: "token",
    orActive: true,
  },
  GetSecretHistory: {
    kind: "read",
    on: "secret",
    rate: "describeSecret",
    audit: ["secretId"],
    action: "secretsmanager:DescribeSecret",
  },
  ListPurgedSecrets: {
    kind: "read",
    on: "*",
    rate: "listSecrets",
    audit: ["prefix"],
    action: "secretsmanager:ListSecrets",
  },
  ListDeletedSecrets: {
    kind: "read",
    isPage: true,
    on: "*",
    rate: "listSecrets",
    audit: ["prefix", "maxResults"],
    action: "secretsmanager:ListSecrets",
  },
  ListFolder: {
    kind: "read",
    isPage: true,
    on: "*",
    rate: "listSecrets",
    audit: ["prefix", "maxResults"],
    action: "secretsmanager:ListSecrets",
  },

  // Keys
  CreateKey: { kind: "write", on: "*", audit: ["aliasName", "tags", "policy"] },
  DescribeKey: { kind: "read", on: "arn", audit: ["keyId"] },
  ListKeys: { kind: "read", on: "*", audit: ["limit"] },
  UpdateKeyDescription: { kind: "write", on: "arn", audit: ["keyId"] },
  TagKey: { kind: "write", on: "arn", audit: ["keyId", "tags"], action: "kms:TagResource" },
  UntagKey: { kind: "write", on: "arn", audit: ["keyId", "tagKeys"], action: "kms:UntagResource" },
  CreateAlias: { kind: "write", on: "arn", audit: ["aliasName", "targetKeyId"] },
  UpdateAlias: { kind: "write", on: "arn", audit: ["aliasName", "targetKeyId"] },
  DeleteAlias: { kind: "write", on: "arn", audit: ["aliasName"] },
  ListAliases: { kind: "read", on: "*", audit: ["keyId", "limit"] },
  GetKeyPolicy: { kind: "read", on: "arn", audit: ["keyId"] },
  PutKeyPolicy: { kind: "write", on: "arn", audit: ["keyId", "policy"] },
  EnableKey: { kind: "write", on: "arn", audit: ["keyId"] },
  DisableKey: { kind: "write", on: "arn", audit: ["keyId"] },
  ScheduleKeyDeletion: {
    kind: "write",
    on: "arn",
    audit: ["keyId", "pendingWindowInDays", "force"],
  },
  CancelKeyDeletion: { kind: "write", on: "arn", audit: ["keyId"] },
  RotateKeyOnDemand: { kind: "write", on: "arn", audit: ["keyId", "destroyRetired", "force"] },
  EnableKeyRotation: { kind: "write", on: "arn", audit: ["keyId", "rotationPeriodInDays"] },
  DisableKeyRotation: { kind: "write", on: "arn", audit: ["keyId"] },

  // Encryption
  Encrypt: { ...withKey, audit: ["keyId", "encryptionContext", "dryRun"] },
  Decrypt: { ...withKey, audit: ["keyId", "encryptionContext", "dryRun"] },
  ReEncrypt: {
    ...withKey,
    action: "kms:ReEncryptFrom",
    audit: [
      "sourceKeyId",
      "sourceEncryptionContext",
      "destinationKeyId",
      "destinationEncryptionContext",
      "dryRun",
    ],
  },
  GenerateDataKey: { ...withKey, audit: ofDataKey },
  GenerateDataKeyWithoutPlaintext: { ...withKey, audit: ofDataKey },
  GenerateRandom: { kind: "read", on: "*", audit: ["numberOfBytes"], anyRegion: true },
  DescribeKeyUse: {
    kind: "lead",
    on: "arn",
    action: "kms:DescribeKey",
    rate: "cluster",
    audit: ["keyId"],
  },
  PutKeyGrant: { ...keyGrantChange, audit: ["keyId", "holder", "level"] },
  DeleteKeyGrant: { ...keyGrantChange, audit: ["keyId", "holder"] },

  // Cluster
  Status: { kind: "local", on: "anyone", rate: "status", audit: [] },
  CheckHealth: { kind: "lead", on: "anyone", audit: [] },
  ListMembers: { kind: "lead", on: "*", audit: [] },
  InviteMember: { kind: "write", on: "*", audit: ["nodeId", "lifetimeSeconds", "learner"] },
  ListJoinTokens: { kind: "read", on: "*", audit: [] },
  RevokeJoinToken: { kind: "write", on: "*", audit: ["tokenId"] },
  PromoteMember: { kind: "write", on: "*", audit: ["nodeId"] },
  ReplaceMember: { kind: "write", on: "*", audit: ["nodeId", "replacementId"] },
  RemoveMember: { kind: "write", on: "*", audit: ["nodeId", "force"] },
  TransferLeadership: { kind: "write", on: "*", audit: ["nodeId"] },
  RotateCa: { kind: "write", on: "*", audit: ["step", "skipRegions"] },
  DescribeCa: { kind: "lead", on: "*", audit: [] },
  ListAuditHeads: { kind: "read", on: "*", audit: [] },
  ListExposures: {
    isRelayed: true,
    kind: "read",
    on: "*",
    audit: ["accepted", "acceptOnly"],
    isPage: true,
  },
  ResumeCluster: { kind: "write", on: "*", audit: ["dryRun"] },
  DismissFollowUp: { kind: "write", on: "*", audit: ["id"] },

  // Reports
  SearchAudit: {
    kind: "read",
    on: "*",
    audit: [
      "principal",
      "secret",
      "secretName",
      "folder",
      "category",
      "action",
      "outcome",
      "since",
      "until",
    ],
  },
  GetUsage: { kind: "read", on: "*", audit: ["month"] },
  ListUnusedSecrets: {
    kind: "read",
    isPage: true,
    on: "*",
    audit: ["days"],
    action: "secretsmanager:ListSecrets",
  },

  // Backup
  CreateBackup: { kind: "read", on: "*", audit: [] },
  RecreateSecret: {
    kind: "write",
    on: "*",
    audit: ["name", "arn", "clientRequestToken", "kmsKeyId", "tags", "type"],
    retry: "token",
  },

  // Environments
  GetEnvironment: {
    kind: "read",
    isPage: true,
    on: "arn",
    action: "secretsmanager:DescribeSecret",
    audit: ["name", "folders", "view"],
    nearOnly: false,
  },
  GetEnvironmentHistory: {
    kind: "read",
    isPage: true,
    on: "arn",
    rate: "listSecrets",
    action: "secretsmanager:DescribeSecret",
    audit: ["name", "folders", "since", "until", "changeId"],
  },
  GetPastEnvironment: {
    kind: "read",
    isPage: true,
    on: "arn",
    rate: "listSecrets",
    action: "secretsmanager:DescribeSecret",
    audit: ["name", "folders", "at", "view"],
  },
  PlanRetirement: {
    kind: "read",
    isPage: true,
    on: "arn",
    rate: "listSecrets",
    audit: ["folder"],
    isRelayed: true,
  },
  FinishRetirement: { kind: "write", on: "arn", audit: ["folder"] },
  ListEnvironments: {
    kind: "read",
    isPage: true,
    on: "*",
    action: "secretsmanager:ListSecrets",
    rate: "listSecrets",
    audit: ["prefix", "source", "check", "withoutDefinition"],
    nearOnly: false,
  },
  SetEnvironmentProtection: {
    kind: "write",
    on: "arn",
    action: "holdfast:PutGrant",
    rate: "cluster",
    audit: ["name", "isProtected", "requiresReview", "reviewSeconds", "dryRun"],
    retry: "replayed",
    orActive: true,
  },

  // Regions
  ListRegions: { kind: "lead", on: "*", audit: [] },
  InviteRegion: { kind: "write", on: "*", audit: ["lifetimeSeconds", "standby"] },
  JoinRegion: { kind: "write", on: "*", audit: ["standby"] },
  ForgetRegion: { kind: "write", on: "*", audit: ["region", "dryRun", "stolen"] },
  CompareRegion: { kind: "write", on: "*", audit: ["region", "decide", "force"] },
  ShareIdentities: { kind: "write", on: "*", audit: ["region"] },
  FollowIdentities: { kind: "write", on: "*", audit: ["region", "force"] },
  ProtectRegion: { kind: "write", on: "*", audit: ["to", "prefix", "tags"] },
  UnprotectRegion: { kind: "write", on: "*", audit: ["to", "prefix", "tags"] },
  PlanUnprotectRegion: {
    kind: "read",
    on: "*",
    action: "holdfast:UnprotectRegion",
    audit: ["to", "prefix", "tags"],
  },
  ListProtection: { kind: "read", on: "*", audit: [] },
  CheckReadiness: {
    isRelayed: true,
    kind: "lead",
    on: "*",
    audit: ["to"],
    retry: "once",
  },
  SetStandIn: { kind: "write", on: "*", audit: ["region", "enabled"] },
  SwitchOver: { kind: "write", on: "*", audit: ["to", "prefix", "dryRun", "name"] },
  FailOver: { kind: "write", on: "*", audit: ["from", "prefix", "dryRun", "name"] },
  FailBack: { kind: "write", on: "*", audit: ["prefix", "dryRun", "name", "keepNew", "takeNew"] },
  ListOrphans: { kind: "read", on: "*", audit: ["prefix"] },
  GetOrphan: { kind: "read", on: "*", audit: ["id"] },
  AdoptOrphan: { kind: "write", on: "*", audit: ["id", "label", "dryRun", "prefixes", "forced"] },
  DiscardOrphan: { kind: "write", on: "*", audit: ["id", "dryRun", "prefixes"] },

  // Rotation
  ListRotations: { kind: "read", on: "*", audit: ["failed", "overdue", "maxResults"] },
  DescribeRotation: { kind: "read", on: "secret", audit: ["secretId"] },
  PreviewRotation: {
    kind: "read",
    on: "secret",
    audit: ["secretId", "rotationRules"],
    action: "holdfast:DescribeRotation",
  },
  CheckRotation: {
    kind: "lead",
    on: "secret",
    audit: ["secretId", "rotationLambdaArn"],
    retry: "once",
    isRelayed: true,
  },
  AcceptObjections: {
    kind: "write",
    on: "secret",
    action: "secretsmanager:RotateSecret",
    audit: ["secretId", "keys"],
    retry: "replayed",
  },
  RetryRotation: { kind: "write", on: "secret", audit: ["secretId"] },
  AbandonRotation: { kind: "write", on: "secret", audit: ["secretId"] },
  RegisterRotationFunction: { kind: "write", on: "*", audit: ["name", "url", "grpc", "builtin"] },
  ListRotationFunctions: { kind: "read", on: "*", audit: [] },
  RemoveRotationFunction: { kind: "write", on: "*", audit: ["name"] },

  // Leases
  CreateLeasedSecret: {
    kind: "write",
    orActive: true,
    on: "arn",
    audit: [
      "name",
      "superuser",
      "databaseRole",
      "database",
      "periodSeconds",
      "graceSeconds",
      "maxHolders",
    ],
  },
  UpdateLeasedSecret: {
    kind: "write",
    on: "secret",
    audit: ["secretId", "superuser", "periodSeconds", "graceSeconds", "maxHolders"],
  },
  ListLeases: { kind: "lead", on: "secret", audit: ["secretId"] },
  RevokeLeases: { kind: "write", on: "secret", audit: ["secretId", "leaseId", "who", "forget"] },

  // Webhooks
  CreateWebhook: {
    kind: "write",
    on: "arn",
    audit: ["name", "format", "eventTypes", "secretPrefixes", "inherited"],
  },
  ListWebhooks: { kind: "read", on: "*", audit: [] },
  DescribeWebhook: { kind: "lead", on: "arn", audit: ["name"] },
  TestWebhook: { kind: "lead", on: "arn", audit: ["name"], retry: "once" },
  DeleteWebhook: { kind: "write", on: "arn", audit: ["name"], isRelayed: true },

  // Access
  WhoAmI: { kind: "local", on: "anyone", audit: [] },
  CreatePrincipal: {
    kind: "write",
    on: "arn",
    audit: ["principal", "permissionsBoundary", "tags", "path", "maxSessionSeconds", "trustPolicy"],
  },
  DescribePrincipal: { kind: "read", on: "arn", audit: ["principal"] },
  ListPrincipals: { kind: "read", on: "*", audit: ["maxResults", "kind", "pathPrefix"] },
  UpdatePrincipal: {
    kind: "write",
    on: "arn",
    audit: [
      "principal",
      "disabled",
      "permissionsBoundary",
      "tags",
      "removeTags",
      "maxSessionSeconds",
      "trustPolicy",
    ],
  },
  DeletePrincipal: { kind: "write", on: "arn", audit: ["principal"] },
  CreateGroup: { kind: "write", on: "arn", audit: ["group", "path"] },
  DescribeGroup: { kind: "read", on: "arn", audit: ["group"] },
  ListGroups: { kind: "read", on: "*", audit: ["maxResults", "pathPrefix", "member"] },
  DeleteGroup: { kind: "write", on: "arn", audit: ["group"] },
  AddToGroup: { kind: "write", on: "arn", audit: ["principal", "group"] },
  RemoveFromGroup: { kind: "write", on: "arn", audit: ["principal", "group"] },
  PutPolicy: { kind: "write", on: "arn", audit: ["policyName", "holder", "policyDocument"] },
  CreatePolicy: { ...policyChange, audit: ["policyName", "path", "tags", "policyDocument"] },
  CreatePolicyVersion: { ...policyChange, audit: ["policyName", "setAsDefault", "policyDocument"] },
  SetDefaultPolicyVersion: { ...policyChange, audit: ["policyName", "versionId"] },
  DeletePolicyVersion: { ...policyChange, audit: ["policyName", "versionId"] },
  TagPolicy: { ...policyChange, audit: ["policyName", "tags", "removeTags"] },
  LintPolicy: { kind: "local", on: "anyone", audit: ["policyKind"] },
  DescribePolicy: { kind: "read", on: "arn", audit: ["policyName", "holder", "versionId"] },
  ListPolicies: { kind: "read", on: "*", audit: ["maxResults", "pathPrefix"] },
  ListPolicyHolders: { kind: "read", on: "arn", audit: ["policyName", "kind", "usage"] },
  DeletePolicy: { kind: "write", on: "arn", audit: ["policyName", "holder"] },
  AttachPolicy: { kind: "write", on: "arn", audit: ["policyName", "holder"] },
  DetachPolicy: { kind: "write", on: "arn", audit: ["policyName", "holder"] },
  CreateAccessKey: { kind: "write", on: "arn", audit: ["principal"] },
  DescribeAccessKey: {
    kind: "read",
    on: "arn",
    audit: ["accessKeyId"],
    action: "holdfast:ListCredentials",
  },
  UpdateAccessKey: { kind: "write", on: "arn", audit: ["principal", "accessKeyId", "active"] },
  DeleteAccessKey: { kind: "write", on: "arn", audit: ["principal", "accessKeyId"] },
  CreateToken: { kind: "write", on: "arn", audit: ["principal", "lifetimeSeconds"] },
  UpdateToken: { kind: "write", on: "arn", audit: ["principal", "tokenId", "active"] },
  DeleteToken: { kind: "write", on: "arn", audit: ["principal", "tokenId"] },
  ListCredentials: { kind: "read", on: "arn", audit: ["principal"] },
  AssumeRole: {
    kind: "read",
    on: "arn",
    audit: [
      "role",
      "sessionName",
      "durationSeconds",
      "tags",
      "policyArns",
      "transitiveTagKeys",
      "sourceIdentity",
    ],
    action: "sts:AssumeRole",
    retry: "once",
  },
  AssumeRoleWithWebIdentity: {
    kind: "read",
    on: "arn",
    audit: ["role", "sessionName", "durationSeconds", "policyArns"],
    action: "sts:AssumeRoleWithWebIdentity",
  },
  EndSessions: { kind: "write", on: "arn", audit: ["principal", "subject"] },
  CreateConsoleLink: { kind: "read", on: "*", audit: [] },
  RedeemConsoleLink: { kind: "write", on: "anyone", audit: [] },
  EndConsoleSession: { kind: "write", on: "anyone", audit: [] },
  PutIdentityProvider: {
    kind: "write",
    on: "arn",
    audit: [
      "provider",
      "issuer",
      "audience",
      "audiences",
      "keysUrl",
      "thumbprints",
      "tags",
      "keys",
      "authorities",
      "trustAddresses",
      "forOwners",
    ],
  },
  DescribeIdentityProvider: { kind: "read", on: "arn", audit: ["provider"] },
  UpdateIdentityProvider: {
    kind: "write",
    on: "arn",
    audit: [
      "provider",
      "addAudiences",
      "removeAudiences",
      "thumbprints",
      "tags",
      "removeTags",
      "authorities",
      "trustAddresses",
    ],
  },
  ListIdentityProviders: { kind: "read", on: "*", audit: ["maxResults"] },
  DeleteIdentityProvider: { kind: "write", on: "arn", audit: ["provider"] },
  BindIdentity: { kind: "write", on: "arn", audit: ["provider", "principal", "claims"] },
  UnbindIdentity: { kind: "write", on: "arn", audit: ["provider", "principal", "identityId"] },
  SetSingleSignOn: {
    kind: "write",
    on: "arn",
    audit: ["provider", "enabled", "scopes", "groupsClaim"],
    action: "holdfast:PutIdentityProvider",
  },
  GetSignOnCredentials: { kind: "read", on: "*", audit: [] },
  RegisterManagingService: {
    kind: "write",
    on: "*",
    audit: ["name", "principal", "rotationFunction"],
  },
  ListManagingServices: { kind: "read", on: "*", audit: ["maxResults"] },
  DeregisterManagingService: { kind: "write", on: "*", audit: ["name"] },
  ReleaseSecret: { kind: "write", on: "secret", audit: ["secretId"] },
  ExplainDecision: { kind: "local", on: "*", audit: ["decisionId"] },
  CheckPermissions: { kind: "read", on: "anyone", audit: [] },
  TestAccess: { kind: "read", on: "arn", audit: ["principal", "action", "resource"] },

  // Grants
  PutGrant: {
    kind: "write",
    on: "arn",
    audit: ["holder", "level", "prefix", "durationSeconds", "dryRun"],
  },
  DeleteGrant: { kind: "write", on: "arn", audit: ["holder", "prefix", "withInnerGrants"] },
  ListGrants: { kind: "read", on: "arn", audit: ["holder", "prefix"] },
  PutApprovalRule: {
    kind: "write",
    on: "arn",
    audit: ["prefix", "level", "approvers", "required", "maxSeconds", "requesters", "breakGlass"],
  },
  DeleteApprovalRule: { kind: "write", on: "arn", audit: ["prefix", "level"] },
  ListApprovalRules: { kind: "read", on: "arn", audit: ["prefix"] },
  RequestAccess: { ...requestChange, audit: ["level", "prefix", "durationSeconds", "breakGlass"] },
  ListAccessRequests: { kind: "read", on: "arn", audit: ["state", "requester"], anyRegion: true },
  DescribeAccessRequest: {
    kind: "read",
    on: "arn",
    audit: ["id"],
    action: "holdfast:ListAccessRequests",
    anyRegion: true,
  },
  ApproveAccessRequest: { ...requestChange, audit: ["id", "durationSeconds"] },
  RejectAccessRequest: { ...requestChange, audit: ["id"] },
  EndAccessRequest: { ...requestChange, audit: ["id"] },

  // Proposals
  CreateProposal: { ...onProposal, kind: "write", audit: ["folder", "dryRun"], retry: "token" },
  ListProposals: { ...onProposal, kind: "read", audit: ["prefix"], isPage: true },
  GetProposal: { ...onProposal, kind: "read", audit: ["proposalId", "withValues"] },
  ApproveProposal: { ...onProposal, kind: "write", audit: ["proposalId"], retry: "replayed" },
  RejectProposal: { ...onProposal, kind: "write", audit: ["proposalId"], retry: "replayed" },
  WithdrawProposal: { ...onProposal, kind: "write", audit: ["proposalId"], retry: "replayed" },

  // ServiceTokens
  CreateServiceToken: {
    kind: "write",
    on: "arn",
    audit: ["prefix", "name", "level", "kind", "lifetimeSeconds", "provider", "subject"],
  },
  ListServiceTokens: { kind: "read", on: "arn", audit: ["prefix"] },
  RenewServiceToken: {
    kind: "write",
    on: "arn",
    audit: ["prefix", "name", "overlapSeconds", "lifetimeSeconds"],
  },
  RevokeServiceToken: { kind: "write", on: "arn", audit: ["prefix", "name"] },

  // Syncs
  AllowSyncDestination: { kind: "write", on: "*", audit: ["destination", "url"] },
  DisallowSyncDestination: { kind: "write", on: "*", audit: ["destination", "url"] },
  CreateSync: {
    ...onSync,
    audit: ["prefix", "name", "destination", "url", "selection", "adopt", "dryRun"],
  },
  ListSyncs: { ...onSync, kind: "lead", audit: ["prefix", "name"] },
  UpdateSync: { ...onSync, audit: ["prefix", "name", "selection", "adopt", "dryRun"] },
  RunSync: { ...onSync, kind: "lead", audit: ["prefix", "name"] },
  PauseSync: { ...onSync, audit: ["prefix", "name"] },
  ResumeSync: { ...onSync, audit: ["prefix", "name", "adopt", "dryRun"] },
  DeleteSync: { ...onSync, audit: ["prefix", "name"] },

  // People
  ListPeople: { kind: "read", on: "*", audit: ["who"] },
  ReassignAddress: { kind: "write", on: "arn", audit: ["who", "subject", "samePerson"] },

  // Incidents
  ListSecretAccess: { kind: "read", on: "secret", audit: ["secretId", "action"], isRelayed: true },
  SummarizeAudit: {
    kind: "read",
    on: "*",
    audit: ["who", "secretName", "view", "since"],
    action: "holdfast:SearchAudit",
    isRelayed: true,
  },
  FindStaleReaders: {
    kind: "read",
    on: "*",
    audit: ["secretName", "since"],
    action: "holdfast:SearchAudit",
    isRelayed: true,
  },
  CompareVersions: {
    kind: "read",
    on: "*",
    audit: ["versions"],
    action: "holdfast:SearchAudit",
    isRelayed: true,
  },
  FindCopies: { kind: "read", on: "*", audit: [], action: "holdfast:SearchAudit", isRelayed: true },
  TracePermissions: {
    kind: "read",
    on: "arn",
    audit: ["who"],
    action: "holdfast:TestAccess",
    isRelayed: true,
  },
  Offboard: {
    kind: "write",
    on: "arn",
    audit: ["who", "dryRun", "withoutSource", "accepted", "acceptOnly"],
    isRelayed: true,
  },
  Reinstate: { kind: "write", on: "arn", audit: ["who"] },
  CallRegion: { kind: "read", on: "*", audit: ["region", "operation"], retry: "once" },

  // Watch
  Watch: { kind: "read", on: "*", action: "secretsmanager:ListSecrets", audit: [] },
};
