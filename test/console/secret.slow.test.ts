import assert from "node:assert/strict";
import { it } from "mocha";
import type { Page } from "playwright-core";
import { button, confirm, link, openFurtherTab, storedValue } from "./actions.ts";
import { checkAccessibility, describeConsole, trafficOf } from "./browser.ts";

async function openTab(page: Page, name: string, text: string): Promise<void> {
  if (name === "Value") await page.getByRole("tab", { name }).click();
  else await openFurtherTab(page, name);
  await page.getByRole("tabpanel", { name }).getByText(text).first().waitFor();
}

/** All that the page could keep outside a component: storage, history, and the query cache. */
const leftovers = `(async () => {
  const root = document.getElementById("root");
  let fiber = root[Object.keys(root).find((key) => key.startsWith("__reactContainer"))].stateNode.current;
  while (fiber.memoizedProps?.client?.getQueryCache === undefined) fiber = fiber.child;
  const { client } = fiber.memoizedProps;
  return JSON.stringify({
    queries: client.getQueryCache().getAll().map(({ queryKey, state }) => [queryKey, state.data]),
    mutations: client.getMutationCache().getAll().map(({ state }) => state),
    storage: [localStorage, sessionStorage, document.cookie],
    stores: [await indexedDB.databases(), await caches.keys()],
    history: navigation.entries().map((entry) => [entry.url, entry.getState()]),
    state: history.state,
    page: document.documentElement.outerHTML,
  });
})()`;

describeConsole("a secret's page", (harness) => {
  it("fetches a value only on Reveal or Copy, hides it again, and leaves it nowhere", async () => {
    const [earlier, value] = ["canary-earlier", "canary-current"];
    for (const name of ["quiet/a/db", "quiet/b/db"]) {
      await harness.client.createSecret({ name, secretString: earlier });
      await harness.client.putSecretValue({ secretId: name, secretString: `{"k":"${value}"}` });
    }
    const page = await harness.open("/compare?prefix=quiet/a&prefix=quiet/b");
    await page.clock.install();
    await link(page, "Open quiet/a/db").click();
    await openTab(page, "Versions", "AWSPREVIOUS");
    await checkAccessibility(page);
    await openTab(page, "Details", "Encryption key");
    await openTab(page, "Rotation", "not rotated");
    await openTab(page, "Replicas", "No replicas");
    await openTab(page, "Policy", "No resource policy");
    await openTab(page, "Reads", "No reads found");
    await openTab(page, "Code", "holdfast run --from quiet/a/db");
    await openTab(page, "Value", "Reveal");
    assert.doesNotMatch(JSON.stringify(await trafficOf(page)), /canary|call\/\w*GetSecretValue/);

    await button(page, "Copy").click();
    await page.getByText("Copied the value").waitFor();
    assert.equal(await page.evaluate("navigator.clipboard.readText()"), `{"k":"${value}"}`);
    assert.equal(await page.getByText(value).count(), 0);
    const revealed = page.waitForResponse(/GetSecretValue/);
    await button(page, "Reveal").click();
    await page.getByText(value).waitFor();
    assert.equal((await revealed).headers()["cache-control"], "no-store");
    await page.clock.fastForward(31_000);
    await page.getByText(value).waitFor({ state: "detached" });
    await openTab(page, "Reads", "user/");

    const traffic = await trafficOf(page);
    const carriers = traffic.filter((each) => JSON.stringify(each).includes("canary"));
    assert.deepEqual(
      carriers.map(({ url }) => url.split("/").at(-1)),
      ["GetSecretValue", "GetSecretValue"],
    );
    const left = await page.evaluate<string>(leftovers);
    assert.match(left, /"DescribeSecret"/);
    assert.doesNotMatch(left, /canary/);
  });

  it("shows markup as text", async () => {
    const markup = "<img src=x onerror=alert(1)><b id=injected>";
    const tags = [{ key: markup, value: markup }];
    const secretString = JSON.stringify({ [markup]: markup });
    await harness.client.createSecret({
      name: "markup/a",
      description: markup,
      tags,
      secretString,
    });
    const page = await harness.open("/secrets?folder=markup/&tab=secrets");
    const assertText = async (count: number): Promise<void> => {
      await page
        .getByText(markup)
        .nth(count - 1)
        .waitFor();
      assert.equal(await page.locator("#injected, img[src=x]").count(), 0);
    };

    await assertText(2);
    await link(page, "a").click();
    await button(page, "Reveal").click();
    await assertText(3);
    await openFurtherTab(page, "Tags");
    await assertText(3);
    // The server accepts no such name, but a link can have one.
    await page.goto(await harness.url(`/secret/${encodeURIComponent(markup)}`));
    await page.getByText("Invalid name").waitFor();
    await assertText(1);
  });

  it("shows a diff before saving, and merges with a concurrent change", async () => {
    const secretId = "edit/db";
    const json = (user: string, password: string): string =>
      `{ "user": "${user}", "id": 12345678901234567890, "password": "${password}" }`;
    await harness.client.createSecret({ name: secretId, secretString: json("a", "one") });
    const page = await harness.open(`/secret/${secretId}`);
    await button(page, "Reveal and edit").click();
    await page.locator("textarea").last().fill("two");
    await page.getByRole("tab", { name: "More" }).click();
    await confirm(page, "Cancel");
    await button(page, "Review changes").click();
    await page.getByText('+ password: "two"').waitFor();

    await harness.client.putSecretValue({ secretId, secretString: json("b", "one") });
    await page.getByText("This secret changed while you were editing").waitFor();
    assert.ok(await button(page, "Save").isDisabled());
    await checkAccessibility(page);
    await button(page, "Continue from the latest version").click();
    await confirm(page, "Save");
    assert.equal(await storedValue(harness, secretId), json("b", "two"));
    assert.doesNotMatch(await page.evaluate<string>(leftovers), /12345678901234567890/);

    await page
      .getByRole("row", { name: /Created/ })
      .getByRole("button", { name: /^Roll back/ })
      .click();
    await button(page, "Preview").click();
    await confirm(page, "Change 1 secret");
    assert.equal(await storedValue(harness, secretId), json("a", "one"));
  });

  it("rolls back as the command does, so a value is as secret as it was", async () => {
    const secretId = "settings/PORT";
    const tags = [{ key: "holdfast:plain", value: "true" }];
    await harness.client.createSecret({ name: secretId, secretString: "3000", tags });
    const versions = [{ secretString: "hunter2" }];
    const change = {
      name: secretId,
      action: "update",
      versions,
      removeTagKeys: ["holdfast:plain"],
    };
    await harness.client.changeSecrets({ changes: [change] });
    const page = await harness.open(`/secret/${secretId}?tab=history`);

    for (const [rows, expected] of [
      [1, ["3000", "true"]],
      [2, ["hunter2", undefined]],
    ] as const) {
      const rollbacks = page.getByRole("button", { name: /^Roll back/ });
      await rollbacks.nth(rows - 1).waitFor();
      await rollbacks.first().click();
      await button(page, "Preview").click();
      await confirm(page, "Change 1 secret");

      const { secretString, plain } = await harness.client.getSecretValue({ secretId });
      assert.deepEqual([secretString, plain], expected);
    }
  });

  it("marks keys as settings, and removes the mark", async () => {
    const secretId = "settings/marked";
    await harness.client.createSecret({ name: secretId, secretString: '{"PORT":"3000"}' });
    const marks = async () =>
      (await harness.client.describeSecret({ secretId })).tags?.map(({ value }) => value) ?? [];
    const page = await harness.open(`/secret/${secretId}?tab=tags`);

    await button(page, "Mark as a setting").click();
    await page.getByRole("textbox", { name: "Keys" }).fill("PORT");
    await confirm(page, "Mark as a setting");
    assert.deepEqual(await marks(), ["PORT"]);

    await button(page, "Remove the mark").click();
    await confirm(page, "Remove the mark");
    assert.deepEqual(await marks(), []);
  });

  it("changes labels, tags, the description and the policy", async () => {
    const secretId = "settings/a";
    await harness.client.createSecret({
      name: secretId,
      secretString: "x",
      tags: [{ key: "old" }],
    });
    const page = await harness.open(`/secret/${secretId}?tab=versions`);
    await page.getByRole("button", { name: "Actions for version" }).click();
    await page.getByRole("menuitem", { name: "Attach a label" }).click();
    await page.getByRole("textbox", { name: "Label" }).fill("blue");
    await confirm(page, "Attach");

    await button(page, "Edit details").click();
    await page.getByLabel("Description").fill("Described");
    await confirm(page, "Save");

    await openTab(page, "Tags", "old");
    await button(page, "Edit tags").click();
    await page.getByRole("textbox", { name: "Tag key" }).fill("new");
    await button(page, "Save").click();
    await button(page, "Edit tags").waitFor();

    const Statement = {
      Effect: "Deny",
      Principal: "*",
      Action: "secretsmanager:DeleteSecret",
      Resource: "*",
    };
    const policy = JSON.stringify({ Version: "2012-10-17", Statement });
    await openTab(page, "Policy", "No resource policy");
    await button(page, "Edit policy").click();
    await page.locator("textarea").fill(policy);
    await button(page, "Review changes").click();
    await confirm(page, "Save");
    await button(page, "Delete").waitFor({ state: "detached" });

    const secret = await harness.client.describeSecret({ secretId });
    assert.deepEqual(Object.values(secret.versionIdsToStages).flat().sort(), [
      "AWSCURRENT",
      "blue",
    ]);
    assert.deepEqual([secret.description, secret.tags], ["Described", [{ key: "new", value: "" }]]);
    assert.equal((await harness.client.getResourcePolicy({ secretId })).resourcePolicy, policy);
  });

  it("offers no changes to a secret that a service manages", async () => {
    const allow = { Effect: "Allow", Action: "secretsmanager:*", Resource: "*" };
    const token = await harness.createUser("provisioner", [allow]);
    await harness.client.registerManagingService({ name: "dbs", principal: "user/provisioner" });
    await harness.clientFor({ token }).createSecret({ name: "dbs!orders", secretString: "x" });

    const page = await harness.open("/secret/dbs!orders");
    await page.getByText("Managed by dbs").waitFor();
    await button(page, "Reveal").waitFor();

    assert.equal(await page.getByRole("button", { name: /^Delete$|edit/i }).count(), 0);
  });
});
