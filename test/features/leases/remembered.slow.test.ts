// A revocation holds when the database, or the region, goes back to an earlier state.
import assert from "node:assert/strict";
import { describe, it, type Context } from "mocha";
import { Client } from "pg";
import { leasingPostgres } from "../../support/leasing-postgres.ts";
import { postgresServer, sharedPostgres } from "../../support/postgres-server.ts";
import { until } from "../../support/waiting.ts";
import { query, type LeasedLogin } from "./leased-region.ts";
import { commandsIn, leasingNode, type LeasingNode } from "./leasing-node.ts";

const create = "lease create app/db --superuser root --role orders --period 7d";
/** What an older copy of the database has. */
const revival = ({ username, password }: LeasedLogin): string =>
  `CREATE USER ${username} PASSWORD '${password}' IN ROLE orders`;

async function withPostgres(test: Context, node: LeasingNode) {
  const postgres = await leasingPostgres(await sharedPostgres(test), node.client, "root");
  await node.says(0, create);
  return postgres;
}

describe("a revocation", () => {
  it("is repeated when the database brings the user back", async function () {
    await using node = await leasingNode();
    await using postgres = await withPostgres(this, node);
    const revoked = await node.login();
    await node.says(0, `lease revoke ${revoked.username}`);
    const kept = await node.login();
    assert.ok(!(await node.says(0, "lease list")).includes(revoked.username));

    await query(postgres.server, revival(revoked));
    await node.says(0, "lease update app/db");

    assert.deepEqual(await postgres.users(), [kept.username]);
  });

  it("holds in the next primary region, which also follows grants and credentials", async function () {
    const region = "eu-west-1";
    await using first = await leasingNode();
    await using second = await leasingNode({ region });
    await using postgres = await withPostgres(this, first);
    const { Ticket } = JSON.parse(await first.holdfast("region invite -o json")) as {
      Ticket: string;
    };
    await second.holdfast(`region join ${Ticket}`);
    await first.client.shareIdentities({ region });
    await second.client.followIdentities({ region: "us-east-1" });
    const [dana, eli] = [await first.holder("dana"), await first.holder("eli")];
    for (const name of ["dana", "eli"]) await first.says(0, `access grant user/${name} read app/`);
    const [revoked, granted] = [await dana.login(), await eli.login()];
    await first.says(0, "lease revoke --principal user/dana");
    const { token = "" } = await first.client.createServiceToken({ prefix: "app/", name: "job" });
    const renewed = await commandsIn({ ...first.environment, HOLDFAST_TOKEN: token }).login();
    // Break-glass applies only in its region.
    const fay = await first.holder("fay");
    await first.says(
      0,
      "access approval set app/ --level read --approvers user/eli --break-glass user/fay",
    );
    await fay.says(0, "access request read app/ --for 1h --reason outage --break-glass");
    await fay.login();
    for (const secretId of ["root", "app/db"]) {
      await first.client.replicateSecretToRegions({ secretId, addReplicaRegions: [{ region }] });
      await until(`${secretId} is replicated`, async () => {
        const { replicationStatus } = await first.client.describeSecret({ secretId });
        return replicationStatus[0]?.status === "InSync";
      });
    }
    await first.says(0, `region switchover --to ${region} --yes`);

    await query(postgres.server, revival(revoked));
    const { HOLDFAST_TOKEN = "" } = first.environment;
    const next = commandsIn({ ...second.environment, HOLDFAST_TOKEN });
    await next.says(0, "lease update app/db");
    assert.deepEqual(
      new Set(await postgres.users()),
      new Set([granted.username, renewed.username]),
    );

    await next.says(0, "token renew job -e app/ --overlap 0s");
    await until("the token's user is dropped", async () => (await postgres.users()).length === 1);
    assert.deepEqual(await postgres.users(), [granted.username]);

    await next.says(0, "access revoke user/eli app/");
    await until("the user is dropped", async () => (await postgres.users()).length === 0);
  });

  it("says that it cannot end the sessions on a replica", async function () {
    await using node = await leasingNode();
    await using postgres = await leasingPostgres(await postgresServer(this), node.client, "root");
    assert.doesNotMatch(await node.says(0, create), /replica/);
    const { host, port } = postgres.server.place;
    const settings = { host, port, user: "postgres", password: "root", replication: "true" };
    const standby = new Client(settings).on("error", () => undefined);
    await standby.connect();
    const dana = await node.holder("dana");
    await node.says(0, "access grant user/dana read app/");
    const replica = /database has a replica, where .* sessions go on/;
    assert.match(await node.says(0, "lease update app/db"), replica);

    await dana.login();
    assert.match(await node.says(0, "lease revoke --principal user/dana"), replica);
    assert.match(await node.says(0, "access revoke user/dana app/"), /sessions on the .* replicas/);
    await node.says(0, "access grant user/dana read app/");
    await dana.login();
    assert.match(await node.checked("access offboard user/dana -o json"), replica);
    await standby.end();
  });

  it("is not forgotten while the database is up", async function () {
    await using node = await leasingNode();
    await using postgres = await leasingPostgres(await postgresServer(this), node.client, "root");
    await node.says(0, create);
    const { username } = await node.login();
    const { superuser } = postgres.server;
    await query(postgres.server, "ALTER USER postgres PASSWORD 'changed'");
    await postgres.server.crash();
    await node.says(0, "secret delete app/db");

    assert.match(await node.says(1, "lease revoke --secret app/db --forget"), /Nothing was forg/);
    assert.ok((await node.says(1, "lease list")).includes(username));

    const changed = { ...superuser, password: "changed" };
    await query(postgres.server, "ALTER USER postgres PASSWORD 'root'", changed);
    await node.says(0, "lease revoke --secret app/db --forget");
    assert.deepEqual(await postgres.users(), []);
  });
});
