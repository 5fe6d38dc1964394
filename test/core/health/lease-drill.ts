// A revocation that a read-only database rejects.
import assert from "node:assert/strict";
import { query } from "../../features/leases/leased-region.ts";
import { postgresServer, type PostgresServer } from "../../support/postgres-server.ts";
import type { Drill } from "./drill.ts";
import type { RunningSite } from "./running-site.ts";

const secretId = "leased";
let server: PostgresServer;

export const leaseDrill: Drill<RunningSite> = {
  check: "leader/leases",
  when: "a stuck revocation",
  cause: async (site, test) => {
    server = await postgresServer(test);
    await query(server, "CREATE ROLE app");
    using client = site.client();
    const secretString = JSON.stringify({ ...server.place, ...server.superuser });
    await client.createSecret({ name: "lessor", secretString });
    await client.createLeasedSecret({ name: secretId, superuser: "lessor", databaseRole: "app" });
    await client.getSecretValue({ secretId });
    await server.demote();
    await client.revokeLeases({ secretId });
  },
  prints: /^error: A revocation for leased is stuck.*during recovery.* Fix the cause/,
  remedy: async (site, follow) => {
    await using repaired = server;
    await query(repaired, "SELECT pg_promote()");
    await follow("lease update");
    assert.equal(await site.problems("leader/leases"), "");
    using client = site.client();
    await client.deleteSecret({ secretId });
    await client.revokeLeases({ secretId });
  },
};
