// What each operation requires, written from AWS's service authorization reference and
// docs/reference/security.md. Nothing here reads the product's requirements, so dropping one fails
// a test.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { operations, publicOperationNames } from "../../../../../src/contract/operations.ts";
import type { PublicOperationName } from "../../../../../src/contract/operations.ts";
import { policyText } from "../../../access/example-policy.ts";
import { askedActions } from "../../access/asked-actions.ts";
import { token } from "../../service-node.ts";
import { account, allowAll, iam, regional, secretArn, tagSets } from "./random-policies.ts";
import { ordinaryRequest } from "./random-requests.ts";
import { fullRegion, isDenied, trusting, type Call, type Fields, type Region } from "./region.ts";

/** `deny only`: needs no Allow, but a Deny applies. */
type Permission = readonly [action: string, resource: string, kind?: "deny only"];

interface Row {
  /** Added to the operation's ordinary request. */
  readonly with?: Fields;
  /** The resources of the operation's own action, if not those of `usualResources`. */
  readonly on?: readonly string[];
  readonly also?: readonly Permission[];
}

const db = secretArn("db");
const fresh = secretArn("new");
const other = iam("user/staff/other");
const ops = iam("role/ops");
const provider = iam("oidc-provider/ci.invalid/id");
const fn = regional("lambda", "function:fn");
const alias = (name: string): string => regional("kms", `alias/${name}`);
const folder = regional("secretsmanager", "secret:team/*");
/** These need a rule that names the caller, or show only what is its own. A Deny applies. */
const ofParties = {
  GetSignOnCredentials: "*",
  CallRegion: "*",
  ListGrants: "*",
  ListApprovalRules: "*",
  ListAccessRequests: "*",
  ListServiceTokens: "*",
  ListSyncs: "*",
  ListProposals: "*",
  GetProposal: "*",
  ApproveProposal: "*",
  RejectProposal: "*",
  WithdrawProposal: "*",
  RequestAccess: folder,
  DescribeAccessRequest: folder,
  ApproveAccessRequest: folder,
  RejectAccessRequest: folder,
  EndAccessRequest: folder,
};
const [tags] = tagSets;
const secretString = "written";

const sm = (name: string, resource = db): Permission => [`secretsmanager:${name}`, resource];
const denyOnly = (action: string, resource: string): Permission => [action, resource, "deny only"];
/** The delegation guard: only a caller that could give itself a permission gives it to others. */
const guard: Permission = ["holdfast:PutPolicy", iam("user/caller")];
const gives: Row = { also: [guard] };
const batch = (change: Fields, resource: string, also: readonly Permission[]): Row => ({
  with: { changes: [change] },
  also: [denyOnly("holdfast:ChangeSecrets", resource), ...also],
});

function rowsFor(
  one: string,
  two: string,
  ciphertextBlob: unknown,
): Partial<Record<PublicOperationName, readonly Row[]>> {
  const kms = (key: string, ...names: string[]) =>
    names.map((name): Permission => [`kms:${name}`, key]);
  const sealing = (key: string) => kms(key, "GenerateDataKey", "Decrypt");
  const replicas = { addReplicaRegions: [{ region: "eu-west-1", kmsKeyId: two }] };
  const newKey = regional("kms", "key/*");
  const webhook = [{ on: [regional("holdfast", "webhook/fn")] }];
  const onHolder = { with: { holder: "user/other" }, on: [other] };
  const binding = { on: [other], also: [guard] };
  return {
    CreateSecret: [
      { on: [fresh] },
      { with: { tags }, on: [fresh], also: [sm("TagResource", fresh)] },
      { with: { kmsKeyId: "alias/one", secretString }, on: [fresh], also: sealing(one) },
      {
        with: replicas,
        on: [fresh],
        also: [sm("ReplicateSecretToRegions", fresh), ...kms(two, "GenerateDataKey", "Encrypt")],
      },
    ],
    GetSecretValue: [{ also: kms(one, "Decrypt") }],
    BatchGetSecretValue: [
      { with: { secretIdList: ["db"] }, also: [sm("GetSecretValue"), ...kms(one, "Decrypt")] },
      { with: { filters: [{ key: "name", values: ["none"] }] }, also: [sm("ListSecrets", "*")] },
    ],
    PutSecretValue: [{ with: { secretString }, also: sealing(one) }],
    UpdateSecret: [
      { with: { description: "text" } },
      { with: { secretString }, also: sealing(one) },
      { with: { kmsKeyId: "alias/two" }, also: sealing(two) },
    ],
    RotateSecret: [
      { with: { rotationLambdaArn: fn }, also: [["lambda:InvokeFunction", fn]] },
      {
        with: { rotationLambdaArn: `${fn}:live`, externalSecretRotationRoleArn: ops },
        also: [
          ["lambda:InvokeFunction", fn],
          denyOnly("lambda:InvokeFunction", `${fn}:live`),
          denyOnly("iam:PassRole", ops),
        ],
      },
    ],
    CheckRotation: [{ with: { rotationLambdaArn: fn }, also: [["lambda:InvokeFunction", fn]] }],
    ReplicateSecretToRegions: [
      { with: replicas, also: [...kms(one, "Decrypt"), ...kms(two, "GenerateDataKey", "Encrypt")] },
    ],
    ListSecretAccess: [{ also: [sm("GetResourcePolicy")] }],
    CreateLeasedSecret: [
      {
        on: [fresh],
        also: [sm("CreateSecret", fresh), sm("GetSecretValue"), ...kms(one, "Decrypt")],
      },
    ],
    RevokeLeases: [{}, { with: { forget: true }, also: [sm("DeleteSecret")] }],
    TracePermissions: [{ on: [other] }],
    Offboard: [
      {
        on: [other],
        also: [
          "UpdatePrincipal",
          "EndSessions",
          "DeleteAccessKey",
          "DeleteToken",
          "UnbindIdentity",
        ].map((step) => denyOnly(`holdfast:${step}`, other)),
      },
    ],
    ReassignAddress: [{ with: { who: "ci:person/a@example.com" }, on: [provider], also: [guard] }],
    Reinstate: [{ on: [other], also: [guard, denyOnly("holdfast:UpdatePrincipal", other)] }],
    ValidateResourcePolicy: [{ with: { secretId: "db" }, also: [sm("PutResourcePolicy")] }],
    GetSecretHistory: [{ also: [sm("ListSecretVersionIds")] }],
    RecreateSecret: [
      { with: { tags }, also: [sm("CreateSecret", fresh), sm("TagResource", fresh)] },
    ],
    ChangeSecrets: [
      batch({ name: "db", action: "delete" }, db, [sm("DeleteSecret")]),
      batch({ name: "new", action: "create", tags, arnSuffix: "AbCdEf" }, fresh, [
        ...[sm("CreateSecret", fresh), sm("TagResource", fresh)],
        ["holdfast:RecreateSecret", "*"],
      ]),
      batch({ name: "db", action: "put", versions: [{ secretString }] }, db, [
        ...[sm("DescribeSecret"), sm("PutSecretValue"), ...sealing(one)],
      ]),
      batch({ name: "db", action: "update", description: "text", tags }, db, [
        ...[sm("UpdateSecret"), sm("TagResource")],
      ]),
      batch({ name: "db", action: "update", labels: [{ label: "a", versionId: token(1) }] }, db, [
        sm("UpdateSecretVersionStage"),
      ]),
    ],
    CreateProposal: [
      {
        with: { changes: [{ name: "team/new", action: "create", versions: [{ secretString }] }] },
        also: [
          sm("DescribeSecret", folder),
          ...[
            "holdfast:CreateProposal",
            "holdfast:ChangeSecrets",
            "secretsmanager:CreateSecret",
          ].map((action) => denyOnly(action, folder)),
        ],
      },
    ],
    CreateKey: [
      { with: { tags }, also: kms(newKey, "TagResource") },
      {
        with: { aliasName: "alias/new" },
        also: [...kms(alias("new"), "CreateAlias"), ...kms(newKey, "CreateAlias")],
      },
    ],
    Decrypt: [
      { with: { ciphertextBlob }, on: [one] },
      { with: { ciphertextBlob, keyId: two }, on: [one] },
    ],
    ReEncrypt: [
      { with: { ciphertextBlob, destinationKeyId: two }, on: [one], also: kms(two, "ReEncryptTo") },
    ],
    CreateAlias: [{ with: { aliasName: "alias/new", targetKeyId: one }, on: [alias("new"), one] }],
    UpdateAlias: [{ with: { targetKeyId: two }, on: [alias("one"), one, two] }],
    DeleteAlias: [{ on: [alias("one"), one] }],
    CheckReadiness: [{ also: [sm("ListSecrets", "*")] }],
    ListExposures: [{ also: [sm("ListSecrets", "*")] }],
    ...each(["CreateWebhook", "DescribeWebhook", "TestWebhook", "DeleteWebhook"], webhook),
    ...each(["InviteMember", "InviteRegion", "JoinRegion", "DeregisterManagingService"], [gives]),
    ...each(["UpdatePrincipal", "CreateToken", "CreateAccessKey"], [gives]),
    ...each(["CreatePolicy", "CreatePolicyVersion", "SetDefaultPolicyVersion"], [gives]),
    ...each(["DeletePolicyVersion", "TagPolicy", "AttachPolicy", "DetachPolicy"], [gives]),
    ...each(["UpdateIdentityProvider", "ShareIdentities", "FollowIdentities"], [gives]),
    ...each(["PutPolicy", "DeletePolicy"], [gives, { ...gives, ...onHolder }]),
    ...each(["AddToGroup", "RemoveFromGroup"], [{ ...gives, on: [other, iam("group/admins")] }]),
    ...each(["UpdateToken", "UpdateAccessKey"], [{ ...gives, with: { active: true } }]),
    RegisterManagingService: [{ ...gives, on: ["*"] }],
    ProtectRegion: [{ also: [guard, ["holdfast:ShareIdentities", "*"]] }],
    SetStandIn: [{}, { ...gives, with: { enabled: true } }],
    CreatePrincipal: [{ ...gives, with: { principal: "user/new" }, on: [iam("user/new")] }],
    DescribePolicy: [{}, onHolder],
    DescribeAccessKey: [{ on: [other] }],
    ListGroups: [{ with: { member: "user/other" }, also: [["holdfast:DescribePrincipal", other]] }],
    PutIdentityProvider: [{ ...gives, with: { provider: "provider/ci" } }],
    BindIdentity: [{ ...binding, also: [guard, denyOnly("holdfast:BindIdentity", provider)] }],
    UnbindIdentity: [{ ...binding, also: [denyOnly("holdfast:UnbindIdentity", provider)] }],
    CreateConsoleLink: [{ also: [denyOnly("holdfast:CreateConsoleLink", "*")] }],
    SetSingleSignOn: [gives],
    PutGrant: [{ on: [folder], also: [["holdfast:PutPolicy", other], guard] }],
    ...each(["PutApprovalRule", "DeleteApprovalRule"], [{ ...gives, on: [folder] }]),
    ...each(
      ["CreateServiceToken", "RenewServiceToken", "CreateSync", "UpdateSync", "ResumeSync"],
      [{ on: [folder], also: [guard, denyOnly("holdfast:PutGrant", folder)] }],
    ),
    ...each(
      ["DeleteGrant", "RevokeServiceToken", "PlanRetirement", "FinishRetirement"],
      [{ on: [folder] }],
    ),
    ...each(["RunSync", "PauseSync", "DeleteSync"], [{ on: [folder] }]),
    ...each(["GetEnvironmentHistory", "GetPastEnvironment"], [{ with: { folders: ["none/"] } }]),
    ...Object.fromEntries(
      Object.entries(ofParties).map(([name, resource]) => [
        name,
        [{ also: [denyOnly(askedActions[name as PublicOperationName][0], resource)] }],
      ]),
    ),
    AssumeRole: [
      {},
      { with: { tags }, also: [["sts:TagSession", ops]] },
      { with: { sourceIdentity: "text" }, also: [["sts:SetSourceIdentity", ops]] },
    ],
  };
}

function each(names: readonly PublicOperationName[], rows: readonly Row[]) {
  return Object.fromEntries(names.map((name) => [name, rows]));
}

const role = { principal: "role/ops" };
const boundary = { permissionsBoundary: "shared" };
const removal = { removeTags: ["team"] };

/** IAM's names for an operation on `user/other` or `role/ops`. `~` is User or Role. */
const iamNames: readonly (readonly [string, PublicOperationName, Fields?])[] = [
  ["Create~", "CreatePrincipal"],
  ["Tag~", "CreatePrincipal", { tags }],
  ["Get~", "DescribePrincipal"],
  ["Delete~", "DeletePrincipal"],
  ["Tag~", "UpdatePrincipal", { tags }],
  ["Untag~", "UpdatePrincipal", removal],
  ["Put~PermissionsBoundary", "UpdatePrincipal", boundary],
  ["Delete~PermissionsBoundary", "UpdatePrincipal", { permissionsBoundary: "" }],
  ["Put~Policy", "PutPolicy"],
  ["Get~Policy", "DescribePolicy"],
  ["Delete~Policy", "DeletePolicy"],
  ["Attach~Policy", "AttachPolicy"],
  ["Detach~Policy", "DetachPolicy"],
  ["UpdateAssumeRolePolicy", "UpdatePrincipal", { ...role, trustPolicy: trusting(account) }],
  ["CreateAccessKey", "CreateAccessKey"],
  ["UpdateAccessKey", "UpdateAccessKey"],
  ["DeleteAccessKey", "DeleteAccessKey"],
  ["ListAccessKeys", "ListCredentials"],
  ["AddUserToGroup", "AddToGroup"],
  ["RemoveUserFromGroup", "RemoveFromGroup"],
  ["CreateGroup", "CreateGroup"],
  ["CreatePolicy", "CreatePolicy"],
  ["CreatePolicyVersion", "CreatePolicyVersion"],
  ["SetDefaultPolicyVersion", "SetDefaultPolicyVersion"],
  ["TagPolicy", "TagPolicy", { tags }],
  ["UntagPolicy", "TagPolicy", removal],
  ["DeleteOpenIDConnectProvider", "DeleteIdentityProvider"],
  ["AddClientIDToOpenIDConnectProvider", "UpdateIdentityProvider", { addAudiences: ["b"] }],
];

/** The resource of the first of these fields that the request has. */
function usualResources({ name, request }: Call, key: string): readonly string[] {
  if (["anybody", "unless denied", "rule"].includes(askedActions[name][1])) return [];
  const byField = {
    secretId: db,
    keyId: key,
    holder: other,
    principal: other,
    role: ops,
    group: iam("group/admins"),
    policyName: iam("policy/shared"),
    provider,
  };
  return [Object.entries(byField).find(([field]) => field in request)?.[1] ?? "*"];
}

const statement = (Effect: string, [Action, Resource]: Permission) => ({
  Effect,
  Action,
  Resource,
});

/** Of a BatchGetSecretValue, a denied item counts too. */
async function deniesWith(region: Region, call: Call, statements: readonly object[]) {
  const harmless = statement("Allow", ["holdfast:WhoAmI", "*"]);
  await region.putPolicy("user/caller", [harmless, ...statements]);
  const { arn, uniqueId } = region.node.parts.access.known.principal("user/caller")?.record ?? {};
  const caller = { arn: arn ?? "", account, kind: "user", userId: uniqueId } as const;
  const outcome = await region.trial(caller, call);
  assert.notEqual(outcome.refusal?.code, "validation_failed", JSON.stringify(outcome.refusal));
  const isItemDenied = JSON.stringify(outcome.response?.["errors"] ?? "").includes("AccessDenied");
  return isDenied(outcome) || isItemDenied ? JSON.stringify(outcome) : undefined;
}

async function faultsOf(region: Region, call: Call, required: readonly Permission[]) {
  const faults = [];
  const needed = required.filter(([, , kind]) => kind === undefined);
  const allowing = (list: readonly Permission[]) => list.map((one) => statement("Allow", one));
  const denial = await deniesWith(region, call, allowing(needed));
  if (denial !== undefined) faults.push(`needs more than is listed: ${denial}`);
  for (const permission of required) {
    const withDeny = [allowAll, statement("Deny", permission)];
    if ((await deniesWith(region, call, withDeny)) === undefined) {
      faults.push(`ignores a Deny of ${permission.join(" ")}`);
    }
    const rest = allowing(needed.filter((one) => one !== permission));
    if (needed.includes(permission) && (await deniesWith(region, call, rest)) === undefined) {
      faults.push(`needs no Allow of ${permission.join(" ")}`);
    }
  }
  return faults.map((fault) => `${call.name} ${Object.keys(call.request).join()} ${fault}`);
}

describe("the permissions that an operation requires", () => {
  it("are together sufficient, and each is necessary", async () => {
    const region = await fullRegion(() => undefined);
    await region.must("UpdatePrincipal", { principal: "role/ops", trustPolicy: trusting(account) });
    const policyDocument = policyText(allowAll);
    await region.must("PutPolicy", { holder: "user/other", policyName: "shared", policyDocument });
    const [one = "", two = ""] = (region.ids["keyId"] ?? []).map((id) =>
      regional("kms", `key/${id}`),
    );
    const rows = rowsFor(one, two, region.ciphertexts[0]);
    const faults = [];
    for (const name of publicOperationNames) {
      // Only the holder of an OIDC token can call it: see
      // transport/https/web-identity.slow.test.ts.
      if (askedActions[name][1] === "web identity") continue;
      for (const row of rows[name] ?? [{}]) {
        const call = { name, request: { ...ordinaryRequest(region, name), ...row.with } };
        const resources = row.on ?? usualResources(call, one);
        const own = resources.map((resource): Permission => [askedActions[name][0], resource]);
        faults.push(...(await faultsOf(region, call, [...own, ...(row.also ?? [])])));
      }
    }

    assert.ok(faults.length === 0, faults.join("\n"));
  });

  it("include the absence of a Deny of the operation's name in IAM", async () => {
    const region = await fullRegion(() => undefined);
    for (const [pattern, name, fields] of iamNames) {
      for (const [kind, id] of Object.entries({ User: "user/other", Role: "role/ops" })) {
        if (kind === "Role" && !pattern.includes("~")) continue;
        const target = { ["holder" in operations[name].input ? "holder" : "principal"]: id };
        const request = { ...ordinaryRequest(region, name), ...(pattern.includes("~") && target) };
        const call = { name, request: { ...request, ...fields } };
        const action = `iam:${pattern.replace("~", kind)}`;

        assert.equal(await deniesWith(region, call, [allowAll]), undefined, action);
        assert.ok(
          await deniesWith(region, call, [allowAll, statement("Deny", [action, "*"])]),
          action,
        );
      }
    }
  });
});
