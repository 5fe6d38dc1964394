// Whole nodes with a real PostgreSQL. The database keeps real time, and a node issues logins only
// within five minutes of it, so the node's clock moves within that window.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { startDevNode, type DevNode } from "../../cli/dev-node.ts";
import { leasingPostgres } from "../../support/leasing-postgres.ts";
import { sharedPostgres } from "../../support/postgres-server.ts";
import { MovableClock } from "../../support/movable-clock.ts";
import { until } from "../../support/waiting.ts";
import { query, secretId, type LeasedLogin } from "./leased-region.ts";
import { trusting } from "../../core/services/authorization/search/region.ts";
import { HoldfastClient, optionsFromEnvironment } from "../../../src/client/client.ts";

const periodMs = 60_000;
const leased = { name: secretId, superuser: "root", databaseRole: "orders" };
const shortest = { ...leased, periodSeconds: 60, graceSeconds: 60 };

async function read({ client }: Pick<DevNode, "client">, versionId?: string) {
  const version = await client.getSecretValue({ secretId, versionId });
  return {
    ...(JSON.parse(version.secretString ?? "") as LeasedLogin),
    versionId: version.versionId,
  };
}

describe("leased logins of a whole node", () => {
  it("work in each of five periods, and are not served after their grace", async function () {
    // From the start of a period, so that real time does not end one too.
    const clock = new MovableClock(-(Date.now() % periodMs));
    await using node = await startDevNode({ clock });
    await using postgres = await leasingPostgres(await sharedPostgres(this), node.client, "root");
    await node.client.createLeasedSecret(shortest);

    const logins = [await read(node)];
    while (logins.length < 5) {
      clock.advance(periodMs);
      const previous = logins.at(-1)?.username;
      await until("a period begins", async () => (await read(node)).username !== previous);
      const login = await read(node);
      assert.deepEqual(await query(postgres.server, "SELECT session_user", login), [
        login.username,
      ]);
      logins.push(login);
    }

    assert.equal(new Set(logins.map(({ password }) => password)).size, 5);
    await assert.rejects(read(node, logins[0]?.versionId), { code: "version_not_found" });
  });

  it("are dropped once both clocks have passed their expiry", async function () {
    const clock = new MovableClock(-3 * periodMs);
    await using node = await startDevNode({ clock });
    await using postgres = await leasingPostgres(await sharedPostgres(this), node.client, "root");
    await node.client.createLeasedSecret(shortest);
    const { username } = await read(node);
    assert.deepEqual(await postgres.users(), [username]);

    clock.advance(3 * periodMs);

    await until("the user is dropped", async () => (await postgres.users()).length === 0);
    assert.deepEqual(await query(postgres.server, "SELECT 1", await read(node)), ["1"]);
  });

  it("are dropped when the user behind a role session is disabled", async function () {
    await using node = await startDevNode();
    await using postgres = await leasingPostgres(await sharedPostgres(this), node.client, "root");
    await node.client.createLeasedSecret(leased);
    const dana = await node.user("dana");
    const trustPolicy = trusting("arn:aws:iam::000000000000:user/dana");
    await node.client.createPrincipal({ principal: "role/app", trustPolicy });
    await node.holdfast("access grant role/app read app/");
    const { token = "" } = await dana.assumeRole({ role: "role/app", sessionName: "work" });
    using client = new HoldfastClient({ ...optionsFromEnvironment(node.environment), token });
    const [{ username }, kept] = [await read({ client }), await read(node)];

    await node.client.updatePrincipal({ principal: "user/dana", disabled: true });

    await until("the user is dropped", async () => !(await postgres.users()).includes(username));
    assert.deepEqual(await postgres.users(), [kept.username]);
  });

  // Only a replica can have a key of the user's own, and only a primary serves logins.
  it("are served neither by a replica nor while their secret's key is disabled", async function () {
    const region = "eu-west-1";
    await using first = await startDevNode();
    await using second = await startDevNode({ region });
    await using postgres = await leasingPostgres(await sharedPostgres(this), first.client, "root");
    const { Ticket } = JSON.parse(await first.holdfast("region invite -o json")) as {
      Ticket: string;
    };
    await second.holdfast(`region join ${Ticket}`);
    await first.client.createLeasedSecret(leased);
    const keyId = (await second.client.createKey({})).keyMetadata?.keyId ?? "";
    for (const [name, kmsKeyId] of [
      ["root", undefined],
      [secretId, keyId],
    ] as const) {
      await first.client.replicateSecretToRegions({
        secretId: name,
        addReplicaRegions: [{ region, kmsKeyId }],
      });
      await until(`${name} is replicated`, async () => {
        const { replicationStatus } = await first.client.describeSecret({ secretId: name });
        return replicationStatus[0]?.status === "InSync";
      });
    }
    await assert.rejects(read(second), { code: "lease_elsewhere" });
    await first.holdfast(`region switchover --to ${region} --yes`);
    // The first region's administrator, who created it, is unknown here.
    await second.holdfast(`lease update ${secretId}`);
    const login = await read(second);

    await second.holdfast(`key disable ${keyId}`);
    await assert.rejects(read(second), { code: "decryption_failed" });

    await second.holdfast(`key enable ${keyId}`);
    assert.deepEqual(await read(second, login.versionId), login);
    assert.deepEqual(await query(postgres.server, "SELECT 1", login), ["1"]);
  });
});
