// Nobody gains by giving. Lee manages shop/, and approves requests for it.
import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { policyText } from "../../core/access/example-policy.ts";
import { allowAll, iam } from "../../core/services/authorization/search/random-policies.ts";
import { trusting } from "../../core/services/authorization/search/region.ts";
import { addProvider, signOn, verified } from "../people/company.ts";
import { assertRefused, token } from "../../core/services/service-node.ts";
import { team, type Team } from "./team.ts";

const secrets = (pattern: string): string => `arn:aws:secretsmanager:*:*:secret:${pattern}`;
const deny = (Action: string | string[], pattern = "*", more: object = {}) => ({
  Effect: "Deny",
  Action,
  Resource: secrets(pattern),
  ...more,
});
const rule = { level: "read", approvers: ["group/leads"], requesters: ["*"] } as const;
const limited = { cause: "limited" } as const;

describe("giving access", () => {
  let t: Team;

  const grant = (prefix: string, holder = "user/dana") => t.grant(holder, "read", prefix, t.lee);
  const request = async (prefix: string, more: object = {}) => {
    const wanted = {
      level: "read",
      prefix,
      durationSeconds: 60,
      reason: "An outage",
      ...more,
    } as const;
    return (await t.node.call("RequestAccess", wanted, t.dana)).request ?? assert.fail();
  };
  const approve = async (prefix: string) =>
    t.node.call("ApproveAccessRequest", { id: (await request(prefix)).id }, t.lee);
  const protect = (statement: object) =>
    t.node.call("PutResourcePolicy", {
      secretId: "shop/prod/db",
      resourcePolicy: policyText({ Effect: "Deny", Action: "*", Resource: "*", ...statement }),
    });

  async function bound(principal: string, ...statements: object[]): Promise<void> {
    const policyDocument = policyText(...statements);
    await t.node.call("PutPolicy", { policyName: "limit", policyDocument });
    await t.node.call("UpdatePrincipal", { principal, permissionsBoundary: "limit" });
  }

  beforeEach(async () => {
    t = await team();
    await t.grant("user/lee", "manage", "shop/");
    await t.node.call("PutApprovalRule", { ...rule, prefix: "shop/", breakGlass: ["user/dana"] });
  });

  it("is denied on a folder if the action is denied on one inside it", async () => {
    const actions = [
      "holdfast:PutGrant",
      "holdfast:PutApprovalRule",
      "holdfast:ApproveAccessRequest",
    ];
    await t.region.putPolicy("user/lee", [deny(actions, "shop/prod/*")]);

    await assertRefused(grant("shop/"), "denied_inside_folder");
    await assertRefused(approve("shop/"), "denied_inside_folder");
    await assertRefused(
      t.node.call("PutApprovalRule", { ...rule, prefix: "shop/" }, t.lee),
      "denied_inside_folder",
    );
    await grant("shop/dev/");
    await approve("shop/dev2/");
    assert.deepEqual(await t.readable(t.dana), ["shop/dev/db", "shop/dev2/db"]);
  });

  it("is judged by a Deny's conditions and exceptions", async () => {
    const elsewhere = { Condition: { StringEquals: { "aws:username": "another" } } };
    const outside = {
      Effect: "Deny",
      Action: "holdfast:PutGrant",
      NotResource: secrets("shop/dev*"),
    };
    await t.region.putPolicy("user/lee", [
      deny("holdfast:PutGrant", "shop/dev/*", elsewhere),
      outside,
    ]);

    await grant("shop/dev/");
    await assertRefused(grant("shop/"), "access_denied");
  });

  it("cannot be requested round a Deny of requests, but may be under a Deny of everything", async () => {
    await t.region.putPolicy("user/dana", [deny("holdfast:RequestAccess", "shop/prod/*")]);
    await assertRefused(request("shop/", { breakGlass: true }), "denied_inside_folder");

    await t.region.putPolicy("user/dana", [deny("*", "shop/prod/*")]);
    await request("shop/", { breakGlass: true });
    assert.deepEqual(await t.readable(t.dana), ["shop/dev/db", "shop/dev2/db"]);
  });

  it("does not get round a secret's policy that denies the giver", async () => {
    await protect({ Principal: { AWS: t.lee.arn } });

    await assertRefused(grant("shop/", "role/own"), "grant_exceeds_own");
    const { arn = "" } = await t.node.call("DescribeSecret", { secretId: "shop/prod/db" });
    await assertRefused(grant(arn), "grant_exceeds_own");
    await assertRefused(approve("shop/prod/"), "access_request_denied", limited);
    await grant("shop/prod/pci/", "role/own");
  });

  it("does not get round a policy that denies the giver's kind of credential", async () => {
    await protect({
      Principal: "*",
      Action: "secretsmanager:GetSecretValue",
      Condition: { Null: { "aws:TokenIssueTime": "true" } },
    });

    await assertRefused(grant("shop/", "role/own"), "grant_exceeds_own");
  });

  it("shows a manager no grant on a secret that a Deny hides from it", async () => {
    await t.grant("user/dana", "read", "shop/prod/db");
    const listed = async () => JSON.stringify(await t.node.call("ListGrants", {}, t.lee));
    assert.match(await listed(), /shop\/prod\/db/);

    await protect({ Principal: { AWS: t.lee.arn }, Action: "secretsmanager:*" });

    assert.doesNotMatch(await listed(), /shop\/prod\/db/);
  });

  it("says so if a name means a folder, and a secret of that name is left as it was", async () => {
    await t.grant("user/dana", "write", "shop/prod/db");
    const rule = { prefix: "shop/prod/db", level: "read", approvers: ["user/lee"] } as const;

    const ofRule = (await t.node.call("PutApprovalRule", rule)).warnings ?? [];
    const ofGrant = (await t.grant("user/dana", "read", "shop/prod/db")).warnings ?? [];

    assert.match(ofRule.join(), /the secret shop\/prod\/db is not in/);
    assert.match(ofGrant.join(), /grant of write on the secret shop\/prod\/db stays/);
  });

  it("is not stopped by a policy that denies the receiver as well", async () => {
    await protect({ Principal: "*", Condition: { Bool: { "aws:SecureTransport": "false" } } });
    await grant("shop/", "group/developers");

    const others = { StringNotEquals: { "aws:PrincipalArn": iam("role/own") } };
    await protect({ Principal: "*", Condition: others });
    await approve("shop/prod/");
    await assertRefused(grant("shop/prod/", "role/own"), "grant_exceeds_own");
  });

  it("does not get round a key's policy that denies the giver", async () => {
    const policy = policyText(
      { ...allowAll, Principal: { AWS: iam("root") } },
      { Effect: "Deny", Action: "kms:Decrypt", Resource: "*", Principal: { AWS: t.lee.arn } },
    );
    const kmsKeyId = (await t.node.call("CreateKey", { policy })).keyMetadata?.keyId;
    const secret = { name: "shop/prod/keyed", secretString: "v", clientRequestToken: token(1) };
    await t.node.call("CreateSecret", { ...secret, kmsKeyId });

    await assertRefused(grant("shop/prod/"), "grant_exceeds_own");
    await grant("shop/dev/");
  });

  it("is approved only within the approver's boundary, or under the same one", async () => {
    await bound("user/lee", {
      Effect: "Allow",
      Action: "secretsmanager:*",
      Resource: secrets("shop/dev/*"),
    });

    await approve("shop/dev/");
    await assertRefused(approve("shop/"), "access_request_denied", limited);
    await t.node.call("RejectAccessRequest", { id: (await request("shop/")).id }, t.lee);

    await t.node.call("UpdatePrincipal", { principal: "user/dana", permissionsBoundary: "limit" });
    await approve("shop/");
    assert.deepEqual(await t.readable(t.dana), ["shop/dev/db"]);
  });

  it("is approved under a Deny only if the requester has it too", async () => {
    const offSite = { Condition: { IpAddress: { "aws:SourceIp": "192.0.2.0/24" } } };
    await t.region.putPolicy("group/leads", [deny("secretsmanager:*", "*", offSite)]);
    await assertRefused(approve("shop/dev/"), "access_request_denied", limited);

    await t.region.putPolicy("group/developers", [deny("secretsmanager:*", "*", offSite)]);
    await approve("shop/dev/");
  });

  it("is not for a manager to do to itself, under any name or through a role", async () => {
    await addProvider(t.node);
    await t.grant("company:group/leads", "manage", "shop/");
    const person = await signOn(t.node, verified("00u1", "lee@example.com", "leads"));
    await t.grant("role/own", "manage", "shop/");
    await t.node.call("UpdatePrincipal", {
      principal: "role/own",
      trustPolicy: trusting(t.dana.arn),
    });
    const assumed = await t.node.call(
      "AssumeRole",
      { role: "role/own", sessionName: "dana" },
      t.dana,
    );

    for (const [holder, by] of [
      ["user/lee", t.lee],
      ["company:person/LEE@example.com", person],
      ["company:person/00u1", person],
      ["user/dana", t.region.signIn(assumed)],
      ["role/own", await t.region.tokenOf("role/own")],
    ] as const) {
      await assertRefused(t.grant(holder, "read", "shop/prod/", by), "grant_to_self");
    }
    await grant("shop/prod/", "group/leads");
  });

  describe("around a folder with rules of its own", () => {
    const inner = { prefix: "shop/prod/pci/", level: "read", approvers: ["user/lee"] } as const;

    it("leaves that folder out, so break-glass still reaches the rest", async () => {
      const { warnings = [] } = await t.node.call("PutApprovalRule", inner, t.lee);
      assert.match(warnings.join(), /break the glass on shop\/ cannot do so on shop\/prod\/pci\//);

      const { hasExceptions, prefix } = await request("shop/prod/", { breakGlass: true });

      assert.deepEqual([prefix, hasExceptions], ["shop/prod/", true]);
      assert.deepEqual(await t.readable(t.dana), ["shop/prod/db"]);
      const listing = await t.node.call("ListFolder", { prefix: "shop/prod/" }, t.dana);
      assert.equal(listing.isPartial, true);
      await t.node.call("DeleteGrant", { holder: "user/dana", prefix: "shop/prod/" });
      assert.deepEqual(await t.readable(t.dana), []);
    });

    it("leaves out a folder whose rule is newer than the request", async () => {
      const { id } = await request("shop/prod/");
      await t.node.call("PutApprovalRule", inner);

      await t.node.call("ApproveAccessRequest", { id }, t.lee);

      assert.deepEqual(await t.readable(t.dana), ["shop/prod/db"]);
    });
  });

  describe("to one secret", () => {
    beforeEach(async () => {
      for (const name of ["shop/prod/db2", "shop/prod/db-backup", "shop/prod/pci"]) {
        await t.node.call("CreateSecret", {
          name,
          secretString: "v",
          clientRequestToken: token(1),
        });
      }
    });
    const reads = (secretId: string) =>
      t.node.call("GetSecretValue", { secretId }, t.dana).then(Boolean, () => false);

    it("covers no other, and is revoked by its name after the secret is gone", async () => {
      const { grant: made } = await grant("shop/prod/db");

      assert.equal(made?.prefix, "shop/prod/db");
      assert.deepEqual(
        await Promise.all(["db", "db2", "db-backup"].map((each) => reads(`shop/prod/${each}`))),
        [true, false, false],
      );
      await t.node.call("DeleteSecret", {
        secretId: "shop/prod/db",
        forceDeleteWithoutRecovery: true,
      });
      await t.node.call("DeleteGrant", { holder: "user/dana", prefix: "shop/prod/db" }, t.lee);
      assert.deepEqual((await t.node.call("ListGrants", { holder: "user/dana" })).grants, []);
    });

    it("takes its ARN if a folder has the same name", async () => {
      const { arn = "" } = await t.node.call("DescribeSecret", { secretId: "shop/prod/pci" });

      await grant(arn);
      assert.deepEqual(
        [await reads("shop/prod/pci"), await reads("shop/prod/pci/card")],
        [true, false],
      );
      assert.equal((await grant("shop/prod/pci")).grant?.prefix, "shop/prod/pci/");
    });

    it("is requested without learning whether it exists", async () => {
      const [real, absent] = [await request("shop/prod/db"), await request("shop/prod/none")];
      assert.deepEqual([real.prefix, absent.prefix], ["shop/prod/db", "shop/prod/none"]);
      const denials = ["shop/prod/db", "shop/prod/none"].map((prefix) =>
        t.grant("user/dana", "read", prefix, t.dana).catch((error: unknown) =>
          String(error)
            .replace(prefix, "")
            .replace(/\(decision.*/, ""),
        ),
      );
      assert.equal(new Set(await Promise.all(denials)).size, 1);

      await t.node.call("ApproveAccessRequest", { id: real.id }, t.lee);

      assert.deepEqual(await t.readable(t.dana), ["shop/prod/db"]);
    });
  });

  it("lets a manager ask who can read in its folder, without the names of policies", async () => {
    await t.region.putPolicy("user/dana", [{ ...allowAll, Action: "secretsmanager:Get*" }]);

    const { entries = [], isPartial } = await t.node.call(
      "ListSecretAccess",
      { secretId: "shop/dev/db" },
      t.lee,
    );

    assert.equal(isPartial, false);
    assert.deepEqual(
      entries.map(({ principal, reasons }) => [principal, reasons]),
      [
        ["user/dana", ["approval rule read shop/"]],
        ["user/dana", ["a policy"]],
        ["user/lee", ["grant manage shop/ to user/lee"]],
      ],
    );
  });
});
