// The console takes what a user types or pastes as they have meant it.
import assert from "node:assert/strict";
import { it } from "mocha";
import type { Page } from "playwright-core";
import { storeAll } from "../support/defined-environment.ts";
import { button, storedValue } from "./actions.ts";
import { describeConsole, trafficOf } from "./browser.ts";
import { addLine, review, save } from "./grid-steps.ts";
import { dialogOf, shown, submitDialog } from "./steps.ts";

const token = "dGhpcy1pcy1hLXNlY3JldC10b2tlbjE=";

async function paste(page: Page, text: string): Promise<void> {
  await page.evaluate(`navigator.clipboard.writeText(${JSON.stringify(text)})`);
  await page.keyboard.press("Control+V");
}

describeConsole("typed and pasted input", (harness) => {
  async function openGrid(folder: string): Promise<Page> {
    await storeAll(harness.client, { [`${folder}.environment`]: {}, [`${folder}KEPT`]: "x" });
    return harness.open(`/secrets?folder=${folder}`);
  }

  async function preview(name: string, as?: string): Promise<Page> {
    const path = `/incidents?tab=offboard&name=${encodeURIComponent(name)}`;
    const page = await harness.open(path, as === undefined ? {} : { token: as });
    await page
      .getByText(/^Verdict|dry run|spelling/)
      .first()
      .waitFor();
    return page;
  }

  it("pastes a value into the box that already has its name", async () => {
    const page = await openGrid("pasted/dev/");
    await page.getByLabel("New variable").fill("API_TOKEN=");
    await paste(page, token);
    await page.keyboard.press("Enter");
    await review(page);
    await save(page, 1);

    assert.equal(await storedValue(harness, "pasted/dev/API_TOKEN"), token);
  });

  it("sends no name that looks like a credential before the user has accepted it", async () => {
    const page = await openGrid("named/dev/");
    await page.getByLabel("New variable").focus();
    await paste(page, token);

    await shown(dialogOf(page), /looks like a credential/);
    assert.ok(await button(page, "Save 1 change").isDisabled());
    const sent = (await trafficOf(page)).map(({ requestBody }) => requestBody).join();
    assert.ok(!sent.includes(token.slice(0, -1)));
    await page.getByLabel("Go on anyway").check();
    await save(page, 1);
  });

  it("reads a typed line as an import does, and does not guess", async () => {
    const page = await openGrid("quoted/dev/");
    await addLine(page, 'QUOTED="hello world"');
    await addLine(page, "CUT=blue horse #7");
    await addLine(page, "UNCLEAR=a#b");
    await shown(page, /Add only the name, and then type its value/);
    await review(page);
    await save(page, 1);

    assert.equal(await storedValue(harness, "quoted/dev/QUOTED"), "hello world");
  });

  // At any hour, one of these two zones is in another day than UTC.
  for (const [timeZone, offset] of [
    ["Pacific/Kiritimati", "+14:00"],
    ["Etc/GMT+12", "-12:00"],
  ] as const) {
    it(`takes a bare day as the viewer's, in ${timeZone}`, async () => {
      const secretId = `days/${timeZone.slice(0, 3)}`;
      await harness.client.createSecret({ name: secretId, secretString: "x" });
      const today = new Date().toLocaleDateString("sv", { timeZone });
      const page = await harness.open(`/audit?secretName=${secretId}`, { timeZone });
      const searched = page.waitForRequest((it) => it.postData()?.includes('"since"') === true);

      await page.getByLabel("Since").fill(today);

      const { since } = (await searched).postDataJSON() as { since: number };
      assert.equal(since, Date.parse(`${today}T00:00${offset}`));
      await button(page, "CreateSecret").waitFor();
    });
  }

  it("offers nobody to offboard themselves", async () => {
    const everything = { Effect: "Allow", Action: "*", Resource: "*" };
    const page = await preview("user/resigns", await harness.createUser("resigns", [everything]));

    await shown(page, "You cannot offboard yourself");
    assert.equal(await button(page, "Offboard").count(), 0);
  });

  it("does not offer to offboard a mistyped name", async () => {
    const page = await preview("nobdy");

    await shown(page, "Check the spelling");
    assert.equal(await button(page, "Offboard").count(), 0);
  });

  it("says that a used link has not changed who is signed in", async () => {
    const page = await harness.open("/secrets#link=used");

    await shown(page, /This link has expired or was already used.* still signed in/);
  });

  it("takes a group's bare name as a holder", async () => {
    await harness.client.createGroup({ group: "group/bare-ones" });
    const page = await harness.open("/team");

    await submitDialog(page, ["Add lead"], { Application: "bare", Lead: "bare-ones" });

    await shown(page, "group/bare-ones now owns bare/.");
  });
});
