import assert from "node:assert/strict";
import { it } from "mocha";
import type { Page } from "playwright-core";
import { button, confirm, link, storedValue } from "./actions.ts";
import { checkAccessibility, describeConsole } from "./browser.ts";

function namesIn(page: Page): Promise<string[]> {
  return page.locator("tbody th a").allInnerTexts();
}

describeConsole("the list of secrets", (harness) => {
  it("has folders, pages, search and filters, and shows changes by others", async () => {
    const changes = Array.from({ length: 52 }, (_, at) => ({
      name: `list/many/n${String(at).padStart(2, "0")}`,
      action: "create",
      tags: [{ key: "shelf", value: at === 7 ? "top" : "low" }],
    }));
    await harness.client.changeSecrets({ changes });
    await harness.client.createSecret({ name: "list/solo", description: "Walrus feed" });
    const page = await harness.open("/secrets?folder=list/&tab=secrets");
    await link(page, "solo").waitFor();
    assert.deepEqual(await namesIn(page), ["many/", "solo"]);
    await checkAccessibility(page);

    await harness.client.createSecret({ name: "list/live" });
    await link(page, "live").waitFor();

    await page.keyboard.press("/");
    await page.keyboard.type("walr");
    await link(page, "live").waitFor({ state: "detached" });
    await link(page, "solo").waitFor();
    await page.getByLabel("Search secrets").fill("");
    await page.getByLabel("Tag value").fill("top");
    await link(page, "many/n07").waitFor();
    assert.deepEqual(await namesIn(page), ["many/n07"]);

    await page.getByLabel("Tag value").fill("");
    await link(page, "many/").click();
    await page.getByRole("heading", { name: "list/many/" }).waitFor();
    await page.getByRole("tab", { name: "Secrets" }).click();
    await link(page, "n49").waitFor();
    await button(page, "Next page").click();
    await link(page, "n51").click();
    await page.getByRole("heading", { name: "list/many/n51" }).waitFor();
    await page.goBack();
    await link(page, "n50").waitFor();
    assert.deepEqual(await namesIn(page), ["n50", "n51"]);
  });

  it("tags and deletes several secrets, and restores one", async () => {
    for (const name of ["bulk/a", "bulk/b"]) await harness.client.createSecret({ name });
    const page = await harness.open("/secrets?folder=bulk/&tab=secrets");
    await link(page, "b").waitFor();
    await page.getByRole("checkbox", { name: "Select all secrets" }).check();
    await button(page, "Tag").click();
    await page.getByRole("dialog").getByRole("textbox", { name: "Tag key" }).fill("owner");
    await page.getByRole("dialog").getByRole("textbox", { name: "Tag value" }).fill("ops");
    await confirm(page, "Apply");
    await page.getByText("owner: ops").nth(1).waitFor();

    await page.getByRole("checkbox", { name: "Select all secrets" }).check();
    await button(page, "Delete").click();
    await page.getByLabel("Delete permanently now").check();
    assert.ok(await button(page.getByRole("dialog"), "Delete").isDisabled());
    await page.getByLabel("Delete permanently now").uncheck();
    await page.getByLabel("Recovery window").fill("9");
    await confirm(page, "Delete");
    await page.getByText("No secrets here").waitFor();

    await link(page, "Deleted").click();
    await page.getByRole("row", { name: /bulk\/b.*9 days/ }).waitFor();
    await button(page, "Restore bulk/a").click();
    await link(page, "bulk/a").waitFor({ state: "detached" });
    const restored = await harness.client.describeSecret({ secretId: "bulk/a" });
    assert.equal(restored.deletedDate, undefined);
  });

  it("creates each kind of secret, and warns before unsaved input is left", async () => {
    const page = await harness.open("/secrets?folder=new/");
    const create = async (name: string, kind: string, fill: () => Promise<void>): Promise<void> => {
      await link(page, "Create secret").click();
      await page.getByLabel("Name", { exact: true }).fill(name);
      await page.getByRole("radio", { name: kind }).check();
      await fill();
      await button(page, "Create secret").click();
      await page.getByRole("heading", { name }).waitFor();
      await page.goBack();
    };
    const bytes = Buffer.from([0, 255, 10, 128]);

    await create("new/db", "Database credentials", async () => {
      await page.getByLabel("Host").fill("db.internal");
      await button(page, "Create secret").click();
      await page.getByText("Enter the host, the user name and the password.").first().waitFor();
      await page.getByLabel("User name").fill("app");
      await page.getByLabel("Password").fill('p"w');
      await checkAccessibility(page);
    });
    await create("new/pairs", "Key/value", async () => {
      await page.getByRole("textbox", { name: "Key", exact: true }).fill("pem");
      await page.locator("textarea").fill("one\ntwo");
      await link(page, "Cancel").click();
      await confirm(page, "Cancel");
    });
    await create("new/../odd", "Text", () => page.locator("textarea").fill(" text\n"));
    await create("new/file", "File", async () => {
      const file = { name: "keystore.p12", mimeType: "", buffer: bytes };
      await page.locator("input[type=file]").setInputFiles(file);
      await page.getByText(file.name).first().waitFor();
    });

    assert.equal(
      await storedValue(harness, "new/db"),
      '{"engine":"postgres","host":"db.internal","port":5432,"username":"app","password":"p\\"w"}',
    );
    assert.equal(await storedValue(harness, "new/pairs"), '{"pem":"one\\ntwo"}');
    assert.equal(await storedValue(harness, "new/../odd"), " text\n");
    const { secretBinary } = await harness.client.getSecretValue({ secretId: "new/file" });
    assert.deepEqual(Buffer.from(secretBinary ?? []), bytes);
  });
});
