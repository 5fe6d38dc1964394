// Leases through killed leaders and a restore, with real processes and real time.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createConnection, createServer, type AddressInfo } from "node:net";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import { regionPlaces } from "../../cluster/local/places.ts";
import { reviveRegion } from "../../cluster/local/revive.ts";
import type { HoldfastClient } from "../../src/client/client.ts";
import { runHoldfast } from "../cli/run-holdfast.ts";
import { connect, query, usersOf, type LeasedLogin } from "../features/leases/leased-region.ts";
import { postgresServer, type PostgresServer } from "../support/postgres-server.ts";
import { clientOf, killLeader } from "./rotated-secrets.ts";
import { regionName, TestRegion, untilCaughtUp } from "./test-region.ts";
import { until } from "../support/waiting.ts";

describe("leased logins on a bad day", function () {
  this.bail(true);

  const cleanups: (() => unknown)[] = [];
  let server: PostgresServer, region: TestRegion, client: HoldfastClient;
  let kept: LeasedLogin, brief: LeasedLogin;
  /** The leader is killed when it sends this. The database then still receives it. */
  let fatal: string | undefined;

  const proxy = createServer((near) => {
    const far = createConnection(server.place.port, server.place.host);
    let sent: Promise<unknown> = Promise.resolve();
    far.on("error", () => near.destroy()).pipe(near);
    near.on("error", () => undefined).on("close", () => void sent.then(() => far.end()));
    near.on("data", (bytes) => {
      if (fatal && bytes.includes(fatal)) [fatal, sent] = [undefined, killLeader(region)];
      sent = sent.then(() => far.write(bytes));
    });
  });

  const users = () => usersOf(server);
  const isDropped = async ({ username }: LeasedLogin) => !(await users()).includes(username);

  async function read(secretId: string): Promise<LeasedLogin> {
    const { secretString = "" } = await client.getSecretValue({ secretId });
    return JSON.parse(secretString) as LeasedLogin;
  }

  async function holdfast(...words: readonly string[]): Promise<void> {
    const { exitCode, stderr } = await runHoldfast(words, { environment: region.environment });
    assert.equal(exitCode, 0, stderr);
  }

  async function launch(next: TestRegion): Promise<void> {
    cleanups.push(() => next[Symbol.asyncDispose]());
    await next.launch();
    [region, client] = [next, clientOf(next)];
    cleanups.push(client.close.bind(client));
  }

  async function killAt(statement: string, work: () => Promise<unknown>): Promise<void> {
    const { id } = await region.fleet.waitLeader(regionName);
    fatal = statement;
    await work().catch(() => undefined);
    assert.equal(fatal, undefined);
    await untilCaughtUp(region, id);
  }

  before(async function () {
    server = await postgresServer(this);
    cleanups.push(() => server[Symbol.asyncDispose](), proxy.close.bind(proxy));
    // Without TLS, which would hide the statements from the proxy, the server must use SCRAM.
    await query(server, "ALTER USER postgres PASSWORD 'root'");
    await query(server, "CREATE ROLE app; GRANT ALL ON SCHEMA public TO app; CREATE USER hf_own");
    await once(proxy.listen(0, "127.0.0.1"), "listening");
    await launch(new TestRegion());
    const { port } = proxy.address() as AddressInfo;
    const root = { engine: "postgres", host: "127.0.0.1", port, ssl: false, ...server.superuser };
    await client.createSecret({ name: "root", secretString: JSON.stringify(root) });
    for (const name of ["kept", "revoked", "brief"]) {
      const seconds = name === "brief" ? 60 : 604_800;
      const times = { periodSeconds: seconds, graceSeconds: seconds };
      await client.createLeasedSecret({ name, superuser: "root", databaseRole: "app", ...times });
    }
    await holdfast("backup", "create", join(region.home, "backup"));
    brief = await read("brief");
  });

  after(async () => {
    for (const cleanup of cleanups.reverse()) await cleanup();
  });

  it("are created once when the leader is killed at CREATE ROLE", async () => {
    await killAt("CREATE ROLE", () => read("kept"));
    kept = await read("kept");
    const ours = (await users()).filter((name) => name.startsWith(kept.username.slice(0, 10)));
    assert.deepEqual(ours, await query(server, "SELECT session_user", kept));
  });

  for (const statement of ["NOLOGIN", "pg_terminate_backend", "REASSIGN", "DROP ROLE"]) {
    it(`are revoked when the leader is killed at ${statement}`, async () => {
      const login = await read("revoked");
      const session = await connect(server, login);
      await session.query(`SET ROLE NONE; CREATE TABLE "${statement}" ()`);
      await killAt(statement, () => client.revokeLeases({ secretId: "revoked" }));
      await until("the user is dropped", () => isDropped(login));
      await assert.rejects(session.query("SELECT 1"));
      await query(server, `TABLE "${statement}"`, kept);
    });
  }

  it("live until they expire after a restore of a backup that does not have them", async () => {
    await region.fleet.stop({ kind: "all" }, "at_once");
    const [restored, file] = [new TestRegion(), join(region.home, "backup")];
    const rootKeyFile = regionPlaces(region.home, regionName).rootKey;
    await reviveRegion(
      restored.home,
      { kind: "restore", file, region: regionName, rootKeyFile },
      { regions: [regionName], nodesPerRegion: 3 },
    );
    await launch(restored);
    await holdfast("cluster", "resume", "--yes");
    await new Promise((end) => setTimeout(end, Date.parse(brief.expiresAt) - Date.now() - 2_000));
    await until("the expired user is dropped", () => isDropped(brief));
    assert.ok(Date.now() >= Date.parse(brief.expiresAt));
    await query(server, "SELECT 1", kept);
    assert.deepEqual((await users()).sort(), [kept.username, "hf_own", "postgres"].sort());
    await query(server, "SELECT 1", await read("brief"));
  });
});
