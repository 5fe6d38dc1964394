// With alternating users, the password from before a rotation still logs in to PostgreSQL.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { until } from "../../support/waiting.ts";
import { postgres } from "../leases/databases/servers.ts";
import { leasingNode } from "../leases/leasing-node.ts";

describe("a leaver who knows the password of an alternating user", () => {
  it("is listed until it stops working, which one offboarding achieves", async function () {
    await using server = await postgres(this, "Debian's");
    await using node = await leasingNode();
    const { client } = node;
    const loginOf = (username: string) => ({ username, password: `${username}-4711-first` });
    const create = (name: string, fields: object) =>
      client.createSecret({ name, secretString: JSON.stringify({ ...server.place, ...fields }) });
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

    const report = await node.holdfast("access offboard user/lee --rotate");

    assert.match(report, /rotated#password \(the previous login[^]*waiting#password/);
    await until("the preview is clear", async () =>
      (await node.holdfast("access offboard user/lee --dry-run")).includes("Verdict: clear"),
    );
    for (const user of users) await assert.rejects(logIn(user), /password/);
  });

  it("leaves their own rotation to someone who takes it over", async function () {
    await using server = await postgres(this, "Debian's");
    await using node = await leasingNode();
    const login = { username: "shop", password: "shop-4711-first" };
    const create = (name: string, fields: object) =>
      node.client.createSecret({
        name,
        secretString: JSON.stringify({ ...server.place, ...fields }),
      });
    const settled = (name: string) =>
      until("it has rotated", async () =>
        /State: +succeeded/.test(await node.holdfast(`rotation show ${name}`)),
      );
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

    const report = await node.says(1, "access offboard user/pat --rotate");

    assert.doesNotMatch(report, /db\/key/);
    assert.match(report, /db\/shop was not rotated/);
    assert.match(await node.holdfast("rotation show db/shop"), /State: +succeeded/);
    await node.holdfast(/take it over: holdfast (.*)/.exec(report)?.[1] ?? assert.fail(report));
    await settled("db/shop");
    assert.doesNotMatch(await node.says(0, "access offboard user/pat --rotate"), /cancel|take it/);
    await settled("db/shop");
    await assert.rejects(server.as({ ...known, dbname: "postgres" }, "SELECT 1"), /password/);
    assert.match(await node.holdfast("access offboard user/pat --dry-run"), /Verdict: clear/);
  });
});
