// The webhooks of an application, which its owners manage.
import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import type { Principal } from "../../../src/core/access/principal.ts";
import { recordTables } from "../../../src/core/storage/codecs/record-tables.ts";
import { Subscription } from "../../../src/features/webhooks/registry.ts";
import { assertRefused, token } from "../../core/services/service-node.ts";
import { WebhookReceiver } from "../../support/webhook-receiver.ts";
import { team, type Team } from "../grants/team.ts";
import { allow, deny } from "../replication/protected-fleet.ts";
import { deliver } from "./shop-delivery.ts";
import { policyText } from "../../core/access/example-policy.ts";

const url = "https://127.0.0.1:1/";

let t: Team;

async function create(name: string, secretPrefixes: string[], by?: Principal) {
  return (await t.node.call("CreateWebhook", { name, url, secretPrefixes }, by)).webhook?.name;
}

async function listedFor(by: Principal) {
  const { webhooks = [] } = await t.node.call("ListWebhooks", {}, by);
  return webhooks.map(({ name, state }) => `${name} ${state}`);
}

describe("the webhook of an application", () => {
  beforeEach(async () => {
    t = await team();
    await t.grant("group/leads", "own", "shop/");
    await t.grant("user/dana", "own", "billing/");
  });

  it("has a name that other applications and the region can use too", async () => {
    assert.equal(await create("slack", ["shop/prod/"], t.lee), "shop/slack");
    assert.equal(await create("slack", ["billing/"], t.dana), "billing/slack");
    assert.equal(await create("slack", ["shop/"]), "slack");
    assert.deepEqual(await listedFor(t.lee), ["shop/slack active", "slack active"]);

    await t.node.call("DeleteWebhook", { name: "slack" }, t.lee);

    assert.deepEqual(
      [await listedFor(t.lee), await listedFor(t.dana)],
      [["slack active"], ["billing/slack active"]],
    );
    await assertRefused(t.node.call("DeleteWebhook", { name: "slack" }, t.lee), "access_denied");
  });

  it("has a valid full name if its folder begins with a slash", async () => {
    await t.grant("user/lee", "own", "/legacy/");
    assert.equal(await create("slack", ["/legacy/prod/"], t.lee), "/slack");
    await t.node.call("DeleteWebhook", { name: "/slack" }, t.lee);
  });

  it("needs its full name if the caller owns two with the same one", async () => {
    await t.grant("user/lee", "own", "billing/");
    for (const prefix of ["shop/", "billing/"]) await create("slack", [prefix], t.lee);
    await assertRefused(
      t.node.call("DeleteWebhook", { name: "slack" }, t.lee),
      "webhook_ambiguous",
    );
    await t.node.call("DeleteWebhook", { name: "shop/slack" }, t.lee);
  });

  for (const [name, prefixes] of [
    ["slack", []],
    ["shop/slack", []],
    ["slack", ["shop"]],
    ["slack", ["shop/", "billing/"]],
  ] as const) {
    it(`is denied as ${name} with the prefixes [${prefixes.join()}]`, async () => {
      await assertRefused(create(name, [...prefixes], t.lee), "access_denied");
    });
  }

  it("cannot take a name in another application", async () => {
    await assertRefused(create("billing/slack", ["shop/"], t.lee), "webhook_invalid");
  });

  it("is out of reach of a manager, even with a policy for every action on the folder", async () => {
    await create("slack", ["shop/"], t.lee);
    const max = await t.user("max");
    await t.grant("user/max", "manage", "shop/");
    await t.region.putPolicy("user/max", [
      allow("holdfast:*", "arn:aws:secretsmanager:*:*:secret:shop/*"),
    ]);
    await assertRefused(create("shop/mine", ["shop/"], max), "access_denied");
    await assertRefused(t.node.call("DeleteWebhook", { name: "shop/slack" }, max), "access_denied");
    await assertRefused(listedFor(max), "access_denied");
  });

  it("is one of at most 200 of all applications", async () => {
    for (let at = 0; at < 200; at += 1) await create(`app${at % 10}/hook${at}`, [`app${at % 10}/`]);
    await assertRefused(create("more", ["shop/"], t.lee), "too_many_webhooks");
    await create("of-the-region", []);
  });

  it("needs an owner of every prefix, whatever a policy allows on a folder", async () => {
    await t.grant("user/dana", "own", "shop/dev/");
    const policyDocument = policyText(
      allow("holdfast:CreateWebhook", "arn:aws:secretsmanager:*:*:secret:*"),
    );
    await t.node.call("PutPolicy", { holder: "user/dana", policyName: "folders", policyDocument });
    await assertRefused(create("slack", ["shop/dev/", "shop/prod/"], t.dana), "access_denied");
  });

  it("is not created by an owner who is denied its name", async () => {
    const policyDocument = policyText(deny("holdfast:CreateWebhook", "arn:*:*:*:*:webhook/*"));
    await t.node.call("PutPolicy", {
      holder: "user/lee",
      policyName: "no-webhooks",
      policyDocument,
    });
    await assertRefused(create("slack", ["shop/"], t.lee), "access_denied");
  });

  it("counts against its application's quota alone", async () => {
    for (let at = 0; at < 20; at += 1) await create(`hook${at}`, ["shop/"], t.lee);
    await assertRefused(create("more", ["shop/"], t.lee), "too_many_webhooks");
    await create("more", ["billing/"], t.dana);
  });

  it("is shown to the other owners as failing once its creator has left", async () => {
    await create("slack", ["shop/"], t.lee);
    await t.node.call("RemoveFromGroup", { principal: "user/lee", group: "group/leads" });
    assert.deepEqual(await listedFor(await t.user("lou", "group/leads")), ["shop/slack failing"]);
  });

  it("is sent a request for access to its folder", async () => {
    await using receiver = await WebhookReceiver.start();
    const prefix = "shop/prod/";
    await t.node.call(
      "CreateWebhook",
      { name: "hook", url: receiver.url, secretPrefixes: [prefix] },
      t.lee,
    );
    await t.node.call("PutApprovalRule", {
      prefix,
      level: "read",
      approvers: ["user/lee"],
      requesters: ["user/dana"],
    });
    await t.node.call(
      "RequestAccess",
      { prefix, level: "read", durationSeconds: 600, reason: "Incident" },
      t.dana,
    );

    const delivery = deliver(t.node, []);
    const { body } = await receiver.next().finally(() => delivery.close());

    assert.match(body, /access\.requested/);
  });

  it("gets events about its own folder only, even from an administrator", async () => {
    await create("shop/slack", ["shop/prod/"]);
    const webhook = t.node.parts.access.known.records.get(recordTables.webhook, "shop/slack");
    const subscription = new Subscription(t.node.parts, webhook ?? assert.fail());
    const events = [
      { type: "change.proposed", folder: "shop/prod/" },
      { type: "credential.expiring", folder: "shop/prod/" },
      { type: "credential.expiring" },
      { type: "access.requested", folder: "shop/" },
      { type: "backup.failed" },
    ] as const;
    assert.deepEqual(
      events.filter((each) => subscription.matches(each)),
      events.slice(0, 2),
    );
  });

  it("is shown to the owner of a part of its folder, who cannot change it", async () => {
    await t.grant("user/dana", "own", "shop/dev/");
    const secretPrefixes = ["shop/", "shop/prod/"];
    await t.node.call("CreateWebhook", { name: "all", url: `${url}hidden`, secretPrefixes }, t.lee);
    await create("prod", ["shop/prod/"], t.lee);
    await t.node.call("CreateWebhook", { name: "backups", url, eventTypes: ["backup.failed"] });

    const { webhooks } = await t.node.call("ListWebhooks", {}, t.dana);

    const shown = { name: "shop/all", origin: "https://127.0.0.1:1", format: "eventbridge" };
    assert.deepEqual(webhooks, [
      { ...shown, eventTypes: [], secretPrefixes: ["shop/dev/"], state: "active", readOnly: true },
    ]);
    await assertRefused(
      t.node.call("DeleteWebhook", { name: "shop/all" }, t.dana),
      "access_denied",
    );
  });

  for (const resource of ["arn:*:*:*:*:webhook/all", "arn:*:*:*:*:secret:billing/*"]) {
    it(`is not shown to an owner who may not list ${resource}`, async () => {
      await create("all", []);
      assert.deepEqual(await listedFor(t.dana), ["all active"]);
      await t.region.putPolicy("user/dana", [deny("holdfast:ListWebhooks", resource)]);
      assert.deepEqual(await listedFor(t.dana), []);
    });
  }

  it("is shown without its name to the owner of a folder that it inherits", async () => {
    await t.node.call("CreateSecret", {
      name: "shop/prod/.environment",
      clientRequestToken: token(1),
      secretString: JSON.stringify({ include: ["billing/shared/"] }),
      tags: [{ key: "holdfast:environment", value: "" }],
    });
    await create("own", ["shop/prod/"], t.lee);
    const request = { name: "all", url, secretPrefixes: ["shop/prod/"], inherited: true };
    await t.node.call("CreateWebhook", request, t.lee);

    const { webhooks = [] } = await t.node.call("ListWebhooks", {}, t.dana);

    assert.deepEqual(
      webhooks.map(({ name, secretPrefixes }) => ({ name, secretPrefixes })),
      [{ name: undefined, secretPrefixes: ["billing/shared/"] }],
    );
  });

  for (const [how, change] of [
    ["revoked", () => t.node.call("DeleteGrant", { holder: "group/leads", prefix: "shop/" })],
    ["lowered", () => t.grant("group/leads", "read", "shop/")],
  ] as const) {
    it(`is named when its creator's ownership is ${how}`, async () => {
      await create("slack", ["shop/prod/"], t.lee);
      await create("shop/kept", ["shop/prod/"]);
      const warnings = String((await change()).warnings);
      assert.match(
        warnings,
        /stops events for shop\/slack .*: holdfast webhook delete shop\/slack/,
      );
      assert.doesNotMatch(warnings, /kept/);
    });
  }

  it("is reported, but not named, to a manager who takes a folder from its creator", async () => {
    const max = await t.user("max");
    await t.grant("user/max", "manage", "shop/");
    await t.grant("user/dana", "read", "shop/dev/");
    await t.region.putPolicy("user/dana", [allow("holdfast:CreateWebhook")]);
    await create("hidden", [], t.dana);
    const { warnings } = await t.node.call(
      "DeleteGrant",
      { holder: "user/dana", prefix: "shop/dev/" },
      max,
    );
    assert.match(String(warnings), /stops events for a webhook that you do not manage/);
  });
});
