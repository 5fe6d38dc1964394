// A program that knows only DATABASE_URL, under `holdfast run --watch`, with real databases.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it, type Context } from "mocha";
import { mysql, postgres, type Server } from "../../features/leases/databases/servers.ts";
import { leasingNode, type LeasingNode } from "../../features/leases/leasing-node.ts";
import { until } from "../../support/waiting.ts";
import { baseEnvironment, holdfastProgram } from "../run-holdfast.ts";

const password = "first p@ssword/4711";

/** Opens a new connection for each query, and prints the outcome with its password. */
const application = `
  const url = process.env.DATABASE_URL;
  const query = url.startsWith("mysql")
    ? async () => (await require("mysql2/promise").createConnection({ uri: url, ssl: { rejectUnauthorized: false } })).end()
    : async () => { const client = new (require("pg").Client)(url); await client.connect(); await client.end(); };
  const said = require("node:crypto").hash("sha256", decodeURIComponent(new URL(url).password));
  (async () => {
    for (;;) {
      console.log(await query().then(() => "works " + said, (error) => "fails " + error.message));
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
  })();`;

const databases: Record<
  string,
  [(test: Context) => Promise<Server>, superuser: string, ...setUp: string[]]
> = {
  postgres: [
    (test) => postgres(test, "Debian's"),
    "postgres",
    `CREATE USER app PASSWORD '${password}'`,
    "CREATE DATABASE shop OWNER app",
  ],
  mysql: [
    (test) => mysql(test, "MySQL"),
    "admin",
    `CREATE USER app IDENTIFIED BY '${password}'`,
    "CREATE DATABASE shop",
    "GRANT ALL ON shop.* TO app",
  ],
};

for (const [engine, [start, superuser, ...statements]] of Object.entries(databases)) {
  describe(`rotation setup with ${engine}`, () => {
    let [node, server] = [] as unknown as [LeasingNode, Server];
    let [url, trust] = ["", ""];
    const valueOf = async (secretId: string) =>
      (await node.client.getSecretValue({ secretId })).secretString ?? "";

    before(async function () {
      [server, node] = [await start(this), await leasingNode()];
      await server.admin(...statements);
      const { host, port, sslrootcert } = server.place as Server["place"] & { sslrootcert: string };
      url = `${engine}://app:${encodeURIComponent(password)}@${host}:${port}/shop`;
      writeFileSync((trust = join(node.folder, "ca.pem")), sslrootcert);
      const secretString = JSON.stringify({
        ...server.place,
        username: superuser,
        password: "root",
      });
      await node.client.createSecret({ name: "admin/db", secretString });
    });
    after(async () => {
      await node[Symbol.asyncDispose]();
      await server[Symbol.asyncDispose]();
    });

    it("changes no variable if the check fails", async () => {
      const wrong = url.replace("4711", "0815");
      await node.says(0, `set DATABASE_URL=${wrong} -e shop/qa/`);

      const said = await node.says(
        1,
        `rotation setup DATABASE_URL -e shop/qa/ --trust ${trust} --yes`,
      );

      assert.match(said, /The check failed, so no variable was changed/);
      assert.equal(await valueOf("shop/qa/DATABASE_URL"), wrong);
      assert.doesNotMatch(await node.says(0, "list -e shop/qa/"), /LOGIN/);
    });

    it("can be undone with the commands that it prints", async () => {
      await node.says(0, `set DATABASE_URL=${url} -e shop/dev/`);
      const said = await node.says(
        0,
        `rotation setup DATABASE_URL -e shop/dev/ --trust ${trust} --yes`,
      );
      assert.match(
        await valueOf("shop/dev/DATABASE_URL"),
        /\{\{holdfast:\.\/DATABASE_LOGIN#password\|url\}\}/,
      );

      const [cancel = "", restore] =
        /first rotation: holdfast (.*)/.exec(said)?.[1]?.split(" && holdfast ") ?? [];
      await node.says(0, cancel);
      await node.says(0, `${restore} --yes`);

      assert.equal(await valueOf("shop/dev/DATABASE_URL"), url);
    });

    it("schedules nothing while another folder has a copy of the login", async () => {
      await node.says(0, `set DATABASE_URL=${url} -e shop/staging/`);

      const said = await node.says(
        1,
        `rotation setup DATABASE_URL -e shop/staging/ --trust ${trust} --yes`,
      );

      assert.match(said, /shop\/dev\/DATABASE_URL holds a copy[^]*No rotation is scheduled/);
      const secretId = "shop/staging/DATABASE_LOGIN";
      assert.notEqual((await node.client.describeSecret({ secretId })).rotationEnabled, true);
    });

    it("keeps the program working through three rotations", async () => {
      for (const { name: secretId = "" } of (await node.client.listSecrets({})).secretList) {
        if (!secretId.startsWith("shop/")) continue;
        await node.client.deleteSecret({ secretId, forceDeleteWithoutRecovery: true });
      }
      await node.client.createSecret({
        name: "shop/prod/.environment",
        secretString: "{}",
        tags: [{ key: "holdfast:environment", value: "" }],
      });
      await node.says(0, `set DATABASE_URL=${url} DB_USER=app -e shop/prod/`);
      await node.client.createSecret({ name: "shop/prod/DB_PASSWORD", secretString: password });
      const words = [
        "run",
        "-e",
        "shop/prod/",
        "--watch",
        "--no-mask",
        "--",
        process.execPath,
        "-e",
        application,
      ];
      const child = spawn(process.execPath, [holdfastProgram, ...words], {
        env: { ...baseEnvironment, ...node.environment },
        stdio: ["ignore", "pipe", "ignore"],
      });
      let output = "";
      child.stdout.on("data", (chunk: Buffer) => (output += chunk.toString()));
      const passwords = () => new Set(output.match(/works \w{64}/g)).size;
      try {
        await until("it works", () => passwords() === 1);
        const line = `rotation setup DATABASE_URL -e shop/prod/ --superuser admin/db --trust ${trust}`;
        assert.match(
          await node.says(0, `${line} --dry-run`),
          /through the AWS API would now see references/,
        );
        assert.equal(await valueOf("shop/prod/DATABASE_URL"), url);
        await node.says(0, `${line} --yes`);
        await node.says(0, line);
        for (const count of [2, 3, 4]) {
          await until(
            "no rotation runs",
            async () =>
              (await node.client.describeRotation({ secretId: "shop/prod/DATABASE_LOGIN" }))
                .rotation?.state !== "running",
          );
          assert.doesNotMatch(
            await node.says(0, "secret rotate shop/prod/DATABASE_LOGIN"),
            /Warning/,
          );
          await until("it has the new password", () => passwords() === count);
        }
      } finally {
        child.kill();
        await once(child, "close");
      }

      assert.doesNotMatch(output, /fails/);
      const [username = "", current = ""] = await Promise.all(
        ["DB_USER", "DB_PASSWORD"].map(async (name) =>
          (await node.says(0, `get ${name} -e shop/prod/`)).trim(),
        ),
      );
      await server.as({ username, password: current, dbname: "shop" }, "SELECT 1");
    });
  });
}
