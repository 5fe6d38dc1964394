// A step checks everything before it writes anything, and does exactly what it names.
import assert from "node:assert/strict";
import { it } from "mocha";
import type { Page } from "playwright-core";
import { storeAll } from "../support/defined-environment.ts";
import { button, storedValue } from "./actions.ts";
import { describeConsole } from "./browser.ts";
import { addLine, review, save, typeInto } from "./grid-steps.ts";
import { dialogOf, shown, submitDialog } from "./steps.ts";

async function rename(page: Page, from: string, to: string): Promise<void> {
  await page.getByLabel(`Select ${from}`, { exact: true }).check();
  await submitDialog(page, ["Rename"], { Name: to });
}

/** The server gets the next `count` saves, but the page gets no response. */
async function loseResponses(page: Page, count: number): Promise<void> {
  let left = count;
  await page.route("**/ChangeSecrets", async (route) => {
    if (route.request().postData()?.includes("dryRun") || left === 0) return route.continue();
    left -= 1;
    await route.fetch();
    await route.abort();
  });
}

describeConsole("the steps of the console", (harness) => {
  it("give a retired name a new variable, and never the retired value", async () => {
    await storeAll(harness.client, { "again/dev/OLD": "retired-value" });
    await harness.holdfast("retire again/ --yes");
    const token = await harness.createGrantee("heir", "own again/");
    const page = await harness.open("/secrets?folder=again/dev/", { token });
    await addLine(page, "OLD=new-value");
    await review(page);

    await shown(dialogOf(page), /holdfast retire again\/ --purge/);
    assert.ok(await button(page, "Save 1 change").isDisabled());
    await button(dialogOf(page), "Cancel").click();
    await harness.holdfast("retire again/ --purge --yes");
    await review(page);
    await save(page, 1);

    const { versions } = await harness.client.listSecretVersionIds({ secretId: "again/dev/OLD" });
    assert.equal(versions.length, 1);
  });

  it("rename a reference in a preview that is not on screen", async () => {
    await storeAll(harness.client, {
      "hidden/dev/.environment": {},
      "hidden/staging/.environment": {},
      "hidden/staging/HOST": "db",
      "hidden/previews/1/.environment": { include: ["hidden/staging/"] },
      "hidden/previews/1/URL": "pg://{{holdfast:./HOST}}",
    });
    const page = await harness.open("/secrets?folder=hidden/");
    await rename(page, "HOST", "DB_HOST");
    await button(page, "Review 2 changes").click();
    await save(page, 2);

    const variables = await storedValue(harness, "hidden/previews/1/");
    assert.equal(variables, '{"DB_HOST":"db","URL":"pg://db"}');
  });

  for (const isEdited of [false, true]) {
    it(`revert a whole rename${isEdited ? ", also after its value was edited" : ""}`, async () => {
      const folder = `reverted/${isEdited}/`;
      await storeAll(harness.client, { [`${folder}OLD`]: "x" });
      const page = await harness.open(`/secrets?folder=${folder}`);
      await rename(page, "OLD", "NEW");
      if (isEdited) {
        await typeInto(page, `${folder}NEW`, "y");
        await page.getByLabel("Find variables").focus();
      }
      await button(page, `Edit ${folder}NEW`).click();

      await button(page, `Revert ${folder}NEW`).click();

      await button(page, "Review changes").waitFor();
    });
  }

  for (const lost of [1, Infinity]) {
    it(`report a save as saved after ${lost === 1 ? "a lost response" : "an outage"}`, async () => {
      harness.expectErrors(/net::ERR_FAILED/);
      const folder = `lost/${lost}/`;
      await storeAll(harness.client, { [`${folder}.environment`]: {}, [`${folder}KEY`]: "one" });
      const page = await harness.open(`/secrets?folder=${folder}`);
      await loseResponses(page, lost);
      await typeInto(page, `${folder}KEY`, "two");
      await review(page);
      await button(page, "Save 1 change").click();

      if (lost > 1) {
        await shown(dialogOf(page), "may or may not have been");
        assert.equal(await page.getByText("Changed since you began").count(), 0);
        await page.unrouteAll();
        await button(page, "Check and finish").click();
      }

      await shown(page, "Saved 1 change.");
      const { versions } = await harness.client.listSecretVersionIds({
        secretId: `${folder}KEY`,
        includeDeprecated: true,
      });
      assert.equal(versions.length, 2);
    });
  }

  it("name the changes of an unconfirmed save, and let the user drop them", async () => {
    harness.expectErrors(/net::ERR_FAILED/);
    await storeAll(harness.client, { "drop/dev/.environment": {}, "drop/dev/KEY": "one" });
    const page = await harness.open("/secrets?folder=drop/dev/");
    await typeInto(page, "drop/dev/KEY", "two");
    await review(page);
    await button(page, "Save 1 change").click({ trial: true });
    await page.route("**/ChangeSecrets", (route) => route.abort());
    await button(page, "Save 1 change").click();
    await shown(dialogOf(page), "Your save of drop/dev/KEY got no response.");
    await page.unrouteAll();

    await button(page, "Do not send them again").click();

    await review(page);
    await button(page, "Save 1 change").waitFor();
    const { secretString } = await harness.client.getSecretValue({ secretId: "drop/dev/KEY" });
    assert.equal(secretString, "one");
  });

  it("grant nothing to a lead whose application has an invalid name", async () => {
    await harness.createUser("half");
    const page = await harness.open("/team");
    const fields = { Application: "my shop", "Shared folder": "halved/", Lead: "user/half" };
    await submitDialog(page, ["Add lead"], fields);
    await dialogOf(page).getByRole("alert").waitFor();

    assert.deepEqual((await harness.client.listGrants({ holder: "user/half" })).grants, []);
  });

  it("request only the column's environment, although the rule is wider", async () => {
    await storeAll(harness.client, { "wide/dev/A": "x", "wide/prod/A": "y" });
    const token = await harness.createGrantee("asks", "read wide/dev/", "list wide/prod/");
    await harness.createUser("decides");
    const rule = { prefix: "wide/", level: "read", requesters: ["user/asks"] };
    await harness.client.putApprovalRule({ ...rule, approvers: ["user/decides"] });
    const page = await harness.open("/secrets?folder=wide/", { token });

    await page.getByRole("button", { name: /^Request access to/ }).click();
    await dialogOf(page).getByLabel("Reason").fill("An incident");
    await button(dialogOf(page), "Request access").click();

    await shown(page, "Your request is pending");
    const { requests } = await harness.client.listAccessRequests({ requester: "user/asks" });
    assert.equal(requests[0]?.prefix, "wide/prod/");
  });
});
