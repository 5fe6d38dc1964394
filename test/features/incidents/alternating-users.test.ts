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
});
