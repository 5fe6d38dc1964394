// The console shows what programs will get, and asks before a break or a lock-out.
import assert from "node:assert/strict";
import { it } from "mocha";
import type { Locator } from "playwright-core";
import type { Change } from "../../src/features/environments/shared/read-definitions.ts";
import { storeAll } from "../support/defined-environment.ts";
import { button, confirm, storedValue } from "./actions.ts";
import { checkAccessibility, describeConsole, screenshot, trafficOf } from "./browser.ts";
import { importFile, rowOf } from "./grid-steps.ts";
import { dialogOf, shown } from "./steps.ts";

const laptop = { width: 1366, height: 768 };
const tags = [{ key: "holdfast:plain", value: "auto" }];

async function assertOnScreen(element: Locator): Promise<void> {
  const box = await element.boundingBox();
  assert.ok(box && box.y + box.height <= laptop.height, JSON.stringify(box));
}

describeConsole("the effect of a change", (harness) => {
  const create = (app: string) =>
    storeAll(harness.client, {
      [`${app}/prod/KEY`]: "old-canary",
      [`${app}/prod/URL`]: "{{holdfast:./KEY}}",
      [`${app}/prod/.environment`]: { include: [] },
      [`${app}/worker/.environment`]: { include: [`${app}/prod/`] },
    });

  async function update(name: string, secretString: string): Promise<Change> {
    const { versionId } = await harness.client.getSecretValue({ secretId: name });
    return { name, action: "update", expectedVersionId: versionId, versions: [{ secretString }] };
  }

  async function openProposal(app: string, changes: readonly Change[]) {
    const token = await harness.createUser(`${app}-lead`);
    await harness.client.putGrant({
      holder: `user/${app}-lead`,
      level: "manage",
      prefix: `${app}/`,
    });
    const { proposal } = await harness.client.createProposal({
      folder: `${app}/prod/`,
      reason: "Move the services",
      changes,
    });
    const page = await harness.open(`/proposals/${proposal?.proposalId}`, { token });
    await page.setViewportSize(laptop);
    return page;
  }

  it("asks before a deletion breaks an environment, even if the dry run fails", async () => {
    await create("quay");
    const page = await harness.open("/secret/quay/prod/KEY");
    await button(page, "Delete").click();
    await shown(dialogOf(page), "would no longer resolve: URL");
    assert.ok(await button(dialogOf(page), "Delete").isDisabled());
    await page.getByLabel("Go on anyway").check();
    assert.ok(await button(dialogOf(page), "Delete").isEnabled());
    await confirm(page, "Cancel");

    harness.expectErrors(/ERR_FAILED/);
    await page.route("**/ChangeSecrets", (route) => route.abort(), { times: 1 });
    await button(page, "Delete").click();
    await shown(dialogOf(page), "The dry run failed");
    await button(dialogOf(page), "Delete").click();
    await shown(dialogOf(page), "In quay/prod/: URL");
    assert.equal(await storedValue(harness, "quay/prod/KEY"), "old-canary");
    await button(page, "Go on anyway").click();
    await shown(page, "Deleted quay/prod/KEY.");
    await assert.rejects(storedValue(harness, "quay/prod/KEY"), /marked for deletion/);
  });

  it("imports a guarded variable with the remedy for run, once the user accepts the break", async () => {
    await create("/mole");
    await storeAll(harness.client, {
      "/mole/worker/A": "{{holdfast:./DB#a}}",
      "/mole/prod/DB": '{"a":"1"}',
    });
    const page = await harness.open("/secrets?folder=/mole/prod/");
    await importFile(page, "NODE_OPTIONS=--no-warnings\nPORT=80\nDB=text");
    await shown(dialogOf(page), "--env 'NODE_OPTIONS=/mole/prod/NODE_OPTIONS'");
    await shown(dialogOf(page), "would no longer resolve: A");
    assert.ok(await button(dialogOf(page), "Save 3 changes").isDisabled());

    await button(page, "Leave out /mole/prod/DB").click();
    await dialogOf(page).getByText("would no longer resolve: A").waitFor({ state: "detached" });
    await page.getByLabel("Go on anyway").check();
    await confirm(page, "Save 2 changes");

    assert.equal(await storedValue(harness, "/mole/prod/NODE_OPTIONS"), "--no-warnings");
  });

  it("shows the error of a long review beside its button", async () => {
    await create("pier");
    const page = await harness.open("/secrets?folder=pier/prod/");
    await page.setViewportSize(laptop);
    harness.expectErrors(/ERR_FAILED/);
    await page.route("**/ChangeSecrets", (route) => route.abort());
    await importFile(page, Array.from({ length: 20 }, (_, at) => `PORT_${at}=1`).join("\n"));
    await button(page, "Save 20 changes").click();
    await assertOnScreen(dialogOf(page).getByRole("alert"));
  });

  it("does not call a variable the same while one column is not known", async () => {
    for (const stage of ["dev", "staging"]) {
      await harness.client.createSecret({ name: `mole/${stage}/PORT`, secretString: "30", tags });
    }
    await storeAll(harness.client, {
      "mole-base/A": "x",
      "mole/prod/.environment": { include: ["mole-base/"] },
    });
    const token = await harness.createUser("mole");
    await harness.client.putGrant({ holder: "user/mole", level: "read", prefix: "mole/" });
    const row = rowOf(await harness.open("/secrets?folder=mole/", { token }), "PORT");
    await row.getByText("30", { exact: true }).nth(1).waitFor();
    await shown(row, "Not known");
    assert.doesNotMatch(await row.innerText(), /Same/);
  });

  for (const count of [5, 60]) {
    it(`reviews ${count} changes with the settings visible, and no warning`, async () => {
      const app = `dock${count}`;
      await create(app);
      const changes = [await update(`${app}/prod/KEY`, "new-canary")];
      for (let at = 1; at < count; at += 1) {
        const name = `${app}/prod/SERVICE_${at}_PORT`;
        await harness.client.createSecret({ name, secretString: "8080", tags });
        changes.push(await update(name, "9090"));
      }
      const page = await openProposal(app, changes);
      for (const text of ['"8080"', '"9090"', `${app}/worker/`, "URL changes"]) {
        await shown(page, text);
      }

      assert.doesNotMatch(JSON.stringify(await trafficOf(page)), /-canary/);
      assert.equal(await page.getByRole("img", { name: "Warning" }).count(), 0);
      if (count === 5) await assertOnScreen(button(page, "Approve"));
      await screenshot(page, `review-${count}`);
    });
  }

  it("asks an approver before a lock-out, and offers the share that prevents it", async () => {
    await create("wharf");
    await storeAll(harness.client, { "wharf/base/EXTRA": "x" });
    await harness.createUser("crane");
    await harness.client.putGrant({ holder: "user/crane", level: "read", prefix: "wharf/prod/" });
    const page = await openProposal("wharf", [
      await update("wharf/prod/.environment", '{"include":["wharf/base/"]}'),
    ]);
    await shown(page, "EXTRA is added");
    const share = page.getByRole("checkbox", { name: "Share wharf/base/" });
    await share.waitFor();
    assert.ok(await button(page, "Approve").isDisabled());
    assert.equal(await page.getByRole("table").getByRole("img", { name: "Warning" }).count(), 1);
    await checkAccessibility(page);

    await share.check();
    await button(page, "Approve").click();
    await shown(page, "Approved by");
    const { grants } = await harness.client.listGrants({ holder: "readers/wharf/prod/" });
    assert.deepEqual(
      grants.map(({ prefix }) => prefix),
      ["wharf/base/"],
    );
  });
});
