// Each guard of an environment that requires a review.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { beforeEach, describe, it } from "mocha";
import type { DraftOf } from "../../../src/contract/operations.ts";
import type { Principal } from "../../../src/core/access/principal.ts";
import { plainTag } from "../../../src/contract/sensitive.ts";
import { historyOf } from "../../../src/core/machine/history-records.ts";
import { policyText } from "../../core/access/example-policy.ts";
import { administrator } from "../../core/services/service-node.ts";
import { hourMs, team, type Team } from "../grants/team.ts";
import { deny } from "../replication/protected-fleet.ts";
import { openWithStandby } from "../replication/orphan-steps.ts";
import { define, put } from "./shop.ts";

type Change = NonNullable<DraftOf<"ChangeSecrets">["changes"]>[number];

const name = "shop/prod/";
const sources = { include: ["shared/"], uses: ["keys/MAIL"] };
const emergency = { overrideProtection: true, overrideReason: "An outage" };
const randomValue = "arn:aws:lambda:us-east-1:000000000000:function:random-value";
const needsReview = /shop\/prod\/ requires a review/;

describe("an environment that requires a review", () => {
  let t: Team;

  const write = (changes: readonly Change[], by: Principal, more: object = {}) =>
    t.node.call("ChangeSecrets", { clientRequestToken: randomUUID(), changes, ...more }, by);
  const switchTo = (fields: object, by = t.lee) =>
    t.node.call("SetEnvironmentProtection", { name, isProtected: true, ...fields }, by);

  async function approve(changes: readonly Change[], folder = name, by = t.lee): Promise<void> {
    const request = { clientRequestToken: randomUUID(), folder, reason: "Why", changes };
    const { proposal } = await t.node.call("CreateProposal", request, t.dana);
    await t.node.call("ApproveProposal", { proposalId: proposal?.proposalId }, by);
  }

  beforeEach(async () => {
    t = await team();
    const secrets = ["shared/HOST", "keys/MAIL", "keys/OTHER", "more/PORT", "shop/prod/HOST"];
    await write(
      secrets.map((each) => put(each)),
      administrator,
    );
    await write([define("shared/dev/", {}), define(name, sources)], administrator);
    for (const prefix of ["shop/", "shared/", "keys/"]) {
      await t.grant("user/lee", "own", prefix);
      await t.grant("user/dana", "manage", prefix);
    }
    await switchTo({ requiresReview: true });
  });

  for (const secret of ["shop/prod/NEW", "shop/prod/HOST", "shared/HOST", "keys/MAIL"]) {
    it(`rejects a write of ${secret}, also by an owner and an administrator`, async () => {
      for (const by of [t.dana, t.lee, administrator]) {
        await assert.rejects(write([put(secret, "new")], by), needsReview);
      }
      await assert.rejects(write([put(secret, "new")], t.lee, { dryRun: true }), needsReview);
    });
  }

  it("leaves other secrets, nested environments and tags alone", async () => {
    await write([put("keys/OTHER"), put("shared/dev/HOST"), put("shop/dev/HOST")], t.dana);
    const tags = [{ key: "team", value: "web" }];

    await t.node.call("TagResource", { secretId: "shop/prod/HOST", tags }, t.dana);
  });

  it("rejects a setting's mark, which can be proposed, but not its removal", async () => {
    const secretId = "shared/HOST";
    const tags = [{ key: plainTag, value: "true" }];
    await assert.rejects(t.node.call("TagResource", { secretId, tags }, t.dana), needsReview);
    const marking = [{ name: "shop/prod/HOST", action: "update", tags }];
    await assert.rejects(write(marking, t.dana), needsReview);

    await approve(marking);

    await t.node.call("UntagResource", { secretId: "shop/prod/HOST", tagKeys: [plainTag] }, t.dana);
  });

  it("covers its sources while the index is being rebuilt", async () => {
    await write([define("shop/eu/", { include: ["more/"] })], administrator);
    await switchTo({ name: "shop/eu/", requiresReview: true }, administrator);

    t.node.group.view.isIndexComplete = () => false;

    await assert.rejects(write([put("more/PORT", "new")], administrator), /shop\/eu\/ requires/);
    await write([put("keys/OTHER", "new")], t.dana);
  });

  it("lets no user with a grant write the value of an external function", async () => {
    const secretId = "shop/prod/HOST";
    const own = { name: "own", url: "https://127.0.0.1:1/rotate" };
    await t.node.call("RegisterRotationFunction", own);
    const rotationLambdaArn = randomValue.replace("random-value", own.name);
    const rotation = { secretId, rotationLambdaArn, clientRequestToken: randomUUID() };
    const { versionId } = await t.node.call("RotateSecret", { ...rotation, ...emergency });
    const value = { secretString: "next", versionStages: ["AWSPENDING"] };
    const pending = { secretId, clientRequestToken: versionId, ...value };

    await assert.rejects(t.node.call("PutSecretValue", pending, t.dana), needsReview);
    const guessed = { ...pending, rotationToken: randomUUID() };
    await assert.rejects(t.node.call("PutSecretValue", guessed, t.dana), /RotationToken/);
    await t.node.call("CreatePrincipal", { principal: "role/rotator" });
    await t.grant("role/rotator", "write", name);
    await t.node.call("PutSecretValue", pending, await t.region.tokenOf("role/rotator"));
  });

  it("rejects the end of a nested environment, whose secrets it would get", async () => {
    const deletion = { name: "shared/dev/.environment", action: "delete" };

    await assert.rejects(write([deletion], t.dana), needsReview);
  });

  it("changes through an approved proposal, which can bring a deleted value back", async () => {
    await write([put("shop/prod/OLD", "old")], t.lee, emergency);
    await write([{ name: "shop/prod/OLD", action: "delete" }], t.lee, emergency);

    await approve([
      put("shop/prod/HOST", "new"),
      { name: "shop/prod/OLD", action: "update", restore: true },
    ]);

    const { secretString } = await t.node.call("GetSecretValue", { secretId: name });
    assert.match(String(secretString), /"HOST":"new","OLD":"old"/);
  });

  it("lets only an owner of the written folder pass, and only with a reason", async () => {
    const max = await t.user("max");
    await t.grant("user/max", "own", "shop/");
    await t.grant("user/max", "write", "shared/");
    await t.grant("user/dana", "own", "shop/prod/", administrator, 3_600);
    const [own, shared] = [[put("shop/prod/HOST", "new")], [put("shared/HOST", "new")]];

    await assert.rejects(write(own, t.dana, emergency), /an owner of the folder can/);
    await assert.rejects(write(shared, max, emergency), /an owner of the folder can/);
    await assert.rejects(write(own, max, { overrideProtection: true }), needsReview);
    await assert.rejects(write(own, max, { ...emergency, overrideReason: " " }), needsReview);
    await assert.rejects(write(own, max, { overrideReason: "An outage" }), needsReview);
    await write(own, max, emergency);
    await write(shared, administrator, emergency);
  });

  it("marks an emergency in its history, and no approved change", async () => {
    await approve([put("shop/prod/HOST", "approved")]);
    t.node.clock.advance(10);
    await write([put("shop/prod/HOST", "alone")], t.lee, emergency);

    const { changes = [] } = await t.node.call("GetEnvironmentHistory", { name });

    const [last, earlier] = changes;
    assert.deepEqual([last?.isEmergency, last?.person], [true, undefined]);
    assert.equal(earlier?.isEmergency, undefined);
  });

  it("lets nobody else override its protection, as by deleting a key", async () => {
    const { keyMetadata } = await t.node.call("CreateKey", {});
    const keyId = String(keyMetadata?.keyId);
    await write([put("shop/prod/KEYED", "v", { kmsKeyId: keyId })], administrator, emergency);
    const deletion = { keyId, force: true, overrideProtection: true };

    await assert.rejects(t.node.call("ScheduleKeyDeletion", deletion), needsReview);
    await t.node.call("ScheduleKeyDeletion", { ...deletion, ...emergency });
  });

  it("obeys a policy that denies the emergency and the end of the review", async () => {
    const statements = ["holdfast:OverrideReview", "holdfast:EndReview"].map((action) =>
      deny(action, "arn:aws:secretsmanager:*:*:secret:shop/prod/*"),
    );
    const policy = { policyName: "strict", policyDocument: policyText(...statements) };
    await t.node.call("PutPolicy", { holder: "user/lee", ...policy });

    for (const secret of ["shop/prod/HOST", "shared/HOST"]) {
      await assert.rejects(write([put(secret, "new")], t.lee, emergency), needsReview);
    }
    await assert.rejects(switchTo({ requiresReview: false }), /Only a permanent owner/);
  });

  it("is ended or shortened only by an owner, and keeps its protection meanwhile", async () => {
    for (const fields of [{ requiresReview: false }, { requiresReview: true, reviewSeconds: 1 }]) {
      await assert.rejects(switchTo(fields, t.dana), /Only a permanent owner of shop\/prod\//);
    }
    await assert.rejects(switchTo({ isProtected: false }), /--no-require-review/);

    await switchTo({ requiresReview: false });

    await write([put("shop/prod/HOST", "new")], t.dana);
    await assert.rejects(
      write([{ name: "shop/prod/HOST", action: "delete" }], t.dana),
      /protected/,
    );
  });

  it("ends by itself after its time", async () => {
    await switchTo({ requiresReview: true, reviewSeconds: 3_600 });
    t.node.clock.advance(hourMs - 1_000);
    await assert.rejects(write([put("shop/prod/HOST", "new")], t.dana), /requires a review until/);

    t.node.clock.advance(2_000);

    await write([put("shop/prod/HOST", "new")], t.dana);
  });

  it("can lose its protection after that time, and then records no end of a review", async () => {
    await switchTo({ requiresReview: true, reviewSeconds: 3_600 });
    t.node.clock.advance(2 * hourMs);
    const definition = () => t.node.group.view.secret(`${name}.environment`) ?? assert.fail();

    await switchTo({ isProtected: false });

    assert.equal(definition().definition?.isProtected, undefined);
    const { entries } = historyOf(t.node.group.view, definition());
    assert.deepEqual(entries.at(-1)?.changes, ["unprotected"]);
  });

  it("keeps a setting's mark when it rejects the return of an earlier secret value", async () => {
    const secretId = "shop/prod/HOST";
    const read = () => t.node.call("GetSecretValue", { secretId });
    const tagsNow = async () => (await t.node.call("DescribeSecret", { secretId })).tags ?? [];
    const tags = [{ key: plainTag, value: "true" }];
    const moveToVersionId = (await read()).versionId;
    await write([put(secretId, "public", { tags })], t.lee, emergency);
    const move = { moveToVersionId, removeFromVersionId: (await read()).versionId };
    const bringBack = () =>
      t.node.call("UpdateSecretVersionStage", { secretId, versionStage: "AWSCURRENT", ...move });

    await assert.rejects(bringBack(), needsReview);
    assert.deepEqual(await tagsNow(), tags);

    await switchTo({ requiresReview: false });
    await bringBack();
    assert.deepEqual(await tagsNow(), []);
  });

  it("freezes no folder that the person who requires it does not own", async () => {
    await switchTo({ requiresReview: false });
    await t.node.call("DeleteGrant", { holder: "user/lee", prefix: "keys/" });
    await t.grant("user/lee", "manage", "keys/");

    await assert.rejects(switchTo({ requiresReview: true }), /would cover keys\/MAIL/);
  });

  it("gets no new source that the approver does not own", async () => {
    for (const holder of ["user/lee", "user/dana", `readers/${name}`]) {
      await t.grant(holder, "read", "more/");
    }
    const wider = [define(name, { ...sources, include: ["more/", "shared/"] })];

    await assert.rejects(approve(wider), /would cover more\//);
    await assert.rejects(write(wider, t.lee, emergency), /would cover more\//);
    await approve(wider, name, administrator);
  });

  it("comes back with its review after a deletion, unless it gets another definition", async () => {
    const definition = `${name}.environment`;
    const remove = () => write([{ name: definition, action: "delete" }], t.lee, emergency);
    await remove();
    await write([{ name: definition, action: "update", restore: true }], t.dana);
    await assert.rejects(write([put("shared/HOST", "new")], t.dana), needsReview);
    await remove();

    await write([{ ...define(name, sources), action: "update", restore: true }], t.dana);

    await write([put("shared/HOST", "new")], t.dana);
  });

  it("lets a rotation run, but nobody set one up, change it, or write its value", async () => {
    const secretId = "shop/prod/HOST";
    const rotate = (fields: object, by = t.dana) =>
      t.node.call("RotateSecret", { secretId, clientRequestToken: randomUUID(), ...fields }, by);
    const every = (automaticallyAfterDays: number) => ({
      rotationLambdaArn: randomValue,
      rotationRules: { automaticallyAfterDays },
    });
    await assert.rejects(rotate(every(30)), needsReview);
    const { versionId } = await rotate({ ...every(30), ...emergency }, t.lee);

    const own = { secretId, clientRequestToken: versionId, secretString: "chosen" };
    const pending = { ...own, versionStages: ["AWSPENDING"] };
    await assert.rejects(t.node.call("PutSecretValue", pending, t.dana), needsReview);
    await t.node.call("AbandonRotation", { secretId }, t.dana);
    await assert.rejects(rotate(every(1)), needsReview);
    await rotate({});
  });

  it("does not name itself to a writer who may not see it", async () => {
    const max = await t.user("max");
    await t.grant("user/max", "write", "shared/");

    await assert.rejects(write([put("shared/HOST", "new")], max), (error: Error) => {
      assert.doesNotMatch(JSON.stringify([error, error.message]), /shop/);
      return error.message.startsWith("An environment that you may not see requires a review.");
    });
  });

  it("cannot be retired", async () => {
    await assert.rejects(t.node.call("PlanRetirement", { folder: "shop/" }, t.lee), needsReview);
  });
});

describe("a required review in a pair of regions", () => {
  const request = { name, isProtected: true, requiresReview: true };
  const open = () => openWithStandby({ "shop/prod/.environment": "{}", "shop/prod/A": "a1" });

  it("holds after a failover", async () => {
    const regions = await open();
    const { america, europe } = regions;
    await america.call("SetEnvironmentProtection", request);
    await regions.settle();

    await europe.call("FailOver", { from: america.name });

    const write = { secretId: "shop/prod/A", secretString: "a2", clientRequestToken: randomUUID() };
    await assert.rejects(europe.call("PutSecretValue", write), needsReview);
    await europe.call("PutSecretValue", { ...write, ...emergency });
  });

  it("waits until every node would enforce it", async () => {
    const { america } = await open();
    america.announceLevel(19);

    await assert.rejects(america.call("SetEnvironmentProtection", request), /an earlier release/);
  });
});
