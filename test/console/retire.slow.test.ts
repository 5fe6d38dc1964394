// A lead retires an application from its menu.
import assert from "node:assert/strict";
import { it } from "mocha";
import { storeAll } from "../support/defined-environment.ts";
import { button } from "./actions.ts";
import { checkAccessibility, describeConsole, screenshot } from "./browser.ts";
import { dialogOf, shown } from "./steps.ts";

describeConsole("retiring an application in the console", (harness) => {
  async function openAs(level: string, app: string) {
    const { client } = harness;
    await storeAll(client, {
      [`${app}/dev/.environment`]: {},
      [`${app}/prod/KEY`]: "key",
      [`${app}/prod/.environment`]: {},
    });
    const holder = `user/${app}-${level}`;
    await client.createPrincipal({ principal: holder });
    await client.putGrant({ holder, level, prefix: `${app}/` });
    const { token } = await client.createToken({ principal: holder });
    return harness.open(`/secrets?folder=${app}/`, { token: String(token) });
  }

  it("shows the plan, wants the override, and gives the way back", async () => {
    const { client } = harness;
    const page = await openAs("own", "ended");
    await client.createServiceToken({ prefix: "ended/prod/", name: "deploy" });
    await client.setEnvironmentProtection({ name: "ended/prod/", isProtected: true });

    await button(page, "Manage ended/").click();
    await page.getByRole("menuitem", { name: "Retire application" }).click();
    const dialog = dialogOf(page);
    await shown(dialog, "service token deploy of ended/prod/");
    await checkAccessibility(page);
    await screenshot(page, "retire");
    await button(dialog, "Retire").click();
    const question = page.getByRole("dialog", { name: "This change can do harm" });
    await question.getByRole("textbox").fill("ended/prod");
    await button(question, "Go on anyway").click();

    await shown(page, "Retired ended/");
    await shown(page, /holdfast access grant user\/ended-own own ended\//);
    await screenshot(page, "retired");
    assert.deepEqual((await client.listServiceTokens({ prefix: "ended/" })).serviceTokens, []);
    await assert.rejects(client.getSecretValue({ secretId: "ended/prod/KEY" }));
  });

  it("says what still needs the application", async () => {
    const page = await openAs("own", "needed");
    await storeAll(harness.client, { "needing/.environment": { include: ["needed/prod/"] } });

    await button(page, "Manage needed/").click();
    await page.getByRole("menuitem", { name: "Retire application" }).click();

    await dialogOf(page).getByRole("textbox").fill("needed");
    await button(dialogOf(page), "Retire").click();

    await shown(page, /needed\/ is still needed/);
  });

  it("is not offered to a manager", async () => {
    const page = await openAs("manage", "managed");

    await button(page, "Add environment").waitFor();

    assert.equal(await button(page, "Manage managed/").count(), 0);
  });
});
