import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { grantedFunctions, grantPolicy } from "../../../src/core/access/grant-policy.ts";
import { folderPrefix } from "../../../src/base/folder-prefix.ts";
import { lintPolicy } from "../../../src/core/access/policy-lint.ts";
import { readyMadePolicy } from "../../../src/core/access/ready-made-policies.ts";
import { actionCatalog } from "../../../src/contract/action-catalog.ts";
import { builtInFunctionNames } from "../../../src/features/rotation/function-at.ts";
import { policyText } from "../../core/access/example-policy.ts";
import { iam, regional } from "../../core/services/authorization/search/random-policies.ts";
import { administrator, assertRefused, token } from "../../core/services/service-node.ts";
import { hourMs, team, type Team } from "./team.ts";
import { grantLevels } from "../../../src/contract/action-sets.ts";

let t: Team;

describe("a grant", () => {
  beforeEach(async () => {
    t = await team();
  });

  it("covers one folder for a group's members, until it is revoked", async () => {
    const { grant } = await t.grant("group/developers", "read", "shop/dev");

    assert.equal(grant?.prefix, "shop/dev/");
    assert.deepEqual([await t.readable(t.dana), await t.readable(t.lee)], [["shop/dev/db"], []]);

    const revoked = { holder: "group/developers", prefix: "shop/dev/*" };
    await t.node.call("DeleteGrant", revoked);
    assert.deepEqual(await t.readable(t.dana), []);
    await assertRefused(t.node.call("DeleteGrant", revoked), "grant_not_found");
  });

  it("warns that a disabled user cannot use it", async () => {
    const warnings = async () => (await t.grant("user/dana", "read", "shop/dev")).warnings?.join();
    assert.equal(await warnings(), "");

    await t.node.call("UpdatePrincipal", { principal: "user/dana", disabled: true });

    assert.match((await warnings()) ?? "", /user\/dana is disabled/);
  });

  it("allows more at each level", async () => {
    const [secretId, clientRequestToken] = ["shop/dev/db", token(2)];
    const checks = [
      ["GetSecretHistory", { secretId }],
      ["ListFolder", {}],
      ["ListRotations", {}],
      ["GetSecretValue", { secretId }],
      ["BatchGetSecretValue", { filters: [{ key: "name", values: ["shop/"] }] }],
      ["PutSecretValue", { secretId, clientRequestToken, secretString: "x" }],
      ["DeleteSecret", { secretId }],
      ["DeleteSecret", { secretId, forceDeleteWithoutRecovery: true }],
      ["RotateSecret", { secretId, rotationLambdaArn: "random-value" }],
      ["PutResourcePolicy", { secretId }],
      ["CreateSecret", { name: "shop/dev2/new" }],
    ].map(([name, request]) => ({
      action: `holdfast:${name as string}`,
      request: JSON.stringify(request),
    }));
    const allowed = [];
    for (const level of grantLevels) {
      await t.grant("user/dana", level, "shop/dev/");
      allowed.push(
        (await t.node.call("CheckPermissions", { checks }, t.dana)).allowed?.map(Number).join(""),
      );
    }

    // The level `own` adds no action on secrets.
    const ofManagers = "11111111100";
    assert.deepEqual(allowed, [
      "11100000000",
      "11111000000",
      "11111110000",
      ofManagers,
      ofManagers,
    ]);
  });

  it("expires, yields to a Deny, and is named in explanations", async () => {
    await t.grant("user/dana", "read", "shop/prod/", administrator, 3_600);
    const Resource = regional("secretsmanager", "secret:shop/prod/pci/*");
    await t.region.putPolicy("user/dana", [{ Effect: "Deny", Action: "*", Resource }]);
    const query = {
      principal: "user/dana",
      action: "secretsmanager:GetSecretValue",
      resource: "shop/prod/db",
    };

    assert.match(
      (await t.node.call("TestAccess", query)).reasons?.join() ?? "",
      /grant read shop\/prod\//,
    );
    t.node.clock.advance(hourMs - 1);
    assert.deepEqual(await t.readable(t.dana), ["shop/prod/db"]);
    t.node.clock.advance(1);
    assert.deepEqual(await t.readable(t.dana), []);
    assert.deepEqual((await t.node.call("ListGrants", {})).grants, []);
  });

  it("leaves a lasting one if it expires, and says what it replaces", async () => {
    await t.grant("user/dana", "read", "shop/dev/");

    const timed = await t.grant("user/dana", "write", "shop/dev/", administrator, 60);
    t.node.clock.advance(60_000);

    assert.match(timed.warnings?.join() ?? "", /also keeps a grant of read/);
    assert.deepEqual(await t.readable(t.dana), ["shop/dev/db"]);
    const lowered = await t.grant("user/dana", "list", "shop/dev/");
    assert.match(lowered.warnings?.join() ?? "", /replaces a wider or longer grant of read/);
    assert.deepEqual(await t.readable(t.dana), []);
  });

  it("does not count against the quota of policies, and does not pass to a namesake", async () => {
    for (let at = 0; at < 30; at += 1) await t.grant("user/dana", "read", `other/${at}/`);
    await t.grant("user/dana", "read", "shop/dev/");
    assert.deepEqual(await t.readable(t.dana), ["shop/dev/db"]);

    await t.node.call("DeletePrincipal", { principal: "user/dana" });

    assert.deepEqual(await t.readable(await t.user("dana")), []);
    assert.deepEqual((await t.node.call("ListGrants", {})).grants, []);
  });

  it("is made by a manager only within its folder, its time and its own limits", async () => {
    await t.grant("user/lee", "manage", "shop/prod/", administrator, 3_600);

    await t.grant("user/dana", "manage", "shop/prod/pci/", t.lee, 3_600);
    await assertRefused(t.grant("user/dana", "read", "shop/", t.lee, 60), "access_denied");
    await assertRefused(t.grant("user/lee", "read", "shop/prod/", t.lee), "grant_exceeds_own");
    await assert.rejects(t.grant("user/dana", "read", "shop/prod/", t.lee), /own grant .* ends at/);
    const rule = { prefix: "shop/prod/", level: "read", breakGlass: ["user/lee"] } as const;
    await assertRefused(t.node.call("PutApprovalRule", rule, t.lee), "grant_exceeds_own");

    const Resource = regional("secretsmanager", "secret:shop/prod/pci/card-??????");
    await t.region.putPolicy("group/leads", [
      { Effect: "Deny", Action: "*:GetSecretValue", Resource },
    ]);
    await assertRefused(t.grant("user/dana", "read", "shop/prod/", t.lee, 60), "grant_exceeds_own");
    await t.grant("user/dana", "list", "shop/prod/", t.lee, 60);
    await t.grant("user/dana", "read", "shop/prod/eu/", t.lee, 60);
    assert.equal(t.node.parts.access.known.administratorReplacedAt(), undefined);
  });

  it("is revoked without those on the folders inside it", async () => {
    await t.grant("user/dana", "read", "shop/");
    await t.grant("user/dana", "read", "shop/dev/");

    await t.node.call("DeleteGrant", { holder: "user/dana", prefix: "shop/" });

    assert.deepEqual(await t.readable(t.dana), ["shop/dev/db"]);
  });

  it("is not made by a manager whose session a policy confines", async () => {
    await t.grant("role/own", "manage", "shop/prod/");
    const Action = ["holdfast:PutGrant"];
    const policy = policyText({ Effect: "Allow", Action, Resource: "*" });
    const [plain, confined] = [await t.region.session(), await t.region.session({ policy })];

    await assertRefused(t.grant("user/dana", "read", "shop/prod/", confined), "grant_exceeds_own");
    await t.grant("user/dana", "read", "shop/prod/", plain);
  });

  it("lets a manager delete a rule only if the grant does not expire", async () => {
    const rule = { prefix: "shop/prod/", level: "read" } as const;
    await t.node.call("PutApprovalRule", { ...rule, breakGlass: ["user/dana"] });
    await t.grant("user/lee", "manage", "shop/prod/", administrator, 3_600);

    await assertRefused(t.node.call("DeleteApprovalRule", rule, t.lee), "grant_exceeds_own");

    await t.grant("user/lee", "manage", "shop/prod/");
    await t.node.call("DeleteApprovalRule", rule, t.lee);
  });

  it("is listed to its holder and to the folder's manager only", async () => {
    await t.grant("group/developers", "write", "shop/dev/");
    await t.grant("user/lee", "manage", "shop/prod/");
    await t.grant("role/own", "read", "shop/");
    const listed = async (caller = t.dana, prefix?: string) =>
      (await t.node.call("ListGrants", { prefix }, caller)).grants
        ?.map((each) => each.holder)
        .sort();

    assert.deepEqual(
      [await listed(), await listed(t.dana, "shop/prod/")],
      [["group/developers"], []],
    );
    assert.deepEqual(await listed(t.lee), ["user/lee"]);
    assert.deepEqual(await listed(t.lee, "shop/prod/"), ["role/own", "user/lee"]);
  });

  it("works with a key that delegates to the account, and warns of one that does not", async () => {
    const { keyMetadata } = await t.node.call("CreateKey", {});
    const keyId = keyMetadata?.keyId ?? "";
    const secret = { name: "shop/dev/keyed", kmsKeyId: keyId, secretString: "x" };
    await t.node.call("CreateSecret", { ...secret, clientRequestToken: token(1) });
    await t.node.call("CreateSecret", { name: "shop/dev", clientRequestToken: token(1) });

    const { warnings } = await t.grant("group/developers", "read", "shop/dev");
    assert.deepEqual(warnings, [
      "The secret shop/dev is not in the folder shop/dev/, so the grant does not cover it. To grant that secret, give its ARN.",
    ]);
    await t.node.call("GetSecretValue", { secretId: secret.name }, t.dana);

    const Principal = { AWS: [administrator.arn, iam("user/lee")] };
    const policy = policyText({ Effect: "Allow", Principal, Action: "kms:*", Resource: "*" });
    await t.node.call("PutKeyPolicy", { keyId, policy });
    const [stopped, named] = [
      await t.grant("user/dana", "read", "shop/"),
      await t.grant("user/lee", "read", "shop/"),
    ];
    assert.match(
      stopped.warnings?.join() ?? "",
      /^1 secret.* such as shop\/dev\/keyed, have a KMS key/,
    );
    assert.deepEqual(named.warnings, []);
    await assertRefused(
      t.node.call("GetSecretValue", { secretId: secret.name }, t.dana),
      "kms_access_denied",
    );
  });

  it("names a folder, never a pattern", () => {
    const texts = ["a", "a/", "a/*", "*", "/", "a*", "a/?/", "${x}/", "a b/", "a/\n"];
    assert.deepEqual(texts.map(folderPrefix), [
      "a/",
      "a/",
      "a/",
      "",
      "/",
      ...Array<undefined>(5).fill(undefined),
    ]);
  });

  it("is a policy without mistakes, which covers every built-in rotation function", () => {
    for (const level of grantLevels) {
      const policy = grantPolicy({ level, prefix: "a/", expiresAt: 1 });
      assert.deepEqual(lintPolicy(policy, "identity", actionCatalog), [], level);
    }
    assert.deepEqual(grantedFunctions, builtInFunctionNames);
  });
});

describe("a list of one's own secrets", () => {
  beforeEach(async () => {
    t = await team();
    await t.grant("user/dana", "read", "shop/dev/");
  });

  it("is what batch reads, deleted secrets and rotations show too", async () => {
    const filters = [{ key: "name", values: ["shop/"] }] as const;
    const batch = await t.node.call("BatchGetSecretValue", { filters }, t.dana);
    assert.deepEqual(
      [batch.secretValues?.map(({ name }) => name), batch.errors],
      [["shop/dev/db"], []],
    );

    const both = ["shop/prod/db", "shop/dev/db"];
    const rotation = {
      rotationLambdaArn: "random-value",
      rotationRules: { automaticallyAfterDays: 9 },
    };
    for (const secretId of both) {
      await t.node.call("RotateSecret", { secretId, ...rotation, clientRequestToken: token(3) });
    }
    const { rotations } = await t.node.call("ListRotations", { maxResults: 1 }, t.dana);
    for (const secretId of both) await t.node.call("DeleteSecret", { secretId });
    const { deletedSecrets } = await t.node.call("ListDeletedSecrets", {}, t.dana);
    for (const secretId of both) {
      await t.node.call("DeleteSecret", { secretId, forceDeleteWithoutRecovery: true });
    }
    const { purgedSecrets } = await t.node.call("ListPurgedSecrets", {}, t.dana);

    assert.deepEqual(
      [rotations, deletedSecrets, purgedSecrets].map((list) =>
        list?.map(({ name }) => name).join(),
      ),
      ["shop/dev/db", "shop/dev/db", "shop/dev/db"],
    );
  });

  it("says that it is partial, whether or not the folder has other secrets", async () => {
    const rule = { prefix: "shop/prod/", level: "read", requesters: ["*"] } as const;
    await t.node.call("PutApprovalRule", rule);
    const notices = [];

    for (const prefix of ["shop/dev/", "shop/", "none/", "shop/prod/pci/"]) {
      const page = await t.node.call("ListFolder", { prefix }, t.dana);
      const alone = await t.node.call("ListFolder", { prefix, maxResults: 0 }, t.dana);
      assert.equal(alone.isPartial, page.isPartial);
      assert.equal(alone.requestablePrefix, page.requestablePrefix);
      notices.push([page.isPartial, page.requestablePrefix].join());
    }

    assert.deepEqual(notices, [",", "true,", "true,", "true,shop/prod/pci/"]);
    assert.equal((await t.node.call("ListFolder", {})).isPartial, undefined);
  });

  it("is denied by a Deny of ListSecrets, and to a caller with neither action", async () => {
    await t.region.putPolicy("user/dana", [
      { Effect: "Deny", Action: "secretsmanager:ListSecrets", Resource: "*" },
    ]);

    await assert.rejects(
      t.node.call("ListSecrets", {}, t.dana),
      /ListSecrets with an explicit deny/,
    );
    await assert.rejects(
      t.node.call("ListFolder", {}, t.lee),
      /allows the secretsmanager:ListSecrets action/,
    );
  });
});

describe("a ready-made policy", () => {
  beforeEach(async () => {
    t = await team();
  });

  it("is attached by name or by AWS's ARN, and cannot be changed", async () => {
    const policyName = "arn:aws:iam::aws:policy/AWSSecretsManagerClientReadOnlyAccess";
    await t.node.call("AttachPolicy", { holder: "user/dana", policyName });
    await t.node.call("AttachPolicy", { holder: "user/lee", policyName: "auditor" });

    assert.deepEqual([(await t.readable(t.dana)).length, await t.readable(t.lee)], [4, []]);
    assert.equal((await t.node.call("ListSecrets", {}, t.lee)).secretList?.length, 4);
    const { principal } = await t.node.call("DescribePrincipal", { principal: "user/dana" }, t.lee);
    assert.deepEqual(principal?.attachedPolicyArns, [policyName]);
    const own = {
      policyName: "auditor",
      policyDocument: policyText({ Effect: "Allow", Action: "*", Resource: "*" }),
    };
    await assertRefused(t.node.call("PutPolicy", own), "policy_ready_made");
    await assertRefused(t.node.call("CreatePolicyVersion", own), "policy_ready_made");

    await t.node.call("DetachPolicy", { holder: "user/lee", policyName: "auditor" });
    await t.node.call("PutPolicy", own);
    assert.equal(
      (await t.node.call("DescribePolicy", { policyName: "auditor" })).policyDocument,
      own.policyDocument,
    );
  });

  it("names only actions that exist", () => {
    for (const name of [
      "auditor",
      "operator",
      "SecretsManagerReadWrite",
      "AWSSecretsManagerClientReadOnlyAccess",
    ]) {
      const findings = lintPolicy(readyMadePolicy(name)?.document ?? "", "identity", actionCatalog);
      assert.deepEqual(findings, [], name);
    }
  });
});
