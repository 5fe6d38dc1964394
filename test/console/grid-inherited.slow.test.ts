// The grid shows what a program gets, says what it does not know, and keeps a value's protection.
import assert from "node:assert/strict";
import { it } from "mocha";
import type { Page } from "playwright-core";
import { write } from "../features/environments/oracle/regions.ts";
import { button, storedValue } from "./actions.ts";
import { checkAccessibility, describeConsole, screenshot, trafficOf } from "./browser.ts";
import { promote, review, rowOf, save, typeInto } from "./grid-steps.ts";
import { dialogOf, shown, submitDialog } from "./steps.ts";

/** With the keyboard, from the open cell. */
async function press(page: Page, label: string): Promise<void> {
  await button(page, label).waitFor();
  const focused = button(page, label).and(page.locator(":focus"));
  for (let tabs = 0; (await focused.count()) === 0; tabs++) {
    assert.ok(tabs < 6, `Tab does not reach ${label}`);
    await page.keyboard.press("Tab");
  }
  await page.keyboard.press("Enter");
}

describeConsole("the grid of defined environments", (harness) => {
  /** Its dev and prod include `APP-base/`. Returns the path of its grid. */
  async function application(app: string, more: Record<string, string> = {}): Promise<string> {
    const definition = JSON.stringify({ include: [`${app}-base/`] });
    const settings = {
      [`${app}-base/HOST`]: "common",
      [`${app}-base/URL`]: "pg://{{holdfast:./HOST}}/",
    };
    const definitions = {
      [`${app}/dev/.environment`]: definition,
      [`${app}/prod/.environment`]: definition,
    };
    await write(harness.client, Object.entries({ ...settings, ...definitions, ...more }));
    for (const secretId of Object.keys(settings)) {
      await harness.client.tagResource({
        secretId,
        tags: [{ key: "holdfast:plain", value: "true" }],
      });
    }
    return `/secrets?folder=${app}/`;
  }

  it("overrides an inherited value, removes the override, and edits the source", async () => {
    const page = await harness.open(await application("own"));
    await shown(rowOf(page, "HOST"), "from own-base/");
    await shown(rowOf(page, "URL"), "pg://common/");
    await button(page, "Edit own/dev/HOST").focus();
    await shown(page, "Inherited from own-base/HOST");
    assert.equal(await page.getByLabel("Value of own/dev/HOST").isEditable(), false);
    await checkAccessibility(page);
    await screenshot(page, "inherited-cell");

    await press(page, "Override here");
    await page.keyboard.type("localhost");
    await page.keyboard.press("Control+Enter");
    await save(page, 1);
    await shown(rowOf(page, "URL"), "pg://localhost/");
    await shown(rowOf(page, "URL"), "Differs");
    assert.match(String(await storedValue(harness, "own/dev/")), /pg:\/\/localhost\//);

    await page.getByLabel("Find variables").focus();
    await button(page, "Edit own/dev/HOST").focus();
    await press(page, "Remove override");
    await review(page);
    await save(page, 1);
    await shown(rowOf(page, "URL"), /^Same$/);

    await button(page, "Edit own/prod/HOST").click();
    await button(page, "Edit at the source").click();
    await typeInto(page, "own-base/HOST", "moved");
    await review(page);
    for (const name of ["dev", "prod"]) {
      await shown(dialogOf(page), `own/${name}/HOST and URL change`);
    }
    await save(page, 1);
    assert.match(String(await storedValue(harness, "own/dev/")), /pg:\/\/moved\//);
  });

  it("names what the filter has not compared, and compares it without showing it", async () => {
    const page = await harness.open(await application("diff", { "diff/prod/HOST": "Canary" }));
    await shown(rowOf(page, "URL"), "pg://common/");
    await page.getByLabel("Only missing and differing").check();
    await shown(page, "HOST, URL may differ");
    assert.equal(await page.getByText("No matches").count(), 0);
    await checkAccessibility(page);

    await button(page, "Compare them").press("Enter");
    await shown(rowOf(page, "URL"), "Differs");
    assert.doesNotMatch(await page.content(), /Canary|not compared/);
    await button(page, "Reveal diff/prod/URL").click();
    await shown(page, "pg://Canary/");
    await promote(page, ["HOST"], "From dev to prod");
    await shown(dialogOf(page), "dev inherits it from diff-base/");
  });

  it("lets the environment use a secret whose reference was typed", async () => {
    const more = { "use/dev/KEY": "x", "vendor/KEY": "theirs" };
    const page = await harness.open(await application("use", more));
    await typeInto(page, "use/dev/KEY", "a-{{holdfast:vendor/KEY}}");
    await review(page);
    await shown(dialogOf(page), "now uses vendor/KEY");
    await save(page, 1);
    await page.reload();
    await button(page, "Reveal use/dev/KEY").click();
    await shown(page, "a-theirs");
  });

  it("shows notes to a user who sees only names, and offers to request more", async () => {
    const path = await application("note");
    const tags = [{ key: "holdfast:expires-at", value: "2020-01-31" }];
    await harness.client.createSecret({
      name: "note/prod/KEY",
      secretString: "x",
      description: "From <billing>",
      tags,
    });
    const token = await harness.createUser("lister");
    await harness.createUser("lead");
    await harness.client.putGrant({ holder: "user/lister", prefix: "note/", level: "list" });
    await harness.client.putApprovalRule({
      prefix: "note/prod/",
      level: "read",
      requesters: ["user/lister"],
      approvers: ["user/lead"],
    });

    const page = await harness.open(path, { token });
    for (const text of ["From <billing>", "Expired 2020-01-31", "Not known"]) {
      await shown(rowOf(page, "KEY"), text);
    }
    await shown(page, "You may not see all of note-base/");
    await page.getByRole("button", { name: /^Request access/ }).waitFor();
    await button(page, "Edit note/prod/KEY").click();
    await shown(page, /Changed .+ by \w/);
    await checkAccessibility(page);
    const urls = (await trafficOf(page)).map(({ url }) => url);
    assert.doesNotMatch(urls.join(), /DescribeSecret|GetSecretHistory/);
  });

  it("reviews a rename as one row and its references, which no warning covers", async () => {
    const values = ["dev", "prod"].flatMap((stage) => [
      [`link/${stage}/DB_HOST`, stage],
      [`link/${stage}/DB_URL`, "pg://{{holdfast:./DB_HOST}}/"],
    ]);
    const path = await application("link", Object.fromEntries(values) as Record<string, string>);
    await harness.client.setEnvironmentProtection({ name: "link/prod/", isProtected: true });
    const page = await harness.open(path);
    const rename = async (): Promise<void> => {
      await page.getByLabel("Select DB_HOST").check();
      await submitDialog(page, ["Rename"], { Name: "PGHOST" });
      await rowOf(page, "PGHOST").waitFor();
      await review(page);
    };
    await rename();
    const override = page.getByLabel(/^To override protection/);
    await override.waitFor();
    await screenshot(page, "rename-review");

    const rows = dialogOf(page).getByRole("rowheader");
    const names = ["DB_HOST → PGHOST", "DB_URL"];
    assert.deepEqual(await rows.allInnerTexts(), [...names, ...names]);
    const warning = await dialogOf(page).getByRole("alert").boundingBox();
    const firstRow = await rows.first().boundingBox();
    assert.ok(warning && firstRow && warning.y + warning.height <= firstRow.y);
    await checkAccessibility(page);

    await button(page, "Leave out link/dev/PGHOST").click();
    await button(page, "Save 0 changes").waitFor();
    await button(dialogOf(page), "Cancel").click();
    await rename();
    await override.fill("link/prod");
    await save(page, 4);

    assert.deepEqual(JSON.parse(String(await storedValue(harness, "link/prod/"))), {
      DB_URL: "pg://prod/",
      HOST: "common",
      PGHOST: "prod",
      URL: "pg://common/",
    });
  });

  it("renames a variable also in a hidden preview that overrides it", async () => {
    const path = await application("hide", {
      "hide/dev/OLD": "a",
      "hide/dev/LINK": "{{holdfast:./OLD}}",
      "hide/previews/1/OLD": "b",
      "hide/previews/1/.environment": '{"include":["hide/dev/"]}',
    });
    const page = await harness.open(path);

    await page.getByLabel("Select OLD").check();
    await submitDialog(page, ["Rename"], { Name: "NEW" });
    await rowOf(page, "NEW").waitFor();
    await review(page);
    await save(page, 3);

    const variables = await storedValue(harness, "hide/previews/1/");
    assert.equal(variables, '{"LINK":"b","NEW":"b"}');
  });

  it("renames with the key, tags and note, and not past a resource policy", async () => {
    const { client } = harness;
    const path = await application("move", {
      "move/prod/GUARDED": "x",
      "move/prod/OTHER": "x",
      "move/pr-1/OLD_KEY": "y",
      "move/pr-1/.environment": '{"include":["move/prod/"]}',
    });
    await client.createKey({ aliasName: "alias/move" });
    const kept = {
      kmsKeyId: "alias/move",
      description: "Signs",
      tags: [{ key: "team", value: "a" }],
    };
    await client.createSecret({ name: "move/prod/OLD_KEY", secretString: "x", ...kept });
    const Statement = {
      Effect: "Deny",
      Principal: "*",
      Action: "secretsmanager:RotateSecret",
      Resource: "*",
    };
    const resourcePolicy = JSON.stringify({ Version: "2012-10-17", Statement });
    await client.putResourcePolicy({ secretId: "move/prod/GUARDED", resourcePolicy });
    const page = await harness.open(path);

    for (const [name, Name] of Object.entries({ OLD_KEY: "NEW_KEY", GUARDED: "BARE" })) {
      await page.getByLabel(`Select ${name}`).check();
      await submitDialog(page, ["Rename"], { Name });
      await rowOf(page, Name).waitFor();
    }
    await review(page);
    await shown(dialogOf(page), "move/prod/GUARDED has a resource policy");
    await shown(dialogOf(page), "do not apply to the new name");
    assert.ok(await button(page, "Save 1 change").isDisabled());
    await button(page, "Leave out move/prod/BARE").click();
    await shown(dialogOf(page), "In move/pr-1/, the override of OLD_KEY would stay behind");
    await page.getByLabel("Go on anyway").check();
    await save(page, 1);

    const { kmsKeyId, description, tags } = await client.describeSecret({
      secretId: "move/prod/NEW_KEY",
    });
    assert.deepEqual({ kmsKeyId, description, tags }, kept);
    assert.equal(await storedValue(harness, "move/prod/GUARDED"), "x");
  });
});
