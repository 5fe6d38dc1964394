import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import type { Principal } from "../../../src/core/access/principal.ts";
import { nodeId } from "../../../src/base/ids.ts";
import type { DraftOf } from "../../../src/contract/operations.ts";
import { startGrantSweep } from "../../../src/features/grants/sweep.ts";
import { nodeCaller } from "../../../src/core/services/node-caller.ts";
import { accessEvents } from "../../../src/features/grants/access-events.ts";
import { policyText } from "../../core/access/example-policy.ts";
import { SetTimers } from "../../support/set-timers.ts";
import { callerWith, issuer, trustTokens } from "../../core/services/access/known-identity.ts";
import { iam } from "../../core/services/authorization/search/random-policies.ts";
import { trusting } from "../../core/services/authorization/search/region.ts";
import { administrator, assertRefused } from "../../core/services/service-node.ts";
import { hourMs, team, type Team } from "./team.ts";
import { recordTables } from "../../../src/core/storage/codecs/record-tables.ts";

const production = ["shop/prod/db", "shop/prod/pci/card"];
const folder = { prefix: "shop/prod/", level: "read" } as const;

describe("an access request", () => {
  let t: Team;

  const setRule = (rule: DraftOf<"PutApprovalRule"> = {}) =>
    t.node.call("PutApprovalRule", {
      ...folder,
      approvers: ["group/leads"],
      requesters: ["*"],
      ...rule,
    });
  const request = async (more: DraftOf<"RequestAccess"> = {}, by = t.dana) => {
    const wanted = { ...folder, durationSeconds: 3_600, reason: "Checkout fails", ...more };
    return (await t.node.call("RequestAccess", wanted, by)).request?.id ?? "";
  };
  const approve = (id: string, by = t.lee, durationSeconds?: number) =>
    t.node.call("ApproveAccessRequest", { id, durationSeconds }, by);
  const stateOf = async (id: string) =>
    (await t.node.call("DescribeAccessRequest", { id })).request?.state;
  const denied = (
    call: Promise<unknown>,
    cause: "own" | "twice" | "unknown" | "no_rule" | "no_person" | "in_role" | "no_break_glass",
  ) => assertRefused(call, "access_request_denied", { cause });

  async function inRole(by: Principal, policy?: string): Promise<Principal> {
    await t.node.call("UpdatePrincipal", { principal: "role/own", trustPolicy: trusting(by.arn) });
    const session = await t.node.call(
      "AssumeRole",
      { role: "role/own", sessionName: "lee", policy },
      by,
    );
    return t.region.signIn(session) ?? assert.fail("no session");
  }

  beforeEach(async () => {
    t = await team();
    await setRule();
  });

  it("grants for its time, counted from the approval, which may shorten it", async () => {
    const id = await request();
    t.node.clock.advance(5 * hourMs);
    assert.deepEqual(await t.readable(t.dana), []);

    await assertRefused(approve(id, t.lee, 3_601), "access_request_too_long");
    await approve(id, t.lee, 1_800);

    t.node.clock.advance(hourMs / 2 - 1);
    assert.deepEqual(await t.readable(t.dana), production);
    t.node.clock.advance(1);
    assert.deepEqual([await t.readable(t.dana), await stateOf(id)], [[], "expired"]);
  });

  it("is ended by its requester, an approver or a revocation, and by no one else", async () => {
    const stranger = await t.user("sam");
    const ends = [
      (id: string) => t.node.call("EndAccessRequest", { id }, t.dana),
      (id: string) => t.node.call("EndAccessRequest", { id }, t.lee),
      () => t.node.call("DeleteGrant", { holder: "user/dana", prefix: folder.prefix }),
    ];
    for (const end of ends) {
      const id = await request();
      await approve(id);
      await denied(t.node.call("EndAccessRequest", { id }, stranger), "unknown");
      await denied(t.node.call("DescribeAccessRequest", { id }, stranger), "unknown");

      await end(id);

      assert.deepEqual([await t.readable(t.dana), await stateOf(id)], [[], "ended"]);
    }
    assert.deepEqual((await t.node.call("ListAccessRequests", {}, stranger)).requests, []);
  });

  it("is not approved by its requester through a group, a role, a token or an identity provider", async () => {
    await setRule({ approvers: ["group/developers", "role/own"] });
    await trustTokens(t.node);
    const claims = [{ key: "sub", value: "dana" }];
    await t.node.call("BindIdentity", { provider: "provider/ci", principal: "user/dana", claims });
    const federated = callerWith(t.node, issuer, { sub: "dana" }) ?? assert.fail("not bound");
    const id = await request();

    for (const self of [
      t.dana,
      await t.region.tokenOf("user/dana"),
      federated,
      await inRole(t.dana),
      await inRole(federated),
    ]) {
      await denied(approve(id, self), "own");
    }
    await denied(approve(id, await t.region.tokenOf("role/own")), "no_person");
    await denied(approve(id, administrator), "unknown");
    const confined = await inRole(
      t.lee,
      policyText({ Effect: "Allow", Action: "kms:*", Resource: "*" }),
    );
    await assertRefused(approve(id, confined), "limited_session");

    assert.equal((await approve(id, await inRole(t.lee))).request?.state, "approved");
  });

  it("counts each approver once", async () => {
    await setRule({ required: 2, approvers: ["group/leads", "role/own"] });
    const id = await request();

    assert.equal((await approve(id)).request?.state, "pending");
    await denied(approve(id, await inRole(t.lee)), "twice");
    assert.deepEqual(await t.readable(t.dana), []);

    await approve(id, await t.user("kim", "group/leads"));
    assert.deepEqual(await t.readable(t.dana), production);
  });

  it("cannot be approved after a rejection, a day, or a change of its rule", async () => {
    const [rejected, lapsed] = [await request(), await request({ reason: "Another" })];
    await t.node.call("RejectAccessRequest", { id: rejected }, t.lee);
    t.node.clock.advance(24 * hourMs);
    const cancelled = await request();
    await setRule();
    assert.equal(await stateOf(cancelled), "pending");
    await setRule({ required: 2 });

    for (const [state, id] of Object.entries({ rejected, lapsed, cancelled })) {
      await assertRefused(approve(id), "access_request_closed", { state });
    }
  });

  it("needs the rule of the nearest folder, for its level, its time and its requester", async () => {
    await denied(request({ level: "write" }), "no_rule");
    await denied(request({ prefix: "shop/" }), "no_rule");
    await denied(request({ breakGlass: true }), "no_break_glass");
    await denied(request({}, await inRole(t.dana)), "in_role");
    await assertRefused(request({ durationSeconds: 8 * 3_600 + 1 }), "access_request_too_long");
    const earlier = await request();

    await setRule({ prefix: "shop/prod/pci/", level: "list", requesters: [] });

    await denied(request({ prefix: "shop/prod/pci/" }), "no_rule");
    await denied(request({ prefix: "shop/prod/pci/", level: "list" }), "no_rule");
    await request({ prefix: "shop/prod/eu/", level: "list" });
    await approve(earlier);
    assert.deepEqual(await t.readable(t.dana), ["shop/prod/db"]);
  });

  it("is approved by someone who is denied only a folder that it leaves out", async () => {
    const Resource = "arn:aws:secretsmanager:*:*:secret:shop/prod/pci/*";
    await t.region.putPolicy("user/lee", [{ Effect: "Deny", Action: "*", Resource }]);
    await assertRefused(approve(await request()), "access_request_denied");

    await setRule({ prefix: "shop/prod/pci/" });
    await approve(await request());

    assert.deepEqual(await t.readable(t.dana), ["shop/prod/db"]);
  });

  it("does not tell a secret from a folder to one who is denied it", async () => {
    await setRule({ breakGlass: ["user/dana"] });
    const Resource = "arn:aws:secretsmanager:*:*:secret:shop/prod/d*";
    await t.region.putPolicy("user/dana", [
      { Effect: "Deny", Action: "secretsmanager:*", Resource },
    ]);

    for (const prefix of ["shop/prod/db", "shop/prod/dx"]) {
      const id = await request({ prefix, breakGlass: true });
      assert.equal(
        (await t.node.call("DescribeAccessRequest", { id }, t.dana)).request?.prefix,
        `${prefix}/`,
      );
    }
  });

  it("leaves out at most 50 inner folders that have rules of their own", async () => {
    for (let at = 0; at < 50; at += 1) await setRule({ prefix: `shop/prod/${at}/` });
    const earlier = await request();

    await setRule({ prefix: "shop/prod/50/" });

    await assertRefused(request(), "access_request_too_wide");
    await assertRefused(approve(earlier), "access_request_too_wide");
  });

  it("does not make a namesake an approver, nor its holder a manager", async () => {
    await setRule({ level: "manage", approvers: ["user/lee"] });
    await approve(await request({ level: "manage" }));
    await assertRefused(
      t.grant("user/lee", "read", folder.prefix, t.dana, 60),
      "grant_exceeds_own",
    );

    const id = await request({ level: "write" });
    await t.node.call("DeletePrincipal", { principal: "user/lee" });
    await denied(approve(id, await t.user("lee")), "unknown");
  });

  it("breaks the glass for an hour at most", async () => {
    await setRule({ breakGlass: ["group/developers"] });
    await assertRefused(
      request({ breakGlass: true, durationSeconds: 3_601 }),
      "access_request_too_long",
    );

    const id = await request({ breakGlass: true });
    assert.deepEqual(await t.readable(t.dana), production);

    await t.node.call("EndAccessRequest", { id }, t.lee);
    assert.deepEqual(await t.readable(t.dana), []);
  });

  it("that broke the glass is ended by a revocation", async () => {
    await setRule({ breakGlass: ["group/developers"] });
    const id = await request({ breakGlass: true });

    await t.node.call("DeleteGrant", { holder: "user/dana", prefix: folder.prefix });

    assert.deepEqual([await stateOf(id), await t.readable(t.dana)], ["ended", []]);
  });

  it("is not replaced by a direct grant on its folder", async () => {
    await approve(await request());

    await t.grant("user/dana", "list", folder.prefix);

    assert.deepEqual(await t.readable(t.dana), production);
  });

  it("takes no other grant with it when it ends", async () => {
    await t.grant("user/dana", "read", "shop/dev/");
    const id = await request();
    await approve(id);

    await t.node.call("EndAccessRequest", { id }, t.dana);

    assert.deepEqual(await t.readable(t.dana), ["shop/dev/db"]);
  });

  it("needs a reason that is not blank", async () => {
    await assert.rejects(request({ reason: "   " }), /not be blank/);
  });

  it("is returned again while it is pending, if the same person repeats it", async () => {
    const id = await request();

    assert.equal(await request(), id);
    assert.notEqual(await request({}, t.lee), id);
    for (const other of [
      { durationSeconds: 600 },
      { prefix: "shop/prod/pci/" },
      { reason: "New" },
    ]) {
      assert.notEqual(await request(other), id);
    }
    await approve(id);
    assert.notEqual(await request(), id);
  });

  it("is limited for each day, also if none is pending", async () => {
    for (let count = 0; count < 100; count += 1) {
      await t.node.call("EndAccessRequest", { id: await request() }, t.dana);
    }

    await assertRefused(request(), "access_limit", { what: "daily_requests", limit: 100 });
    t.node.clock.advance(25 * hourMs);
    assert.equal(await stateOf(await request()), "pending");
  });

  it("is limited for each person", async () => {
    for (let count = 0; count < 10; count += 1) await request({ reason: `Case ${count}` });

    await assertRefused(request(), "access_limit", { what: "pending_requests", limit: 10 });
    await request({ reason: "Case 0" });
    await request({}, t.lee);
  });

  it("is suggested in a denial to those who may make it, whether or not the secret exists", async () => {
    await setRule({ requesters: ["group/developers"] });
    const message = (secretId: string, by: Principal) =>
      t.node.call("GetSecretValue", { secretId }, by).then(() => "", String);

    for (const name of ["shop/prod/db", "shop/prod/none"]) {
      assert.match(await message(name, t.dana), /holdfast access request read shop\/prod\/ --for/);
    }
    assert.doesNotMatch(await message("shop/prod/db", t.lee), /access request/);
    await t.region.putPolicy("user/dana", [
      { Effect: "Deny", Action: "*", NotResource: iam("user/x") },
    ]);
    assert.doesNotMatch(await message("shop/prod/db", t.dana), /access request/);
  });

  it("is announced at each step, with a link, by the region of that step", async () => {
    await setRule({ breakGlass: ["user/lee"] });
    const id = await request();
    for (const step of [
      () => approve(id),
      () => t.node.call("EndAccessRequest", { id }, t.dana),
      () => request({ breakGlass: true }, t.lee),
      () => request(),
      () => t.node.call("DeleteApprovalRule", folder),
    ]) {
      t.node.clock.advance(1_000);
      await step();
    }
    const scan = {
      view: t.node.group.view,
      now: t.node.clock.now(),
      region: "us-east-1",
      consoleUrl: "https://h",
    };

    const events = await accessEvents(scan);

    assert.deepEqual(
      events.map(({ type, detail }) => `${type} ${detail["state"]} ${detail["by"]}`),
      [
        "access.requested pending user/dana",
        "access.decided approved user/lee",
        "access.decided ended user/dana",
        "access.break_glass approved user/lee",
        "access.requested pending user/dana",
        "access.decided cancelled user/administrator",
      ],
    );
    assert.equal(events[0]?.url, `https://h/console/requests?id=${id}`);
    assert.deepEqual(await accessEvents({ ...scan, region: "eu-west-1" }), []);
  });

  it("is removed after 30 days, with the grants that are over or have no holder", async () => {
    await approve(await request());
    await t.grant("user/lee", "read", "shop/dev/");
    await t.grant("group/developers", "read", "shop/dev/");
    await t.grant("group/developers", "read", "shop/dev2/", administrator, 32 * 86_400);
    await t.node.call("DeletePrincipal", { principal: "user/lee" });
    t.node.clock.advance(31 * 24 * hourMs);
    const recent = await request();
    const timers = new SetTimers();
    const { parts: services } = t.node;
    const job = startGrantSweep({
      services,
      caller: (options) => nodeCaller(services, nodeId("n1"), options),
      later: timers.later,
      onJobError: assert.ifError,
    });

    await timers.run();
    await job.close();

    const stored = ({ name: table }: { name: string }) =>
      t.node.group.view.records({ table, prefix: "", after: undefined, limit: 9 });
    assert.deepEqual(
      (await stored(recordTables.accessRequest)).map(({ id }) => id),
      [recent],
    );
    assert.equal((await stored(recordTables.grants)).length, 1);
    assert.deepEqual(await t.readable(t.dana), ["shop/dev/db", "shop/dev2/db"]);
  });
});
