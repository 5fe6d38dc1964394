// The Activity tab of an environment, as a lead uses it in an incident.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { before, it } from "mocha";
import type { Page } from "playwright-core";
import { storeAll } from "../support/defined-environment.ts";
import { button, confirm, storedValue } from "./actions.ts";
import { checkAccessibility, describeConsole, screenshot } from "./browser.ts";
import { dialogOf, shown } from "./steps.ts";

describeConsole("the history of an environment", (harness) => {
  const prod = "past/prod/";
  const rowWith = (page: Page, text: string) => page.getByRole("row").filter({ hasText: text });
  const open = async (level: string, folder = prod) => {
    const holder = `user/past-${level}-${folder.length}-${(users += 1)}`;
    await harness.client.createPrincipal({ principal: holder });
    await harness.client.putGrant({ holder, level, prefix: "past/" });
    const { token } = await harness.client.createToken({ principal: holder });
    return harness.open(`/secrets?folder=${folder}&tab=activity`, { token: String(token) });
  };
  let users = 0;

  before(async () => {
    const { client } = harness;
    const tag = (name: string, key: string, value: string) =>
      client.tagResource({ secretId: prod + name, tags: [{ key, value }] });
    await storeAll(client, {
      "past/shared/MAIL_HOST": "mail-1",
      "past/dev/.environment": {},
      [`${prod}PORT`]: "3000",
      [`${prod}STRIPE_KEY`]: "stripe-1",
      [`${prod}.environment`]: { include: ["past/shared/"] },
    });
    await tag("PORT", "holdfast:plain", "true");
    await storeAll(client, { [`${prod}PORT`]: "8080", [`${prod}STRIPE_KEY`]: "stripe-2" });
    await tag("STRIPE_KEY", "holdfast:expires-at", "2040-04-03");
    await storeAll(client, { "past/shared/MAIL_HOST": "<b>mail-2</b>" });
  });

  it("says what changed, also from an application's page, and can be filtered and exported", async () => {
    const page = await open("read", "past/");

    await shown(page, "PORT: 3000 → 8080");
    await shown(page, "STRIPE_KEY expires on 3 April 2040");
    await shown(page, "MAIL_HOST changed in past/shared/");
    assert.doesNotMatch(await page.content(), /stripe-\d|mail-\d|holdfast:plain/);
    assert.equal(await page.getByRole("button", { name: /Undo|Restore/ }).count(), 0);
    await checkAccessibility(page);
    await page.getByLabel("Variable", { exact: true }).fill("PORT");
    await rowWith(page, "MAIL_HOST changed").waitFor({ state: "detached" });
    const [download] = await Promise.all([
      page.waitForEvent("download"),
      button(page, "Download CSV").click(),
    ]);

    const csv = readFileSync(await download.path(), "utf8");
    assert.match(csv, /PORT: 3000 -> 8080/);
    assert.doesNotMatch(csv, /STRIPE_KEY/);
    await page.getByLabel("Person").fill("nobody");
    await shown(page, "No such changes");
  });

  it("shows the environment at the time of a row", async () => {
    const page = await open("read");

    await rowWith(page, "PORT marked as a setting").getByRole("button", { name: /^View/ }).click();

    await dialogOf(page)
      .getByRole("row", { name: /PORT 3000/ })
      .waitFor();
    assert.doesNotMatch(await page.content(), /stripe-\d|mail-\d/);
    await checkAccessibility(page);
    await screenshot(page, "history-view");
  });

  it("names an inherited change that a restore leaves, and undoes rows in their folders", async () => {
    const page = await open("own");
    await shown(page, "Undo in past/shared/");
    await screenshot(page, "history");
    const { changes } = await harness.client.getEnvironmentHistory({
      name: prod,
      variable: "MAIL_HOST",
    });
    await button(page, "Restore to a time").click();
    await dialogOf(page)
      .getByLabel("Time")
      .fill(new Date(Number(changes[0]?.date) - 1).toISOString());
    await button(dialogOf(page), "Preview").click();
    await shown(page, "would still differ from that time");
    await button(dialogOf(page), "Cancel").click();

    for (const [row, name, action] of [
      ["MAIL_HOST changed", "Undo in past/shared/", "Change 1 secret"],
      ["PORT: 3000", "Undo", "Change 2 secrets"],
    ] as const) {
      await rowWith(page, row).last().getByRole("button", { name, exact: true }).click();
      await button(dialogOf(page), "Preview").click();
      await confirm(page, action);
    }

    await shown(page, "PORT: 8080 → 3000");
    assert.equal(await storedValue(harness, "past/shared/MAIL_HOST"), "mail-1");
    assert.equal(await storedValue(harness, `${prod}STRIPE_KEY`), "stripe-1");
  });
});
