// A developer who may write one folder manages its environments in the grid.
import assert from "node:assert/strict";
import { before, it } from "mocha";
import type { Page } from "playwright-core";
import { button, confirm, link, storedValue } from "./actions.ts";
import { brokenWords, checkAccessibility, describeConsole, screenshot } from "./browser.ts";
import { review, rowOf, save, typeInto } from "./grid-steps.ts";
import { dialogOf, navigate, shown, submitDialog } from "./steps.ts";

function columnsOf(page: Page): Promise<string[]> {
  return page.getByRole("columnheader").getByRole("link").allInnerTexts();
}

/** With the keyboard alone. */
async function pick(page: Page, menu: string, item: string): Promise<void> {
  await button(page, menu).press("Enter");
  const focused = page.locator("[role^=menuitem]:focus");
  await focused.waitFor();
  const count = await page.locator("[role^=menuitem]:visible").count();
  for (let left = count; (await focused.innerText()).trim() !== item; left -= 1) {
    assert.ok(left > 0, `${menu} has ${item}`);
    await page.keyboard.press("ArrowDown");
  }
  await page.keyboard.press("Enter");
}

/** Into the field that a dialog has focused. */
async function enter(page: Page, text: string): Promise<void> {
  await dialogOf(page).locator("input:focus").waitFor();
  await page.keyboard.type(text);
  await page.keyboard.press("Enter");
}

describeConsole("environments in the grid", function (harness) {
  this.bail(true);
  let token: string;
  const open = () => harness.open("/secrets?folder=mill/", { token });
  const read = async (name: string): Promise<unknown> =>
    JSON.parse((await storedValue(harness, `mill/${name}`)) ?? "");

  before(async () => {
    token = await harness.createUser("miller");
    await harness.client.putGrant({ holder: "user/miller", level: "write", prefix: "mill/" });
  });

  it("creates an application, whose empty environments stay", async () => {
    const page = await harness.open("/secrets", { token });
    await link(page, "mill/").click();
    await submitDialog(page, ["Create application"]);
    await link(page, "prod").waitFor();
    await navigate(page, "/secrets?folder=mill/");
    await link(page, "prod").waitFor();

    assert.deepEqual(await columnsOf(page), ["dev", "staging", "prod"]);
    assert.deepEqual(await read("dev/.environment"), { offline: "7d" });
    assert.deepEqual(await read("prod/.environment"), {});
  });

  it("shares a value between two, and overrides it in one", async () => {
    const page = await open();
    await submitDialog(page, ["Add environment"], { Name: "dev" });
    await shown(dialogOf(page), "mill/dev/ exists already");
    await dialogOf(page).getByLabel("Name").fill("shared");
    await confirm(page, "Add environment");
    await link(page, "shared").waitFor();
    await page.getByLabel("New variable").fill("DB_HOST");
    await page.keyboard.press("Enter");
    await page.locator("textarea:focus").press("Escape");
    await typeInto(page, "mill/shared/DB_HOST", "common");
    await review(page);
    await save(page, 1);
    for (const name of ["dev", "staging"]) {
      await pick(page, `Manage mill/${name}/`, "Includes and offline use");
      await dialogOf(page).getByRole("checkbox", { name: "mill/shared/" }).press("Space");
      await dialogOf(page)
        .getByLabel("Offline use")
        .last()
        .fill(name === "dev" ? "" : "12h");
      await button(dialogOf(page), "Save").click();
      await shown(dialogOf(page), "unless they can also read mill/shared/");
      await checkAccessibility(page);
      await screenshot(page, "environment-settings");
      await confirm(page, "Confirm");
    }
    assert.deepEqual(await read("dev/"), { DB_HOST: "common" });

    await button(page, "Edit mill/dev/DB_HOST").click();
    await button(page, "Override here").click();
    await page.keyboard.type("mine");
    await review(page);
    await save(page, 1);

    assert.deepEqual(await read("dev/"), { DB_HOST: "mine" });
    assert.deepEqual(await read("staging/"), { DB_HOST: "common" });
    const include = ["mill/shared/"];
    assert.deepEqual(await read("dev/.environment"), { include });
    assert.deepEqual(await read("staging/.environment"), { include, offline: "12h" });
    await pick(page, "Manage mill/dev/", "Use this environment");
    await shown(dialogOf(page), /holdfast run/);
  });

  it("adds a preview and removes it with the keyboard, twice", async () => {
    const page = await open();
    for (const value of ["first", "second"]) {
      await pick(page, "Manage mill/staging/", "Add a preview");
      await enter(page, "pr-12");
      await shown(dialogOf(page), "access grant readers/mill/pr-12/ read mill/staging/");
      await page.keyboard.press("Enter");
      await shown(page, "1 preview");
      assert.deepEqual(await columnsOf(page), ["dev", "staging", "prod", "shared"]);
      assert.deepEqual(await read("pr-12/"), { DB_HOST: "common" });
      await harness.client.createSecret({ name: `mill/pr-12/${value}`, secretString: value });

      await pick(page, "1 preview of mill/staging/", "pr-12");
      await pick(page, "Manage mill/pr-12/", "Delete environment");
      await shown(dialogOf(page), `mill/pr-12/${value}`);
      await enter(page, "pr-12");

      await dialogOf(page).waitFor({ state: "detached" });
      await link(page, "pr-12").waitFor({ state: "detached" });
      await assert.rejects(read("pr-12/"), { code: "secret_not_found" });
    }
  });

  it("keeps fifty previews out of the columns and rows until one is chosen", async () => {
    const changes = Array.from({ length: 50 }, (_, at) => ({
      name: `mill/pr${at % 2 === 0 ? "/" : "-"}${at}/.environment`,
      action: "create",
      versions: [{ secretString: '{"include":["mill/shared/","mill/staging/"]}' }],
      tags: [{ key: "holdfast:environment", value: "true" }],
    }));
    await harness.client.changeSecrets({ changes });
    await harness.client.createSecret({ name: "mill/pr/2/EXTRA", secretString: "x" });
    const page = await open();
    await shown(page, "50 previews");
    assert.deepEqual(await columnsOf(page), ["dev", "staging", "prod", "shared"]);
    assert.equal(await page.getByRole("rowheader").count(), 1);

    await button(page, "50 previews of mill/staging/").click();
    await checkAccessibility(page);
    await page.getByRole("menuitemcheckbox", { name: "pr/2", exact: true }).click();
    await rowOf(page, "EXTRA").waitFor();
    assert.deepEqual(await columnsOf(page), ["dev", "staging", "pr/2", "prod", "shared"]);
    await shown(rowOf(page, "EXTRA"), "Not shared");
    await screenshot(page, "environment-previews");
    await page.setViewportSize({ width: 390, height: 800 });
    assert.deepEqual(await brokenWords(page), []);
    await pick(page, "Manage mill/pr/2/", "Hide this column");
    await rowOf(page, "EXTRA").waitFor({ state: "detached" });
    await page.locator(".grid:focus").waitFor();

    await navigate(page, "/secrets");
    await link(page, "staging").waitFor();
    assert.equal(await link(page, "pr-1").count(), 0);
  });

  it("deletes what others include only when told to break them, and undoes that", async () => {
    const page = await open();
    await pick(page, "Manage mill/shared/", "Delete environment");
    await enter(page, "shared");
    await shown(dialogOf(page), /mill\/dev\/ would no longer resolve/);
    await checkAccessibility(page);
    assert.deepEqual(await read("staging/"), { DB_HOST: "common" });

    await page.getByLabel("Go on anyway").check();
    await confirm(page, "Confirm");
    await assert.rejects(read("staging/"), { code: "environment_unresolved" });

    await navigate(page, "/secrets?folder=mill/shared/&tab=activity");
    await page.getByText("Undo 2 changes").first().click();
    await button(dialogOf(page), "Preview").click();
    await shown(dialogOf(page), "unless they can also read mill/shared/");
    await confirm(page, "Change 2 secrets");
    assert.deepEqual(await read("shared/"), { DB_HOST: "common" });
  });

  it("offers a plain folder a definition, names who is locked out, and lets a reader change nothing", async () => {
    for (const name of ["kiln/dev/A", "kiln/prod/A", "kiln-base/B"]) {
      await harness.client.createSecret({ name, secretString: "x" });
    }
    await harness.client.putGrant({ holder: "user/miller", level: "read", prefix: "kiln/" });
    const page = await harness.open("/secrets?folder=kiln/");
    await submitDialog(page, ["Define environment kiln/dev/", "Save"], {
      "Another folder": "kiln-base",
    });
    await shown(dialogOf(page), /user\/miller (will|may) be locked out/);
    await page.getByLabel("Go on anyway").check();
    await confirm(page, "Confirm");
    assert.equal(await storedValue(harness, "kiln/dev/"), '{"A":"x","B":"x"}');

    const reader = await harness.open("/secrets?folder=kiln/", { token });
    await button(reader, "Manage kiln/dev/").click();
    assert.deepEqual(await reader.getByRole("menuitem").allInnerTexts(), ["Use this environment"]);
    assert.equal(await reader.getByRole("button", { name: /^(Add|Define) env/ }).count(), 0);
  });
});
