// A page says what the command says, and offers only what can succeed.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { it } from "mocha";
import { storeAll } from "../support/defined-environment.ts";
import { button, confirm, link, storedValue } from "./actions.ts";
import { checkAccessibility, describeConsole } from "./browser.ts";
import { dialogOf, shown, submitDialog } from "./steps.ts";

describeConsole("the state that a page shows", (harness) => {
  it("drops the verdict Missing once a JSON secret has gained the variable", async () => {
    const [both, one] = ['{"a":"x","b":"y"}', '{"a":"x"}'];
    await storeAll(harness.client, { "gain/dev/config": both, "gain/stage/config": one });
    const page = await harness.open("/secrets?folder=gain/");
    await button(page, "Read and compare values").click();
    const missing = page.getByRole("row", { name: /CONFIG_B.*Missing/ });
    await missing.waitFor();

    await harness.client.putSecretValue({ secretId: "gain/stage/config", secretString: both });

    await missing.waitFor({ state: "detached" });
  });

  it("offers to create an application whose name was retired", async () => {
    await storeAll(harness.client, { "gone/dev/A": "x", "gone/prod/A": "y" });
    await harness.holdfast("retire gone/ --yes");
    const token = await harness.createGrantee("successor", "own gone/");

    for (const as of [{ token }, {}]) {
      await button(await harness.open("/secrets?folder=gone/", as), "Create application").waitFor();
    }
  });

  it("shows a deleted environment in its application's activity, and undoes that", async () => {
    await storeAll(harness.client, {
      "undone/dev/.environment": {},
      "undone/staging/.environment": {},
      "undone/staging/A": "x",
    });
    const token = await harness.createGrantee("undoes", "own undone/");
    await harness.holdfast("env delete undone/staging/ --yes");
    const page = await harness.open("/secrets?folder=undone/&tab=activity", { token });

    await shown(page, "undone/staging/ was deleted");
    await checkAccessibility(page);
    await button(page, "Undo the deletion of undone/staging/").click();
    await button(dialogOf(page), "Preview").click();
    await confirm(page, "Change 2 secrets");

    assert.equal(await storedValue(harness, "undone/staging/"), '{"A":"x"}');
  });

  it("tells a lead who let whom into production, and until when", async () => {
    await storeAll(harness.client, { "let/prod/KEY": "x" });
    const token = await harness.createGrantee("lets", "own let/");
    const lead = harness.clientFor({ token });
    const guest = harness.clientFor({ token: await harness.createUser("visits") });
    const terms = { prefix: "let/prod/", level: "read" };
    await lead.putApprovalRule({ ...terms, requesters: ["user/visits"], approvers: ["user/lets"] });
    await lead.putGrant({ holder: "user/visits", level: "list", prefix: "let/" });
    const { request } = await guest.requestAccess({ ...terms, durationSeconds: 600, reason: "A" });
    await lead.approveAccessRequest({ id: String(request?.id) });
    await guest.getSecretValue({ secretId: "let/prod/KEY" });
    await lead.endAccessRequest({ id: String(request?.id) });
    const page = await harness.open("/audit?folder=let/", { token });
    const rowOf = (name: string) => page.getByRole("row", { name });

    await shown(
      rowOf("ApproveAccessRequest"),
      /read on let\/prod\/ for user\/visits until \w{3} \d/,
    );
    await shown(rowOf("ApproveAccessRequest"), "user/lets");
    await shown(rowOf("EndAccessRequest"), "read on let/prod/ for user/visits");
    await shown(rowOf("PutGrant"), "list on let/ for user/visits");
    const download = page.waitForEvent("download");
    await button(page, "Download CSV").click();
    const csv = readFileSync(await (await download).path(), "utf8");
    assert.match(csv, /ApproveAccessRequest.*read on let\/prod\/ for user\/visits until/);
    assert.doesNotMatch(csv, /:secret:/);
  });

  it("lists local users among the people, but no service token", async () => {
    await harness.createGrantee("local-one", "read locals/");
    await harness.client.createServiceToken({ prefix: "locals/", name: "deploy" });
    const page = await harness.open("/access?tab=people");
    const row = page.getByRole("row", { name: "user/local-one" });

    await shown(row, "read locals/");
    assert.equal(await page.getByText("service-token").count(), 0);
    await row.getByRole("link", { name: "Offboard" }).click();
    await button(page, "Offboard").waitFor();
  });

  it("names a disabled key, in the command too, and leads to where it is enabled", async () => {
    const { keyMetadata } = await harness.client.createKey({ aliasName: "alias/stopped" });
    const secret = { name: "keyed/A", secretString: "under-the-key", kmsKeyId: "alias/stopped" };
    await harness.client.createSecret(secret);
    await harness.client.disableKey({ keyId: String(keyMetadata?.keyId) });
    const page = await harness.open("/secret/keyed/A");
    await button(page, "Reveal").click();

    await shown(page, /key alias\/stopped is disabled/);
    assert.match(await harness.holdfast("secret get keyed/A", 1), /key alias\/stopped is disabled/);
    await link(page, "Open the key").click();
    await submitDialog(page, ["Enable"]);
    await dialogOf(page).waitFor({ state: "detached" });
    assert.equal(await storedValue(harness, "keyed/A"), "under-the-key");
  });

  it("says that a scan has not searched older values, as the command does", async () => {
    for (const value of ["first-value-9f8e", "second-value-7d6c", "third-value-5b4a"]) {
      await storeAll(harness.client, { "older/KEY": value });
    }
    const page = await harness.open("/scan");
    await page.getByLabel("Text", { exact: true }).fill("first-value-9f8e");
    await page.getByLabel("Prefix").fill("older/");
    await button(page, "Scan").click();

    await shown(page, /Not checked \(any value before the previous one\)/);
    const printed = await harness.holdfast("scan --prefix older/ package.json");
    assert.match(printed, /Not checked \(any value before the previous one\)/);
  });

  it("does not offer to delete a deleted secret", async () => {
    await storeAll(harness.client, { "twice/A": "x" });
    await harness.client.deleteSecret({ secretId: "twice/A" });
    const page = await harness.open("/secret/twice/A");

    await button(page, "Restore twice/A").waitFor();
    await page.getByRole("tab", { name: "More" }).waitFor();
    assert.equal(await button(page, "Delete").count(), 0);
  });

  it("finds a key by its alias without the prefix", async () => {
    await harness.client.createKey({ aliasName: "alias/payments" });
    await storeAll(harness.client, { "aliased/A": "x" });
    const page = await harness.open("/secret/aliased/A");

    await submitDialog(page, ["Edit details", "Save"], { "Encryption key": "payments" });

    await shown(page, "Updated aliased/A.");
    const { kmsKeyId } = await harness.client.describeSecret({ secretId: "aliased/A" });
    assert.equal(kmsKeyId, "alias/payments");
  });
});
