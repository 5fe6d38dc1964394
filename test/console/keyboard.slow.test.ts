// The daily work at 390 pixels, in dark mode, and with the keyboard alone.
import assert from "node:assert/strict";
import { it } from "mocha";
import type { Locator, Page } from "playwright-core";
import { storeAll } from "../support/defined-environment.ts";
import { button, storedValue } from "./actions.ts";
import { checkAccessibility, describeConsole } from "./browser.ts";
import { dialogOf, shown } from "./steps.ts";

/** Presses Tab until the control has the focus, and checks that it is then on screen. */
async function tabTo(page: Page, control: Locator, key = "Tab"): Promise<void> {
  const focused = control.and(page.locator(":focus"));
  for (let count = 0; (await focused.count()) === 0; count += 1) {
    assert.ok(count < 80, "Tab reaches the control");
    await page.keyboard.press(key);
  }
  const { x = -1, width = 0 } = (await control.boundingBox()) ?? {};
  assert.ok(x >= 0 && x + Math.min(width, 40) <= 390, "the control is on screen");
}

async function press(page: Page, control: Locator): Promise<void> {
  await control.waitFor();
  await tabTo(page, control);
  await page.keyboard.press("Enter");
}

describeConsole("a narrow, dark console without a mouse", (harness) => {
  async function open(path: string, token: string): Promise<Page> {
    const page = await harness.open(path, { token });
    await page.setViewportSize({ width: 390, height: 800 });
    await page.emulateMedia({ colorScheme: "dark" });
    return page;
  }

  it("passes through a masked cell and its Reveal in both directions", async () => {
    await storeAll(harness.client, { "tabs/dev/A_KEY": "one", "tabs/dev/B_KEY": "two" });
    const page = await open("/secrets?folder=tabs/dev/", harness.token());
    await button(page, "Reveal tabs/dev/B_KEY").waitFor();
    await tabTo(page, button(page, "Reveal tabs/dev/B_KEY"));

    await tabTo(page, page.getByLabel("Value of tabs/dev/A_KEY"), "Shift+Tab");
  });

  it("lets a developer save and propose in the grid, and a lead approve", async () => {
    await storeAll(harness.client, { "keys/dev/KEY": "one", "keys/prod/KEY": "two" });
    const token = await harness.createGrantee("types", "write keys/dev/", "list keys/prod/");
    const page = await open("/secrets?folder=keys/", token);
    await button(page, "Edit keys/prod/KEY").waitFor();
    for (const stage of ["dev", "prod"]) {
      // A cell becomes an editor once it has the focus.
      await tabTo(page, page.getByLabel(`Value of keys/${stage}/KEY`));
      await page.keyboard.type(`new-in-${stage}`);
    }
    await checkAccessibility(page);
    await page.keyboard.press("Control+Enter");
    await press(page, page.getByRole("button", { name: "Save 1 change", disabled: false }));
    await dialogOf(page).getByLabel("Reason").waitFor();
    await tabTo(page, dialogOf(page).getByLabel("Reason"));
    await page.keyboard.type("A new key");
    await press(page, dialogOf(page).getByRole("button", { name: /^Propose/, disabled: false }));
    await shown(page, /^Proposed\./);

    const lead = await open("/proposals", await harness.createGrantee("reviews", "own keys/"));
    await press(lead, lead.getByRole("row", { name: "A new key" }).getByRole("link").first());
    await press(lead, lead.getByRole("button", { name: /^Reveal/ }).first());
    await shown(lead, "new-in-prod");
    await checkAccessibility(lead);
    await press(lead, lead.getByRole("button", { name: "Approve", disabled: false }));
    await shown(lead, /Applied|Approved/);

    assert.equal(await storedValue(harness, "keys/dev/KEY"), "new-in-dev");
    assert.equal(await storedValue(harness, "keys/prod/KEY"), "new-in-prod");
  });
});
