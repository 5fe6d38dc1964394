// A program that knows only DATABASE_URL, under `holdfast run --watch`, with real databases.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { connect, createServer, type AddressInfo } from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { after, before, beforeEach, describe, it, type Context } from "mocha";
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
      await assert.rejects(valueOf("shop/qa/DATABASE_LOGIN"), { code: "secret_not_found" });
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

      await node.says(0, "set LATER=kept -e shop/dev/");
      const commands = /first rotation: holdfast (.*)/.exec(said)?.[1]?.split(" && holdfast ");
      for (const each of commands ?? []) await node.says(0, each);

      assert.equal(await valueOf("shop/dev/LATER"), "kept");
      assert.equal(await valueOf("shop/dev/DATABASE_URL"), url);
    });

    it("schedules nothing while another folder has a copy of the login", async () => {
      await node.says(0, `set DATABASE_URL=${url} -e shop/staging/`);

      const said = await node.says(
        1,
        `rotation setup DATABASE_URL -e shop/staging/ --trust ${trust} --yes`,
      );

      assert.match(said, /shop\/dev\/DATABASE_URL holds a copy[^]*No rotation is scheduled/);
      assert.match(said, /exists only after the set-up, so accept this objection now/);
      assert.equal(await valueOf("shop/staging/DATABASE_URL"), url);
      await assert.rejects(valueOf("shop/staging/DATABASE_LOGIN"), { code: "secret_not_found" });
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

describe("the proof of a rotation setup", () => {
  let [node, server] = [] as unknown as [LeasingNode, Server];
  let [count, user, home, secret, at, url] = [0, "", "", "", "", ""];
  const store = async (folder: string, values: Record<string, string>, definition?: object) => {
    for (const [name, secretString] of Object.entries(values)) {
      await node.client.createSecret({ name: folder + name, secretString });
    }
    if (definition === undefined) return;
    await node.client.createSecret({
      name: `${folder}.environment`,
      secretString: JSON.stringify(definition),
      tags: [{ key: "holdfast:environment", value: "" }],
    });
  };
  const stored = async (name: string) =>
    (await node.client.getSecretValue({ secretId: home + name })).secretString ?? "";
  const line = (more = "") => `rotation setup DB_URL -e ${home} --no-tls --yes${more}`;
  const isRejected = async (reason: RegExp, more?: string) => {
    const said = await node.says(1, line(more));
    assert.match(said, reason);
    assert.ok(!said.includes(secret) && !said.includes("--force"), said);
    await assert.rejects(stored("DB_LOGIN"), { code: "secret_not_found" });
  };

  before(async function () {
    [server, node] = [await postgres(this, "Debian's"), await leasingNode()];
    const admin = { ...server.place, username: "postgres", password: "root" };
    await store("admin/", { db: JSON.stringify(admin) });
    at = `${server.place.host}:${server.place.port}`;
  });
  beforeEach(async () => {
    count += 1;
    [user, home, secret] = [`app${count}`, `app${count}/prod/`, `first-${count}-password`];
    url = `postgres://${user}:${secret}@${at}/postgres`;
    await server.admin(`CREATE USER ${user} PASSWORD '${secret}'`);
  });
  after(async () => {
    await node[Symbol.asyncDispose]();
    await server[Symbol.asyncDispose]();
  });

  it("leaves the login to another server alone, and names it", async () => {
    const other = url.replace(`${at}/postgres`, "127.0.0.1:9/reports");
    await store(home, { DB_URL: url, REPORTS_URL: other });

    assert.match(await node.says(0, line()), /REPORTS_URL .* for another server/);
    assert.equal(await stored("REPORTS_URL"), other);
  });

  it("stops at a login that differs only in its address, until it is named as a pooler", async () => {
    await using pooler = createServer((socket) => {
      pipeline(socket, connect(server.place.port, server.place.host), socket, () => undefined);
    }).listen(0, "127.0.0.1");
    await once(pooler, "listening");
    const pooled = `127.0.0.1:${(pooler.address() as AddressInfo).port}`;
    await store(home, { DB_URL: url, POOLED_URL: url.replace(at, pooled) });

    await isRejected(/POOLED_URL .* at another address[^]*--same-server/);
    await store(`${user}/job/`, { URL: await stored("POOLED_URL") });
    await isRejected(/job\/URL holds a copy/, " --same-server POOLED_URL");
    await node.client.deleteSecret({ secretId: `${user}/job/URL` });
    assert.doesNotMatch(await node.says(0, line(" --same-server POOLED_URL")), /another server/);
    assert.equal(await stored("POOLED_URL"), (await stored("DB_URL")).replace(at, pooled));
    await node.says(0, line());
    assert.ok((await stored("DB_LOGIN")).includes(`"sameServer":["${pooled}"]`));
    await node.client.deleteSecret({ secretId: `${home}POOLED_URL` });
    await node.says(0, line());
    assert.match(await stored("DB_LOGIN"), /"sameServer":\[\]/);
  });

  it("converts the passwords of Rails and Flyway, but no word that contains one", async () => {
    const RESET_URL = `http://${server.place.host}/reset-password`;
    const passwords = { SHOP_DATABASE_PASSWORD: "password", SPRING_FLYWAY_PASSWORD: "password" };
    await store(home, { DB_URL: url.replace(secret, "password"), RESET_URL, ...passwords });

    // The database has another password, so the plan is followed by a failed check.
    const plan = await node.says(1, line(" --dry-run"));

    assert.deepEqual(plan.match(/\w+(?= +refers to)/g), ["DB_URL", ...Object.keys(passwords)]);
  });

  it("rejects a copy in a form that it cannot read", async () => {
    await store(home, { DB_URL: url, BACKUP: `pg_dump ${url}` });
    await isRejected(/BACKUP .* not supported/);
  });

  it("rejects alternating users if the database is named after the user", async () => {
    await store(home, { DB_URL: url.replace(/postgres$/, "") });
    await isRejected(/another database/, " --superuser admin/db");
  });

  it("rejects a preview that takes the password to its own server, until it has its own", async () => {
    const DB_URL = `postgres://${user}:{{holdfast:./DB_PASSWORD}}@{{holdfast:./DB_HOST}}/postgres`;
    await store(home, { DB_URL, DB_HOST: at, DB_PASSWORD: secret }, {});
    await store(`${user}/preview/`, { DB_HOST: "127.0.0.1:9" }, { include: [home] });

    await isRejected(/preview\/ is for another server/);
    await store(`${user}/preview/`, { DB_PASSWORD: "its-own" });
    await node.says(0, line());
  });

  it("says how to keep an environment that uses the variable working", async () => {
    await store(home, { DB_URL: url }, {});
    await store(`${user}/job/`, { URL: `{{holdfast:${home}DB_URL}}` }, { uses: [`${home}DB_URL`] });

    await isRejected(/env update ENVIRONMENT --use \S+DB_LOGIN/);
    await node.says(0, `env update ${user}/job/ --use ${home}DB_LOGIN --yes`);
    assert.doesNotMatch(await node.says(0, line()), /Not checked/);
    assert.equal((await node.says(0, `get URL -e ${user}/job/`)).trim(), url);
  });

  it("says which environments it could not check", async () => {
    await store(home, { DB_URL: url }, {});
    await store(`${user}/hidden/`, { A: "a" }, { include: [home] });
    await store(`${user}/listed/`, { A: "a" }, { include: [home] });
    const manager = await node.holder("manager");
    await node.client.putGrant({ holder: "user/manager", level: "manage", prefix: home });
    await node.client.putGrant({
      holder: "user/manager",
      level: "list",
      prefix: `${user}/listed/`,
    });

    const said = await manager.says(0, line());

    assert.match(said, /Not checked: \S+listed\/[^]*Not checked: 1 environment that you may not/);
    assert.doesNotMatch(said, /hidden|too much to check at once/);
  });

  it("carries key, tags and description, and rejects a resource policy", async () => {
    await node.says(0, "key create --alias alias/payments");
    const [secretId, tags] = [`${home}DB_URL`, [{ key: "team", value: "payments" }]];
    const protection = { tags, description: "Orders", kmsKeyId: "alias/payments" };
    await store(home, { A: "a", B: "b" });
    await node.client.createSecret({ name: secretId, secretString: url, ...protection });
    const Statement = [
      { Effect: "Deny", Principal: "*", Action: "secretsmanager:DeleteSecret", Resource: "*" },
    ];
    const resourcePolicy = JSON.stringify({ Version: "2012-10-17", Statement });
    await node.client.putResourcePolicy({ secretId, resourcePolicy });

    await isRejected(/has a resource policy/);
    await node.client.deleteResourcePolicy({ secretId });
    assert.match(await node.says(0, line()), /that name the old secrets do not apply/);

    const login = await node.client.describeSecret({ secretId: `${home}DB_LOGIN` });
    const { kmsKeyId } = await node.client.describeSecret({ secretId });
    assert.deepEqual([login.tags, login.description, login.kmsKeyId], [tags, "Orders", kmsKeyId]);
  });

  it("puts an existing login back if the check fails", async () => {
    const login = JSON.stringify({ ...server.place, username: user, password: "wrong" });
    await store(home, { DB_URL: url.replace(secret, "wrong"), DB_LOGIN: login });

    assert.match(await node.says(1, line()), /The check failed/);
    assert.equal(await stored("DB_LOGIN"), login);
  });

  it("repairs a stale password", async () => {
    await store(home, { DB_URL: url });
    await node.says(0, line());
    await store(home, { JOBS_URL: url.replace(secret, "stale") });

    assert.match(await node.says(0, line()), /JOBS_URL .* has an old password/);
    assert.equal(await stored("JOBS_URL"), await stored("DB_URL"));
  });
});
