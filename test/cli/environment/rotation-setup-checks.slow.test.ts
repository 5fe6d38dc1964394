// What `rotation setup` finds at real databases before it asks or writes.
import assert from "node:assert/strict";
import { readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, beforeEach, describe, it } from "mocha";
import { mysql, postgres, type Server } from "../../features/leases/databases/servers.ts";
import { leasingNode, type LeasingNode } from "../../features/leases/leasing-node.ts";
import { storeAll } from "../../support/defined-environment.ts";
import { freePort, requireProgram, startServer } from "../../support/private-server.ts";
import { redisServer } from "../../support/redis-server.ts";
import { runHoldfast } from "../run-holdfast.ts";
import { until } from "../../support/waiting.ts";
import { nodeDriver } from "./rotation-oracle/drivers.ts";

const redis = { places: ["/usr/bin/redis-server"], install: "apt-get install redis-server" };
const superuserAt = ({ place }: Server, username = "postgres") =>
  JSON.stringify({ ...place, username, password: "root" });

describe("the checks of a rotation set-up", () => {
  let [node, server] = [] as unknown as [LeasingNode, Server];
  let [count, username, password, home, secretId, url] = [0, "", "", "", "", ""];
  const store = (values: Record<string, string>, folder = home) =>
    storeAll(
      node.client,
      Object.fromEntries(Object.entries(values).map(([name, value]) => [folder + name, value])),
    );
  const read = (name: string) => node.client.getSecretValue({ secretId: home + name });
  const setUp = (exitCode: number, flags: string) =>
    node.says(exitCode, `rotation setup DB_URL -e ${home} --no-tls ${flags}`.trim());
  const hasNoLogin = () =>
    assert.rejects(node.client.describeSecret({ secretId }), { code: "secret_not_found" });
  const settled = () =>
    until(
      "no rotation runs",
      async () => (await node.client.describeRotation({ secretId })).rotation?.state !== "running",
    );

  async function stopsUntilAccepted(risk: string, flags = "--every 7") {
    for (const more of ["", "--dry-run", "--yes --accept another"]) {
      const said = await setUp(1, `${flags} ${more}`);
      assert.ok(said.includes(`--accept ${risk}`) && !said.includes(password), said);
    }
    await hasNoLogin();
    await setUp(0, `${flags} --yes --accept ${risk}`);
    await settled();
  }

  /** Returns the command that offboards a user who has read the whole environment. */
  async function offboardingOfReader(): Promise<string> {
    await node.says(0, `env create ${home}`);
    const leaver = await node.user(username);
    await node.says(0, `access grant user/${username} read ${home}`);
    await leaver.getSecretValue({ secretId: home });
    return `access offboard user/${username}`;
  }

  /** Runs a command as an administrator who may not read values. */
  async function withoutReading(line: string): Promise<string> {
    const principal = `user/hr${count}`;
    await node.says(0, `access create ${principal} --policy administer`);
    const { token: HOLDFAST_TOKEN = "" } = await node.client.createToken({ principal });
    const environment = { ...node.environment, HOLDFAST_TOKEN };
    return (await runHoldfast(line.split(" "), { environment })).stdout;
  }

  async function reportAfterRotating(offboard: string): Promise<string> {
    await node.says(4, `${offboard} --rotate`);
    await settled();
    return node.says(4, offboard);
  }

  before(async function () {
    [server, node] = [await postgres(this, "Debian's"), await leasingNode()];
    await store({ db: superuserAt(server) }, "admin/");
  });
  beforeEach(async () => {
    count += 1;
    [username, password, home] = [`app${count}`, `first-${count}-password`, `app${count}/`];
    secretId = `${home}DB_LOGIN`;
    url = `postgres://${username}:${password}@127.0.0.1:${server.place.port}/postgres`;
    await server.admin(`CREATE USER ${username} PASSWORD '${password}'`);
    await store({ DB_URL: url });
  });
  after(async () => {
    await node[Symbol.asyncDispose]();
    await server[Symbol.asyncDispose]();
  });

  it("reports a rejected password before it asks, and in a dry run", async () => {
    await store({ DB_URL: url.replace("first", "wrong") });
    assert.match(await setUp(1, ""), /fails: The current value logs in/);
    assert.match(await setUp(1, "--dry-run"), /fails: The current value logs in/);
    await hasNoLogin();
  });

  it("needs consent for a schedule alone, and for a conversion alone", async () => {
    await setUp(0, "--yes");
    assert.match((await read("DB_URL")).versionId ?? "", /^rotation-setup-/);
    assert.match(await setUp(2, "--every 7"), /--yes/);
    await store({ URL: url });
    assert.match(await setUp(2, ""), /--yes/);
  });

  it("stops at the password in another folder, for an unknown server", async () => {
    await store({ SOURCE_PASS: password }, "metrics/");
    await stopsUntilAccepted("metrics/SOURCE_PASS");
  });

  it("names a superuser's secret that does not exist", async () => {
    assert.match(await setUp(1, "--superuser admin/none"), /secret admin\/none does not exist/);
  });

  it("stops at a copy that it cannot convert", async () => {
    await store({ BACKUP: `pg_dump ${url}` });
    await stopsUntilAccepted(`${home}BACKUP`);
  });

  it("stops at a variable that keeps the old user's name, if users alternate", async () => {
    await store({ DB_USER: username, APP_NAME: username, MAIL_USER: username, MAIL_PASS: "other" });
    await store({
      USER_OF_BI: username,
      BI_URL: "postgres://{{holdfast:./USER_OF_BI}}:x9@127.0.0.2/bi",
    });
    await setUp(0, "--dry-run");
    await stopsUntilAccepted(`${home}DB_USER`, "--superuser admin/db");
  });

  it("stops at a Redis that has no file for its users", async function () {
    const port = String(await freePort());
    const words = [
      "--bind",
      "127.0.0.1",
      "--port",
      port,
      "--dir",
      node.folder,
      "--requirepass",
      password,
    ];
    await using _cache = await startServer(requireProgram(this, redis), words, {
      ready: /Ready to accept/,
    });
    await store({ DB_URL: `redis://:${password}@127.0.0.1:${port}` });
    await stopsUntilAccepted("redis-persistence");

    const report = await reportAfterRotating(await offboardingOfReader());
    assert.match(report, /DB_LOGIN@.*may have outlived its rotation.*does not persist/);
  });

  it("stops at a Sentinel of the same user, and saves no file of Redis in a dry run", async function () {
    const [port, file] = [await freePort(), join(node.folder, "sentinel.conf")];
    await using cache = await redisServer(this, { port, "tls-replication": "no" });
    const run = (line: string) =>
      nodeDriver.query("redis", [`redis://:root@127.0.0.1:${port}`], line.replaceAll(" ", "\t"));
    for (const user of ["app", "other"]) {
      await run(`ACL SETUSER ${user} on >${password} ~* &* +@all`);
    }
    const settings = [
      `monitor main 127.0.0.1 ${port} 1`,
      "auth-user main app",
      `auth-pass main ${password}`,
    ];
    writeFileSync(file, settings.map((each) => `sentinel ${each}\n`).join(""));
    const words = [file, "--sentinel", "--bind", "127.0.0.1", "--port", String(await freePort())];
    await using _sentinel = await startServer(requireProgram(this, redis), words, {
      ready: /\+monitor/,
    });
    await until("it connects", async () => (await run("CLIENT LIST")).includes("sentinel-"));
    const files = () => [readFileSync(cache.userFile, "utf8"), statSync(cache.configFile).mtimeMs];
    const original = files();

    await store({ DB_URL: `redis://other:${password}@127.0.0.1:${port}` });
    await setUp(0, "--dry-run");
    assert.deepEqual(files(), original);
    await run("ACL SETUSER other -acl|save");
    assert.match(await setUp(1, ""), /ACL SAVE failed/);
    await store({ DB_URL: `redis://app:${password}@127.0.0.1:${port}` });
    await stopsUntilAccepted("redis-sentinel");
  });

  it("creates no temporary user in a dry run", async function () {
    await using other = await mysql(this, "MySQL");
    await other.admin(`CREATE USER app IDENTIFIED BY '${password}'`);
    await store({ mysql: superuserAt(other, "admin") }, "admin/");
    await store({ DB_URL: `mysql://app:${password}@127.0.0.1:${other.place.port}` });
    const trust = join(node.folder, "ca.pem");
    writeFileSync(trust, String(Reflect.get(other.place, "sslrootcert")));
    const line = `rotation setup DB_URL -e ${home} --superuser admin/mysql --trust ${trust}`;

    assert.match(await node.says(0, `${line} --dry-run`), /temporary user was not/);
    assert.doesNotMatch(await node.says(0, `${line} --yes`), /temporary user was not/);
  });

  it("follows a moved database once the login and the superuser work there", async function () {
    await using next = await postgres(this, "Debian's");
    await store({ moving: superuserAt(server) }, "admin/");
    await store({ JOBS_URL: url });
    await setUp(0, "--superuser admin/moving --yes");
    await settled();
    const [{ secretString: old = "" }, original] = [await read("DB_URL"), await read("DB_LOGIN")];
    const moved = old.replace(`:${server.place.port}/`, `:${next.place.port}/`);

    await store({ DB_URL: moved });
    assert.match(await setUp(1, "--yes"), /JOBS_URL still uses/);
    await store({ JOBS_URL: moved });
    assert.match(await setUp(1, "--yes"), /fails: The current value logs in/);
    await next.admin(`CREATE USER ${username} PASSWORD '${password}'`);
    assert.match(await setUp(1, "--yes"), /admin\/moving must name the new server first/);
    await store({ moving: superuserAt(next) }, "admin/");
    assert.match(await setUp(2, ""), /--yes/);
    assert.equal((await read("DB_LOGIN")).versionId, original.versionId);
    await setUp(0, "--yes");
    await node.says(0, `secret rotate ${secretId}`);
    await settled();

    const login = await node.login(secretId);
    assert.notEqual(login.password, password);
    await next.as(
      { username: login.username, password: login.password, dbname: "postgres" },
      "SELECT 1",
    );
  });

  it("closes a leaver's row of a variable with its login, unless the database has moved", async () => {
    await store({ JOBS_URL: url.replace("127.0.0.1", "localhost") });
    await setUp(0, "--yes --same-server JOBS_URL");
    await settled();
    const offboard = await offboardingOfReader();
    const accepted = await node.says(0, `${offboard} --accept ${secretId}`);
    assert.match(accepted, /^0 open, 0 retired by Holdfast, 3 accepted/m);
    const { secretString = "" } = await read("DB_URL");
    await store({ NEW_URL: secretString.replace("127.0.0.1", "127.0.0.2") });
    assert.match(await node.says(1, `${offboard} --rotate`), /was not rotated\. NEW_URL takes/);
    assert.match(await node.says(1, `secret rotate ${secretId}`), /NEW_URL takes/);
    await node.says(0, `secret rotate ${secretId} --force`);
    await settled();
    assert.match(await node.says(4, offboard), /^3 open/m);
    await node.client.deleteSecret({ secretId: `${home}NEW_URL` });
    assert.match(await node.says(0, offboard), /^0 open, 3 retired/m);
    await node.says(0, `env create worker/ --include ${home}`);
    await store({ DB_URL: secretString.replace("127.0.0.1", "127.0.0.2") }, "worker/");
    assert.match(await node.says(4, offboard), /DB_URL in worker\/ takes its password/);
  });

  it("rotates a leaver's login that an including environment takes elsewhere, and says so", async () => {
    await setUp(0, "--yes");
    await settled();
    const offboard = await offboardingOfReader();
    const { secretString = "" } = await read("DB_URL");
    await node.says(0, `env create jobs/ --include ${home}`);
    await store({ DB_URL: secretString.replace("127.0.0.1", "127.0.0.2") }, "jobs/");

    assert.match(
      await node.says(4, `${offboard} --rotate`),
      /despite an objection\. DB_URL in jobs/,
    );
    await settled();
    assert.notEqual((await node.login(secretId)).password, password);
  });

  it("does not rotate a moved database for an administrator who may not read values", async () => {
    await setUp(0, "--yes");
    await settled();
    const offboard = await offboardingOfReader();
    const { secretString = "" } = await read("DB_URL");
    await store({ NEW_URL: secretString.replace("127.0.0.1", "127.0.0.2") });

    const stdout = await withoutReading(`${offboard} --rotate`);

    assert.match(stdout, /was not rotated\..*connects to another address/);
    assert.match(stdout, /DB_URL@.*whether it still works needs values that you may not read/);
    assert.doesNotMatch(stdout, /NEW_URL/);
    assert.equal((await node.login(secretId)).password, password);
  });

  it("keeps a leaver's row open if the login has lost an address since", async () => {
    await store({ POOL_URL: url.replace("127.0.0.1", "localhost") });
    await setUp(0, "--yes --same-server POOL_URL");
    await settled();
    await node.client.deleteSecret({ secretId: `${home}POOL_URL` });
    await setUp(0, "--yes");

    const report = await reportAfterRotating(await offboardingOfReader());

    assert.match(report, /DB_LOGIN@.*an address that its rotation did not reach/);
  });

  it("keeps a leaver's row open if MariaDB hides the user's other accounts", async function () {
    await using other = await mysql(this, "MariaDB");
    await other.admin(`CREATE USER app IDENTIFIED BY '${password}'`);
    await store({ DB_URL: `mariadb://app:${password}@127.0.0.1:${other.place.port}` });
    await setUp(0, "--yes");
    await settled();

    const report = await reportAfterRotating(await offboardingOfReader());

    assert.match(report, /DB_LOGIN@.*may have outlived its rotation.*other hosts/);
  });

  it("rotates once an unreachable sidecar is accepted, but then retires no leaver's row", async () => {
    const sidecar = `127.0.0.1:${await freePort()}`;
    await store({ POOL_URL: url.replace(/127[^/]+/, sidecar) });
    const flags = "--yes --same-server POOL_URL";
    assert.match(await setUp(1, flags), /fails: .* cannot be reached[^]*--accept POOL_URL/);
    await hasNoLogin();
    await setUp(0, `${flags} --accept POOL_URL`);
    await settled();
    const { versionId } = await read("DB_LOGIN");
    await setUp(0, "--yes");
    assert.equal((await read("DB_LOGIN")).versionId, versionId);

    const report = await reportAfterRotating(await offboardingOfReader());

    assert.notEqual((await node.login(secretId)).password, password);
    assert.match(report, /DB_LOGIN@.*POOL_URL takes its password/);
  });

  it("says how to follow a promoted replica", async function () {
    await using replica = await postgres(this, "Debian's");
    await replica.admin(`CREATE USER ${username} PASSWORD '${password}'`);
    await store({ REPLICA_URL: url.replace(/127[^/]+/, `127.0.0.1:${replica.place.port}`) });
    assert.doesNotMatch(await setUp(0, "--yes --same-server REPLICA_URL"), /No variable names/);
    await settled();
    await store({ DB_URL: (await read("REPLICA_URL")).secretString ?? "" });

    assert.match(await setUp(0, "--dry-run"), /No variable names 127\.0\.0\.1.*secret edit/);
  });

  it("tries another address under the database name that its variable has", async () => {
    await store({ POOL_URL: url.replace("127.0.0.1", "localhost").replace(/postgres$/, "pooled") });
    assert.match(await setUp(1, "--dry-run --same-server POOL_URL"), /"pooled" does not exist/);
    await server.admin("CREATE DATABASE pooled");
    await setUp(0, "--yes --same-server POOL_URL");
    await settled();
    await setUp(0, "--yes");
    assert.match((await read("DB_LOGIN")).secretString ?? "", /"localhost:\d+\/pooled"/);
    await node.says(0, `rotation check ${secretId}`);

    await store({ NEXT_URL: url.replace(/127[^/]+/, `127.0.0.1:${await freePort()}`) });
    assert.match(await setUp(1, "--yes --same-server NEXT_URL"), /fails: .*cannot be reached/);
  });

  describe("CheckRotation of an unsaved login", () => {
    async function checkWithout(denied: object, fields = {}) {
      const name = `user${(count += 1)}`;
      const client = await node.user(name);
      const Statement = [
        { Effect: "Allow", Action: "*", Resource: "*" },
        { Effect: "Deny", Resource: "*", ...denied },
      ];
      const file = join(node.folder, "policy.json");
      writeFileSync(file, JSON.stringify({ Version: "2012-10-17", Statement }));
      await node.says(0, `access policy put ${name} --file ${file}`);
      await node.says(0, `access policy attach ${name} user/${name}`);
      const secretString = JSON.stringify({ ...server.place, username, password, ...fields });
      const setup = { secretString, tags: [{ key: "team", value: "a" }] };
      const rotationLambdaArn = "postgres-alternating-users";
      return JSON.stringify(await client.checkRotation({ secretId, rotationLambdaArn, setup }));
    }

    it("needs the rights to write and to rotate it, with its tags", async () => {
      const Condition = { StringEquals: { "aws:ResourceTag/team": "a" } };
      for (const denied of [
        { Action: "secretsmanager:CreateSecret" },
        { Action: "lambda:InvokeFunction" },
        { Action: "secretsmanager:RotateSecret", Condition },
        { Action: "holdfast:CheckRotation", Condition },
      ]) {
        await assert.rejects(checkWithout(denied), { code: "access_denied" });
      }
      await store({ DB_LOGIN: "{}" });
      await assert.rejects(checkWithout({ Action: "secretsmanager:PutSecretValue" }), {
        code: "access_denied",
      });
    });

    it("uses and compares only secrets that the caller may read", async () => {
      const unable = (name: string) =>
        checkWithout(
          {
            Action: "secretsmanager:GetSecretValue",
            Resource: `arn:aws:secretsmanager:*:*:secret:${name}*`,
          },
          { masterarn: "admin/db" },
        );
      assert.match(await unable("admin/"), /masterarn cannot be used.*DB_URL holds a copy/);
      assert.doesNotMatch(await unable(`${home}DB_URL`), /masterarn cannot be used|DB_URL/);
      await hasNoLogin();
    });
  });
});
