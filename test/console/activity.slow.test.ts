// A folder's activity, and undo.
import assert from "node:assert/strict";
import { it } from "mocha";
import type { Page } from "playwright-core";
import { button, confirm, storedValue } from "./actions.ts";
import { checkAccessibility, describeConsole, screenshot, trafficOf } from "./browser.ts";
import { dialogOf, shown } from "./steps.ts";

async function readsOf(page: Page): Promise<number> {
  return (await trafficOf(page)).filter(({ url }) => url.endsWith("/GetSecretValue")).length;
}

describeConsole("a folder's activity", (harness) => {
  const write = (values: Readonly<Record<string, string>>): Promise<unknown> =>
    harness.client.changeSecrets({
      changes: Object.entries(values).map(([name, secretString]) => ({
        name,
        action: "put",
        versions: [{ secretString }],
      })),
    });
  const stored = (...names: string[]): Promise<unknown> =>
    Promise.all(names.map((name) => storedValue(harness, name)));

  it("names changed keys on request, and undoes one batch", async () => {
    await write({
      "undo/env": '{"A":"1","B":"2","C":"3"}',
      "undo/token": "t1",
      "undo/other": "o1",
    });
    await write({
      "undo/env": '{"A":"1","B":"typo-value","D":"4"}',
      "undo/token": "t2",
      "undo/new": "n",
      "undo/new2": "n",
    });
    await write({ "undo/other": "o2", "undo/token": "t3" });
    const token = await harness.createUser("undoer", [
      { Effect: "Allow", Action: "secretsmanager:ListSecrets", Resource: "*" },
      {
        Effect: "Allow",
        Action: "secretsmanager:*",
        Resource: "arn:aws:secretsmanager:*:*:secret:undo/*",
      },
      {
        Effect: "Deny",
        Action: "secretsmanager:DeleteSecret",
        Resource: "arn:aws:secretsmanager:*:*:secret:undo/new2-*",
      },
    ]);
    const page = await harness.open("/secrets?folder=undo/", { token });
    await page.getByRole("tab", { name: "Activity" }).click();
    await shown(page, "Undo 4 changes");
    assert.equal(await readsOf(page), 0);

    await page.getByRole("button", { name: "Show the change of undo/env" }).first().click();
    await shown(page, "B changed, C removed, D added");
    assert.equal(await readsOf(page), 2);
    assert.ok(!(await page.content()).includes("typo-value"));
    await checkAccessibility(page);
    await screenshot(page, "activity");

    await page.getByText("Undo 4 changes").click();
    await button(dialogOf(page), "Preview").click();
    await shown(page, "you may not delete it");
    await screenshot(page, "undo");
    assert.equal(await storedValue(harness, "undo/token"), "t3");
    await shown(page, "undo/token was changed again later");
    await page.getByLabel("Go on anyway").check();
    await confirm(page, "Change 3 secrets");

    assert.deepEqual(await stored("undo/env", "undo/token", "undo/other"), [
      '{"A":"1","B":"2","C":"3"}',
      "t1",
      "o2",
    ]);
    assert.ok((await harness.client.describeSecret({ secretId: "undo/new" })).deletedDate);
  });

  it("restores a folder to a time, unless a secret changed after the preview", async () => {
    await write({ "back/a": "a1", "back/b": "b1", "back/lost": "l" });
    const { entries } = await harness.client.getSecretHistory({ secretId: "back/a" });
    await write({ "back/a": "a2" });
    await harness.client.deleteSecret({ secretId: "back/b" });
    await harness.client.deleteSecret({ secretId: "back/lost", forceDeleteWithoutRecovery: true });
    const page = await harness.open("/secrets?folder=back/&tab=activity");
    const preview = async (time: string): Promise<void> => {
      await button(page, "Restore to a time").click();
      await dialogOf(page).locator("input:focus").waitFor();
      await page.keyboard.type(`${time}\n`);
      await page.getByRole("table", { name: "Plan" }).waitFor();
    };
    const before = new Date(entries[0]?.date ?? 0).toISOString();

    await preview("7d");
    await page.getByRole("row", { name: /keep back\/a it did not exist/ }).waitFor();
    await confirm(page, "Cancel");
    await preview(before);
    await page.getByRole("row", { name: /cannot back\/lost deleted permanently/ }).waitFor();
    await write({ "back/a": "a3" });
    await button(page, "Change 2 secrets").click();
    await shown(page, "Changed by someone else");
    await confirm(page, "Cancel");
    await preview(before);
    await confirm(page, "Change 2 secrets");

    assert.deepEqual(await stored("back/a", "back/b"), ["a1", "b1"]);
  });

  it("says when it is cut, and still undoes the whole of a large batch", async () => {
    const names = Array.from({ length: 55 }, (_, at) => `large/n${at}`);
    for (const value of ["old", "new"]) {
      await write(Object.fromEntries(names.map((name) => [name, value])));
    }
    const page = await harness.open("/secrets?folder=large/&tab=activity");
    await shown(page, "Only the 50 secrets that changed last are shown.");
    await page.getByText("Undo 50 changes").click();
    await button(dialogOf(page), "Preview").click();
    await confirm(page, "Change 55 secrets");
    assert.deepEqual(
      await stored(...names),
      names.map(() => "old"),
    );
  });
});
