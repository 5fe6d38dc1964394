// The request of each operation in the authorization matrices. An operation needs a row only if its
// required fields, filled in by `smallest`, do not make a valid and harmless request.
import {
  operations,
  publicOperationNames,
  type DraftOf,
  type PublicOperationName,
} from "../../../../src/contract/operations.ts";
import { namedMembers, type Members, type Shape } from "../../../../src/contract/shape.ts";
import { policyText } from "../../access/example-policy.ts";
import { token } from "../service-node.ts";
import { someKeys } from "./known-identity.ts";

const secret = { secretId: "db" };
const user = { principal: "user/target" };
const policy = policyText({ Effect: "Deny", Action: "*", Resource: "*" });
const key = { keyId: "none" };
const missing = "A".repeat(22);
const issuer = "https://new.example.com";

type Drafts = { readonly [Name in PublicOperationName]: DraftOf<Name> };

const written: Partial<Drafts> = {
  BatchGetSecretValue: { secretIdList: ["db"] },
  ChangeSecrets: { clientRequestToken: token(5) },
  CreateSecret: { name: "db", clientRequestToken: token(9) },
  Decrypt: { ...key, dryRun: true },
  ReEncrypt: { sourceKeyId: "none", destinationKeyId: "none", dryRun: true },
  DeleteResourcePolicy: { secretId: "other" },
  DeleteSecret: { ...secret, recoveryWindowInDays: 1 },
  PutResourcePolicy: { ...secret, resourcePolicy: "{}" },
  PutSecretValue: { ...secret, clientRequestToken: token(8) },
  RemoveRegionsFromReplication: { ...secret, removeReplicaRegions: ["eu-west-1"] },
  ReplicateSecretToRegions: { ...secret, addReplicaRegions: [{ region: "eu-west-1" }] },
  RotateSecret: { ...secret, clientRequestToken: token(7) },
  TagResource: { ...secret, tags: [{ key: "aws:reserved", value: "" }] },
  UpdateSecret: { ...secret, clientRequestToken: token(6), kmsKeyId: "none" },
  UpdateSecretVersionStage: { ...secret, versionStage: "A" },
  ValidateResourcePolicy: { ...secret, resourcePolicy: policy },
  PutKeyPolicy: { ...key, policy },
  TagKey: { ...key, tags: [] },
  UpdateKeyDescription: { ...key, description: "" },
  GetEnvironment: { folders: ["none/"] },
  GetEnvironmentHistory: { folders: ["none/"] },
  GetPastEnvironment: { folders: ["none/"] },
  PlanRetirement: { folder: "none/" },
  FinishRetirement: { folder: "none/" },
  CreateProposal: { folder: "none/", clientRequestToken: token(4) },
  InviteMember: { nodeId: "n1" },
  RevokeJoinToken: { tokenId: "0".repeat(16) },
  RecreateSecret: {
    name: "purged",
    arn: "arn:aws:secretsmanager:us-east-1:000000000000:secret:purged-AbCdEf",
    clientRequestToken: "0".repeat(32),
  },
  ReplaceMember: { nodeId: "none", replacementId: "other" },
  AddToGroup: { ...user, group: "group/none" },
  AssumeRole: { role: "role/target", sessionName: "run" },
  AssumeRoleWithWebIdentity: { role: "role/target", sessionName: "run" },
  BindIdentity: { ...user, provider: "provider/none", claims: [{ key: "sub", value: "a" }] },
  RegisterManagingService: { ...user, name: "service" },
  PutIdentityProvider: { provider: "provider/new", issuer, audience: "a", keys: someKeys() },
  UnbindIdentity: { ...user, provider: "provider/none", identityId: missing },
  AttachPolicy: { holder: "user/target", policyName: "none" },
  CreateGroup: { group: "group/there" },
  CreatePolicy: { policyName: "none", policyDocument: "{}" },
  DeletePolicyVersion: { policyName: "none", versionId: "v1" },
  SetDefaultPolicyVersion: { policyName: "none", versionId: "v1" },
  CreatePrincipal: user,
  DeleteAccessKey: { ...user, accessKeyId: missing },
  DeleteToken: { ...user, tokenId: missing },
  DescribePrincipal: user,
  DetachPolicy: { holder: "user/target", policyName: "none" },
  ExplainDecision: { decisionId: `n1/${"0".repeat(16)}` },
  ListCredentials: user,
  LintPolicy: { policyDocument: "{}" },
  PutPolicy: { policyName: "none", policyDocument: "{}" },
  RemoveFromGroup: { ...user, group: "group/none" },
  TestAccess: { ...user, action: "secretsmanager:GetSecretValue" },
  UpdateAccessKey: { ...user, accessKeyId: missing, active: false },
  UpdateToken: { ...user, tokenId: missing, active: false },
};

/** Only the secret exists: nothing else that these name does. */
const byField: Readonly<Record<string, string>> = {
  secretId: "db",
  aliasName: "alias/none",
  principal: "user/none",
  group: "group/none",
  provider: "provider/none",
  holder: "user/none",
  who: "user/none",
};

function smallest(members: Members): object {
  const fields = namedMembers(members).filter(({ isRequired }) => isRequired);
  return Object.fromEntries(
    fields.map(({ name, shape }) => [name, byField[name] ?? smallestOf(shape)]),
  );
}

function smallestOf(shape: Shape): unknown {
  if (shape.kind === "string") return "none".padEnd(shape.min ?? 0, "0");
  if (shape.kind === "enum") return shape.values[0];
  if (shape.kind === "list") return [smallestOf(shape.item)];
  if (shape.kind === "structure") return smallest(shape.members);
  if (shape.kind === "blob") return new Uint8Array(shape.min ?? 0);
  if (shape.kind === "boolean") return false;
  return shape.kind === "integer" ? (shape.min ?? 0) : undefined;
}

export const drafts = Object.fromEntries(
  publicOperationNames.map((name) => [name, written[name] ?? smallest(operations[name].input)]),
) as Drafts;
