// The retirement of an application that leases logins from a real PostgreSQL.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { leasingPostgres } from "../../support/leasing-postgres.ts";
import { sharedPostgres } from "../../support/postgres-server.ts";
import { leasingNode } from "../leases/leasing-node.ts";

describe("retiring an application with leased logins", () => {
  it("drops them before their superuser's secret goes, which no other may need", async function () {
    await using node = await leasingNode();
    const { client } = node;
    await using postgres = await leasingPostgres(await sharedPostgres(this), client, "app/root");
    for (const name of ["app/db", "other/db"]) {
      await client.createLeasedSecret({ name, superuser: "app/root", databaseRole: "orders" });
    }
    await node.login();

    assert.match(await node.says(1, "retire app --yes"), /other\/db leases its logins/);
    await node.says(0, "retire other --yes");
    assert.equal((await postgres.users()).length, 1);
    await node.says(0, "retire app --yes");

    assert.deepEqual(await postgres.users(), []);
    assert.deepEqual((await client.listSecrets()).secretList, []);
  });
});
