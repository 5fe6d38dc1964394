import assert from "node:assert/strict";
import { once } from "node:events";
import { after, afterEach, before, beforeEach, describe, it } from "mocha";
import type { Principal } from "../../../src/core/access/principal.ts";
import { digestOf } from "../../../src/core/crypto/digest.ts";
import { forgetLeases } from "../../../src/features/leases/lease-store.ts";
import { personKey, shortDigest } from "../../../src/features/leases/lease-names.ts";
import { addProvider, presentToken, signOn, verified } from "../people/company.ts";
import { providerKeys } from "../../core/services/authorization/search/region.ts";
import { assertRefused, token, type ServiceNode } from "../../core/services/service-node.ts";
import { postgresServer, type PostgresServer } from "../../support/postgres-server.ts";
import { connect, LeasedRegion, periodMs, query, secretId } from "./leased-region.ts";

describe("a leased secret", () => {
  const graceMs = 600_000;
  let server: PostgresServer;
  let region: LeasedRegion;
  let web: Principal, batch: Principal;
  const call: ServiceNode["call"] = (...args) => region.node.call(...args);
  const list = () => call("ListLeases", { secretId });
  const version = () => region.node.group.view.secret(secretId)?.labels.get("AWSCURRENT");

  before(async function () {
    server = await postgresServer(this);
    await query(server, "CREATE ROLE app; CREATE USER hf_own");
  });
  after(() => (server as PostgresServer | undefined)?.[Symbol.asyncDispose]());

  beforeEach(async () => {
    region = new LeasedRegion(server);
    await region.open();
    [web, batch] = [await region.user("web"), await region.user("batch")];
  });

  afterEach(async () => {
    await region.node.leases.close();
    const left = await query(server, "SELECT rolname FROM pg_roles WHERE length(rolname) = 32");
    for (const name of left) await query(server, `DROP USER ${name}`);
  });

  it("creates one user for 200 concurrent first reads, and writes nothing for later ones", async () => {
    await call("DescribeSecret", { secretId });
    await region.assertLogins();
    const all = await Promise.all(Array.from({ length: 200 }, () => region.read(web)));
    const writes = region.node.group.proposed.length;
    const login = await region.read(web);
    for (const each of all) assert.deepEqual(each, login);
    assert.equal(region.node.group.proposed.length, writes);
    await region.assertLogins(login);
  });

  it("serves the previous period until its grace ends, and then drops its users", async () => {
    const [first, previous] = [await region.read(web), version()];
    await region.pass(periodMs + graceMs - 1_000);
    const second = await region.read(web);
    assert.deepEqual(await region.read(web, previous), first);
    await region.assertLogins(first, second);
    await region.pass(1_000);
    await region.assertLogins(second);
    await assertRefused(region.read(web, previous), "version_not_found");
  });

  it("ends the connection of a revoked holder, and of no other", async () => {
    const [revoked, kept, earlier] = [await region.read(web), await region.read(batch), version()];
    const [ending, staying] = [await connect(server, revoked), await connect(server, kept)];
    const ended = once(ending, "error");
    const result = await call("RevokeLeases", { secretId, who: "user/web" });
    assert.deepEqual(result, { revoked: 1, pending: 0, problem: undefined });
    await ended;
    await staying.query("SELECT 1");
    await staying.end();
    assert.notEqual(version(), earlier);
    assert.deepEqual(await region.read(batch), kept);
    await region.assertLogins(kept);
    assert.notEqual((await region.read(web)).password, revoked.password);
  });

  const departures = {
    offboarded: () => call("Offboard", { who: "user/web" }),
    disabled: () => call("UpdatePrincipal", { principal: "user/web", disabled: true }),
    deleted: () => call("DeletePrincipal", { principal: "user/web" }),
    "deleted, and has a namesake": () =>
      call("DeletePrincipal", { principal: "user/web" }).then(() => region.user("web")),
  };
  for (const [how, leave] of Object.entries(departures)) {
    it(`revokes the login of a holder that is ${how}`, async () => {
      const [, kept] = [await region.read(web), await region.read(batch)];
      await leave();
      if (how !== "offboarded") await region.pass(0);
      await region.assertLogins(kept);
    });
  }

  it("gives the database the expiry, so that a login ends even if no node runs", async () => {
    const { username, expiresAt } = await region.read(web);
    const sql = `SELECT rolvaliduntil = '${expiresAt}' FROM pg_roles WHERE rolname = '${username}'`;
    assert.deepEqual(await query(server, sql), ["true"]);
  });

  it("issues no login once its role can create roles", async () => {
    await query(server, "ALTER ROLE app CREATEROLE");
    await region.elect();

    await assertRefused(region.read(web), "lease_unavailable").finally(() =>
      query(server, "ALTER ROLE app NOCREATEROLE"),
    );

    await region.assertLogins();
  });

  it("drops its users when it is scheduled for deletion", async () => {
    await region.read(web);

    await call("DeleteSecret", { secretId });
    await region.pass(0);

    await region.assertLogins();
  });

  it("limits the holders of one period", async () => {
    await call("UpdateLeasedSecret", { secretId, maxHolders: 1 });
    const first = await region.read(web);
    await assertRefused(region.read(batch), "lease_limit", { limit: 1 });
    await region.pass(periodMs);
    await region.assertLogins(first, await region.read(batch));
  });

  it("gives no login through a filter, and accepts no value", async () => {
    const filters = [{ key: "name", values: ["app/"] }];
    const { secretValues, errors } = await call("BatchGetSecretValue", { filters });
    assert.deepEqual([secretValues?.length, errors?.length], [0, 1]);
    const value = { secretId, secretString: "{}", clientRequestToken: token(2) };
    await assertRefused(call("PutSecretValue", value), "secret_leased");
    await assertRefused(call("UpdateSecret", value), "secret_leased");
    const key = { secretId, kmsKeyId: "alias/aws/secretsmanager", clientRequestToken: token(2) };
    await assertRefused(call("UpdateSecret", key), "secret_leased");
    await region.assertLogins();
  });

  it("cannot be defined or changed without the right to read the superuser's secret", async () => {
    const lead = await region.user("lead", ["*"]);
    const terms = { name: "app/other", superuser: "root", databaseRole: "app" };
    await assertRefused(call("CreateLeasedSecret", terms, lead), "access_denied");
    await assertRefused(call("UpdateLeasedSecret", { secretId }, lead), "access_denied");
    await assertRefused(call("ListLeases", { secretId }, web), "access_denied");
    await assertRefused(call("RevokeLeases", { secretId }, web), "access_denied");
  });

  it("names the superuser's secret only to those who may see that", async () => {
    const lead = await region.user("lead", ["*"]);

    assert.match(JSON.stringify(await list()), /:secret:root-/);
    assert.doesNotMatch(JSON.stringify(await call("ListLeases", { secretId }, lead)), /root/);
  });

  it("stops issuing when its creator leaves, but goes on revoking", async () => {
    await call("UpdateLeasedSecret", { secretId }, await region.user("dba", ["*"], "*"));
    await region.read(web);
    await call("Offboard", { who: "user/dba" });
    await region.pass(0);
    assert.match((await list()).problem ?? "", /user\/dba, may no longer read/);
    await region.pass(2 * periodMs);
    await region.assertLogins();
    await assertRefused(region.read(web), "lease_unavailable");
    await call("UpdateLeasedSecret", { secretId });
    await region.assertLogins(await region.read(web));
  });

  it("cannot be moved to another server through an earlier version of a superuser", async function () {
    await using other = await postgresServer(this);
    await query(other, "CREATE ROLE app");
    const [own, wrong] = [
      { ...other.place, ...other.superuser },
      { ...server.place, ...server.superuser, password: "wrong" },
    ];
    const move = () => call("UpdateLeasedSecret", { secretId, superuser: "own" });
    await call("CreateSecret", {
      name: "own",
      secretString: JSON.stringify(own),
      clientRequestToken: token(1),
    });
    await assert.rejects(move(), /host and port/);
    await call("PutSecretValue", {
      secretId: "own",
      secretString: JSON.stringify(wrong),
      clientRequestToken: token(2),
    });
    await assertRefused(move(), "lease_check_failed");
  });

  it("reports a stuck revocation only to those who revoke that holder", async () => {
    const [{ username }] = [await region.read(web), await region.read(batch)];
    await query(server, `CREATE TABLE busy (); ALTER TABLE busy OWNER TO ${username}`);
    const locker = await connect(server, server.superuser);
    await locker.query("BEGIN; LOCK busy");
    const isStuck = async (who: string) => (await call("Offboard", { who })).hasStuckLeases;
    const results = [
      await isStuck("user/web"),
      await isStuck("user/batch"),
      await isStuck("user/web"),
    ];
    await locker.end();
    await region.pass(60_000);
    assert.deepEqual(results, [true, false, true]);
    await region.assertLogins();
  });

  it("tells offboarding of a login that its deletion has not dropped yet", async () => {
    await region.read(web);
    region.isDown = true;
    await call("DeleteSecret", { secretId });
    await region.pass(0);
    assert.equal((await call("Offboard", { who: "user/web" })).hasStuckLeases, true);
  });

  it("tells a dry run of offboarding of a revoked login that the database still has", async () => {
    const isStuck = async (who: string) =>
      (await call("Offboard", { who, dryRun: true })).hasStuckLeases;
    await region.read(web);
    region.isDown = true;
    await call("Offboard", { who: "user/web" });
    assert.deepEqual([await isStuck("user/web"), await isStuck("user/batch")], [true, false]);
    await region.elect();
    await region.pass(0);
    assert.equal(await isStuck("user/batch"), true, "a new leader has not listed the users");
    region.isDown = false;
    await region.pass(60_000);
    assert.equal(await isStuck("user/web"), false);
  });

  it("is not purged while the database has its users", async () => {
    await region.read(web);
    const purge = () => call("DeleteSecret", { secretId, forceDeleteWithoutRecovery: true });
    region.isDown = true;
    await assertRefused(purge(), "leases_remain");
    region.isDown = false;
    await purge();
    await region.assertLogins();
  });

  it("catches up after its database was down for two periods", async () => {
    const login = await region.read(web);
    region.isDown = true;
    assert.deepEqual(await region.read(web), login);
    await assertRefused(region.read(batch), "lease_unavailable");
    for (let round = 0; round < 8; round += 1) await region.pass(periodMs / 4);
    assert.equal((await list()).problem, "The database is down.");
    region.isDown = false;
    await region.pass(30_000);
    assert.equal((await list()).problem, undefined);
    await region.assertLogins(await region.read(web));
  });

  for (const days of [30, -30]) {
    it(`neither drops nor issues while the leader's clock is ${days} days off`, async () => {
      const login = await region.read(web);
      region.node.clock.leap((region.skewMs = days * 86_400_000));
      await region.pass(300_000);
      await assertRefused(region.read(batch), "lease_unavailable");
      assert.match((await list()).problem ?? "", /clocks/);
      await region.assertLogins(login);
      region.node.clock.leap(-region.skewMs);
      region.skewMs = 0;
      await region.pass(300_000);
      await region.assertLogins(login, await region.read(batch));
      await region.pass(2 * periodMs);
      await region.assertLogins();
    });
  }

  it("knows the holder and the expiry of a user without a record", async () => {
    const [, kept] = [await region.read(web), await region.read(batch)];
    const { deps, workers } = region.node.leases;
    await forgetLeases(deps, workers[0]?.store.hash ?? "");
    await region.elect();
    await call("Offboard", { who: "user/web" });
    await region.assertLogins(kept);
    assert.equal((await list()).leases?.[0]?.holder, "user/batch");
    await region.pass(2 * periodMs);
    await region.assertLogins();
  });

  it("follows the grants of a person and of a workload whose users have no record", async () => {
    const { node } = region;
    await addProvider(node);
    await call("CreatePrincipal", { principal: "role/pod" });
    const claims = [{ key: "sub", value: "pod" }];
    const provider = { provider: "provider/cluster", issuer: "https://cluster.invalid" };
    await call("PutIdentityProvider", { ...provider, audience: "a", keys: providerKeys });
    await call("BindIdentity", { provider: provider.provider, principal: "role/pod", claims });
    const holders = ["company:group/devs", "role/pod"];
    for (const holder of holders) await call("PutGrant", { holder, level: "read", prefix: "app/" });
    const pod = (await presentToken(node, { sub: "pod" }, "cluster")) ?? assert.fail();
    const dana = await signOn(node, verified("00u1", "dana@example.com", "devs"));
    const logins = [await region.read(dana), await region.read(pod)];
    await forgetLeases(node.leases.deps, node.leases.workers[0]?.store.hash ?? "");
    await region.pass(300_000);
    await region.assertLogins(...logins);

    for (const holder of holders) await call("DeleteGrant", { holder, prefix: "app/" });
    await region.pass(0);

    await region.assertLogins();
  });

  it("finds the person behind a user once they have signed in", async () => {
    const { node } = region;
    await addProvider(node);
    await call("PutGrant", { holder: "company:group/devs", level: "read", prefix: "app/" });
    const { username } = await region.read(
      await signOn(node, verified("a", "a@example.com", "devs")),
    );
    const person = shortDigest(digestOf(personKey({ issuer: "company.invalid", subject: "b" })));
    await query(server, `CREATE USER ${username.slice(0, 23)}${person}zzz`);
    await region.pass(300_000);
    assert.equal((await list()).leases?.filter((each) => each.hasLostAccess).length, 1);

    await signOn(node, verified("b", "b@example.com", "devs"));
    await region.pass(300_000);
    assert.equal((await list()).leases?.filter((each) => each.hasLostAccess).length, 0);
    await call("DeleteGrant", { holder: "company:group/devs", prefix: "app/" });
    await region.pass(0);

    await region.assertLogins();
  });

  it("reports, and keeps, the user of a principal that it has never heard of", async () => {
    const { username } = await region.read(web);
    const stranger = `${username.slice(0, 17)}unknown00000zzz`;
    await query(server, `CREATE USER ${stranger}`);

    await region.pass(300_000);

    const { leases = [] } = await list();
    const found = leases.find(({ leaseId }) => leaseId === stranger);
    assert.deepEqual([found?.state, found?.hasLostAccess], ["active", true]);
  });

  /** Runs `work` once for each step, with a leader that stops there for good. */
  async function atEveryStep(work: () => Promise<unknown>, check: () => Promise<void>) {
    for (let step = 0; ; step += 1) {
      let left = step;
      const stopped = new Promise((resolve) => {
        region.atStep = () => {
          if (left-- > 0) return undefined;
          resolve("stopped");
          return new Promise(() => undefined);
        };
      });
      const outcome = await Promise.race([work(), stopped]);
      region.atStep = undefined;
      if (outcome !== "stopped") return step;
      await region.elect();
      await check();
    }
  }

  it("has one user for a holder whose leader stopped at any step of creating it", async () => {
    const kept = await region.read(batch);
    const steps = await atEveryStep(
      () => region.read(web),
      async () => {
        await region.pass(0);
        await region.assertLogins(kept, await region.read(web));
        await call("RevokeLeases", { secretId, who: "user/web" });
      },
    );
    assert.equal(steps, 6);
  });

  it("finishes a recorded revocation whose leader stopped at any step", async () => {
    const kept = await region.read(batch);
    let [login, earlier, isRecorded] = [await region.read(web), version(), false];
    const steps = await atEveryStep(
      () => call("RevokeLeases", { secretId, leaseId: login.username }),
      async () => {
        await region.pass(0);
        await region.assertLogins(kept, ...(isRecorded ? [] : [login]));
        assert.equal(version() !== earlier, isRecorded);
        [login, earlier, isRecorded] = [await region.read(web), version(), true];
      },
    );
    assert.equal(steps, 8);
  });
});
