// The IAM API, called by the AWS SDK against a whole node.
import assert from "node:assert/strict";
import { IAM, IAMServiceException, paginateListRoles } from "@aws-sdk/client-iam";
import { SecretsManager } from "@aws-sdk/client-secrets-manager";
import { after, before, describe, it } from "mocha";
import { HoldfastClient } from "../../../../src/client/client.ts";
import { policyText } from "../../access/example-policy.ts";
import { startAwsNode, type AwsNode } from "./aws-clients.ts";

const arn = (resource: string): string => `arn:aws:iam::000000000000:${resource}`;
const allowing = (Action: string, Resource = "*"): string =>
  policyText({ Effect: "Allow", Action, Resource });
const PolicyDocument = allowing("secretsmanager:ListSecrets");
const AssumeRolePolicyDocument = policyText({
  Effect: "Allow",
  Action: "sts:AssumeRole",
  Principal: { AWS: arn("root") },
});

let node: AwsNode;
let whole: AwsNode["whole"];
let iam: IAM;
let client: HoldfastClient;

function iamAs(credentials: { accessKeyId: string; secretAccessKey: string }): IAM {
  return new IAM({ ...node.sdk, credentials: { ...credentials } });
}

/** A new user with one inline policy, and a client with its access key. */
async function userWith(UserName: string, document: string, more: object = {}): Promise<IAM> {
  await iam.createUser({ UserName, ...more });
  await iam.putUserPolicy({ UserName, PolicyName: "own", PolicyDocument: document });
  const { AccessKey } = await iam.createAccessKey({ UserName });
  const { AccessKeyId: accessKeyId = "", SecretAccessKey: secretAccessKey = "" } = AccessKey ?? {};
  return iamAs({ accessKeyId, secretAccessKey });
}

async function managedPolicy(PolicyName: string, more: object = {}): Promise<string> {
  const { Policy } = await iam.createPolicy({ PolicyName, PolicyDocument, ...more });
  return Policy?.Arn ?? "";
}

/** Expects `STATUS Code: message`. */
async function assertFails(call: Promise<unknown>, expected: RegExp): Promise<void> {
  await assert.rejects(call, (error) => {
    assert.ok(error instanceof IAMServiceException, String(error));
    const { Code } = Reflect.get(error, "Error") as { Code: string };
    assert.match(`${error.$metadata.httpStatusCode} ${Code}: ${error.message}`, expected);
    return true;
  });
}

describe("the IAM API", () => {
  before(async () => {
    node = await startAwsNode();
    ({ whole, admin: client } = node);
    iam = iamAs(whole.credentials);
  });
  after(() => node[Symbol.asyncDispose]());

  it("returns a role as it was written, its trust policy URL-encoded", async () => {
    const boundary = await managedPolicy("role-boundary", { Path: "/bounds/" });
    const settings = {
      RoleName: "shop",
      Path: "/apps/web/",
      Description: "<a & b>\r\n",
      Tags: [{ Key: "team", Value: "blau/ü" }],
    };
    const request = { ...settings, AssumeRolePolicyDocument, PermissionsBoundary: boundary };
    const created = await iam.createRole(request);

    const { Role } = await iam.getRole({ RoleName: "shop" });

    assert.deepEqual(Role, created.Role);
    assert.match(Role?.RoleId ?? "", /^AROA[A-Z0-9]{16}$/);
    assert.deepEqual(Role, {
      ...settings,
      Arn: arn("role/apps/web/shop"),
      RoleId: Role?.RoleId,
      CreateDate: Role?.CreateDate,
      AssumeRolePolicyDocument: encodeURIComponent(AssumeRolePolicyDocument),
      MaxSessionDuration: 3_600,
      PermissionsBoundary: { PermissionsBoundaryType: "Policy", PermissionsBoundaryArn: boundary },
    });
    const { principal } = await client.describePrincipal({ principal: arn("role/apps/web/shop") });
    assert.equal(principal?.permissionsBoundary, "role-boundary");
  });

  it("keeps five versions of a policy, of which the default is in force", async () => {
    const PolicyArn = await managedPolicy("versioned");
    await iam.createUser({ UserName: "versioned" });
    await iam.attachUserPolicy({ UserName: "versioned", PolicyArn });
    const may = async (action: string) =>
      (await client.testAccess({ principal: "user/versioned", action })).allowed;
    const add = (as: "default" | "draft") =>
      iam.createPolicyVersion({
        PolicyArn,
        PolicyDocument: allowing("kms:ListKeys"),
        SetAsDefault: as === "default",
      });

    await add("draft");
    assert.equal(await may("kms:ListKeys"), false);
    for (let version = 3; version <= 5; version += 1) await add("default");
    assert.deepEqual(
      [await may("kms:ListKeys"), await may("secretsmanager:ListSecrets")],
      [true, false],
    );
    await assertFails(add("default"), /^409 LimitExceeded: .* 5 versions/);
    await assertFails(
      iam.deletePolicyVersion({ PolicyArn, VersionId: "v5" }),
      /^409 DeleteConflict/,
    );

    await iam.setDefaultPolicyVersion({ PolicyArn, VersionId: "v1" });
    await iam.deletePolicyVersion({ PolicyArn, VersionId: "v5" });
    await add("draft");

    assert.equal(await may("secretsmanager:ListSecrets"), true);
    const { Versions = [] } = await iam.listPolicyVersions({ PolicyArn });
    assert.deepEqual(
      Versions.map(({ VersionId, IsDefaultVersion }) => `${VersionId} ${IsDefaultVersion}`),
      ["v6 false", "v4 false", "v3 false", "v2 false", "v1 true"],
    );
    const { PolicyVersion } = await iam.getPolicyVersion({ PolicyArn, VersionId: "v2" });
    assert.equal(decodeURIComponent(PolicyVersion?.Document ?? ""), allowing("kms:ListKeys"));
    await assertFails(iam.getPolicyVersion({ PolicyArn, VersionId: "v5" }), /^404 NoSuchEntity/);
  });

  it("has IAM's error codes, which Terraform matches", async () => {
    const [UserName, GroupName] = ["busy", "busy"];
    const PolicyArn = await managedPolicy("busy", { Path: "/a/" });
    await userWith(UserName, PolicyDocument);
    await iam.createGroup({ GroupName });
    await iam.attachGroupPolicy({ GroupName, PolicyArn });

    for (const [call, expected] of [
      [() => iam.getRole({ RoleName: "none" }), /^404 NoSuchEntity: There is no role none/],
      [() => iam.getUserPolicy({ UserName, PolicyName: "none" }), /^404 NoSuchEntity/],
      [() => iam.deleteLoginProfile({ UserName }), /^404 NoSuchEntity/],
      [() => iam.getAccessKeyLastUsed({ AccessKeyId: "A".repeat(20) }), /^404 NoSuchEntity/],
      [() => iam.deletePolicy({ PolicyArn: arn("policy/b/busy") }), /^404 NoSuchEntity/],
      [
        () => iam.attachUserPolicy({ UserName, PolicyArn: "arn:aws:iam::aws:policy/a/busy" }),
        /^404 /,
      ],
      [() => iam.createUser({ UserName, Path: "/other/" }), /^409 EntityAlreadyExists/],
      [() => managedPolicy("busy"), /^409 EntityAlreadyExists/],
      [() => iam.deleteUser({ UserName }), /^409 DeleteConflict: .* still has access keys/],
      [() => iam.deleteGroup({ GroupName }), /^409 DeleteConflict: .* attached policies/],
      [() => iam.deletePolicy({ PolicyArn }), /^409 DeleteConflict/],
      [() => managedPolicy("bad", { PolicyDocument: "{" }), /^400 MalformedPolicyDocument/],
      [() => iam.createUser({ UserName: "a/b" }), /^400 ValidationError/],
      [() => iam.createUser({ UserName: "a", Path: "/a" }), /^400 ValidationError/],
      [() => iam.listUsers({ Marker: "junk" }), /^400 InvalidInput/],
      [() => iam.updateUser({ UserName, NewUserName: "b" }), /^400 .* is not supported/],
      [
        () => iam.listSAMLProviders({}),
        /^400 InvalidAction: iam:ListSAMLProviders is not supported/,
      ],
    ] as const) {
      await assertFails(call(), expected);
    }
  });

  it("comes with the messages that Terraform matches for a deleted secret", async () => {
    const secrets = new SecretsManager({ ...node.sdk, credentials: { ...whole.credentials } });
    const [SecretId, name] = ["gone", "InvalidRequestException"];
    await secrets.createSecret({ Name: SecretId, SecretString: "a" });
    await secrets.deleteSecret({ SecretId });

    const message =
      /You can't perform this operation on the secret because it was marked for deletion/;
    await assert.rejects(secrets.getSecretValue({ SecretId }), { name, message });
    await assert.rejects(secrets.getResourcePolicy({ SecretId }), { name, message });
    await assert.rejects(secrets.deleteResourcePolicy({ SecretId }), { name, message });
    await assert.rejects(secrets.createSecret({ Name: SecretId }), {
      name,
      message: /scheduled for deletion/,
    });
  });

  it("manages an OIDC provider by its ARN", async () => {
    const request = { Url: "https://ci.invalid:6443/tenant", ClientIDList: ["a"] };
    const { OpenIDConnectProviderArn } = await iam.createOpenIDConnectProvider(request);
    const named = { OpenIDConnectProviderArn };
    const added = ["b", "c", "d", "e"];
    await Promise.all(
      added.map((ClientID) => iam.addClientIDToOpenIDConnectProvider({ ...named, ClientID })),
    );

    const { Url, ClientIDList = [] } = await iam.getOpenIDConnectProvider(named);

    assert.equal(OpenIDConnectProviderArn, arn("oidc-provider/ci.invalid:6443/tenant"));
    assert.deepEqual([Url, ...ClientIDList.sort()], [request.Url, "a", ...added]);
    await assertFails(iam.createOpenIDConnectProvider(request), /^409 EntityAlreadyExists/);
    await iam.deleteOpenIDConnectProvider(named);
    await assertFails(iam.getOpenIDConnectProvider(named), /^404 NoSuchEntity/);
  });

  it("pages and filters its lists", async () => {
    const PolicyArn = await managedPolicy("paged");
    const names = ["p1", "p2", "p3", "p4", "p5"];
    for (const RoleName of names) {
      await iam.createRole({ RoleName, Path: "/paged/deep/", AssumeRolePolicyDocument });
      await iam.attachRolePolicy({ RoleName, PolicyArn });
      await iam.putRolePolicy({ RoleName: "p1", PolicyName: RoleName, PolicyDocument });
    }
    await iam.createUser({ UserName: "paged", Path: "/paged/", PermissionsBoundary: PolicyArn });
    await iam.createGroup({ GroupName: "paged" });
    await iam.attachGroupPolicy({ GroupName: "paged", PolicyArn });

    const pages = [];
    for await (const page of paginateListRoles(
      { client: iam, pageSize: 2 },
      { PathPrefix: "/paged/" },
    )) {
      pages.push(page.Roles?.map(({ RoleName }) => RoleName).join());
    }
    const inline = await iam.listRolePolicies({ RoleName: "p1", MaxItems: 3 });
    const inlineRest = await iam.listRolePolicies({ RoleName: "p1", Marker: inline.Marker });
    const first = await iam.listEntitiesForPolicy({ PolicyArn, MaxItems: 3 });
    const rest = await iam.listEntitiesForPolicy({ PolicyArn, Marker: first.Marker });
    const bounded = await iam.listEntitiesForPolicy({
      PolicyArn,
      PolicyUsageFilter: "PermissionsBoundary",
    });

    assert.deepEqual(pages, ["p1,p2", "p3,p4", "p5"]);
    assert.deepEqual(
      [inline.PolicyNames, inlineRest.PolicyNames],
      [names.slice(0, 3), names.slice(3)],
    );
    const counts = [first, rest, bounded].map((page) =>
      [page.PolicyGroups, page.PolicyRoles, page.PolicyUsers].map((list) => list?.length).join(),
    );
    assert.deepEqual(counts, ["1,2,0", "0,3,1", "0,0,1"]);
    assert.deepEqual([first.IsTruncated, rest.IsTruncated], [true, false]);
  });

  it("loses no update among ten concurrent calls", async () => {
    const RoleName = "contended";
    const names = Array.from({ length: 10 }, (_, at) => `contended-${at}`);
    await iam.createRole({ RoleName, AssumeRolePolicyDocument });
    const arns = await Promise.all(names.map((name) => managedPolicy(name)));
    const PolicyArn = arns[0];
    const tagsOf = (Key: string) => [{ Key, Value: "" }];

    await Promise.all(arns.map((each) => iam.attachRolePolicy({ RoleName, PolicyArn: each })));
    await Promise.all(
      names.map((PolicyName) => iam.putRolePolicy({ RoleName, PolicyName, PolicyDocument })),
    );
    await Promise.all(names.map((name) => iam.tagPolicy({ PolicyArn, Tags: tagsOf(name) })));

    const { AttachedPolicies = [] } = await iam.listAttachedRolePolicies({ RoleName });
    assert.deepEqual(
      AttachedPolicies.map((each) => each.PolicyArn),
      arns,
    );
    assert.deepEqual((await iam.listRolePolicies({ RoleName })).PolicyNames, names);
    assert.deepEqual((await iam.listPolicyTags({ PolicyArn })).Tags, names.flatMap(tagsOf));
  });

  it("authorizes by the stored path, and does not reveal it", async () => {
    const auditor = await userWith("auditor", allowing("holdfast:*", arn("*/team/*")), {
      Path: "/x/",
    });
    await iam.createGroup({ GroupName: "inside", Path: "/team/" });
    await userWith("outside", PolicyDocument, { Path: "/hidden/" });
    const { AccessKeyMetadata: [key] = [] } = await iam.listAccessKeys({ UserName: "outside" });

    assert.equal((await auditor.getGroup({ GroupName: "inside" })).Group?.Path, "/team/");
    await auditor.createGroup({ GroupName: "made", Path: "/team/sub/" });
    await assertFails(auditor.createGroup({ GroupName: "inside" }), /^403 AccessDenied/);
    await assertFails(
      auditor.getUser({ UserName: "outside" }),
      /^403 AccessDenied: .*:user\/outside /,
    );
    const { AccessKeyId } = key ?? {};
    await assertFails(auditor.getAccessKeyLastUsed({ AccessKeyId }), /^403 (?!.*outside)/);
    assert.equal((await iam.getAccessKeyLastUsed({ AccessKeyId })).UserName, "outside");
  });

  it("holds a user with a path to its permissions boundary", async () => {
    const everything = allowing("holdfast:*");
    const PolicyArn = await managedPolicy("limit", { Path: "/b/", PolicyDocument: everything });
    const more = { Path: "/leads/", PermissionsBoundary: PolicyArn };
    const lead = await userWith("lead", everything, more);

    const { User } = await lead.createUser({ UserName: "hired" });
    await lead.createUser({ UserName: "hired-too", PermissionsBoundary: PolicyArn });

    assert.equal(User?.PermissionsBoundary?.PermissionsBoundaryArn, PolicyArn);
    assert.equal((await lead.getUser({})).User?.Arn, arn("user/leads/lead"));
    await assertFails(lead.deleteUserPermissionsBoundary({ UserName: "lead" }), /^403 /);
    await assertFails(
      lead.createPolicyVersion({ PolicyArn, PolicyDocument, SetAsDefault: true }),
      /^403 /,
    );
  });

  it("limits a session to its role's maximum", async () => {
    await userWith("starter", allowing("sts:AssumeRole", arn("role/ci/*")), { Path: "/people/" });
    const { token = "" } = await client.createToken({ principal: "user/starter" });
    using starter = new HoldfastClient({ endpoints: [whole.grpc], ca: whole.tls.cert, token });
    await iam.createRole({ RoleName: "short", Path: "/ci/", AssumeRolePolicyDocument });
    const request = { role: arn("role/ci/short"), sessionName: "run", durationSeconds: 7_200 };

    await assert.rejects(starter.assumeRole(request), /exceeds the MaxSessionDuration/);
    await iam.updateRole({ RoleName: "short", MaxSessionDuration: 7_200 });
    const session = await starter.assumeRole(request);

    using role = new HoldfastClient({
      endpoints: [whole.grpc],
      ca: whole.tls.cert,
      token: session.token ?? "",
    });
    await assert.rejects(role.listGroups({}), /not authorized/);
    await client.endSessions({ principal: "user/starter" });
    await assert.rejects(role.listGroups({}), /security token/);
  });
});
