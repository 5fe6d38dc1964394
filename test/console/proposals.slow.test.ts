// A reviewed change from end to end: Dana may only list production, and Lee may write it.
import assert from "node:assert/strict";
import { after, before, it } from "mocha";
import type { Page } from "playwright-core";
import { storeAll } from "../support/defined-environment.ts";
import { button, confirm, link, storedValue } from "./actions.ts";
import { checkAccessibility, describeConsole, screenshot, trafficOf } from "./browser.ts";
import { clicksOf, importFile, promote, review, rowOf, typeInto } from "./grid-steps.ts";
import { clientSecret, startIdentityProvider, type IdentityProvider } from "./identity-provider.ts";
import { signOn } from "./sign-on.ts";
import { dialogOf, navigate, shown, submitDialog } from "./steps.ts";

const grid = "/secrets?folder=shop/";
const leads = { holder: "company:group/leads", prefix: "shop/" };

async function inspect(page: Page, name: string): Promise<void> {
  await checkAccessibility(page);
  await screenshot(page, name);
}

/** From the open review. Returns the path of the proposal's page. */
async function propose(page: Page, changes: string, reason: string): Promise<string> {
  await dialogOf(page).getByLabel("Reason").fill(reason);
  await confirm(page, `Propose ${changes}`);
  return (await link(page, reason).getAttribute("href"))?.replace("/console", "") ?? "";
}

describeConsole(
  "a proposal",
  function (harness) {
    this.bail(true);
    let provider: IdentityProvider;
    const as = (person: string, path: string) => signOn(harness, provider, person, path);

    before(async () => {
      const { client } = harness;
      const accounts = { dana: ["developers"], lee: ["leads"] };
      provider = await startIdentityProvider([await harness.url("/api/sso/callback")], accounts);
      const { issuer, ca: authorities } = provider;
      const company = { provider: "provider/company" };
      await client.putIdentityProvider({ ...company, issuer, authorities, audience: "holdfast" });
      await client.setSingleSignOn({ ...company, clientSecret, scopes: ["groups"] });
      const holder = "company:group/developers";
      await client.putGrant({ holder, level: "write", prefix: "shop/dev/" });
      await client.putGrant({ holder, level: "list", prefix: "shop/prod/" });
      await client.putGrant({ ...leads, level: "write" });
      await storeAll(client, {
        "shop/dev/MAPS_KEY": "maps-1",
        "shop/dev/PAY_KEY": "pay-test",
        "shop/prod/PAY_KEY": "pay-live",
        "shop/prod/PAY_URL": "unread-url",
        "shop/prod/OLD_KEY": "unread-old",
        "shop/prod/OLD_URL": "{{holdfast:./OLD_KEY}}",
        "shop/prod/.environment": { include: [] },
        "shop/canary/.environment": { include: ["shop/prod/"] },
      });
    });
    after(() => provider[Symbol.asyncDispose]());

    it("is made in the grid beside a save, and approved from its link in 2 clicks", async () => {
      const reason = "<b>Maps</b> go live on Monday";
      const dana = await as("dana", grid);
      await typeInto(dana, "shop/prod/PAY_URL", "https://{{holdfast:./PAY_KEY}}@localhost");
      await typeInto(dana, "shop/prod/PAY_KEY", "pay\u200b-live ");
      await button(dana, "Propose 1 change").waitFor();
      await typeInto(dana, "shop/dev/PAY_KEY", "pay-test-2");
      await promote(dana, ["MAPS_KEY"], "From dev to prod");
      await shown(dialogOf(dana), "Your changes to shop/prod/ stay staged");
      await button(dana, "Save 1 change").click();
      assert.ok(await button(dialogOf(dana), "Propose 3 changes").isDisabled());
      await inspect(dana, "propose");
      const path = await propose(dana, "3 changes", reason);

      assert.equal(await storedValue(harness, "shop/dev/PAY_KEY"), "pay-test-2");
      assert.equal(await storedValue(harness, "shop/prod/PAY_KEY"), "pay-live");
      await shown(rowOf(dana, "PAY_KEY"), "Change proposed");
      await inspect(dana, "pending");
      await rowOf(dana, "MAPS_KEY").getByRole("link", { name: "Addition proposed" }).click();
      await button(dana, "Withdraw").waitFor();
      assert.equal(await dana.getByText("You proposed these values").count(), 1);
      assert.equal(await dana.getByText("You may not read").count(), 0);
      assert.equal(await dana.getByRole("button", { name: /^(Approve|Reveal)/ }).count(), 0);
      await dana.goBack();

      const [{ link: url = "" } = {}] = (await harness.client.listProposals({})).proposals;
      assert.equal(url, await harness.url(path));
      const lee = await as("lee", path);
      for (const text of [reason, "dana@example.com", "shop/canary/"]) await shown(lee, text);
      await lee.getByLabel("1 waiting for your decision").waitFor();
      assert.ok(await button(lee, "Approve").isDisabled());
      assert.equal(await lee.getByText(/You proposed|Start a new proposal/).count(), 0);
      assert.doesNotMatch(JSON.stringify(await trafficOf(lee)), /maps-1|pay-live/);
      const clicks = await clicksOf(lee, async () => {
        await button(lee, "Reveal values").click();
        for (const text of ['"maps-1"', '"pay-live"', '"pay\\u200b-live "']) await shown(lee, text);
        await shown(lee.getByRole("rowgroup", { name: "shop/prod/PAY_URL" }), /refer.*PAY_KEY/);
        await inspect(lee, "proposal");
        await button(lee, "Approve").click();
        await shown(lee, "Approved by lee@example.com");
      });

      assert.equal(clicks, 2);
      assert.equal(await storedValue(harness, "shop/prod/MAPS_KEY"), "maps-1");
      assert.equal(await storedValue(harness, "shop/prod/PAY_KEY"), "pay\u200b-live ");
      assert.doesNotMatch(await lee.content(), /maps-1/);
      await lee.getByLabel("waiting for your decision").waitFor({ state: "detached" });
      await shown(dana, "Approved by lee@example.com");
      assert.equal(await dana.getByRole("link", { name: /proposed$/ }).count(), 0);
      assert.doesNotMatch(JSON.stringify(await trafficOf(dana)), /pay-live|unread-/);
      assert.deepEqual((await harness.client.searchAudit({ outcome: "denied" })).records, []);
    });

    it("keeps what was typed after a failure, and shows a rejection to the proposer", async () => {
      const dana = await as("dana", `${grid}prod/`);
      await importFile(dana, "MAIL_KEY=mail-1");
      await dialogOf(dana).getByLabel("Reason").fill("Send receipts");
      await button(dialogOf(dana), "Propose 1 change").click({ trial: true });
      harness.expectErrors(/ERR_FAILED/);
      // The server stores it, and the response to each attempt is lost.
      await dana.route("**/CreateProposal", (route) => route.fetch().then(() => route.abort()), {
        times: 3,
      });
      await button(dialogOf(dana), "Propose 1 change").click();
      await shown(dialogOf(dana), "The server cannot be reached");
      await confirm(dana, "Propose 1 change");
      await shown(rowOf(dana, "MAIL_KEY"), "Addition proposed");
      assert.equal((await harness.client.listProposals({})).proposals.length, 1);

      const lee = await as("lee", "/proposals");
      await link(lee, "Send receipts").waitFor();
      await inspect(lee, "proposals");
      await link(lee, "Send receipts").click();
      await submitDialog(lee, ["Reject"], { Reason: "Use the <i>EU</i> account" });
      await shown(lee, "Rejected by lee@example.com");

      await navigate(dana, `${grid}prod/`);
      await shown(dana, "Use the <i>EU</i> account");
      assert.equal(await rowOf(dana, "MAIL_KEY").count(), 0);
      await screenshot(dana, "rejected");
    });

    it("starts from the author's earlier one, with its reason, new rows and removals", async () => {
      const dana = await as("dana", `${grid}prod/`);
      await dana.getByLabel("Select OLD_URL").check();
      await button(dana, "Remove").click();
      await importFile(dana, "SMS_KEY=sms-1");
      const path = await propose(dana, "2 changes", "Send codes");
      await navigate(dana, path);
      await shown(dana, "You proposed this value.");
      await submitDialog(dana, ["Withdraw"]);
      await shown(dana, "Withdrawn by");

      await link(dana, "Start a new proposal from this one").click();
      await shown(dana, "enter these again: SMS_KEY.");
      const address = new URL(dana.url());
      await typeInto(dana, "shop/prod/SMS_KEY", "sms-2");
      await review(dana);
      assert.equal(await dialogOf(dana).getByLabel("Reason").inputValue(), "Send codes");
      await confirm(dana, "Propose 2 changes");

      await dana.getByText("You are starting").waitFor({ state: "detached" });
      const [{ proposalId = "", changes } = {}] = (await harness.client.listProposals({}))
        .proposals;
      assert.deepEqual(changes?.map(({ action, name }) => `${action} ${name}`).sort(), [
        "create shop/prod/SMS_KEY",
        "delete shop/prod/OLD_URL",
      ]);
      await harness.client.rejectProposal({ proposalId, reason: "Later" });
      const lee = await as("lee", `/secrets${address.search}`);
      await shown(rowOf(lee, "OLD_URL"), "OLD_URL");
      await button(lee, "Review changes").click();
      assert.equal(await lee.getByText(/You are starting|^Removed$/).count(), 0);
    });

    it("is blocked, withdrawn or outdated, and its values are not kept", async () => {
      const dana = await as("dana", `${grid}prod/`);
      await dana.getByLabel("Select OLD_KEY").check();
      await button(dana, "Remove").click();
      await review(dana);
      const lee = await as("lee", await propose(dana, "1 change", "Unused"));
      await button(lee, "Reveal values").click();
      for (const text of ["unread-old", "It cannot be approved now"]) await shown(lee, text);
      assert.ok(await button(lee, "Approve").isDisabled());
      await screenshot(lee, "obstacle");
      await link(dana, "Removal proposed").click();
      await submitDialog(dana, ["Withdraw"]);
      await shown(dana, "Withdrawn by dana@example.com");
      await dana.goBack();
      await typeInto(dana, "shop/prod/OLD_KEY", "proposed-value");
      await review(dana);
      await navigate(lee, await propose(dana, "1 change", "Still used"));
      await button(lee, "Reveal values").click();
      await shown(lee, "proposed-value");

      await harness.client.putGrant({ ...leads, level: "list" });
      await button(lee, "Approve").click();
      await shown(lee, "You may not read");
      assert.doesNotMatch(await lee.locator("main").innerText(), /proposed-value|unread-old/);

      await harness.client.putGrant({ ...leads, level: "write" });
      await lee.reload();
      await button(lee, "Reveal values").click();
      await shown(lee, "unread-old");
      await storeAll(harness.client, { "shop/prod/OLD_KEY": "newer" });
      await button(lee, "Approve").click();
      for (const page of [lee, dana]) await shown(page, /^Outdated/);
      assert.doesNotMatch(await lee.locator("main").innerText(), /unread-old/);
      assert.equal(await storedValue(harness, "shop/prod/OLD_KEY"), "newer");
    });
  },
  // A cluster of its own.
  { shape: { regions: ["eu-west-1"], nodesPerRegion: 1 } },
);
