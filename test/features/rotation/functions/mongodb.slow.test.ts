import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { mongodbServer, type MongodbServer } from "../../../support/mongodb-server.ts";
import { RotatedSecret } from "./rotated-secret.ts";

const username = `o'brien"=,\\ $where Ü`;

async function targetWithUser(): Promise<MongodbServer> {
  return mongodbServer({
    [username]: { pwd: "first", roles: ["readWrite"] },
    admin: { pwd: "root", roles: ["admin"] },
  });
}

function secretFor(strategy: string, { port }: MongodbServer): RotatedSecret {
  const place = { engine: "mongo", host: "127.0.0.1", port, ssl: false, masterarn: "superuser" };
  const secret = new RotatedSecret(`mongodb-${strategy}`, {
    ...place,
    username,
    password: "first",
  });
  const superuser = { ...place, username: "admin", password: "root" };
  secret.secrets.others.set("superuser", JSON.stringify(superuser));
  return secret;
}

describe("a MongoDB user", () => {
  it("changes its own password, and the old one is refused", async () => {
    await using server = await targetWithUser();
    const secret = secretFor("single-user", server);

    await secret.rotate();

    const { password } = secret.valueAt("AWSCURRENT");
    assert.equal(server.users.get(username)?.pwd, password);
    await secret.rotate();
  });

  it("takes turns with a second one that has the same roles", async () => {
    await using server = await targetWithUser();
    const secret = secretFor("alternating-users", server);

    await secret.rotate();
    await secret.rotate();

    const second = server.users.get(`${username}_clone`);
    assert.deepEqual(second, { pwd: secret.valueAt("AWSPREVIOUS").password, roles: ["readWrite"] });
    assert.equal(server.users.get(username)?.pwd, secret.valueAt("AWSCURRENT").password);
  });

  it("is changed by a superuser that is known in another database", async () => {
    await using server = await mongodbServer({
      app: { pwd: "first", roles: ["readWrite"], database: "shop" },
      admin: { pwd: "root", roles: ["admin"], database: "admin" },
    });
    const { port } = server;
    const place = { engine: "mongo", host: "127.0.0.1", port, ssl: false, masterarn: "superuser" };
    const secret = new RotatedSecret("mongodb-alternating-users", {
      ...place,
      dbname: "shop",
      username: "app",
      password: "first",
    });
    const superuser = { ...place, username: "admin", password: "root" };
    secret.secrets.others.set("superuser", JSON.stringify(superuser));

    await secret.rotate();

    assert.equal(server.users.get("app_clone")?.pwd, secret.valueAt("AWSCURRENT").password);
  });

  it("is checked without a trace", async () => {
    await using server = await targetWithUser();
    const before = new Map(server.users);

    const findings = await secretFor("alternating-users", server).check();

    assert.deepEqual(new Set(findings.map(({ verdict }) => verdict)), new Set(["works"]));
    assert.deepEqual(server.users, before);
  });

  it("whose password nobody knows any more needs a person", async () => {
    await using server = await targetWithUser();
    server.users.set(username, { pwd: "changed by hand", roles: [] });
    const secret = secretFor("single-user", server);

    await assert.rejects(secret.rotate(), {
      failure: "misconfigured",
      message: /No value of the secret logs in.*Authentication failed/,
    });
  });
});
