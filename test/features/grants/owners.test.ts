// The level `own`, which only an owner or an administrator gives or takes.
import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import type { Principal } from "../../../src/core/access/principal.ts";
import { assertRefused, token } from "../../core/services/service-node.ts";
import { team, type Team } from "./team.ts";

let t: Team;
let manager: Principal;

const revoke = (holder: string, by: Principal) =>
  t.node.call("DeleteGrant", { holder, prefix: "shop/" }, by);

describe("the level own", () => {
  beforeEach(async () => {
    t = await team();
    manager = await t.user("max");
    await t.grant("user/lee", "own", "shop/");
    await t.grant("user/max", "manage", "shop/");
  });

  it("includes what a manager may do", async () => {
    await t.grant("user/dana", "read", "shop/dev/", t.lee);
    const secretId = "shop/dev/db";
    const rotation = { rotationLambdaArn: "random-value", clientRequestToken: token(2) };
    await t.node.call("RotateSecret", { secretId, ...rotation }, t.lee);
    await t.node.call("DeleteSecret", { secretId, forceDeleteWithoutRecovery: true }, t.lee);
  });

  it("is given and revoked by an owner, inside their folder only", async () => {
    await t.grant("user/dana", "own", "shop/", t.lee);
    await revoke("user/dana", t.lee);
    await assertRefused(t.grant("user/dana", "own", "billing/", t.lee), "access_denied");
  });

  it("is not given by a manager, nor by a temporary owner", async () => {
    await assertRefused(t.grant("user/dana", "own", "shop/dev/", manager), "owner_required");
    await t.grant("user/max", "own", "shop/", undefined, 3_600);
    await assertRefused(t.grant("user/dana", "own", "shop/dev/", manager, 60), "owner_required");
  });

  it("is not given by a manager who owns another folder", async () => {
    await t.grant("user/max", "own", "billing/");
    await assertRefused(t.grant("user/dana", "own", "shop/dev/", manager), "owner_required");
  });

  it("is neither revoked nor replaced by a manager", async () => {
    await assertRefused(revoke("user/lee", manager), "owner_required");
    await assertRefused(t.grant("user/lee", "read", "shop/", manager), "owner_required");
    await t.grant("user/lee", "read", "shop/", manager, 60);
    await t.grant("user/dana", "own", "shop/", t.lee);
  });

  it("is revoked by an administrator", async () => {
    await t.node.call("DeleteGrant", { holder: "user/lee", prefix: "shop/" });
    assert.deepEqual(await t.readable(t.lee), []);
  });

  it("is offered by no approval rule and no share", async () => {
    const rule = { prefix: "shop/", level: "own", approvers: ["group/leads"] };
    await assertRefused(t.node.call("PutApprovalRule", rule as never), "validation_failed");
    await assertRefused(t.grant("readers/app/", "own", "shop/"), "validation_failed");
  });
});
