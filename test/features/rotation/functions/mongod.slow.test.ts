// Against MongoDB itself: its own rules on who may change what, its own proofs of a password.
import assert from "node:assert/strict";
import { after, before, describe, it } from "mocha";
import {
  mongodReplicaSet,
  mongodServer,
  type MongodServer,
} from "../../../support/mongod-server.ts";
import { RotatedSecret, type Credential } from "./rotated-secret.ts";

let server: MongodServer;
before(async function () {
  server = await mongodServer(this);
});
// There is none where the tests were skipped.
after(() => (server as MongodServer | undefined)?.[Symbol.asyncDispose]());

/** A user that nobody else has, with the secret that lets it in. */
async function userSecret(
  strategy: "single-user" | "alternating-users",
  username: string,
  roles: readonly string[] = ["readWrite"],
): Promise<RotatedSecret> {
  await server.as(server.superuser, { createUser: username, pwd: "first", roles });
  const login = { username, password: "first", masterarn: "superuser" };
  const secret = new RotatedSecret(`mongodb-${strategy}`, { ...server.place, ...login });
  const superuser = JSON.stringify({ ...server.place, ...server.superuser });
  secret.secrets.others.set("superuser", superuser);
  return secret;
}

async function usersAsTheyAre(): Promise<unknown> {
  const command = { usersInfo: 1, showCredentials: true };
  return (await server.as(server.superuser, command))["users"];
}

describe("a user of a real MongoDB", () => {
  const hostile = `o'brien"=,\\ $where Ü`;

  it("that may change its own password does so, and the old one is refused", async () => {
    const own = { resource: { db: "admin", collection: "" }, actions: ["changeOwnPassword"] };
    await server.as(server.superuser, { createRole: "self", privileges: [own], roles: [] });
    const secret = await userSecret("single-user", hostile, ["self"]);
    secret.secrets.others.clear();

    await secret.rotate();

    await server.as(secret.valueAt("AWSCURRENT"), { ping: 1 });
    const former: Credential = { username: hostile, password: "first" };
    await assert.rejects(server.as(former, { ping: 1 }), { code: 18 });
  });

  it("that may not has the superuser do it", async () => {
    const secret = await userSecret("single-user", "plain");

    await secret.rotate();
    await secret.rotate();

    await server.as(secret.valueAt("AWSCURRENT"), { ping: 1 });
  });

  it("takes turns with a second one that has the same roles, also when they change", async () => {
    const secret = await userSecret("alternating-users", "turn");

    await secret.rotate();
    await server.as(server.superuser, { updateUser: "turn", roles: ["backup"] });
    await secret.rotate();
    await secret.rotate();

    const [second, first] = [secret.valueAt("AWSCURRENT"), secret.valueAt("AWSPREVIOUS")];
    assert.deepEqual([second.username, first.username], ["turn_clone", "turn"]);
    const rolesOf = async (user: Credential): Promise<unknown> => {
      const { authInfo } = await server.as(user, { connectionStatus: 1 });
      return (authInfo as Readonly<Record<string, unknown>>)["authenticatedUserRoles"];
    };
    assert.deepEqual(await rolesOf(second), [{ role: "backup", db: "admin" }]);
    assert.deepEqual(await rolesOf(first), await rolesOf(second));
  });

  it("has a second one that may come from the same places only", async () => {
    const secret = await userSecret("alternating-users", "near");
    const authenticationRestrictions = [{ clientSource: ["127.0.0.1"] }];
    await server.as(server.superuser, { updateUser: "near", authenticationRestrictions });
    const ofSecond = async (): Promise<unknown> => {
      const asked = { usersInfo: "near_clone", showAuthenticationRestrictions: true };
      const { users } = await server.as(server.superuser, asked);
      return (users as Record<string, unknown>[])[0]?.["authenticationRestrictions"];
    };

    await secret.rotate();
    assert.deepEqual(await ofSecond(), authenticationRestrictions);

    await server.as(server.superuser, { updateUser: "near", authenticationRestrictions: [] });
    await secret.rotate();
    await secret.rotate();
    assert.deepEqual(await ofSecond(), []);
  });

  it("is checked without a trace", async () => {
    const secret = await userSecret("alternating-users", "checked");
    const single = await userSecret("single-user", "checked1");
    const before = await usersAsTheyAre();

    const findings = [...(await secret.check()), ...(await single.check())];

    assert.deepEqual(new Set(findings.map(({ verdict }) => verdict)), new Set(["works"]));
    assert.deepEqual(await usersAsTheyAre(), before);
  });

  it("that may not change its password, and has no superuser, fails the check", async () => {
    await userSecret("single-user", "alone");
    const login = { username: "alone", password: "first" };
    const secret = new RotatedSecret("mongodb-single-user", { ...server.place, ...login });

    assert.match((await secret.problem()) ?? "", /lacks the action changeOwnPassword/);
  });

  it("that may not log in from here is rotated by the superuser, and keeps its mechanism", async () => {
    await userSecret("single-user", "far");
    const [authenticationRestrictions, mechanisms] = [
      [{ clientSource: ["10.0.0.7"] }],
      ["SCRAM-SHA-256"],
    ];
    await server.as(server.superuser, {
      updateUser: "far",
      authenticationRestrictions,
      mechanisms,
    });
    const login = {
      username: "far",
      password: "first",
      dbname: "shop",
      authSource: "admin",
      masterarn: "superuser",
    };
    const secret = new RotatedSecret("mongodb-single-user", { ...server.place, ...login });
    secret.secrets.others.set(
      "superuser",
      JSON.stringify({ ...server.place, ...server.superuser }),
    );

    await secret.checkAndRotate();

    await server.as(server.superuser, { updateUser: "far", authenticationRestrictions: [] });
    const { users } = await server.as(secret.valueAt("AWSCURRENT"), { usersInfo: "far" });
    assert.deepEqual((users as Record<string, unknown>[])[0]?.["mechanisms"], mechanisms);
  });

  it("of a replica set is changed at the primary when the secret names a secondary", async function () {
    await using set = await mongodReplicaSet(this);
    await set.as(set.superuser, {
      createUser: "app",
      pwd: "first",
      roles: ["read"],
      writeConcern: { w: 2 },
    });
    const login = { username: "app", password: "first", masterarn: "superuser" };
    const secret = new RotatedSecret("mongodb-alternating-users", { ...set.place, ...login });
    secret.secrets.others.set("superuser", JSON.stringify({ ...set.place, ...set.superuser }));

    await secret.checkAndRotate();

    await set.as(secret.valueAt("AWSCURRENT"), { ping: 1 });
  });

  it("whose password nobody knows any more needs a person", async () => {
    const secret = await userSecret("single-user", "lost");
    await server.as(server.superuser, { updateUser: "lost", pwd: "changed by hand" });

    await assert.rejects(secret.rotate(), {
      failure: "misconfigured",
      message: /No value of the secret logs in as "lost".*Authentication failed/,
    });
  });
});
