// Leased logins beside Vault's database engine, on one PostgreSQL with TLS and without fsync.
import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";
import { Client } from "pg";
import type { HoldfastClient } from "../../src/client/client.ts";
import { postgresServer, type PostgresServer } from "../../test/support/postgres-server.ts";
import { BenchRegion } from "./bench-region.ts";
import { costMeter } from "./cost-meter.ts";
import { HttpsPool } from "./https-connection.ts";
import { LeanGrpc, textField } from "./lean-grpc.ts";
import { ownMemory } from "./processor-time.ts";
import { until } from "./subject.ts";
import { addPerson, inParallel } from "./team.ts";
import { VaultRegion } from "./vault-region.ts";

const goals = { time: 1, read: 1.5, growthMib: 20 };
const [rounds, readsPerTurn] = [3, 2_000];
/** Every holder has a pending revocation in each of them. */
const backlogSecrets = Array.from({ length: 10 }, (_, at) => `bench/backlog-${at}`);

interface Bench {
  readonly region: BenchRegion;
  readonly client: HoldfastClient;
  readonly database: PostgresServer;
  /** One connection to the leader for each holder. */
  readonly holders: readonly LeanGrpc[];
}

/** In seconds. */
type Times = Record<"issue" | "revoke", number>;

/** Prints its figures. Returns the exit code: 1 if one misses its goal. */
export async function measureLeases(count: number): Promise<number> {
  await using database = await postgresServer({ skip: () => assert.fail("PostgreSQL is needed.") });
  await using region = await BenchRegion.open();
  using client = region.client();
  await rowsOf(database, "CREATE ROLE app");
  const secretString = JSON.stringify({ ...database.place, ...database.superuser });
  for (const name of ["superuser", "bench/ordinary"]) {
    await client.createSecret({ name, secretString });
  }
  const settings = { superuser: "superuser", databaseRole: "app", periodSeconds: 604_800 };
  for (const name of ["bench/leased", ...backlogSecrets]) {
    await client.createLeasedSecret({ name, ...settings, maxHolders: count });
  }
  const { endpoint } = await region.leader();
  const holders: LeanGrpc[] = [];
  const bench = { region, client, database, holders };
  try {
    await inParallel(count, async (at) => {
      const token = await addPerson(client, at);
      await client.putGrant({ holder: `user/person-${at}`, level: "read", prefix: "bench/" });
      holders[at] = new LeanGrpc(endpoint, 120_000, { tls: { ca: region.access.ca }, token });
      await read(holders[at], "bench/ordinary");
    });
    const met = [await compareTimes(bench), await compareReads(bench), await measureBacklog(bench)];
    return met.includes(false) ? 1 : 0;
  } finally {
    for (const each of holders) each.close();
  }
}

async function compareTimes(bench: Bench): Promise<boolean> {
  const { client, holders } = bench;
  const ours = await timesOf(
    bench,
    (at) => read(holders[at], "bench/leased"),
    () => client.revokeLeases({ secretId: "bench/leased" }),
  );
  const vault = await timesOfVault(bench);
  const met = (["issue", "revoke"] as const).map((step) => {
    const ratio = ours[step] / (vault?.[step] ?? Infinity);
    const peer = vault
      ? `Vault ${vault[step].toFixed(1)} s: ${ratio.toFixed(2)} (goal ${goals.time})`
      : "Vault is not installed";
    console.log(`Time to ${step} ${holders.length} logins: ${ours[step].toFixed(1)} s; ${peer}`);
    return ratio <= goals.time;
  });
  return !met.includes(false);
}

/** The database is asked whether each step is complete. */
async function timesOf(
  { database, holders }: Bench,
  issue: (at: number) => Promise<void>,
  revokeAll: () => Promise<unknown>,
): Promise<Times> {
  const members = "SELECT FROM pg_auth_members WHERE roleid = 'app'::regrole";
  const begun = performance.now();
  await inParallel(holders.length, issue);
  const issued = performance.now();
  assert.equal(await rowsOf(database, members), holders.length);
  const counted = performance.now();
  await revokeAll();
  await until("the users are dropped", async () => (await rowsOf(database, members)) === 0);
  return { issue: (issued - begun) / 1_000, revoke: (performance.now() - counted) / 1_000 };
}

/** Vault creates the same user. Its default revocation ends no sessions. */
async function timesOfVault(bench: Bench): Promise<Times | undefined> {
  await using vault = await VaultRegion.open(bench.region);
  if (vault === undefined) return undefined;
  const { place, superuser } = bench.database;
  await vault.write("sys/mounts/database", { type: "database" });
  await vault.write("database/config/bench", {
    plugin_name: "postgresql-database-plugin",
    connection_url: `postgresql://{{username}}:{{password}}@${place.host}:${place.port}/postgres?sslmode=require`,
    password_authentication: "scram-sha-256",
    allowed_roles: "app",
    ...superuser,
  });
  await vault.write("database/roles/app", {
    db_name: "bench",
    creation_statements:
      `CREATE ROLE "{{name}}" LOGIN PASSWORD '{{password}}' VALID UNTIL '{{expiration}}' IN ROLE app;` +
      `ALTER ROLE "{{name}}" SET role TO app`,
  });
  await vault.write("sys/policies/acl/bench", {
    policy: 'path "database/creds/app" { capabilities = ["read"] }',
  });
  const { ca, vaultToken = "" } = bench.region.access;
  const pool = new HttpsPool((await vault.leader()).endpoint, 120_000, ca);
  const request = `GET /v1/database/creds/app HTTP/1.1\r\nhost: ${pool.host}\r\nx-vault-token: ${vaultToken}\r\n\r\n`;
  return await timesOf(
    bench,
    async () => {
      assert.equal((await pool.call(request)).status, 200);
    },
    // Without `sync`, Vault revokes in parallel.
    () => vault.write("sys/leases/revoke-prefix/database/creds/app", { sync: false }),
  );
}

/** All holders read in turn. The first round creates the logins and warms up. */
async function compareReads({ region, holders }: Bench): Promise<boolean> {
  const { pid } = await region.leader();
  const meter = costMeter();
  const reads = Math.max(readsPerTurn, holders.length);
  const cost = { ordinary: 0, leased: 0 };
  for (let round = -1; round < rounds; round += 1) {
    for (const kind of ["leased", "ordinary", "ordinary", "leased"] as const) {
      const stop = await meter.start([pid], "main threads");
      await inParallel(reads, (at) => read(holders[at % holders.length], `bench/${kind}`));
      const used = await stop();
      if (round >= 0) cost[kind] += used / reads / rounds / 2;
    }
  }
  const ratio = cost.leased / cost.ordinary;
  console.log(
    `A repeated read, in ${meter.unit}: ${cost.leased.toFixed(0)}; an ordinary one ` +
      `${cost.ordinary.toFixed(0)}: ${ratio.toFixed(2)} (goal ${goals.read})`,
  );
  return ratio <= goals.read;
}

/** The database becomes read-only, so that every revocation fails and stays pending. */
async function measureBacklog({ region, client, database, holders }: Bench): Promise<boolean> {
  const { pid } = await region.leader();
  const unissued = ownMemory(pid);
  // The leader issues logins for four secrets at a time.
  for (const names of [0, 4, 8].map((from) => backlogSecrets.slice(from, from + 4))) {
    await Promise.all(
      names.map((name) => inParallel(holders.length, (at) => read(holders[at], name))),
    );
  }
  await database.demote();
  const before = ownMemory(pid);
  let peak = before;
  const sampling = setInterval(() => (peak = Math.max(peak, ownMemory(pid))), 100).unref();
  const responses = await Promise.all(
    backlogSecrets.map((secretId) => client.revokeLeases({ secretId })),
  );
  await pause(20_000);
  clearInterval(sampling);
  const pending = responses.reduce((sum, each) => sum + (each.pending ?? 0), 0);
  console.log(
    `The leader's memory with ${pending} pending revocations: ${unissued.toFixed(0)} MiB before ` +
      `the logins, ${before.toFixed(0)} with them, ${ownMemory(pid).toFixed(0)} after 20 s of ` +
      `retries; peak growth from revoking ${(peak - before).toFixed(0)} (goal ${goals.growthMib})`,
  );
  assert.equal(pending, backlogSecrets.length * holders.length);
  return peak - before <= goals.growthMib;
}

async function read(holder: LeanGrpc | undefined, name: string): Promise<void> {
  const path = "/holdfast.v1.SecretsManager/GetSecretValue";
  // Like any client, it retries UNAVAILABLE (14).
  await until(`${name} is read`, async () => {
    const status = (await holder?.call(path, textField(1, name)))?.status;
    if (status !== 14) assert.equal(status, 0);
    return status === 0;
  });
}

async function rowsOf({ place, superuser }: PostgresServer, statement: string): Promise<number> {
  const { username: user, password } = superuser;
  const client = new Client({ host: place.host, port: place.port, user, password });
  await client.connect();
  return (await client.query(statement).finally(() => client.end())).rows.length;
}
