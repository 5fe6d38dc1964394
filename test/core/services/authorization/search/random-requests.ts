// Requests for any operation, built from its input shape. Fields draw from the names that exist in
// `fullRegion` and a few that do not, so a new operation needs an entry only for a new field.
import { operations, type PublicOperationName } from "../../../../../src/contract/operations.ts";
import { namedMembers, type Members, type Shape } from "../../../../../src/contract/shape.ts";
import { policyText } from "../../../access/example-policy.ts";
import type { Chance } from "../../../../fuzz/chance.ts";
import { token } from "../../service-node.ts";
import { allowAll, iam, regional, several, tagSets } from "./random-policies.ts";
import type { RandomPolicies } from "./random-policies.ts";
import { providerKeys, trusting, type Call, type Fields, type Region } from "./region.ts";

const secrets = ["db", "db", "plain", "plain", "gone", "svc!db", "new", "team/a"];
const principals = ["user/other", "role/ops", "user/caller", "role/own", "user/new", "role/new"];
const groups = ["group/admins", "group/team", "group/new"];
const folders = ["team/", "team/", "team/sub/", "*", "*"];
const aliases = ["alias/one", "alias/two", "alias/new"];
const labels = ["AWSCURRENT", "AWSPENDING", "other"];
const functionArn = regional("lambda", "function:fn");

/** By `Operation.field` or by field. The first value of each is the most ordinary one. */
const vocabulary: Readonly<Record<string, readonly unknown[]>> = {
  ...sameFor(["secretId", "superuser", "ChangeSecrets.name"], secrets),
  ...sameFor(
    ["CreateSecret.name", "RecreateSecret.name", "CreateLeasedSecret.name"],
    ["new", "new", "db", "svc!new"],
  ),
  ...sameFor(
    ["keyId", "kmsKeyId", "targetKeyId", "sourceKeyId", "destinationKeyId", "aliasName"],
    aliases,
  ),
  ...sameFor(["principal", "member"], principals),
  ...sameFor(["tagKeys", "removeTags", "removeTagKeys", "transitiveTagKeys"], [["team"]]),
  ...sameFor(["region", "to", "from"], ["eu-west-1", "eu-west-2"]),
  ...sameFor(["versionStage", "label"], labels),
  ...sameFor(["versionId", "moveToVersionId", "removeFromVersionId"], [token(1)]),
  ...sameFor(["recoveryWindowInDays", "pendingWindowInDays"], [7]),
  ...sameFor(["durationSeconds", "lifetimeSeconds", "maxSessionSeconds"], [3600]),
  ...sameFor(["policyName", "permissionsBoundary"], ["shared", "limit", "inline", "new"]),
  ...sameFor(
    ["SetDefaultPolicyVersion", "DeletePolicyVersion", "DescribePolicy"].map(
      (name) => `${name}.versionId`,
    ),
    ["v1", "v2"],
  ),
  "TestAccess.action": ["secretsmanager:GetSecretValue"],
  "CheckPermissions.action": ["secretsmanager:GetSecretValue"],
  name: ["fn", "svc", "new"],
  arn: [regional("secretsmanager", "secret:new-AbCdEf")],
  "RotateCa.step": ["prepare", "finish"],
  "RevokeJoinToken.tokenId": ["0".repeat(16)],
  arnSuffix: ["AbCdEf"],
  replacementId: ["n2"],
  secretIdList: [["db"], ["plain", "new"]],
  secretString: ["written"],
  versionStages: labels.map((label) => [label]),
  tags: tagSets,
  who: principals,
  holder: [...principals, ...groups],
  ...sameFor(["PutGrant.prefix", "DeleteGrant.prefix", "RequestAccess.prefix"], folders),
  ...sameFor(["PutApprovalRule.prefix", "DeleteApprovalRule.prefix"], folders),
  ...sameFor(
    ["CreateServiceToken.prefix", "RenewServiceToken.prefix", "RevokeServiceToken.prefix"],
    folders,
  ),
  "ListServiceTokens.prefix": folders,
  ...sameFor(["CreateSync.prefix", "UpdateSync.prefix", "ResumeSync.prefix"], folders),
  ...sameFor(
    ["ListSyncs.prefix", "RunSync.prefix", "PauseSync.prefix", "DeleteSync.prefix"],
    folders,
  ),
  "CreateServiceToken.level": ["read", "list", "write"],
  ...sameFor(
    ["approvers", "requesters", "PutApprovalRule.breakGlass"],
    [...principals, ...groups].map((name) => [name]),
  ),
  "CreateProposal.folder": ["team/"],
  "PlanRetirement.folder": ["team/", "team/sub/"],
  "FinishRetirement.folder": ["team/", "team/sub/"],
  "CreateProposal.name": ["team/a", "team/new", "db"],
  level: ["read", "list", "write", "manage"],
  "PutKeyGrant.level": ["decrypt", "encrypt"],
  ...sameFor(
    ["encryptionContext", "sourceEncryptionContext", "destinationEncryptionContext"],
    [new Map([["SecretARN", regional("secretsmanager", "secret:db-AbCdEf")]])],
  ),
  group: groups,
  role: ["role/ops", "role/own", "role/new"],
  path: ["/staff/"],
  provider: ["provider/ci", "provider/ci", "provider/new"],
  issuer: ["https://ci.invalid/id", "https://new.invalid"],
  claims: [[{ key: "sub", value: "second" }]],
  policyArns: [[iam("policy/shared")]],
  removeReplicaRegions: [["eu-west-1"]],
  rotationLambdaArn: [functionArn, `${functionArn}:live`, "fn", `${functionArn}-missing`],
  rotationRules: [{ automaticallyAfterDays: 30 }],
  rotationPeriodInDays: [90],
  externalSecretRotationRoleArn: [iam("role/ops")],
  decisionId: [`n1/${"0".repeat(16)}`],
};

/** Optional in the shape, but needed for a valid request. Nothing here causes a connection. */
const always: Partial<Record<PublicOperationName, Fields>> = {
  PutIdentityProvider: { issuer: "https://ci.invalid/id", audience: "a", keys: providerKeys },
  RegisterRotationFunction: { builtin: "random-value" },
  CreateWebhook: { url: "https://hooks.invalid/" },
  CreateProposal: { reason: "text" },
};

/** Optional fields that few valid requests combine with the others. */
const rare =
  /^(?:arnSuffix|type|path|disabled|permissionsBoundary|external.*|.*WithoutRecovery|recoveryWindow.*)$/;
const plainText = /^(?:description|externalId|sourceIdentity)$/;
const policyFields = /^(?:policy|policyDocument|resourcePolicy|trustPolicy)$/;

function sameFor(fields: readonly string[], values: readonly unknown[]) {
  return Object.fromEntries(fields.map((field) => [field, values]));
}

export class RandomRequests {
  readonly #region: Region;
  readonly #chance: Chance;
  readonly #policies: RandomPolicies;
  #tokens = 1;

  constructor(region: Region, chance: Chance, policies: RandomPolicies) {
    this.#region = region;
    this.#chance = chance;
    this.#policies = policies;
  }

  draw(name: PublicOperationName): Call {
    return { name, request: { ...always[name], ...this.#fields(name, operations[name].input) } };
  }

  /** Keeps about half of the fields. */
  vary({ name, request }: Call): Call {
    const kept = Object.entries(request).filter(() => this.#chance.once(2));
    return { name, request: { ...this.draw(name).request, ...Object.fromEntries(kept) } };
  }

  #fields(operation: PublicOperationName, members: Members): Fields {
    const fields: Record<string, unknown> = {};
    for (const { name, shape, isRequired } of namedMembers(members)) {
      const isNeeded = isRequired || name === "clientRequestToken" || name === "changes";
      if (!isNeeded && !this.#chance.once(rare.test(name) ? 6 : 2)) continue;
      const value = this.#named(operation, name) ?? this.#shaped(operation, name, shape);
      if (value !== undefined) fields[name] = value;
      else if (isRequired) fields[name] = filler(shape);
    }
    return fields;
  }

  #named(operation: PublicOperationName, field: string): unknown {
    if (field === "clientRequestToken") return token((this.#tokens += 1));
    if (field === "ciphertextBlob") return this.#chance.pick(this.#region.ciphertexts);
    if (policyFields.test(field)) return this.#policy(operation, field);
    const words = vocabulary[`${operation}.${field}`] ?? vocabulary[field];
    const ids = this.#region.ids[field.endsWith("KeyId") && words ? "keyId" : field];
    const choices = words === undefined || this.#chance.once(4) ? (ids ?? words) : words;
    return choices && this.#chance.pick(choices);
  }

  #policy(operation: PublicOperationName, field: string): string {
    const chance = this.#chance;
    if (field === "resourcePolicy") return this.#policies.attached("secretsmanager");
    if (operations[operation].service === "Keys") return this.#policies.attached("kms");
    if (field !== "trustPolicy") {
      return policyText(...(chance.once(2) ? [allowAll] : this.#policies.identity()));
    }
    if (chance.once(2)) return this.#policies.attached("sts");
    return trusting(iam(chance.pick(["user/caller", "role/own"])));
  }

  #shaped(operation: PublicOperationName, field: string, shape: Shape): unknown {
    if (shape.kind === "boolean") return this.#chance.once(2);
    if (shape.kind === "enum") return this.#chance.pick(shape.values);
    if (shape.kind === "list" && shape.item.kind === "structure") {
      const { members } = shape.item;
      return several(this.#chance, 2, () => this.#item(operation, members));
    }
    return plainText.test(field) ? "text" : undefined;
  }

  /** A change of a batch is invalid if it has fields of another action. */
  #item(operation: PublicOperationName, members: Members): Fields {
    const item = this.#fields(operation, members);
    const { name, action, forceDeleteWithoutRecovery } = item;
    return action === "delete" ? { name, action, forceDeleteWithoutRecovery } : item;
  }
}

function filler(shape: Shape): unknown {
  if (shape.kind === "string") return "none".padEnd(shape.min ?? 0, "0");
  if (shape.kind === "blob") return Uint8Array.of(1);
  if (shape.kind === "list") return [filler(shape.item)];
  return shape.kind === "integer" ? (shape.min ?? 0) : false;
}

/** Only the required fields, each naming a resource that exists. */
export function ordinaryRequest(region: Region, name: PublicOperationName): Fields {
  const principal = { Principal: { AWS: "000000000000" } };
  const known: Fields = {
    clientRequestToken: token(2),
    policyDocument: policyText(allowAll),
    policy: policyText({ ...allowAll, ...principal }),
    resourcePolicy: policyText({ ...allowAll, ...principal }),
  };
  const fields = namedMembers(operations[name].input)
    .filter((field) => field.isRequired || field.name === "clientRequestToken")
    .map(({ name: field, shape }): [string, unknown] => {
      const words = vocabulary[`${name}.${field}`] ?? region.ids[field] ?? vocabulary[field];
      return [field, known[field] ?? words?.[0] ?? filler(shape)];
    });
  return { ...always[name], ...Object.fromEntries(fields) };
}
