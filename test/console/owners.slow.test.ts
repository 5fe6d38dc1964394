// What a lead with the level `own` does in the console without an administrator.
import assert from "node:assert/strict";
import { symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { before, it } from "mocha";
import type { Page } from "playwright-core";
import { HoldfastClient, optionsFromEnvironment } from "../../src/client/client.ts";
import { Background } from "../cli/background.ts";
import { startDevNode } from "../cli/dev-node.ts";
import { storeAll } from "../support/defined-environment.ts";
import { ScriptedProvider } from "../support/scripted-provider.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { isSigned, WebhookReceiver } from "../support/webhook-receiver.ts";
import { button } from "./actions.ts";
import { checkAccessibility, describeConsole, screenshot } from "./browser.ts";
import { dialogOf, shown, submitDialog, watchCalls } from "./steps.ts";

const [primary, standby] = ["us-west-1", "eu-north-1"];
const prod = "kiosk/prod/";

const secrets = {
  "common/prod/MAIL_HOST": "127.0.0.1",
  [`${prod}PORT`]: "3000",
  [`${prod}.environment`]: { include: ["common/prod/"] },
};

async function manage(page: Page, item: string, environment = prod): Promise<void> {
  await button(page, `Manage ${environment}`).click();
  await page.getByRole("menuitem", { name: item }).click();
}

async function inspect(page: Page, name: string): Promise<void> {
  await checkAccessibility(page);
  await screenshot(page, name);
}

async function copyStep(page: Page): Promise<string> {
  await page.getByRole("tab", { name: "Shell" }).click();
  return copyCode(page, page.getByRole("tabpanel", { name: "Shell" }));
}

async function copyCode(page: Page, within = dialogOf(page)): Promise<string> {
  await button(within, "Copy").click();
  await shown(page, "Copied");
  return page.evaluate<string>("navigator.clipboard.readText()");
}

/** Runs the step with nothing but the token. In place of npm, a script checks a variable. */
async function runStep(step: string, token: string): Promise<string | undefined> {
  await using folder = await temporaryFolder();
  const npm = '#!/bin/sh\ntest "$MAIL_HOST" = 127.0.0.1 && echo started\n';
  writeFileSync(join(folder.path, "npm"), npm, { mode: 0o755 });
  symlinkSync(process.execPath, join(folder.path, "node"));
  const PATH = [folder.path, "/usr/bin", "/bin"].join(":");
  const environment = { PATH, TMPDIR: folder.path, HOLDFAST_TOKEN: token };
  await using shell = new Background(["/bin/sh", "-ec", step], environment, folder.path);
  assert.equal(await shell.ending, 0, shell.stderr);
  return shell.stdout.trim().split("\n").at(-1);
}

describeConsole(
  "an owner in the console",
  (harness) => {
    let lead: string;

    async function userWith(name: string, level: string, ...folders: string[]): Promise<string> {
      const token = await harness.createUser(name);
      for (const prefix of folders) {
        await harness.client.putGrant({ holder: `user/${name}`, level, prefix });
      }
      return token;
    }

    async function open(item: string, token = lead): Promise<Page> {
      const page = await harness.open("/secrets?folder=kiosk/", { token });
      await manage(page, item);
      return page;
    }

    /** A development node knows the CA of its certificate, which the local cluster does not. */
    async function signInAsLead(node: Awaited<ReturnType<typeof startDevNode>>, owned: string[]) {
      await storeAll(node.client, secrets);
      await node.client.createPrincipal({ principal: "user/lead" });
      for (const prefix of owned) {
        await node.client.putGrant({ holder: "user/lead", level: "own", prefix });
      }
      const own = await node.client.createToken({ principal: "user/lead" });
      const { origin } = new URL(node.environment["AWS_ENDPOINT_URL_SECRETS_MANAGER"] ?? "");
      const page = await harness.open("/", { token: null, origins: [origin] });
      await page.request.post(`${origin}/console/api/sign-in`, {
        headers: { authorization: `Bearer ${own.token}`, "x-holdfast-console": "user" },
      });
      return { page, origin };
    }

    const read = (token: string) =>
      harness.clientFor({ token }).getSecretValue({ secretId: `${prod}PORT` });

    before(async () => {
      await storeAll(harness.client, secrets);
      lead = await userWith("lead", "own", "kiosk/", "common/");
    });

    it("makes a deploy token whose first step starts the application", async () => {
      await using node = await startDevNode();
      const { page, origin } = await signInAsLead(node, ["kiosk/", "common/"]);
      await page.goto(`${origin}/console/secrets?folder=kiosk/`);
      await manage(page, "Service tokens");
      await button(page, "Create token").click();
      assert.equal(await page.getByRole("radio", { name: /^(Manage|Own)/ }).count(), 0);
      await inspect(page, "token-form");
      await button(dialogOf(page), "Create token").click();
      const token = await page.getByText(/^hft_/).innerText();
      await button(dialogOf(page), "Share").waitFor();
      await inspect(page, "token-created");
      await button(dialogOf(page), "Share").click();
      await page.getByText("This access lacks").waitFor({ state: "detached" });

      assert.equal(await runStep(await copyStep(page), token), "started");

      await button(page, "Done").click();
      await page
        .getByRole("row", { name: /deploy read .*Active.* in 90 days user\/lead/ })
        .waitFor();
      assert.ok(!(await page.content()).includes(token));
      await page.close();
    });

    it("takes a new service from nothing to production in five forms", async () => {
      await using node = await startDevNode({ settings: { rotation: { plainOnLoopback: true } } });
      await using slack = await WebhookReceiver.start();
      const { page, origin } = await signInAsLead(node, ["kiosk/", "common/", "mail/", "stand/"]);
      await storeAll(node.client, { "mail/SENDER": "stand" });
      const open = (item: string) => manage(page, item, "stand/prod/");
      await page.goto(`${origin}/console/secrets?folder=stand/`);

      await submitDialog(page, ["Create application"], { "Like another application": "kiosk" });
      await button(dialogOf(page), "Confirm").click();
      await shown(page, "Set up stand/ like kiosk/.");

      await open("Includes and offline use");
      await dialogOf(page).getByLabel("Another folder").fill("mail");
      await button(dialogOf(page), "Save").click();
      await dialogOf(page).getByRole("checkbox", { name: "Share mail/" }).check();
      await button(dialogOf(page), "Confirm").click();
      await shown(page, "Updated stand/prod/");

      await open("Service tokens");
      await submitDialog(page, ["Create token"]);
      const token = await page.getByText(/^hft_/).innerText();
      await button(dialogOf(page), "Share").click();
      await page.getByText("This access lacks").waitFor({ state: "detached" });
      const step = await copyStep(page);
      assert.equal(await runStep(step, token), "started");
      await button(page, "Done").click();

      await submitDialog(page, ["Renew deploy", "Renew"]);
      const renewed = await page.getByText(/^hft_/).innerText();
      for (const each of [token, renewed]) assert.equal(await runStep(step, each), "started");

      await page.reload();
      await open("Webhooks");
      await submitDialog(page, ["Create webhook"], { Name: "slack", URL: slack.url });
      await button(page, "Done").click();
      await node.client.createSecret({ name: "stand/prod/LEVEL", secretString: "info" });
      assert.match((await slack.next()).body, /LEVEL/);
      await page.close();
    });

    it("renews a token without a failed read, and revokes both credentials", async () => {
      const { token: old = "" } = await harness.client.createServiceToken({
        prefix: prod,
        name: "nightly",
      });
      const page = await open("Service tokens");
      const reader = harness.clientFor({ token: old });
      await button(page, "Renew nightly").click();
      await inspect(page, "token-renewal");
      await button(dialogOf(page), "Renew").click();
      do await reader.getSecretValue({ secretId: `${prod}PORT` });
      while (!(await page.getByText(/^hft_/).isVisible()));
      const renewed = await page.getByText(/^hft_/).innerText();
      assert.notEqual(renewed, old);
      for (const token of [old, renewed]) assert.equal((await read(token)).secretString, "3000");
      await button(page, "Done").click();
      await shown(page, "The old credential, which");
      await inspect(page, "tokens");

      await submitDialog(page, ["Revoke nightly", "Revoke"]);

      await shown(page, "Revoked the service token nightly");
      for (const token of [old, renewed]) await assert.rejects(read(token));
    });

    it("trusts a job once a provider is open, and shows its whole pipeline", async () => {
      const subject = "repo:acme@12/kiosk@34:ref:refs/heads/release";
      const closed = await open("Service tokens");
      await button(closed, "Create token").click();
      await shown(closed, "An administrator must first open a provider");
      assert.ok(await closed.getByRole("radio", { name: "Trusted workload" }).isDisabled());
      await closed.close();
      await using github = await ScriptedProvider.start();
      const provider = { provider: "provider/github", issuer: github.issuer, audience: "secrets" };
      await harness.client.putIdentityProvider({ ...provider, forOwners: true });
      const page = await open("Service tokens");

      await button(page, "Create token").click();
      await dialogOf(page).getByLabel("Name").first().fill("job");
      await page.getByRole("radio", { name: "Trusted workload" }).check();
      await inspect(page, "trust-form");
      await dialogOf(page).getByLabel("Subject").fill(subject);
      await button(dialogOf(page), "Create token").click();

      await shown(page, 'HOLDFAST_AUDIENCE: "secrets"');
      assert.deepEqual(await dialogOf(page).getByRole("tab").allInnerTexts(), ["GitHub Actions"]);
      const workflow = await dialogOf(page).locator("pre").innerText();
      assert.match(
        workflow,
        /branches: \[release\].*id-token: write.*install\.sh.*-e kiosk\/prod/s,
      );
      await inspect(page, "trust-created");
      const token = await github.jwt({ sub: subject, aud: "secrets" });
      const options = optionsFromEnvironment(harness.fleet.environment(harness.region));
      using job = new HoldfastClient({ ...options, token, environment: prod });
      assert.equal((await job.getSecretValue({ secretId: `${prod}PORT` })).secretString, "3000");
      await button(page, "Done").click();
      await page.getByRole("row", { name: `job Trusts ${subject} of github read` }).waitFor();
      assert.equal(await button(page, "Renew job").count(), 0);
      await inspect(page, "trust-listed");
      await submitDialog(page, ["Revoke job", "Revoke"]);
      await shown(page, "Revoked the service token job");
      await assert.rejects(job.getSecretValue({ secretId: `${prod}PORT` }));
    });

    it("leaves a CA out of the first step if it has not signed the server's certificate", async () => {
      const page = await open("Service tokens");
      await submitDialog(page, ["Create token"], { Name: "other-ca" });
      await shown(page, "The server does not know which CA has signed its certificate.");
      assert.doesNotMatch(await copyStep(page), /CERTIFICATE/);
    });

    it("follows production in Slack, and deletes the webhook", async () => {
      await using slack = await WebhookReceiver.start();
      const page = await open("Webhooks");
      await submitDialog(page, ["Create webhook"], { Name: "slack", URL: slack.url });
      await button(page, "Done").click();
      await button(page, "Test kiosk/slack").click();
      await shown(page, "The test of kiosk/slack was delivered.");
      assert.match((await slack.next()).body, /test of webhook/);

      await harness.client.putSecretValue({ secretId: `${prod}PORT`, secretString: "3000" });
      assert.match((await slack.next()).body, /PORT/);

      await submitDialog(page, ["Delete kiosk/slack", "Delete"]);
      await shown(page, "Deleted the webhook kiosk/slack.");
      assert.deepEqual((await harness.client.listWebhooks()).webhooks, []);
    });

    it("sees why the webhook of a former owner is suspended", async () => {
      await using receiver = await WebhookReceiver.start();
      const former = harness.clientFor({ token: await userWith("former", "own", "kiosk/") });
      await former.createWebhook({ name: "old", url: receiver.url, secretPrefixes: ["kiosk/"] });
      await harness.client.deleteGrant({ holder: "user/former", prefix: "kiosk/" });

      const page = await open("Webhooks");

      await shown(page, "has left or no longer owns its folder");
      await button(page, "Test kiosk/old").click();
      await shown(page, "was not delivered");
      await inspect(page, "webhooks");
      await button(page, "Create webhook").click();
      await inspect(page, "webhook-form");
    });

    it("sees service tokens by name in the matrix, and who reads through a share", async () => {
      await harness.client.createServiceToken({ prefix: prod, name: "reports" });
      await harness.client.putGrant({
        holder: `readers/${prod}`,
        level: "read",
        prefix: "common/prod/",
      });
      await userWith("coder", "write", prod);
      const page = await harness.open("/secrets?folder=common/&tab=access", { token: lead });
      const row = (name: RegExp) =>
        page.getByRole("region", { name: "Access" }).getByRole("row", { name });
      const levelOf = (holder: string) =>
        page.getByLabel(`Level of ${holder} on common/prod/`, { exact: true });

      await shown(row(/^user\/.?coder/), `through the share with Readers of ${prod}`);
      assert.equal(await levelOf("user/coder").getAttribute("data-level"), "read");
      await levelOf("user/coder")
        .locator("option", { hasText: "own" })
        .waitFor({ state: "attached" });
      assert.deepEqual(await levelOf(`Readers of ${prod}`).locator("option").allInnerTexts(), [
        "read",
        "list",
        "revoke",
      ]);
      await shown(row(/^reports/), `Service token of ${prod}`);
      assert.equal(
        await row(/^reports/)
          .locator("select")
          .count(),
        0,
      );
      await inspect(page, "matrix-shares");
    });

    it("offers a manager neither service tokens, nor webhooks, nor the level own", async () => {
      const token = await userWith("manager", "manage", "kiosk/");
      const page = await harness.open("/secrets?folder=kiosk/", { token });
      const settle = watchCalls(page);
      await button(page, `Manage ${prod}`).click();
      await settle();
      await page.getByRole("menuitem", { name: "Use this environment" }).waitFor();
      assert.equal(await page.getByRole("menuitem", { name: /tokens|Webhooks/ }).count(), 0);
      await page.keyboard.press("Escape");

      await page.getByRole("tab", { name: "Access" }).click();
      await page.getByRole("button", { name: /^All grants and shares/ }).click();
      await button(page, "Grant access").click();
      await settle();
      await page.getByRole("radio", { name: /^Manage/ }).waitFor();
      assert.equal(await page.getByRole("radio", { name: /^Own/ }).count(), 0);
      assert.equal(await page.locator("optgroup option", { hasText: /^own$/ }).count(), 0);
    });

    it("is made by Add lead on the Team tab", async () => {
      await harness.createUser("newcomer");
      const page = await harness.open("/team");
      await button(page, "Add lead").click();
      await inspect(page, "add-lead");
      await button(dialogOf(page), "Cancel").click();
      const fields = { Application: "stall", "Shared folder": "common/", Lead: "user/newcomer" };
      await submitDialog(page, ["Add lead"], fields);
      await shown(page, "user/newcomer now owns stall/.");

      const { grants } = await harness.client.listGrants({ holder: "user/newcomer" });
      assert.deepEqual(grants.map(({ level, prefix }) => `${level} ${prefix}`).sort(), [
        "own common/",
        "own stall/",
      ]);
    });

    it("gets an HTTPS webhook's signing key", async () => {
      await using receiver = await WebhookReceiver.start();
      const page = await open("Webhooks");
      await button(page, "Create webhook").click();
      await page.getByRole("radio", { name: /^HTTPS/ }).check();
      await dialogOf(page).getByLabel("Name").fill("deploys");
      await dialogOf(page).getByLabel("URL").fill(receiver.url);
      await button(dialogOf(page), "Create webhook").click();
      const key = await page.getByText(/^whsec_/).innerText();

      await inspect(page, "webhook-created");
      await button(page, "Done").click();
      await button(page, "Test kiosk/deploys").click();
      assert.ok(isSigned(await receiver.next(), key));
    });
  },
  { shape: { regions: [primary, standby], nodesPerRegion: 1 } },
);
