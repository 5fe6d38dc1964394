// Examples of what the effect of a batch names and counts. oracle/ checks it against the outcome.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { beforeEach, describe, it } from "mocha";
import type { Principal } from "../../../src/core/access/principal.ts";
import type { RequestSubject } from "../../../src/core/services/authorization/caller.ts";
import type { SecretChange } from "../../../src/generated/public-contract.ts";
import { addUser } from "../../core/services/access/known-user.ts";
import { callerOf } from "../../core/services/service-node.ts";
import { deny } from "../replication/protected-fleet.ts";
import { define, denyOn, openShop, put, times, unreadable, type Shop } from "./shop.ts";

const remove = (name: string): SecretChange => ({ name, action: "delete" });

describe("the effect of a batch", () => {
  let shop: Shop;
  beforeEach(async () => {
    shop = await openShop();
  });

  /** Returns the effect, with the fields of its first environment and the audited secrets. */
  async function plan(changes: SecretChange[], by?: Principal, more?: object) {
    const subject: RequestSubject = {};
    const request = {
      clientRequestToken: randomUUID(),
      changes,
      dryRun: true,
      withEffect: true,
      ...more,
    };
    const { effect } = await shop.dispatcher.call(
      "ChangeSecrets",
      { ...callerOf(shop.clock, by), subject },
      request,
    );
    const audited = (subject.reads ?? []).map(({ arn }) => arn.replace(/.*:(.*)-.{6}$/, "$1"));
    return { ...effect, ...effect?.environments?.[0], audited };
  }

  it("names a cut reference to a rotated login, unless a value could still lead there", async () => {
    const [user, password] = ["{{holdfast:./db#username}}", "{{holdfast:./db#password}}"];
    await shop.store(
      put("dev/db", '{"username":"a","password":"b"}'),
      put("dev/URL", `${user}:${password}`),
      put("dev/KEY", password),
    );
    await shop.call("RotateSecret", {
      secretId: "dev/db",
      clientRequestToken: randomUUID(),
      rotationLambdaArn: "random-value",
      rotateImmediately: false,
      rotationRules: { automaticallyAfterDays: 30 },
    });
    const cutBy = async (value: string, by?: Principal) =>
      (await plan([put("dev/URL", value)], by)).variables?.[0]?.cut;
    const cut = [{ name: "dev/db", isRotated: true }];
    assert.deepEqual(await cutBy(`${user}:fixed`), cut);
    assert.deepEqual(await cutBy(`${user}:fixed`, await shop.user(unreadable("dev/db"))), cut);
    assert.deepEqual(await cutBy(`fixed:${password}`), []);
    assert.deepEqual(await cutBy("{{holdfast:./KEY}}", await shop.user(unreadable("dev/KEY"))), []);
    assert.deepEqual((await plan([put("dev/URL")])).audited, ["dev/URL"]);
  });

  it("names the deleted secret that an override inherits", async () => {
    await shop.store(put("shared/KEY"));
    const { variables: [key] = [] } = await plan([remove("shared/KEY")]);
    assert.deepEqual(
      [key?.name, key?.change, key?.deletedInherited],
      ["KEY", undefined, "shared/KEY"],
    );
    assert.deepEqual((await plan([put("shared/KEY", "new")])).environments, []);
  });

  it("names a reference that stays with an overridden variable", async () => {
    await shop.store(put("dev/A", "{{holdfast:shared/HOST}}"), put("dev/B", "{{holdfast:./HOST}}"));
    const { variables, audited } = await plan([put("dev/HOST")]);
    assert.deepEqual(
      variables?.map(({ staysWith }) => staysWith),
      [["shared/HOST"], [], []],
    );
    assert.deepEqual(audited, ["dev/A"]);
  });

  it("claims nothing that an unreadable object could override", async () => {
    await shop.store(put("dev/db", '{"URL":"a"}'), put("shared/URL", "{{holdfast:./HOST}}"));
    const { variables: [url] = [], uncheckedValues } = await plan(
      [put("shared/URL")],
      await shop.user(unreadable("dev/db")),
    );
    assert.deepEqual([url?.change, url?.cut, uncheckedValues], ["may_change", [], 1]);
  });

  it("does not call a value changed because a first definition uses its secret", async () => {
    await shop.store(put("qa/MAIL", "{{holdfast:keys/MAIL}}"));
    const { variables } = await plan([define("qa/", { uses: ["keys/MAIL"] })]);
    assert.equal(variables?.[0]?.change, "may_change");
  });

  it("audits a stored value whose key it names, and no other", async () => {
    const changes = [put("dev/db", '{"a":"b"}'), put("dev/api-key")];
    assert.deepEqual((await plan(changes)).audited, []);
    await shop.store(...changes);
    assert.deepEqual((await plan(changes)).audited, ["dev/db"]);
  });

  it("names a lock-out only if it is certain, and the caller may use who-can", async () => {
    for (const name of ["ann", "outsider"]) await addUser(shop, name);
    for (const prefix of ["dev/", "shared/"]) {
      await shop.call("PutGrant", { holder: "user/ann", level: "read", prefix });
    }
    const changes = [put("dev/KEY", "{{holdfast:keys/MAIL}}")];
    assert.deepEqual((await plan(changes)).lockedOut, [
      { principal: "user/ann", source: "keys/MAIL", secret: "keys/MAIL", isLiftedByShare: true },
    ]);
    await shop.store(put("keys/SMS"));
    const blind = await shop.user(unreadable("dev/KEY"));
    for (const each of [
      await plan(changes, await shop.user(deny("holdfast:ListSecretAccess", "*"))),
      await plan([define("dev/", { uses: ["keys/SMS"] })], blind),
    ]) {
      assert.deepEqual(
        [each.lockedOut, each.hasUncheckedReaders, each.newSources?.length],
        [[], true, 1],
      );
    }
    assert.equal((await plan(changes, blind)).uncheckedValues, 1);
  });

  it("offers no share for a lock-out by a Deny, and names no hidden secret", async () => {
    await addUser(shop, "ann", { statements: [unreadable("shared/KEY")] });
    for (const prefix of ["dev/", "shared/"]) {
      await shop.call("PutGrant", { holder: "user/ann", level: "read", prefix });
    }
    await shop.store(put("shared/KEY"));
    const { lockedOut } = await plan([remove("dev/KEY")], await shop.user(denyOn("shared/KEY")));
    assert.deepEqual(
      lockedOut?.find(({ principal }) => principal === "user/ann"),
      { principal: "user/ann", source: "shared/", isLiftedByShare: false },
    );
  });

  it("does not let a planned tag open a value", async () => {
    await shop.store(put("dev/db", '{"hidden":"a"}'));
    const untagged = { Null: { "aws:ResourceTag/open": "true" } };
    const user = await shop.user(denyOn("dev/db", "secretsmanager:GetSecretValue", untagged));
    const { variables } = await plan(
      [{ name: "dev/db", action: "update", tags: [{ key: "open", value: "1" }] }],
      user,
    );
    assert.deepEqual(variables, []);
  });

  it("only counts what the caller may not describe", async () => {
    const outside = await plan([put("shared/HOST")], await shop.user(denyOn("dev/")), {
      plainEnvironments: [{ folders: ["shared/", "dev/"] }],
    });
    assert.deepEqual([outside.environments, outside.hiddenEnvironments], [[], 2]);
    await shop.store(put("dev/URL", "{{holdfast:./HOST}}"));
    const user = await shop.user(denyOn("shared/HOST"));
    assert.deepEqual((await plan([put("dev/URL")], user)).variables?.[0]?.cut, []);
    const inside = await plan([define("dev/"), remove("dev/URL")], user);
    assert.deepEqual([inside.variables?.length, inside.omittedVariables], [1, 1]);
  });

  it("counts the variables and problems beyond its limits", async () => {
    const { variables, omittedVariables, problems, omittedProblems } = await plan(
      times(203, (at) => put(`dev/V${at}`, at < 7 ? "{{holdfast:./NONE}}" : "text")),
    );
    assert.deepEqual(
      [variables?.length, omittedVariables, problems?.length, omittedProblems],
      [200, 3, 5, 2],
    );
  });

  it("counts the environments beyond its limit", async () => {
    await shop.store(...times(201, (at) => define(`p${at}/`, { include: ["shared/"] })));
    const { environments, omittedEnvironments } = await plan([put("shared/HOST")]);
    assert.deepEqual([environments?.length, omittedEnvironments], [200, 2]);
  });
});
