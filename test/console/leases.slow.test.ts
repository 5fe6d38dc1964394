import assert from "node:assert/strict";
import { it } from "mocha";
import { leaseOf, leasingPostgres } from "../support/leasing-postgres.ts";
import { sharedPostgres } from "../support/postgres-server.ts";
import { button } from "./actions.ts";
import { checkAccessibility, describeConsole, screenshot } from "./browser.ts";
import { shown, submitDialog } from "./steps.ts";

describeConsole("a leased secret", (harness) => {
  it("creates a login only on Reveal, and shows and revokes its holders", async function () {
    const { client } = harness;
    const [name, superuser] = ["leased/prod/orders", "leased/dev/orders"];
    await using postgres = await leasingPostgres(await sharedPostgres(this), client, superuser);
    await client.createLeasedSecret({
      name,
      superuser,
      databaseRole: "orders",
      periodSeconds: 604_800,
    });

    const page = await harness.open("/compare?folder=leased/");
    const tab = (label: string) => page.getByRole("tab", { name: label });
    await shown(page, "Leased login");
    await page.goto(await harness.url("/secrets?folder=leased/&tab=activity"));
    await shown(page, "Leased secrets are not shown.");
    await page.goto(await harness.url(`/secret/${name}?tab=tags`));
    await button(page, "Edit tags").waitFor();
    await button(page, "Delete").waitFor();
    assert.equal(await tab("Rotation").count(), 0);
    await tab("Value").click();
    await shown(page, "create a database login in your name");
    assert.deepEqual(await postgres.users(), []);
    await button(page, "Reveal").click();
    await shown(page, "leaseId");
    const own = await postgres.users();

    const token = await harness.createUser("lessee", [
      { Effect: "Allow", Action: "secretsmanager:GetSecretValue", Resource: "*" },
    ]);
    const id = await leaseOf(harness.clientFor({ token }), name);
    await tab("Leases").click();
    await shown(page.getByRole("row", { name: id }), "Active");
    await checkAccessibility(page);
    await screenshot(page, "leases");
    await submitDialog(page, ["Revoke the login of user/lessee", "Revoke"]);
    await shown(page, "Revoked 1 login.");
    assert.deepEqual(await postgres.users(), own);

    // The other suites share the cluster, and must not find a database that is down.
    await client.revokeLeases({ secretId: name });
    await client.deleteSecret({ secretId: name, forceDeleteWithoutRecovery: true });
  });
});
