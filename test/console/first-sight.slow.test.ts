// What a lead sees first on the busiest screens, with three applications of four environments.
import assert from "node:assert/strict";
import { before, it } from "mocha";
import { neverImplied } from "../../src/contract/action-sets.ts";
import { button } from "./actions.ts";
import { checkAccessibility, describeConsole, trafficOf } from "./browser.ts";
import { seedLeaver } from "./sample-leaver.ts";
import { shown, submitDialog } from "./steps.ts";

describeConsole("the first sight of a screen", (harness) => {
  let proposalId: string;
  before(async () => (proposalId = await seedLeaver(harness)));

  it("shows a setting, its history and its readers, with one further tab", async () => {
    const page = await harness.open("/secret/shop/prod/LOG_LEVEL");
    await page.getByText("info", { exact: true }).waitFor();
    await shown(page, "the service token deploy");
    assert.deepEqual(await page.getByRole("tab").allInnerTexts(), ["Value", "More"]);
    await checkAccessibility(page);
  });

  it("opens a further tab at its old address", async () => {
    const page = await harness.open("/secret/shop/prod/LOG_LEVEL?tab=versions");
    await shown(page.getByRole("tabpanel", { name: "Versions" }), "AWSCURRENT");
  });

  it("masks a secret value, also under a mark that was set for an earlier value", async () => {
    const secretString = "sk_live_4f9c2a61b7d0e358aa71";
    await harness.client.putSecretValue({ secretId: "api/qa/LOG_LEVEL", secretString });
    const page = await harness.open("/secret/shop/prod/DATABASE_PASSWORD");
    await shown(page, "Who can read it");
    assert.doesNotMatch(JSON.stringify(await trafficOf(page)), /example-shop/);
    const response = page.waitForResponse(/GetSecretValue/);
    await page.goto(await harness.url("/secret/api/qa/LOG_LEVEL"));
    await response;
    await button(page, "Reveal").waitFor();
    assert.ok(!(await page.content()).includes(secretString));
  });

  it("puts a changed secret first in a review, and says that it is new", async () => {
    const page = await harness.open(`/proposals/${proposalId}`);
    const changes = page.getByRole("table", { name: "Changes" }).locator("tbody");
    await shown(changes.first(), "New secret value");
    assert.match(await changes.first().innerText(), /SESSION_SIGNING_KEY/);
    assert.doesNotMatch(await changes.last().innerText(), /New secret value/);
  });

  it("keeps each name of the grid on one line, and marks a key that expires soon", async () => {
    const page = await harness.open("/secrets?folder=shop/");
    await page.locator(".tag.expiring", { hasText: "Expires in 5 days" }).first().waitFor();
    const heightOf = async (name: string) =>
      (await page.locator(".grid-name .mono", { hasText: name }).boundingBox())?.height;
    assert.equal(await heightOf("STRIPE_WEBHOOK_SIGNING_SECRET"), await heightOf("LOG_LEVEL"));
  });

  it("shows a token's read of an environment as one row of the audit log", async () => {
    const page = await harness.open("/audit?principal=deploy of shop");
    const rows = page.getByRole("row").filter({ hasText: "service token deploy of shop/prod/" });
    await shown(rows.first(), "(5 secrets)");
    assert.equal(await rows.count(), 1);
    await page.getByText("Show every record").click();
    await rows.nth(5).waitFor();
  });

  it("leads from a user's row to what is left to do, and folds the rest away", async () => {
    const page = await harness.open("/access?tab=principals");
    const row = page.getByRole("row", { name: /user\/erika/ });
    await row.getByRole("link", { name: "Offboard" }).click();
    await shown(page, "api/prod/DATABASE_PASSWORD");
    const folded = [page.getByText("shop/prod/LOG_LEVEL: "), page.getByText("own billing/").last()];
    for (const each of folded) assert.equal(await each.isVisible(), false);
    assert.equal(await page.getByText("A complete report needs").count(), 0);

    await page.getByRole("button", { name: /^Done, or needs no action/ }).click();
    await page.getByRole("button", { name: /^Would be revoked/ }).click();
    for (const each of folded) await each.waitFor();
  });

  it("offers an administrator the grant that completes an offboarding's report", async () => {
    await harness.client.createSecret({
      name: "api/dev/COPY",
      secretString: "example-shop/qa/DATABASE_PASSWORD",
    });
    const administer = { Effect: "Allow", NotAction: neverImplied, Resource: "*" };
    const token = await harness.createUser("ada", [administer]);
    const page = await harness.open("/incidents?tab=offboard", { token });
    await shown(page, "A complete report needs the grant read on *");
    await page.getByRole("combobox", { name: /Person/ }).fill("erika");
    await page.keyboard.press("Escape");
    await button(page, "Preview").click();
    await shown(page, "Copies were not searched");
    await checkAccessibility(page);

    await submitDialog(page, ["Grant it for an hour"]);

    await page.getByRole("checkbox", { name: "api/dev/COPY" }).waitFor();
    await page.getByText("A complete report needs").waitFor({ state: "detached" });
    assert.equal(await page.getByText("Copies were not searched").count(), 0);
  });

  it("says what is left to do after an offboarding, and keeps the ticks", async () => {
    const page = await harness.open("/incidents?tab=offboard&name=user/erika");
    await button(page, "Download list").waitFor();
    await submitDialog(page, ["Offboard"], { "user/erika": "user/erika" });
    await shown(page, "can no longer sign in to us-east-1, but still has access in 3 other ways");
    await shown(page, /\d+ credentials must be replaced, 12 of them in protected environments/);
    await shown(page, "Check that someone else owns api/, billing/, shop/.");
    await shown(page, "never stored cannot be found. Everything else could be checked.");
    assert.doesNotMatch(await page.getByRole("status").first().innerText(), /--\w/);
    const groups = await page.getByText(/^Still in use: /).allInnerTexts();
    assert.ok(
      groups.slice(0, 3).every((title) => title.includes("(protected)")),
      groups.join(),
    );
    await checkAccessibility(page);

    const tick = page.getByRole("checkbox", { name: "api/prod/DATABASE_PASSWORD" });
    await tick.check();
    await page.reload();
    await shown(page, /0 accepted\. Ticks that do not count yet: 1/);
    await button(page, "Accept selected").click();
    await shown(page, /1 accepted by user\/administrator/);
    await page.reload();
    await shown(page, /1 accepted by user\/administrator/);

    await submitDialog(page, ["Renew it: the service token deploy of api/prod/", "Renew"]);
    await page.keyboard.press("Escape");
    await shown(page, "still has access in 2 other ways");
  });
});
