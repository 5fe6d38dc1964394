import assert from "node:assert/strict";
import { it } from "mocha";
import { button } from "./actions.ts";
import { dialogOf, navigate, shown, submitDialog } from "./steps.ts";
import { checkAccessibility, describeConsole, screenshot, trafficOf } from "./browser.ts";
import { describePlatform } from "../features/grants/platform.ts";

const policyOf = (Action: string) =>
  JSON.stringify({
    Version: "2012-10-17",
    Statement: [{ Effect: "Allow", Action, Resource: "*" }],
  });

describeConsole("the access and key screens", (harness) => {
  it("grants access with a linted policy and a group, and shows a token once", async () => {
    await harness.client.createSecret({ name: "billing/stripe", secretString: "sk" });
    const page = await harness.open("/access/new-policy");
    await page.getByLabel("Name", { exact: true }).fill("read-billing");
    await page.getByLabel("Policy document").fill(policyOf("secretsmanager:GetSecretValu"));
    await shown(page.getByRole("status"), /GetSecretValu.*GetSecretValue/);
    await checkAccessibility(page);
    await page.getByLabel("Policy document").fill(policyOf("secretsmanager:GetSecretValue"));
    await shown(page, "The linter found no mistakes");
    await button(page, "Format").click();
    await button(page, "Create policy").click();
    await shown(page, "A change applies immediately");
    await screenshot(page, "policy");

    await page.getByRole("link", { name: "People and access", exact: true }).first().click();
    await page.getByRole("tab", { name: "Advanced" }).click();
    await page.getByRole("tab", { name: "Groups" }).click();
    await submitDialog(page, ["Create group"], { Name: "billing" });
    await submitDialog(page, ["Attach policy"], { "Managed policy": "read-billing" });
    await page.getByRole("link", { name: "read-billing" }).waitFor();
    await page.getByRole("link", { name: "People and access", exact: true }).first().click();
    await page.getByRole("tab", { name: "Advanced" }).click();
    await submitDialog(page, ["Create principal"], { Name: "invoicer" });
    await submitDialog(page, ["Add to group"], { Group: "group/billing" });
    await page.getByRole("link", { name: "group/billing" }).waitFor();

    await submitDialog(page, ["Create token"], { Description: "<b>nightly</b> export" });
    const token =
      (await dialogOf(page)
        .getByText(/^hf\w+_\S+$/)
        .textContent()) ?? "";
    await button(page, "Done").click();
    await shown(page, "<b>nightly</b> export");
    const read = () => harness.clientFor({ token }).getSecretValue({ secretId: "billing/stripe" });
    assert.equal((await read()).secretString, "sk");
    const kept = await page.evaluate<string>(
      "JSON.stringify([document.documentElement.outerHTML, location.href, {...localStorage}, {...sessionStorage}, history.state])",
    );
    assert.ok(!kept.includes(token));
    const carrying = (await trafficOf(page)).filter((each) => JSON.stringify(each).includes(token));
    assert.deepEqual(
      carrying.map(({ url }) => url.split("/").at(-1)),
      ["CreateToken"],
    );
    await checkAccessibility(page);
    await screenshot(page, "principal");

    await page.getByRole("button", { name: /^Deactivate / }).click();
    await button(dialogOf(page), "Deactivate").click();
    await shown(page, "Inactive");
    await assert.rejects(read(), /invalid/i);

    await page.getByRole("link", { name: "Simulate" }).click();
    const principal = page.getByRole("combobox", { name: "Principal" });
    await principal.fill((await principal.inputValue()).replace("user/", ""));
    await page.keyboard.press("Escape");
    await button(page, "Simulate").click();
    await shown(page, /policy "?read-billing"? allows it/);
    await checkAccessibility(page);
    await screenshot(page, "simulator");
  });

  it("does not replace a policy that has the new one's name", async () => {
    await harness.client.putPolicy({
      policyName: "taken",
      policyDocument: policyOf("kms:ListKeys"),
    });
    const page = await harness.open("/access/new-policy");
    await button(page, "Read a prefix").click();
    await shown(page, "The linter found no mistakes");
    await page.getByLabel("Name", { exact: true }).fill("taken");
    await shown(page, "A policy with this name exists.");
    assert.ok(await button(page, "Create policy").isDisabled());
  });

  it("shows a user only what they may do, and lets them pass a denial on", async () => {
    const Action = [
      "holdfast:ListPrincipals",
      "holdfast:DescribePrincipal",
      "holdfast:ListMembers",
    ];
    const token = await harness.createUser("viewer", [{ Effect: "Allow", Action, Resource: "*" }]);
    const page = await harness.open("/access", { token });
    await page.getByRole("link", { name: "user/viewer" }).waitFor();
    assert.deepEqual(await page.getByRole("tab").allTextContents(), ["Advanced", "Principals"]);
    await page.getByRole("link", { name: "user/viewer" }).click();
    await page.getByRole("link", { name: "viewer", exact: true }).last().waitFor();
    assert.equal(await page.getByRole("button", { name: /Delete|Create|Attach|Add/ }).count(), 0);
    await page.getByRole("link", { name: "Overview" }).click();
    await shown(page, "Not checked: you lack the permission holdfast:ListRotations.");
    await shown(page, /^\d+ checks could not run\./);

    const denial = await harness
      .clientFor({ token })
      .listKeys({})
      .then(() => "", String);
    const [, decisionId = ""] = /\(decision (\S+)\)/.exec(denial) ?? [];
    await page.goto(await harness.url(`/access/decisions/${encodeURIComponent(decisionId)}`));
    await shown(page, "Ask an administrator");
    const administrator = await harness.open(page.url().replace(/^.*\/console/, ""));
    await shown(administrator, /user\/viewer may not call kms:ListKeys/);
    await checkAccessibility(administrator);
  });

  it("has one entry for people and access, and an address for each of its main tabs", async () => {
    const page = await harness.open("/secrets");
    const entry = page
      .getByRole("navigation", { name: "Screens" })
      .getByRole("link", { name: /people|access|team/i });
    await entry.click();
    await page.getByRole("tab", { name: "Requests", selected: true }).waitFor();
    assert.deepEqual(await page.getByRole("tab").allTextContents(), [
      "Requests",
      "People",
      "Team",
      "Advanced",
    ]);

    const tabs = {
      "/people": "People",
      "/team": "Team",
      "/access": "Principals",
      "/access?tab=simulator": "Simulator",
      "/requests?id=unknown": "Requests",
    };
    for (const [path, name] of Object.entries(tabs)) {
      await navigate(page, path);
      await page.getByRole("tab", { name, selected: true }).waitFor();
      assert.equal(await entry.getAttribute("aria-current"), "page");
    }
    await shown(page, "Request unknown");
    await checkAccessibility(page);
    await page.goBack();
    await shown(page, "Page not found");
  });

  it("keeps the name that a request for access came from", async () => {
    const token = await harness.createUser("requester");
    await harness.createUser("approver");
    for (const prefix of ["till/prod/", "till/staging/"]) {
      await harness.client.createSecret({ name: `${prefix}KEY`, secretString: "x" });
      await harness.client.putApprovalRule({
        prefix,
        level: "read",
        approvers: ["user/approver"],
        requesters: ["user/requester"],
      });
    }
    const page = await harness.open("/secret/till/staging/KEY", { token });

    await page.getByRole("link", { name: "Request access" }).click();
    await submitDialog(page, ["Request access"], { Reason: "From a secret" });
    await shown(page.getByRole("row", { name: "From a secret" }), "read till/staging/");
    assert.deepEqual(await page.getByRole("tab").allTextContents(), ["Requests"]);

    await navigate(page, "/secrets?folder=till/prod/&tab=secrets");
    await page.getByRole("link", { name: "Request access" }).click();
    await button(page, "Request access").click();
    assert.equal(
      await dialogOf(page).getByLabel("Folder or secret").first().inputValue(),
      "till/prod/",
    );
    await dialogOf(page).getByLabel("Reason").fill("From a folder");
    await button(dialogOf(page), "Request access").click();
    await shown(page.getByRole("row", { name: "From a folder" }), "read till/prod/ for");
  });

  it("binds the identities of a provider", async () => {
    await harness.client.createPrincipal({ principal: "role/deployer" });
    const page = await harness.open("/access?tab=providers");
    await submitDialog(page, ["Add provider"], {
      Name: "ci",
      Issuer: "https://localhost/ci",
      Audience: "holdfast",
      "JWKS URL": "https://localhost/ci/keys",
    });
    const claims = { Principal: "role/deployer", Claims: "sub=repo:acme/shop?ref=main" };
    await submitDialog(page, ["Bind an identity of provider/ci", "Bind"], claims);
    await shown(page.getByRole("table", { name: "Bindings" }), claims.Claims);
    await checkAccessibility(page);
  });

  it("opens a provider to owners, and closes it", async () => {
    const provider = "provider/lab";
    const isOpen = async () =>
      (await harness.client.describeIdentityProvider({ provider })).provider?.forOwners;
    await harness.client.putIdentityProvider(describePlatform("lab"));
    const page = await harness.open("/access?tab=providers");
    const row = page.getByRole("row").filter({ hasText: provider });

    await submitDialog(page, [`Open to owners: ${provider}`, "Open to owners"]);
    await shown(row, "Yes");
    assert.equal(await isOpen(), true);
    await submitDialog(page, [`Close to owners: ${provider}`, "Close to owners"]);
    await shown(row, "No");
    assert.equal(await isOpen(), false);
  });

  it("creates, rotates and disables a key, and does not delete one that is in use", async () => {
    const page = await harness.open("/keys");
    await shown(page, "alias/aws/secretsmanager");
    await checkAccessibility(page);
    await submitDialog(page, ["Create key"], { Alias: "payroll", Description: "Salary data" });
    await submitDialog(page, ["Rotate now"]);
    await shown(page, "Version 2 now encrypts secrets.");
    const secretId = "payroll/bank";
    await harness.client.createSecret({
      name: secretId,
      secretString: "x",
      kmsKeyId: "alias/payroll",
    });
    await checkAccessibility(page);
    await screenshot(page, "key");

    await submitDialog(page, ["Schedule deletion"], { "To confirm": "alias/payroll" });
    const question = page.getByRole("dialog", { name: "This change can do harm" });
    await shown(question.getByRole("alert"), secretId);
    await button(question, "Cancel").click();
    await question.waitFor({ state: "detached" });
    await button(dialogOf(page), "Cancel").click();
    await submitDialog(page, ["Disable"]);
    await button(page, "Enable").waitFor();
    await assert.rejects(harness.client.getSecretValue({ secretId }), /disabled|decrypt/i);
  });

  it("grants and revokes the use of a key, and does not delete one that has been used", async () => {
    const keyId = "alias/files";
    await harness.client.createKey({ aliasName: keyId });
    const user = harness.clientFor({ token: await harness.createUser("filer", []) });
    const encrypt = () => user.encrypt({ keyId, plaintext: Buffer.from("x") });
    const page = await harness.open("/keys");
    await page.getByRole("link", { name: keyId }).click();
    await shown(page, "No use by an application is recorded.");

    await submitDialog(page, ["Grant access"], { To: "user/filer" });
    await shown(page.getByRole("row", { name: "user/filer" }), "Encrypt and decrypt");
    await encrypt();
    await page.reload();
    await shown(page, "An application last used this key on");
    await checkAccessibility(page);
    await screenshot(page, "key-applications");

    await submitDialog(page, ["Schedule deletion"], { "To confirm": keyId });
    const question = page.getByRole("dialog", { name: "This change can do harm" });
    await shown(question.getByRole("alert"), /outside Holdfast/);
    await button(question, "Cancel").click();
    await question.waitFor({ state: "detached" });
    await button(dialogOf(page), "Cancel").click();
    await submitDialog(page, ["Revoke the grant of user/filer", "Revoke"]);
    await shown(page, "It has no grants.");
    await assert.rejects(encrypt(), { code: "access_denied" });
  });
});
