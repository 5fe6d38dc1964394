// With alternating users, and in Redis, the password from before a rotation still logs in.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { createClient } from "@redis/client";
import { redisServer } from "../../support/redis-server.ts";
import { until } from "../../support/waiting.ts";
import { postgres } from "../leases/databases/servers.ts";
import {
  commandsIn,
  leasingNode,
  type Commands,
  type LeasingNode,
} from "../leases/leasing-node.ts";

function loginsIn(node: LeasingNode, place: object) {
  return {
    create: (name: string, fields: object) =>
      node.client.createSecret({ name, secretString: JSON.stringify({ ...place, ...fields }) }),
    settled: (name: string) =>
      until("it has rotated", async () =>
        /State: +succeeded/.test(await node.holdfast(`rotation show ${name}`)),
      ),
  };
}

async function takeOver(person: Commands, report: string, name: string): Promise<void> {
  const advice = new RegExp(`run with your(?:s| permissions): holdfast (.* ${name} .*)`).exec(
    report,
  )?.[1];
  for (const line of advice?.split(" && holdfast ") ?? assert.fail(report)) {
    await person.says(0, line);
  }
}

async function rollBack(
  node: Pick<LeasingNode, "client" | "holdfast">,
  secretId: string,
): Promise<void> {
  const { versionId } = await node.client.getSecretValue({ secretId, versionStage: "AWSPREVIOUS" });
  await node.holdfast(`secret rollback ${secretId} --to ${versionId}`);
}

describe("a leaver who knows the password of an alternating user", () => {
  it("is listed until it stops working, which one offboarding achieves", async function () {
    await using server = await postgres(this, "Debian's");
    await using node = await leasingNode();
    const { client } = node;
    const loginOf = (username: string) => ({ username, password: `${username}-4711-first` });
    const { create } = loginsIn(node, server.place);
    const { arn: masterarn } = await create("admin", { username: "postgres", password: "root" });
    const leaver = await node.user("lee");
    await node.holdfast("access grant lee read notes/");
    const users = ["rotated", "waiting"];
    for (const { username, password } of users.map(loginOf)) {
      await server.admin(`CREATE USER ${username} PASSWORD '${password}'`);
      await create(username, { username, password, masterarn });
      const secretId = `notes/${username}`;
      await client.createSecret({ name: secretId, secretString: password });
      await leaver.getSecretValue({ secretId });
      await client.putSecretValue({ secretId, secretString: "moved" });
      await client.rotateSecret({
        secretId: username,
        rotationLambdaArn: "postgres-alternating-users",
        rotationRules: { automaticallyAfterDays: 30 },
        rotateImmediately: username === "rotated",
      });
      await until("no rotation runs", async () => {
        const { rotation } = await client.describeRotation({ secretId: username });
        return rotation?.state !== "running";
      });
    }
    const { secretString = "" } = await client.getSecretValue({ secretId: "rotated" });
    await client.putSecretValue({ secretId: "rotated", secretString: ` ${secretString}` });
    const logIn = (user: string) => server.as({ ...loginOf(user), dbname: "postgres" }, "SELECT 1");
    for (const user of users) await logIn(user);

    const report = await node.checked("access offboard user/lee --rotate -o text");

    assert.match(report, /rotated#password \(the previous login[^]*waiting#password/);
    await until("the preview lists no secret", async () =>
      (await node.checked("access offboard user/lee --dry-run -o yaml")).includes("Secrets: []"),
    );
    for (const user of users) await assert.rejects(logIn(user), /password/);
  });

  it("leaves their own rotation and leased secret to someone who takes it over", async function () {
    await using server = await postgres(this, "Debian's");
    await using node = await leasingNode();
    const login = { username: "shop", password: "shop-4711-first" };
    const { create, settled } = loginsIn(node, server.place);
    const { arn: masterarn } = await create("db/admin", { username: "postgres", password: "root" });
    await server.admin(`CREATE USER shop PASSWORD '${login.password}'`);
    await create("db/shop", { ...login, masterarn });
    await node.client.createSecret({ name: "db/key", secretString: "key-4711-first" });
    await node.holdfast("secret rotate db/key --function random-value --every 30");
    await settled("db/key");
    const pat = await node.holder("pat");
    await node.holdfast("access grant pat manage db/");
    await pat.says(0, "secret rotate db/shop --function postgres-alternating-users --every 30");
    // Starting a rotation does not make it theirs.
    await pat.says(0, "secret rotate db/key");
    await settled("db/shop");
    const known = await pat.login("db/shop");
    await server.admin("CREATE ROLE reports");
    await pat.says(0, "lease create db/reports --superuser db/admin --role reports");

    const report = await node.says(1, "access offboard user/pat --rotate");

    assert.doesNotMatch(report, /db\/key/);
    assert.match(report, /db\/shop was not rotated/);
    assert.match(await node.holdfast("rotation show db/shop"), /State: +succeeded/);
    await takeOver(node, report, "db/shop");
    await node.holdfast(/holdfast (lease update \S+)/.exec(report)?.[1] ?? assert.fail(report));
    await settled("db/shop");
    assert.doesNotMatch(await node.checked("access offboard user/pat --rotate"), /cancel|take it/);
    await settled("db/shop");
    await assert.rejects(server.as({ ...known, dbname: "postgres" }, "SELECT 1"), /password/);
    assert.match(await node.checked("access offboard user/pat --dry-run -o yaml"), /Secrets: \[\]/);

    // After a switch to a single user, nothing changes the other user's password.
    const sam = await node.holder("sam");
    await node.holdfast("access grant sam read db/shop");
    const retired = await sam.login("db/shop");
    for (const strategy of ["alternating-users", "single-user"]) {
      await node.holdfast(`secret rotate db/shop --function postgres-${strategy}`);
      await settled("db/shop");
    }
    await server.as({ ...retired, dbname: "postgres" }, "SELECT 1");
    assert.match(await node.checked("access offboard user/sam"), /the previous login/);

    // A rollback does not change the database.
    const tom = await node.holder("tom");
    await node.holdfast("access grant tom read db/shop");
    const undone = await tom.login("db/shop");
    await rollBack(node, "db/shop");
    await server.as({ ...undone, dbname: "postgres" }, "SELECT 1");
    assert.match(await node.checked("access offboard user/tom"), /the previous login/);
  });
});

describe("a leaver who configured a rotation in another region", () => {
  it("has it checked there, and started only if it will work", async function () {
    await using server = await postgres(this, "Debian's");
    await using near = await leasingNode();
    await using far = await leasingNode({ region: "eu-west-1" });
    await far.holdfast(`region join ${(await near.holdfast("region invite")).trim()}`);
    await near.client.shareIdentities({ region: "eu-west-1" });
    const { token } = await near.holder("pat");
    await near.holdfast("access grant pat manage db/");
    const { create } = loginsIn(far, server.place);
    const users = ["sound", "locked"];
    for (const username of users) {
      await server.admin(`CREATE USER ${username} PASSWORD '${username}-4711-first'`);
      await create(`db/${username}`, { username, password: `${username}-4711-first` });
    }
    await far.client.followIdentities({ region: "us-east-1" });
    const pat = commandsIn({ ...far.environment, HOLDFAST_TOKEN: token });
    await until("pat is known there", () => pat.login("db/sound").then(Boolean, () => false));
    for (const name of users.map((each) => `db/${each}`)) {
      await pat.says(0, `secret rotate ${name} --function postgres-single-user --every 30`);
      await until("it has rotated", async () =>
        /State: +succeeded/.test(await pat.says(0, `rotation show ${name}`)),
      );
      await pat.login(name);
    }
    await server.admin("ALTER USER locked NOLOGIN");

    const report = await near.says(1, "access offboard user/pat --rotate -o text");

    assert.deepEqual(report.match(/\S+ was not rotated/g), ["db/locked was not rotated"], report);
    assert.match(report, /was not rotated.*not permitted to log in/);
    assert.match(report, /db\/sound.*\tstarted/);
    assert.match(report, /In eu-west-1, check the value of the secret, then make the rotation run/);
  });
});

describe("a leaver who configured the rotation of a Redis user", () => {
  it("is listed until their password stops working, and jams no rotation", async function () {
    await using server = await redisServer(this);
    await using node = await leasingNode();
    const { host, port, sslrootcert: ca } = server.place;
    const send = async (login: object, command: string) => {
      const socket = { host, port, ca, tls: true, reconnectStrategy: false } as const;
      const client = createClient({ ...login, socket, RESP: 2 }).on("error", () => undefined);
      await (await client.connect()).sendCommand(command.split(" "));
      client.destroy();
    };
    const { create, settled } = loginsIn(node, server.place);
    const { arn: masterarn } = await create("db/admin", server.superuser);
    const kim = await node.holder("kim");
    await node.holdfast("access grant kim manage db/");
    const known: object[] = [];
    // Only the first may change its own password.
    for (const [username, rights] of Object.entries({ strong: "+@all", weak: "+get +ping" })) {
      await send(server.superuser, `ACL SETUSER ${username} on >first-4711 ${rights}`);
      await create(`db/${username}`, { username, password: "first-4711", masterarn });
      await kim.says(0, `secret rotate db/${username} --function redis-single-user --every 30`);
      await settled(`db/${username}`);
      known.push({ username, password: (await kim.login(`db/${username}`)).password });
    }

    const report = await node.says(1, "access offboard user/kim --rotate");

    assert.deepEqual(report.match(/\S+ was not rotated/g), ["db/weak was not rotated"]);
    await takeOver(node, report, "db/weak");
    await Promise.all(["db/strong", "db/weak"].map(settled));
    assert.match(
      await node.checked("access offboard user/kim --rotate -o text"),
      /weak#password \(the prev/,
    );
    await settled("db/weak");
    for (const login of known) await assert.rejects(send(login, "PING"), /WRONGPASS/);
    await node.client.deleteSecret({ secretId: "db/strong" });
    assert.match(
      await node.checked("access offboard user/kim --dry-run -o text"),
      /secret restore db\/strong[^]*Credentials to change: none/,
    );

    // A manual change of the newer password leaves the older one.
    const max = await node.holder("max");
    await node.holdfast("access grant max read db/weak");
    const older = { username: "weak", password: (await max.login("db/weak")).password };
    await node.holdfast("secret rotate db/weak");
    await settled("db/weak");
    const newer = (await node.login("db/weak")).password;
    await send(server.superuser, `ACL SETUSER weak >manual-4711 <${newer}`);
    await node.holdfast("secret set db/weak password=manual-4711");
    await send(older, "PING");
    assert.match(await node.checked("access offboard user/max --rotate"), /the previous login/);
    await settled("db/weak");
    await assert.rejects(send(older, "PING"), /WRONGPASS/);
    assert.match(await node.checked("access offboard user/max --dry-run -o yaml"), /Secrets: \[\]/);

    // A switch to alternating users leaves the first user all of its passwords.
    const lou = await node.holder("lou");
    await node.holdfast("access grant lou read db/weak");
    const { username, password } = await lou.login("db/weak");
    for (const strategy of ["single-user", "alternating-users"]) {
      await node.holdfast(`secret rotate db/weak --function redis-${strategy}`);
      await settled("db/weak");
      if (strategy !== "single-user") continue;
      await send(server.superuser, "ACL SETUSER weak >manual-0815");
      await node.holdfast("secret set db/weak password=manual-0815");
    }
    // So does a rollback to that user, and the rotation away from it.
    for (const step of [
      () => rollBack(node, "db/weak"),
      () => node.holdfast("secret rotate db/weak"),
    ]) {
      await step();
      await settled("db/weak");
      assert.match(await node.checked("access offboard user/lou --dry-run"), /the previous login/);
    }
    await send({ username, password }, "PING");
    assert.match(await node.checked("access offboard user/lou --rotate"), /the previous login/);
    await settled("db/weak");
    await assert.rejects(send({ username, password }, "PING"), /WRONGPASS/);
    assert.match(await node.checked("access offboard user/lou --dry-run -o yaml"), /Secrets: \[\]/);
  });
});
