// A lead keeps GitHub current from the console, after an administrator has allowed it.
import assert from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import { it } from "mocha";
import type { Locator, Page } from "playwright-core";
import { AwsStandIn } from "../features/syncs/stand-ins/aws.ts";
import { GitHubStandIn } from "../features/syncs/stand-ins/github.ts";
import { serve, type Served } from "../features/syncs/stand-ins/stand-in.ts";
import { VercelStandIn } from "../features/syncs/stand-ins/vercel.ts";
import { storeAll } from "../support/defined-environment.ts";
import { button } from "./actions.ts";
import {
  checkAccessibility,
  describeConsole,
  screenshot,
  trafficOf,
  type Harness,
} from "./browser.ts";
import { choose, dialogOf, shown, submitDialog, watchCalls } from "./steps.ts";

const shape = { regions: ["us-east-1"], nodesPerRegion: 1 };

async function openAs(
  harness: Harness,
  level: string,
  app: string,
  statements: readonly object[] = [],
): Promise<Page> {
  const token = await harness.createUser(`${app}-${level}`, statements);
  await harness.client.putGrant({ holder: `user/${app}-${level}`, level, prefix: `${app}/` });
  return harness.open(`/secrets?folder=${app}/`, { token });
}

async function inspect(page: Page, name: string): Promise<void> {
  await checkAccessibility(page);
  await screenshot(page, name);
}

function stateOf(page: Page): Locator {
  return page.getByRole("columnheader").getByRole("group", { name: "Sync github" });
}

async function fillForm(page: Page, app: string, token: string): Promise<Locator> {
  await button(page, `Manage ${app}/prod/`).click();
  await page.getByRole("menuitem", { name: "Create a sync" }).click();
  const dialog = dialogOf(page);
  await dialog.getByLabel("Repository", { exact: true }).fill(app);
  await dialog.getByLabel("GitHub environment").fill("production");
  await dialog.getByLabel("GitHub's token").fill(token);
  return dialog;
}

async function finish(page: Page): Promise<void> {
  await shown(dialogOf(page), "The copy has arrived");
  await button(page, "Done").click();
  await shown(stateOf(page), /^current$/);
}

async function assertForgotten(page: Page, credential: string): Promise<void> {
  const kept = await page.evaluate<string>(`JSON.stringify([
    location.href, history.state, localStorage, sessionStorage, document.documentElement.outerHTML,
    Array.from(document.querySelectorAll("input"), ({ value }) => value),
  ])`);
  const traffic = (await trafficOf(page)).map(({ url, responseBody }) => url + responseBody);
  assert.ok(![kept, ...traffic].join().includes(credential));
}

/** Delays the calls whose request includes `text`. Returns a function that lets them through. */
async function holdBack(page: Page, operation: string, text = ""): Promise<() => void> {
  const gate = new EventEmitter();
  const opened = once(gate, "open");
  await page.route(`**/${operation}`, async (route) => {
    if ((route.request().postData() ?? "").includes(text)) await opened;
    await route.continue();
  });
  return () => gate.emit("open");
}

async function assertNoSyncs(page: Page, prefix: string): Promise<void> {
  const settle = watchCalls(page);

  await button(page, `Manage ${prefix}`).click();
  await page.getByRole("menuitem", { name: "Service tokens" }).waitFor();
  await settle();

  assert.equal(await page.getByRole("menuitem", { name: /sync/ }).count(), 0);
  assert.ok(!(await trafficOf(page)).some(({ url }) => url.endsWith("/ListSyncs")));
}

describeConsole(
  "syncs in the console",
  (harness) => {
    async function allow(
      { url, ca }: Served,
      destination = "github:acme",
    ): Promise<AsyncDisposable> {
      const entry = { destination, url };
      await harness.client.allowSyncDestination({ ...entry, caCertificates: ca });
      return {
        async [Symbol.asyncDispose]() {
          await harness.client.disallowSyncDestination(entry);
        },
      };
    }

    it("marks a failing sync on the start page, and finds it with Ctrl-K", async () => {
      const github = new GitHubStandIn();
      await using served = await serve(github);
      await using _allowed = await allow(served);
      await storeAll(harness.client, {
        "marked/prod/KEY": "value",
        "marked/prod/.environment": {},
      });
      const named = { prefix: "marked/prod/", name: "github" };
      const { credential } = github;
      const destination = "github:acme/marked/production";
      await harness.client.createSync({ ...named, destination, url: served.url, credential });
      github.credential = "another";
      await harness.client.runSync(named);
      const page = await openAs(harness, "own", "marked");

      await page.getByRole("link", { name: "Secrets", exact: true }).first().click();
      await page.getByRole("img", { name: "A sync is failing" }).waitFor();
      await page.keyboard.press("Control+k");
      await page.getByRole("combobox").fill("acme/marked");
      await page.getByRole("option", { name: /Sync github of marked\/prod\// }).click();

      await shown(page.getByRole("group", { name: "Sync github" }), /^failing$/);
      await harness.client.deleteSync(named);
    });

    it("lets a lead create a sync, and repair its expired credential", async () => {
      const github = new GitHubStandIn();
      await using served = await serve(github);
      await using _allowed = await allow(served);
      await storeAll(harness.client, {
        "shop/dev/.environment": {},
        "shop/prod/API_KEY": "key",
        "shop/prod/.environment": {},
      });
      github.edit("THEIRS", "theirs");
      const page = await openAs(harness, "own", "shop");

      const dialog = await fillForm(page, "shop", github.credential);
      await inspect(page, "sync-form");
      await button(dialog, "Show the plan").click();
      await shown(dialog.getByRole("row", { name: "THEIRS" }), "leave alone");
      await shown(dialog.getByRole("row", { name: "API_KEY" }), "create");
      assert.equal(github.values().size, 1);
      await button(dialog, "Create sync").click();
      await finish(page);
      assert.deepEqual(Object.fromEntries(github.values()), { THEIRS: "theirs", API_KEY: "key" });
      await assertForgotten(page, github.credential);

      const expired = github.credential;
      github.credential = "github_pat_of_the_next_year";
      await harness.client.putSecretValue({ secretId: "shop/prod/API_KEY", secretString: "next" });
      await shown(stateOf(page), /^failing$/);
      await shown(stateOf(page), "The credential is wrong, or has expired");
      await inspect(page, "sync-failing");

      await button(page, "Repair the sync github of shop/prod/").click();
      await button(dialog, "Replace credential").waitFor();
      await inspect(page, "sync-details");
      await submitDialog(page, ["Replace credential", "Replace"], { "GitHub's token": expired });
      await shown(dialog, /Nothing was changed.*has expired/);
      await dialog.getByLabel("GitHub's token").fill(github.credential);
      await button(dialog, "Replace").click();
      await finish(page);
      assert.equal(github.values().get("API_KEY"), "next");
      await assertForgotten(page, github.credential);

      const reader = await openAs(harness, "read", "shop");
      await shown(stateOf(reader), /^current$/);
      await shown(stateOf(reader), /compared/);
      assert.equal(await stateOf(reader).getByRole("button").count(), 0);
      await button(reader, "Manage shop/prod/").click();
      await reader.getByRole("menuitem", { name: "Use this environment" }).waitFor();
      assert.equal(await reader.getByRole("menuitem", { name: /sync/ }).count(), 0);
      const listings = (await trafficOf(reader)).filter(({ url }) => url.endsWith("/ListSyncs"));
      const requests = new Set(listings.map(({ requestBody }) => requestBody));
      assert.deepEqual([...requests], ['{"prefix":"shop/"}']);
    });

    it("creates a sync to Vercel and one to AWS", async () => {
      const [vercel, aws] = [new VercelStandIn(), new AwsStandIn()];
      await using atVercel = await serve(vercel);
      await using atAws = await serve(aws);
      await using _vercel = await allow(atVercel, "vercel:acme");
      await using _aws = await allow(atAws, "aws");
      await storeAll(harness.client, { "web/prod/KEY": "key", "web/prod/.environment": {} });
      const page = await openAs(harness, "own", "web");
      const [id = "", secret = ""] = aws.credential.split(" ");
      const forms = {
        Vercel: { Project: "shop", "Vercel's token": vercel.credential },
        "AWS Secrets Manager": {
          Region: "us-east-1",
          "Secret's name": "shop/prod",
          "Access key ID": id,
          "Secret access key": secret,
        },
      };

      for (const [kind, fields] of Object.entries(forms)) {
        await button(page, "Manage web/prod/").click();
        await page.getByRole("menuitem", { name: "Create a sync" }).click();
        await page.getByRole("radio", { name: kind }).check();
        for (const [label, value] of Object.entries(fields)) {
          await dialogOf(page).getByLabel(label, { exact: true }).fill(value);
        }
        await submitDialog(page, ["Show the plan", "Create sync"]);
        await shown(dialogOf(page), "The copy has arrived");
        await button(page, "Done").click();
      }

      assert.equal(vercel.values().get("KEY"), "key");
      assert.equal(aws.values().get("KEY"), "key");
    });

    it("lets no late response move an item of the open menu", async () => {
      await storeAll(harness.client, { "late/prod/KEY": "key", "late/prod/.environment": {} });
      const page = await openAs(harness, "own", "late");
      const release = await holdBack(page, "ListSyncs");
      await page.reload();
      await button(page, "Manage late/prod/").click();
      const items = page.getByRole("menuitem");
      await items.filter({ hasText: "Service tokens" }).waitFor();
      const listFirstLines = async () =>
        (await items.allInnerTexts()).map((text) => text.split("\n")[0]);
      const early = await listFirstLines();

      release();
      await page.getByRole("menuitem", { name: "Create a sync", disabled: false }).waitFor();

      assert.deepEqual(await listFirstLines(), early);
    });

    it("shows no item of the menu below one whose permission is not known yet", async () => {
      await storeAll(harness.client, { "slow/prod/KEY": "key", "slow/prod/.environment": {} });
      const page = await openAs(harness, "own", "slow");
      const release = await holdBack(page, "CheckPermissions", "RevokeServiceToken");
      await page.reload();
      await button(page, "Manage slow/prod/").click();
      const items = page.getByRole("menuitem");
      await items.first().waitFor();

      assert.deepEqual(await items.allInnerTexts(), ["Use this environment"]);
      release();
      await items.filter({ hasText: "Delete environment" }).waitFor();
    });

    it("asks for no syncs if a policy denies listing them", async () => {
      await storeAll(harness.client, { "shut/prod/KEY": "key", "shut/prod/.environment": {} });
      const deny = { Effect: "Deny", Action: "holdfast:ListSyncs", Resource: "*" };
      await assertNoSyncs(await openAs(harness, "own", "shut", [deny]), "shut/prod/");
    });

    it("asks before it takes a name over or shares a source, and pauses, resumes and deletes", async () => {
      const github = new GitHubStandIn();
      const values = () => Object.fromEntries(github.values("till/production"));
      await using served = await serve(github);
      await using _allowed = await allow(served);
      await storeAll(harness.client, {
        "till/base/HOST": "127.0.0.1",
        "till/prod/KEY": "ours",
        "till/prod/LOCAL": "local",
        "till/prod/.environment": { include: ["till/base/"] },
      });
      github.edit("KEY", "theirs", "till/production");
      const page = await openAs(harness, "own", "till");

      const dialog = await fillForm(page, "till", github.credential);
      await choose(page, "Variables", "All but some");
      await dialog.getByLabel("Their names").fill("LOCAL, <b>bold</b>");
      await button(dialog, "Show the plan").click();
      await shown(dialog, "The sync's environment has no variable <b>bold</b>.");
      await dialog.getByLabel("Share till/base/").check();
      assert.ok(await button(dialog, "Create sync").isDisabled());
      await inspect(page, "sync-plan");
      await dialog.getByLabel("Take over what is there").click();
      await button(dialog, "Create sync").click();
      await button(page, "Go on anyway").click();
      await finish(page);
      assert.deepEqual(values(), { KEY: "ours", HOST: "127.0.0.1" });

      await button(page, "Sync github of till/prod/").click();
      await shown(dialog, "All but LOCAL, <b>bold</b>");
      await button(dialog, "Pause").click();
      await shown(dialog, /^paused$/);
      await harness.client.putSecretValue({ secretId: "till/prod/KEY", secretString: "later" });
      await button(dialog, "Resume").click();
      await shown(dialog.getByRole("row", { name: "KEY" }), "change");
      assert.equal(values()["KEY"], "ours");
      await button(dialog, "Resume").click();
      await finish(page);
      assert.equal(values()["KEY"], "later");

      github.edit("HOST", undefined, "till/production");
      await button(page, "Sync github of till/prod/").click();
      await button(dialog, "Run now").click();
      await finish(page);
      assert.equal(values()["HOST"], "127.0.0.1");

      await button(page, "Sync github of till/prod/").click();
      await button(dialog, "Choose variables").click();
      assert.equal(await dialog.getByLabel("Their names").inputValue(), "LOCAL, <b>bold</b>");
      await dialog.getByLabel("Their names").fill("HOST");
      await button(dialog, "Show the plan").click();
      await shown(dialog.getByRole("row", { name: "HOST" }), "delete");
      await button(dialog, "Save").click();
      await shown(page, /With LOCAL, the sync may send a secret/);
      await button(page, "Go on anyway").click();
      await finish(page);
      assert.deepEqual(values(), { KEY: "later", LOCAL: "local" });

      await button(page, "Sync github of till/prod/").click();
      await submitDialog(page, ["Delete"]);
      await shown(dialog, "These copies stay at github:acme/till/production: KEY, LOCAL.");
      await stateOf(page).waitFor({ state: "detached" });
      await inspect(page, "sync-deleted");
    });

    it("gives the administrator's command for a destination that is not allowed", async () => {
      await using served = await serve(new GitHubStandIn());
      await storeAll(harness.client, { "kiosk/prod/KEY": "key", "kiosk/prod/.environment": {} });
      const page = await openAs(harness, "own", "kiosk");

      const dialog = await fillForm(page, "kiosk", "github_pat_unused");
      await dialog.getByLabel("Owner").fill("acme");
      await choose(page, "Server", "Another server");
      await dialog.getByLabel("URL").fill(served.url);
      await button(dialog, "Show the plan").click();

      await shown(dialog, `holdfast sync allow github:acme --url ${served.url}`);
      assert.deepEqual(served.requests, []);
      await button(dialog, "Cancel").click();
      await assertForgotten(page, "github_pat_unused");
    });
  },
  { shape },
);
