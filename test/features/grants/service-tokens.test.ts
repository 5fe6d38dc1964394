import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import type { DraftOf } from "../../../src/contract/operations.ts";
import type { Principal } from "../../../src/core/access/principal.ts";
import { dayMs } from "../../../src/core/secrets/limits.ts";
import { policyText } from "../../core/access/example-policy.ts";
import { assertRefused } from "../../core/services/service-node.ts";
import { callOn } from "../../core/services/access/known-user.ts";
import { allow, deny } from "../replication/protected-fleet.ts";
import { team, type Team } from "./team.ts";
import { findExpiringCredentials } from "../../../src/core/services/access/expiring-credentials.ts";
import { changeRecords } from "../../../src/core/services/change-records.ts";
import { recordTables } from "../../../src/core/storage/codecs/record-tables.ts";
import { listLeftBehind } from "../../../src/features/grants/api.ts";
import { addProvider, signOn, verified } from "../people/company.ts";
import { decisionIn } from "../../../src/core/api/auth/authenticator.ts";

const deploy = { prefix: "shop/prod/", name: "deploy" };
const production = ["shop/prod/db", "shop/prod/pci/card"];

let t: Team;

async function create(more: Partial<DraftOf<"CreateServiceToken">> = {}, by = t.lee) {
  const created = await t.node.call("CreateServiceToken", { ...deploy, ...more }, by);
  const principal = created.serviceToken?.principal ?? assert.fail();
  return { created, principal, caller: t.region.signIn(created) ?? assert.fail() };
}

async function renew(more: Partial<DraftOf<"RenewServiceToken">> = {}, by = t.lee) {
  const renewed = await t.node.call("RenewServiceToken", { ...deploy, ...more }, by);
  return t.region.signIn(renewed) ?? assert.fail();
}

async function noteUse({ credential }: Principal): Promise<void> {
  await changeRecords(callOn(t.node), (records) => {
    const stored = records.get(recordTables.accessToken, String(credential)) ?? assert.fail();
    const lastUsedDay = Math.floor(t.node.clock.now() / dayMs);
    records.put(recordTables.accessToken, stored.id, { ...stored, lastUsedDay });
  });
}

async function listedFor(by: Principal): Promise<unknown[]> {
  const { serviceTokens = [] } = await t.node.call("ListServiceTokens", {}, by);
  return serviceTokens.map(({ name }) => name);
}

describe("a service token", () => {
  beforeEach(async () => {
    t = await team();
    await t.grant("group/leads", "own", "shop/");
  });

  it("is never for all folders", async () => {
    await assertRefused(
      t.node.call("CreateServiceToken", { ...deploy, prefix: "*" }),
      "validation_failed",
    );
  });

  it("is not named to a manager who lowers the access of a person who has seen it", async () => {
    await create();
    const caller = { ...callOn(t.node).caller, principal: await t.user("max") };
    await t.grant("user/max", "manage", "shop/");
    const seen = await listLeftBehind(
      { deps: t.node.parts, caller },
      { holder: "user/lee", prefix: "shop/", loss: "ownership" },
    );
    assert.deepEqual(
      seen.map(({ name }) => name),
      ["a service token that you may not see"],
    );
  });

  for (const kind of ["token", "access-key"] as const) {
    it(`of the kind ${kind} reads its folder for 90 days`, async () => {
      const { caller } = await create({ kind });
      t.node.clock.advance(90 * dayMs - 1_000);
      assert.deepEqual(await t.readable(caller), production);
      t.node.clock.advance(1_000);
      assert.deepEqual(await t.readable(caller), []);
    });

    it(`of the kind ${kind} keeps its old credential for a day after each renewal`, async () => {
      const { caller: first } = await create({ kind });
      await renew();
      const third = await renew();
      t.node.clock.advance(dayMs - 1_000);
      assert.deepEqual(await t.readable(first), production);
      t.node.clock.advance(1_000);
      assert.deepEqual([await t.readable(first), await t.readable(third)], [[], production]);
    });
  }

  it("loses its old credential at once with an overlap of zero", async () => {
    const { caller } = await create();
    await renew({ overlapSeconds: 0 });
    assert.deepEqual(await t.readable(caller), []);
  });

  it("does not lengthen a credential's life by a long overlap", async () => {
    const { caller } = await create({ lifetimeSeconds: 60 });
    await renew();
    t.node.clock.advance(60_000);
    assert.deepEqual(await t.readable(caller), []);
  });

  it("belongs to the folder, and outlives its creator", async () => {
    const { caller } = await create();
    await t.node.call("DeletePrincipal", { principal: "user/lee" });
    const other = await t.user("lou", "group/leads");
    assert.deepEqual([await t.readable(caller), await listedFor(other)], [production, ["deploy"]]);
    await t.node.call("RevokeServiceToken", deploy, other);
    assert.deepEqual([await t.readable(caller), await listedFor(other)], [[], []]);
  });

  it("has a unique name in its folder, which is no part of its user's name", async () => {
    assert.doesNotMatch((await create()).principal, /deploy|shop/);
    await assertRefused(create(), "service_token_exists");
    await create({ prefix: "shop/dev/" });
  });

  it("is out of a manager's reach", async () => {
    await create();
    await t.grant("user/dana", "manage", "shop/");
    await assertRefused(create({ name: "mine" }, t.dana), "access_denied");
    await assertRefused(renew({}, t.dana), "access_denied");
    await assertRefused(t.node.call("RevokeServiceToken", deploy, t.dana), "access_denied");
    assert.deepEqual(await listedFor(t.dana), []);
  });

  it("is not created by a temporary owner, nor by a policy that allows the action", async () => {
    await t.grant("user/dana", "own", "shop/", undefined, 3_600);
    await t.region.putPolicy("user/dana", [allow("holdfast:CreateServiceToken")]);
    await assertRefused(create({}, t.dana), "owner_required");
  });

  it("is neither created nor renewed by an owner whom a Deny limits in the folder", async () => {
    await create();
    const card = "arn:aws:secretsmanager:*:*:secret:shop/prod/pci/*";
    await t.region.putPolicy("user/lee", [deny("secretsmanager:GetSecretValue", card)]);
    await assertRefused(create({ name: "other" }), "grant_exceeds_own");
    await assertRefused(renew(), "grant_exceeds_own");
  });

  for (const [place, code] of [
    ["shop/prod/", "access_denied"],
    ["shop/prod/pci/", "denied_inside_folder"],
  ] as const) {
    it(`is neither created nor renewed by an owner who may not grant ${place}`, async () => {
      await create();
      const arn = `arn:aws:secretsmanager:*:*:secret:${place}*`;
      await t.region.putPolicy("user/lee", [deny("holdfast:PutGrant", arn)]);
      await assertRefused(create({ name: "other" }), code);
      await assertRefused(renew(), code);
    });
  }

  it("gets nothing from a policy, a group or a further grant, but obeys a Deny", async () => {
    const { caller, principal } = await create();
    const card = "arn:aws:secretsmanager:*:*:secret:shop/prod/pci/*";
    await t.region.putPolicy(principal, [allow("*"), deny("*", card)]);
    await t.node.call("AddToGroup", { principal, group: "group/leads" });
    const statement = { ...allow("secretsmanager:*"), Principal: { AWS: caller.arn } };
    const resourcePolicy = policyText(statement);
    await t.node.call("PutResourcePolicy", { secretId: "shop/dev/db", resourcePolicy });

    await assertRefused(t.grant(principal, "read", "shop/dev2/"), "validation_failed");
    assert.deepEqual(await t.readable(caller), ["shop/prod/db"]);
    await assertRefused(create({ name: "child" }, caller), "access_denied");
  });

  it("reads what is shared with its folder's readers", async () => {
    const { caller } = await create();
    await t.grant("readers/shop/prod/", "read", "shop/dev/", t.lee);
    assert.deepEqual(await t.readable(caller), ["shop/dev/db", ...production]);
  });

  it("assumes no role, and makes no request", async () => {
    const { caller } = await create({ level: "write" });
    const trust = { Effect: "Allow", Action: "sts:AssumeRole", Principal: { AWS: caller.arn } };
    await t.node.call("CreatePrincipal", { principal: "role/ops", trustPolicy: policyText(trust) });
    const wanted = { prefix: "shop/dev/", level: "read" } as const;
    await t.node.call("PutApprovalRule", { ...wanted, approvers: ["group/leads"] });

    const assuming = t.node.call("AssumeRole", { role: "role/ops", sessionName: "job" }, caller);
    await assertRefused(assuming, "access_denied");
    const request = { ...wanted, durationSeconds: 600, reason: "Debug" };
    await assertRefused(t.node.call("RequestAccess", request, caller), "access_denied");
  });

  it("is not renewed once its grant is revoked", async () => {
    const { principal } = await create();
    await t.node.call("DeleteGrant", { holder: principal, prefix: deploy.prefix }, t.lee);
    await assertRefused(renew(), "service_token_without_grant");
  });

  it("is listed when those who saw its credential stop owning the folder", async () => {
    await create();
    const { warnings = [] } = await t.node.call("DeleteGrant", {
      holder: "group/leads",
      prefix: "shop/",
    });
    assert.match(warnings.join("\n"), /token renew deploy -e shop\/prod\/ --overlap 0s/);
    assert.doesNotMatch(warnings.join("\n"), /access revoke user\/service-token/);
  });

  it("is named when its receiver leaves the group of owners", async () => {
    await create();
    const left = await t.node.call("RemoveFromGroup", {
      principal: "user/lee",
      group: "group/leads",
      reportRemaining: true,
    });
    assert.match(JSON.stringify(left), /token renew deploy/);
  });

  it("is not reported as working once its grant is revoked", async () => {
    const { principal } = await create();
    await t.node.call("DeleteGrant", { holder: principal, prefix: deploy.prefix });
    const request = { holder: "group/leads", prefix: "shop/" };
    assert.doesNotMatch(JSON.stringify(await t.node.call("DeleteGrant", request)), /token renew/);
  });

  it("is on its owners' list of expiries until its new credential is used", async () => {
    const { caller } = await create();
    const { clock, parts } = t.node;
    clock.advance(80 * dayMs);
    await noteUse(caller);
    const scan = () =>
      findExpiringCredentials({
        view: parts.group.view,
        now: clock.now(),
        reports: new Map(),
        examined: 0,
      });

    const [entry] = await scan();
    const seenBy = [t.lee, t.dana].map((principal) =>
      entry?.isVisibleTo?.({ deps: parts, caller: { principal } }),
    );
    assert.deepEqual(seenBy, [true, false]);
    assert.match(String(entry?.renewal), /token renew deploy -e shop\/prod\//);
    const renewed = await renew();
    assert.match(String((await scan())[0]?.renewal), /renewed, but this credential is still/);
    await noteUse(renewed);
    assert.deepEqual(await scan(), []);
  });

  it("is one of at most 200 in its application", async () => {
    for (let at = 0; at < 200; at += 1) await create({ name: `job${at}` });
    await assertRefused(create({ prefix: "shop/dev/" }), "access_limit");
  });

  it("is renewed with a warning while it is disabled", async () => {
    const { principal } = await create();
    await t.node.call("UpdatePrincipal", { principal, disabled: true });
    const { warnings } = await t.node.call("RenewServiceToken", deploy, t.lee);
    assert.match(String(warnings), /deploy of shop\/prod\/ is disabled.*access enable user\//);
  });

  it("is listed for the administrator who has added a credential to its user", async () => {
    const { principal } = await create();
    await t.region.putPolicy("user/dana", [allow("*")]);
    await t.node.call("CreateToken", { principal }, t.dana);
    const call = { deps: t.node.parts, caller: { principal: t.lee } };
    assert.equal(
      (await listLeftBehind(call, { holder: "user/dana", prefix: "", loss: "ownership" })).length,
      1,
    );
  });

  it("stays with the person who received it when their address is reassigned", async () => {
    await addProvider(t.node);
    await t.grant("company:group/leads", "own", "shop/");
    const address = "ops@example.com";
    await create({}, await signOn(t.node, verified("first", address, "leads")));
    const receiver = async () =>
      (await t.node.call("ListServiceTokens", {}, t.lee)).serviceTokens?.[0]?.credentials?.[0]
        ?.receivedBy;
    assert.equal(await receiver(), address);
    t.node.clock.advance(1_000);
    await signOn(t.node, verified("second", address, "leads"));

    await t.node.call("ReassignAddress", { who: `company:person/${address}`, subject: "second" });

    const call = { deps: t.node.parts, caller: { principal: t.lee } };
    assert.equal(
      (
        await listLeftBehind(call, {
          holder: "company:person/first",
          prefix: "",
          loss: "ownership",
        })
      ).length,
      1,
    );
    assert.deepEqual(
      await listLeftBehind(call, {
        holder: "company:person/second",
        prefix: "",
        loss: "ownership",
      }),
      [],
    );
    assert.match(String(await receiver()), /#first$/);
  });

  it("has its name in the explanation of a denial", async () => {
    const { caller } = await create();
    const error = await t.node.call("GetSecretValue", { secretId: "shop/dev/db" }, caller).then(
      () => assert.fail(),
      (thrown: unknown) => thrown,
    );
    const decisionId = decisionIn(error) ?? assert.fail();
    const explained = await t.node.call("ExplainDecision", { decisionId });
    assert.match(
      JSON.stringify(explained),
      /The service token deploy of shop\/prod\/ may not call/,
    );
  });
});
