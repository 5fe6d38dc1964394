// No edit is lost or altered without a warning, and the console works in half a laptop screen.
import assert from "node:assert/strict";
import { it } from "mocha";
import type { Page } from "playwright-core";
import { button, confirm, openFurtherTab, storedValue } from "./actions.ts";
import { describeConsole, screenshot } from "./browser.ts";
import { shown } from "./steps.ts";

async function typeAtEnd(page: Page, text: string): Promise<void> {
  await page.locator("textarea").first().focus();
  await page.keyboard.press("Control+End");
  await page.keyboard.type(text);
}

describeConsole("editing in the console", (harness) => {
  it("warns before JSON is replaced by something else", async () => {
    await harness.client.createSecret({ name: "typed/json", secretString: '{"a":[1]}' });
    const page = await harness.open("/secret/typed/json");
    await button(page, "Reveal and edit").click();
    await typeAtEnd(page, ",");
    await button(page, "Review changes").click();
    await shown(page, "Stored as a string instead of as JSON: a.");
    await confirm(page, "Cancel");
    await button(page, "Text").click();
    await typeAtEnd(page, ",");
    await button(page, "Review changes").click();
    await shown(page, "The new value is not valid JSON.");
  });

  it("keeps the line ends of a value", async () => {
    await harness.client.createSecret({ name: "typed/crlf", secretString: "a\r\nb\nc\r\n" });
    const page = await harness.open("/secret/typed/crlf");
    await button(page, "Reveal and edit").click();
    await typeAtEnd(page, "d\ne");
    await page.keyboard.press("Control+Home");
    await page.keyboard.type("xy");
    await button(page, "Review changes").click();
    await confirm(page, "Save");
    assert.equal(await storedValue(harness, "typed/crlf"), "xya\r\nb\nc\r\nd\r\ne");
  });

  it("keeps an edit out of sight when the session ends, for the same user only", async () => {
    await harness.client.createSecret({ name: "typed/kept", secretString: "first" });
    const token = await harness.createUser("typist", [
      { Effect: "Allow", Action: "secretsmanager:*", Resource: "*" },
    ]);
    const page = await harness.open("/secret/typed/kept", { token });
    const editUntil = async (endSession: () => Promise<unknown>): Promise<void> => {
      await button(page, "Reveal and edit").click();
      await typeAtEnd(page, "-draft");
      await button(page, "Review changes").click();
      await endSession();
      await shown(page, "Your unsaved changes are kept");
      assert.ok(!(await page.locator("body").innerText()).includes("first"));
    };
    const signIn = async (as: string): Promise<void> => {
      const headers = { authorization: `Bearer ${as}`, "x-holdfast-console": "user" };
      await page.context().request.post(await harness.url("/api/sign-in"), { headers });
    };

    await editUntil(() => page.context().clearCookies());
    await screenshot(page, "session-ended");
    await signIn(token);
    await confirm(page, "Save");
    assert.equal(await storedValue(harness, "typed/kept"), "first-draft");

    await editUntil(() =>
      harness.client.updatePrincipal({ principal: "user/typist", disabled: true }),
    );
    await signIn(harness.token());
    await button(page, "Reveal and edit").waitFor();
  });

  it("offers no rollback to a pending version that never became current", async () => {
    const secretId = "typed/pending";
    await harness.client.createSecret({ name: secretId, secretString: "1" });
    await harness.client.putSecretValue({ secretId, secretString: "2" });
    const { versionId = "" } = await harness.client.putSecretValue({
      secretId,
      secretString: "3",
      versionStages: ["AWSPENDING"],
    });
    const page = await harness.open(`/secret/${secretId}?tab=history`);
    const rollbacks = page.getByRole("button", { name: /^Roll back to/ });
    await rollbacks.first().waitFor();
    assert.equal(await rollbacks.count(), 1);

    await openFurtherTab(page, "Versions");
    await button(page, `Actions for version ${versionId.slice(0, 8)}`).click();
    await page.getByRole("menuitem", { name: "Attach a label" }).waitFor();
    assert.equal(await page.getByRole("menuitem", { name: /Roll back/ }).count(), 0);
  });

  it("stores a database's CA and superuser", async () => {
    const page = await harness.open("/secrets/create");
    await page.getByRole("radio", { name: "Database credentials" }).check();
    await page.getByLabel("Name", { exact: true }).fill("typed/db");
    const fields = {
      Host: "db",
      "User name": "u",
      Password: "p",
      Superuser: "typed/root",
      "CA certificates": "A\nB",
    };
    for (const [label, text] of Object.entries(fields)) {
      await page.getByLabel(label).pressSequentially(text);
    }
    await screenshot(page, "database");
    await button(page, "Create secret").click();
    await page.getByRole("heading", { name: "typed/db" }).waitFor();
    assert.match(
      (await storedValue(harness, "typed/db")) ?? "",
      /"sslrootcert":"A\\nB","masterarn":"typed\/root"}$/,
    );
  });

  it("keeps names on one line at 700 pixels", async () => {
    for (const name of ["half/dev/ALGOLIA_INDEX", "half/prod/ALGOLIA_INDEX"]) {
      await harness.client.createSecret({
        name,
        secretString: "x",
        tags: [{ key: "team", value: "search" }],
      });
    }
    const page = await harness.open("/secrets");
    await page.setViewportSize({ width: 700, height: 800 });
    const paths = [
      "/secrets?folder=half/dev/",
      "/secrets?folder=half/dev/&tab=activity",
      "/compare?prefix=half/dev&prefix=half/prod",
      "/audit?secret=half/dev",
    ];
    for (const path of paths) {
      await page.goto(await harness.url(path));
      const box = await page.locator("tbody").getByText("ALGOLIA_INDEX").first().boundingBox();
      assert.ok(
        box !== null && box.width > 90 && box.height < 70,
        `${path}: ${JSON.stringify(box)}`,
      );
      await screenshot(page, `narrow-${paths.indexOf(path)}`);
      await page.setViewportSize({ width: 700, height: 800 });
    }
  });
});
