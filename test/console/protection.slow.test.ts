// No page of the console stops a protected environment unless the user types its name.
import assert from "node:assert/strict";
import { it } from "mocha";
import type { Locator, Page } from "playwright-core";
import type { GrantLevel } from "../../src/contract/action-sets.ts";
import { storeAll } from "../support/defined-environment.ts";
import { button, confirm, link, storedValue } from "./actions.ts";
import { checkAccessibility, describeConsole, screenshot, trafficOf } from "./browser.ts";
import { review, save, typeInto } from "./grid-steps.ts";
import { dialogOf, navigate, shown, submitDialog } from "./steps.ts";

/** The common dialog may lie on top of a page's own. */
function questionOf(page: Page): Locator {
  return page.getByRole("dialog", { name: "This change can do harm" });
}

function overrideField(within: Page | Locator, word: string): Locator {
  return within.getByLabel(`To override protection, type ${word}`, { exact: true });
}

async function isPrimary(element: Locator): Promise<boolean> {
  return String(await element.getAttribute("class")).includes("variant-primary");
}

/** Returns the requests of the page that were not dry runs. */
async function writesOf(page: Page, operation: string): Promise<Record<string, unknown>[]> {
  return (await trafficOf(page))
    .filter(({ url }) => url.endsWith(`/call/${operation}`))
    .map(({ requestBody }) => JSON.parse(requestBody) as Record<string, unknown>)
    .filter(({ dryRun }) => dryRun !== true);
}

async function assertFullyChecked(page: Page): Promise<void> {
  const [request] = await writesOf(page, "ChangeSecrets");
  assert.equal(request?.["rejectBreaks"], true);
  assert.equal(request["overrideProtection"], false);
}

/** Fails the next dry run, so that only the server's check of the write is left. */
async function failDryRun(page: Page): Promise<void> {
  const failure = { status: 503, json: { code: "overloaded", message: "Try again." } };
  await page.route("**/ChangeSecrets", (route) => route.fulfill(failure), { times: 1 });
}

describeConsole("protected environments", (harness) => {
  /** The first version of DB lacks the key to which production refers. */
  async function createUnprotected(app: string): Promise<void> {
    await storeAll(harness.client, { [`${app}-base/DB`]: '{"port":"1"}' });
    await storeAll(harness.client, {
      [`${app}-base/DB`]: '{"host":"localhost"}',
      [`${app}/prod/URL`]: "{{holdfast:./DB#host}}",
      [`${app}/prod/SPARE`]: "x",
      [`${app}/prod/.environment`]: { include: [`${app}-base/`] },
    });
  }

  async function createProtected(app: string): Promise<void> {
    await createUnprotected(app);
    await harness.client.setEnvironmentProtection({ name: `${app}/prod/`, isProtected: true });
  }

  async function userWith(name: string, level: GrantLevel, prefix: string): Promise<string> {
    const token = await harness.createUser(name);
    await harness.client.putGrant({ holder: `user/${name}`, level, prefix });
    return token;
  }

  async function listProtected(prefix: string): Promise<unknown[]> {
    const { environments } = await harness.client.listEnvironments({ prefix });
    return environments.filter(({ isProtected }) => isProtected).map((each) => each.prefix);
  }

  const assertReadable = (app: string) =>
    assert.doesNotReject(storedValue(harness, `${app}/prod/`));
  const assertStopped = (app: string) =>
    assert.rejects(storedValue(harness, `${app}/prod/`), { code: "environment_unresolved" });

  async function moveCurrentLabel(app: string): Promise<Page> {
    const page = await harness.open(`/secret/${app}-base/DB?tab=versions`);
    const row = page.getByRole("row", { name: "AWSPREVIOUS" });
    await row.getByRole("button", { name: /^Actions for version/ }).click();
    await page.getByRole("menuitem", { name: "Attach a label" }).click();
    await dialogOf(page).getByLabel("Label", { exact: true }).fill("AWSCURRENT");
    return page;
  }

  it("deletes a needed secret only after the user has typed the environment's name", async () => {
    await createProtected("fort");
    const page = await harness.open("/secret/fort-base/DB");
    await button(page, "Delete").click();
    const dialog = dialogOf(page);
    await overrideField(page, "fort/prod").fill("fort/dev");
    await shown(dialog, "would no longer resolve: URL");
    assert.ok(await button(dialog, "Delete").isDisabled());
    assert.equal(await page.getByLabel("Go on anyway").count(), 0);

    await overrideField(page, "fort/prod").fill("fort/prod");
    assert.equal(await isPrimary(button(dialog, "Delete")), false);
    assert.equal(await isPrimary(button(dialog, "Cancel")), true);
    await checkAccessibility(page);
    await screenshot(page, "protection-delete");
    await confirm(page, "Delete");

    await assertStopped("fort");
  });

  it("warns the writer of a shared folder who cannot see production, and hides its name", async () => {
    await createProtected("keep");
    const token = await userWith("keep-writer", "write", "keep-base/");
    const page = await harness.open("/secret/keep-base/DB", { token });
    await button(page, "Delete").click();
    await shown(dialogOf(page), "that you may not see would stop working");
    assert.ok(await button(dialogOf(page), "Delete").isDisabled());
    await overrideField(page, "override").fill("override");
    await confirm(page, "Delete");

    await assertStopped("keep");
    assert.doesNotMatch(JSON.stringify(await trafficOf(page)), /keep\/prod/);
  });

  it("saves a harmless value without a question, and has the server check it", async () => {
    await createProtected("moat");
    const page = await harness.open("/secrets?folder=moat/prod/");
    await typeInto(page, "moat/prod/SPARE", "y");
    await review(page);
    await save(page, 1);

    assert.equal(await storedValue(harness, "moat/prod/SPARE"), "y");
    await assertFullyChecked(page);
  });

  it("asks for the name before it saves a value that does not resolve", async () => {
    await createProtected("gate");
    const page = await harness.open("/secret/gate/prod/SPARE");
    await button(page, "Reveal and edit").click();
    await page.locator("textarea").fill("{{holdfast:./MISSING}}");
    await button(page, "Review changes").click();
    await overrideField(page, "gate/prod").waitFor();
    assert.ok(await button(dialogOf(page), "Save").isDisabled());
    await overrideField(page, "gate/prod").fill("gate/prod");
    await confirm(page, "Save");

    await assertStopped("gate");
  });

  it("asks in the common dialog before a label moves, and sends nothing after Cancel", async () => {
    await createProtected("wall");
    const page = await moveCurrentLabel("wall");
    await button(page, "Attach").click();
    const question = questionOf(page);
    await overrideField(question, "wall/prod").fill("wall/prod");
    await checkAccessibility(page);
    await screenshot(page, "protection-common");
    await button(question, "Cancel").click();
    await question.waitFor({ state: "detached" });
    assert.deepEqual(await writesOf(page, "ChangeSecrets"), []);
    await assertReadable("wall");

    await button(page, "Attach").click();
    await overrideField(question, "wall/prod").waitFor();
    assert.ok(await button(question, "Go on anyway").isDisabled());
    await overrideField(question, "wall/prod").fill("wall/prod");
    await button(question, "Go on anyway").click();
    await shown(page, "Attached AWSCURRENT.");
    await assertStopped("wall");
  });

  it("asks about a break that only the server's check of the write finds", async () => {
    await createUnprotected("yard");
    const page = await moveCurrentLabel("yard");
    await failDryRun(page);
    await button(page, "Attach").click();
    await shown(questionOf(page), "In yard/prod/: URL");
    await assertReadable("yard");

    await button(questionOf(page), "Go on anyway").click();
    await shown(page, "Attached AWSCURRENT.");
    await assertStopped("yard");
  });

  it("does not take a checked box for an override if protection begins after the dry run", async () => {
    await createUnprotected("ward");
    const page = await harness.open("/secret/ward-base/DB");
    await button(page, "Delete").click();
    await page.getByLabel("Go on anyway").check();
    await harness.client.setEnvironmentProtection({ name: "ward/prod/", isProtected: true });
    await button(dialogOf(page), "Delete").click();
    const question = questionOf(page);
    await shown(question, "ward/prod/ is protected, and this would stop it");
    assert.ok(await button(question, "Go on anyway").isDisabled());
    await assertReadable("ward");
    await screenshot(page, "protection-rejected");

    await question.getByLabel("To confirm, type ward/prod").fill("ward/prod");
    await button(question, "Go on anyway").click();
    await shown(page, "Deleted ward-base/DB.");
    await assertStopped("ward");
  });

  it("warns before it creates a binary secret in an environment", async () => {
    await createUnprotected("silo");
    const page = await harness.open("/secrets/create?folder=silo/prod/");
    await page.getByLabel("Name", { exact: true }).fill("silo/prod/KEYSTORE");
    await page.getByRole("radio", { name: "File" }).check();
    const file = { name: "keystore.p12", mimeType: "", buffer: Buffer.from([0, 255, 254]) };
    await page.locator("input[type=file]").setInputFiles(file);
    await shown(page, file.name);
    await button(page, "Create secret").click();
    await shown(questionOf(page), /KEYSTORE.*binary/);
    await page.getByLabel("Go on anyway").check();
    await button(questionOf(page), "Go on anyway").click();

    await shown(page, "Created silo/prod/KEYSTORE.");
  });

  it("needs no override if the user accepts the share of a new source", async () => {
    await createProtected("dyke");
    await storeAll(harness.client, { "dyke-mail/SMTP": "localhost" });
    await userWith("dyke-api", "read", "dyke/prod/");
    await harness.client.putGrant({ holder: "user/dyke-api", level: "read", prefix: "dyke-base/" });
    const page = await harness.open("/secrets?folder=dyke/");
    await button(page, "Manage dyke/prod/").click();
    await page.getByRole("menuitem", { name: "Includes and offline use" }).click();
    await page.getByLabel("Another folder").fill("dyke-mail");
    await button(dialogOf(page), "Save").click();
    await overrideField(page, "dyke/prod").waitFor();
    await page.getByRole("checkbox", { name: "Share dyke-mail/" }).check();
    await confirm(page, "Confirm");

    assert.match(String(await storedValue(harness, "dyke/prod/")), /SMTP/);
    await assertFullyChecked(page);
  });

  it("has the approver, not the proposer, type the name for a removed variable", async () => {
    await createProtected("hall");
    const token = await userWith("hall-dev", "read", "hall/");
    await harness.client.putGrant({ holder: "user/hall-dev", level: "read", prefix: "hall-base/" });
    const proposer = await harness.open("/secrets?folder=hall/prod/", { token });
    await proposer.getByLabel("Select SPARE").check();
    await button(proposer, "Remove").click();
    await review(proposer);
    await proposer.getByLabel("Reason").fill("Unused");
    await shown(proposer, "is protected, and SPARE would be removed");
    await confirm(proposer, "Propose 1 change");

    const { proposals } = await harness.clientFor({ token }).listProposals({});
    const page = await harness.open(`/proposals/${proposals[0]?.proposalId}`);
    await shown(page, "is protected, and SPARE would be removed");
    await button(page, "Reveal values").click();
    await button(page, "Hide values").waitFor();
    assert.ok(await button(page, "Approve").isDisabled());
    await overrideField(page, "hall/prod").fill("hall/prod");
    assert.equal(await isPrimary(button(page, "Approve")), false);
    await screenshot(page, "protection-approval");
    await button(page, "Approve").click();

    await shown(page, "Approved by");
    await assert.rejects(storedValue(harness, "hall/prod/SPARE"), /marked for deletion/);
  });

  it("protects the production of a new application, and marks it in the grid and the list", async () => {
    const token = await userWith("tower-lead", "manage", "tower/");
    const page = await harness.open("/secrets?folder=tower/", { token });
    await button(page, "Create application").click();
    assert.ok(await page.getByLabel("Protect production").isChecked());
    await screenshot(page, "protection-setup");
    await confirm(page, "Create application");

    await shown(page.getByRole("columnheader", { name: "prod" }), "Protected");
    assert.deepEqual(await listProtected("tower/"), ["tower/prod/"]);
    await screenshot(page, "protection-grid");
    await navigate(page, "/secrets");
    await page
      .getByRole("row", { name: "tower/" })
      .getByRole("img", { name: "Protected" })
      .waitFor();
    await screenshot(page, "protection-list");
  });

  it("creates an application like another, with its protection, after showing the plan", async () => {
    await createUnprotected("bakery");
    await harness.client.setEnvironmentProtection({ name: "bakery/prod/", isProtected: true });
    const page = await harness.open("/secrets?folder=brewery/");
    await submitDialog(page, ["Create application"], { "Like another application": "bakery" });
    await shown(dialogOf(page).getByRole("alert"), "Creates the protection of brewery/prod/.");
    await checkAccessibility(page);
    await confirm(page, "Confirm");

    await shown(page, "Set up brewery/ like bakery/.");
    assert.deepEqual(await listProtected("brewery/"), ["brewery/prod/"]);
  });

  it("adds an environment like another, with its protection", async () => {
    await createUnprotected("forge");
    await harness.client.setEnvironmentProtection({ name: "forge/prod/", isProtected: true });
    const page = await harness.open("/secrets?folder=forge/");
    await button(page, "Add environment").click();
    await dialogOf(page).getByLabel("Name").fill("qa");
    await dialogOf(page).getByRole("button", { name: "Like another environment" }).click();
    await page.getByRole("option", { name: "forge/prod/" }).click();
    await dialogOf(page).getByRole("button", { name: "Add environment" }).click();
    await shown(dialogOf(page).getByRole("alert"), "Creates the protection of forge/qa/.");
    await confirm(page, "Confirm");

    await shown(page, "Set up forge/qa/ like forge/prod/.");
    assert.deepEqual((await listProtected("forge/")).toSorted(), ["forge/prod/", "forge/qa/"]);
  });

  it("protects nothing if the user clears the box", async () => {
    const page = await harness.open("/secrets?folder=tent/");
    await button(page, "Create application").click();
    await page.getByLabel("Protect production").uncheck();
    await confirm(page, "Create application");

    await link(page, "prod").waitFor();
    assert.deepEqual(await listProtected("tent/"), []);
  });

  it("protects the production of a writer, who cannot change that in the menu", async () => {
    const token = await userWith("barn-dev", "write", "barn/");
    const page = await harness.open("/secrets?folder=barn/", { token });
    await button(page, "Create application").click();
    await checkAccessibility(page);
    await confirm(page, "Create application");
    await button(page, "Manage barn/prod/").click();
    await page.getByRole("menuitem", { name: "Add a preview" }).waitFor();

    assert.equal(await page.getByRole("menuitem", { name: "Protect" }).count(), 0);
    assert.deepEqual(await listProtected("barn/"), ["barn/prod/"]);
  });

  it("lets a manager turn protection on and off, and shows both under Activity", async () => {
    await createUnprotected("mint");
    const token = await userWith("mint-lead", "manage", "mint/");
    const page = await harness.open("/secrets?folder=mint/", { token });
    const choose = async (action: string): Promise<void> => {
      await button(page, "Manage mint/prod/").click();
      await page.getByRole("menuitem", { name: action }).click();
      await confirm(page, action);
    };

    await choose("Protect");
    assert.deepEqual(await listProtected("mint/"), ["mint/prod/"]);
    await choose("Stop protecting");
    assert.deepEqual(await listProtected("mint/"), []);

    await page.getByRole("tab", { name: "Activity" }).click();
    await shown(page, "Protection turned on");
    await shown(page, "Protection turned off");
  });

  it("freezes an environment, and turns the changes of its grid into proposals", async () => {
    await createUnprotected("frost");
    const token = await userWith("frida", "own", "frost/");
    await harness.client.putGrant({ holder: "user/frida", level: "own", prefix: "frost-base/" });
    const page = await harness.open("/secrets?folder=frost/", { token });

    await button(page, "Manage frost/prod/").click();
    await page.getByRole("menuitem", { name: "Require review" }).click();
    await dialogOf(page).getByLabel("For how long").fill("7d");
    await checkAccessibility(page);
    await confirm(page, "Require review");
    await shown(page, /^Changes need approval until /);

    await typeInto(page, "frost/prod/SPARE", "y");
    await review(page);
    await page.getByLabel("Reason").fill("From the grid");
    await confirm(page, "Propose 1 change");

    const { proposals } = await harness.client.listProposals({});
    assert.deepEqual(
      proposals.map(({ reason }) => reason),
      ["From the grid"],
    );
    assert.equal(await storedValue(harness, "frost/prod/SPARE"), "x");
  });

  it("proposes a change from a secret's own page if it needs a review", async () => {
    await createUnprotected("rime");
    await storeAll(harness.client, { "rime/prod/SPARE": "y" });
    const request = { name: "rime/prod/", isProtected: true, requiresReview: true };
    await harness.client.setEnvironmentProtection(request);
    const token = await userWith("rita", "write", "rime/");
    const page = await harness.open("/secret/rime/prod/SPARE?tab=history", { token });

    await page.getByRole("button", { name: /^Roll back/ }).click();
    await button(page, "Preview").click();
    await button(page, "Change 1 secret").click();
    await page.getByLabel("Reason").fill("Back again");
    await button(page, "Propose").click();
    await shown(page, /^Proposed\./);

    const { proposals } = await harness.client.listProposals({ prefix: "rime/" });
    await harness.client.approveProposal({ proposalId: String(proposals[0]?.proposalId) });
    assert.equal(await storedValue(harness, "rime/prod/SPARE"), "x");
  });
});
