// The grid of variables: what it shows, what it reads, and what becomes of staged edits.
import assert from "node:assert/strict";
import { it } from "mocha";
import type { Page } from "playwright-core";
import { button, confirm, link, storedValue } from "./actions.ts";
import { brokenWords, checkAccessibility, describeConsole, trafficOf } from "./browser.ts";
import { importFile, promote, review, rowOf, save, typeInto } from "./grid-steps.ts";
import { dialogOf, shown, submitDialog } from "./steps.ts";

async function received(page: Page): Promise<string> {
  return (await trafficOf(page)).map(({ responseBody }) => responseBody).join();
}

describeConsole("the grid", (harness) => {
  /** A name that ends with `!` is a setting. */
  async function store(folder: string, secrets: Record<string, string | Uint8Array>) {
    const changes = Object.entries(secrets).map(([name, value]) => ({
      name: folder + name.replace("!", ""),
      action: "put",
      versions: [typeof value === "string" ? { secretString: value } : { secretBinary: value }],
      tags: name.endsWith("!") ? [{ key: "holdfast:plain", value: "auto" }] : [],
    }));
    await harness.client.changeSecrets({ changes });
  }

  it("shows settings at once, and reads a secret value only on request", async () => {
    await store("see/", {
      "dev/PORT!": "3000",
      "prod/PORT!": "3000",
      "dev/KEY": "canary-dev",
      "prod/KEY": "canary-prod",
      "dev/PEM": "one\ntwo\nthree\n",
      "dev/STORE": Uint8Array.of(0, 255),
      "dev/URL": "pg://{{holdfast:./db#password}}",
      "dev/db": '{"password":"canary-db"}',
    });
    const page = await harness.open("/compare?folder=see/");
    await shown(rowOf(page, "PORT"), "Same");
    await shown(rowOf(page, "PEM"), "Missing");
    assert.doesNotMatch(await received(page), /canary/);

    await button(page, "Reveal see/dev/KEY").click();
    await shown(page, "canary-dev");
    assert.doesNotMatch(await received(page), /canary-(prod|db)/);
    await button(page, "Hide values").click();
    await button(page, "Read and compare values").click();

    await shown(rowOf(page, "KEY"), "Differs");
    await shown(rowOf(page, "db"), "Missing");
    assert.doesNotMatch(await page.content(), /canary/);
    await checkAccessibility(page);
    for (const width of [390, 1280]) {
      await page.setViewportSize({ width, height: 800 });
      assert.deepEqual(await brokenWords(page), []);
    }
    await page.clock.install();
    await button(page, "Reveal values").click();
    await shown(page, "canary-prod");
    const looks = { PEM: "3 lines", STORE: "binary, 2 bytes", URL: "reference" };
    for (const [name, text] of Object.entries(looks)) await shown(rowOf(page, name), text);
    await rowOf(page, "DB_PASSWORD").waitFor();
    await page.clock.fastForward(31_000);
    await page.getByText("canary-prod").waitFor({ state: "detached" });
    await page.clock.fastForward(300_000);
    await button(page, "Read see/dev/db").waitFor();
  });

  it("adds, renames and removes variables, and checks what refers to them", async () => {
    await store("rows/", { OLD: "kept", GONE: "x", USER_KEY: "{{holdfast:./GONE}}" });
    const page = await harness.open("/secrets?folder=rows/");
    await page.getByLabel("New variable").fill("lower.case");
    await page.keyboard.press("Enter");
    await page.locator("textarea:focus").waitFor();
    await page.keyboard.type("a");
    await page.keyboard.press("Shift+Enter");
    await page.keyboard.type("b");
    await page.getByLabel("Select OLD").check();
    await submitDialog(page, ["Rename"], { Name: "NEW" });
    await rowOf(page, "NEW").waitFor();
    await page.getByLabel("Select GONE").check();
    await button(page, "Remove").click();
    await review(page);
    await shown(page, /would no longer resolve: USER_KEY.*rows\/GONE/);
    assert.ok(await button(page, "Save 3 changes").isDisabled());
    await checkAccessibility(page);
    await button(page, "Leave out rows/GONE").click();
    await save(page, 2);

    assert.equal(await storedValue(harness, "rows/NEW"), "kept");
    assert.equal(await storedValue(harness, "rows/lower.case"), '{"lower.case":"a\\nb"}');
    await assert.rejects(storedValue(harness, "rows/OLD"), /marked for deletion/);
  });

  it("promotes a reference to the destination's login, and no rotated password", async () => {
    await store("refs/", {
      "staging/URL": "pg://{{holdfast:refs/staging/db#password|url}}@127.0.0.1",
      "staging/db": '{"password":"of-staging"}',
      "prod/db": '{"password":"of-prod"}',
      "staging/SESSION": "x",
    });
    await harness.client.rotateSecret({
      secretId: "refs/staging/SESSION",
      rotationLambdaArn: "random-value",
      rotationRules: { automaticallyAfterDays: 30 },
      rotateImmediately: false,
    });
    const page = await harness.open("/compare?prefix=refs/staging&prefix=refs/prod");
    await shown(rowOf(page, "SESSION"), "rotated");

    await promote(page, ["URL", "SESSION"], "From staging to prod");
    await shown(dialogOf(page), "a copy would soon be dead");
    await button(page, "Leave out refs/prod/SESSION").click();
    await save(page, 1);

    const url = "pg://{{holdfast:./db#password|url}}@127.0.0.1";
    assert.equal(await storedValue(harness, "refs/prod/URL"), url);
    assert.doesNotMatch(await received(page), /of-prod/);
  });

  it("keeps staged edits through a colleague's change, and asks before it replaces one", async () => {
    await store("both/", { KEY: "0", db: '{"host":"a","password":"0"}' });
    const page = await harness.open("/secrets?folder=both/");
    await button(page, "Read both/db").click();
    await typeInto(page, "both/DB_PASSWORD", "mine");
    await typeInto(page, "both/KEY", "mine");
    await link(page, "Deleted").click();
    await shown(page, "Leave without saving?");
    await confirm(page, "Cancel");

    await store("both/", { KEY: "theirs", db: '{"host":"b","password":"0"}' });
    await shown(rowOf(page, "DB_HOST"), /^b$/);
    await review(page);
    await shown(dialogOf(page), /^both\/KEY$/);
    assert.ok(await button(page, "Save 2 changes").isDisabled());
    await page.getByLabel("Replace what is there now").check();
    await save(page, 2);

    assert.equal(await storedValue(harness, "both/db"), '{"host":"b","password":"mine"}');
    assert.equal(await storedValue(harness, "both/KEY"), "mine");
    const batches = (await trafficOf(page)).filter(({ url }) => url.endsWith("ChangeSecrets"));
    assert.equal(batches.filter(({ requestBody }) => !/dryRun/i.test(requestBody)).length, 1);
  });

  it("replaces a value that arrives after the click, and points out what was pasted", async () => {
    await store("slow/", { "HOST!": "localhost", KEY: "x" });
    const page = await harness.open("/secrets?folder=slow/&tab=activity");
    const editor = page.getByLabel("Value of slow/HOST");
    await page.route(/GetSecretValue$/, (route) => editor.waitFor().then(() => route.continue()));
    await page.getByRole("tab", { name: "Variables" }).click();

    await button(page, "Edit slow/HOST").click({ delay: 200 });
    await shown(page, "localhost");
    await page.keyboard.type("db");
    await typeInto(page, "slow/KEY", "KEY=pasted\n");
    await review(page);

    await shown(dialogOf(page), /ends with a space or a line break; it looks like NAME=VALUE/);
    await save(page, 2);
    assert.equal(await storedValue(harness, "slow/HOST"), "db");
  });

  it("follows a grant on one secret, and says when an edit has lost its right", async () => {
    await store("one/", { MINE: "0", OTHER: "0" });
    const token = await harness.createUser("one-secret");
    const grant = { holder: "user/one-secret", prefix: "one/MINE" };
    await harness.client.putGrant({ ...grant, level: "write" });
    const page = await harness.open("/secrets?folder=one/", { token });
    await typeInto(page, "one/MINE", "1");
    await review(page);
    await save(page, 1);
    await typeInto(page, "one/MINE", "2");
    await review(page);

    await harness.client.putGrant({ ...grant, level: "read" });
    await button(page, "Save 1 change").click();

    await shown(dialogOf(page), "you may no longer change it");
    await confirm(page, "Discard all");
    await harness.client.putGrant({ ...grant, level: "write" });
    await page.reload();
    await typeInto(page, "one/MINE", "3");
    await review(page);
    await harness.client.deleteGrant(grant);
    await button(page, "Save 1 change").click();
    await shown(dialogOf(page), "Access denied");
    await link(page, "Deleted").waitFor({ state: "detached" });
    await button(page, "Discard all").waitFor();
    assert.equal(await storedValue(harness, "one/MINE"), "1");
  });

  it("keeps what was typed through an expired session", async () => {
    await store("doze/", { A_KEY: "0", B_KEY: "0" });
    const page = await harness.open("/secrets?folder=doze/");
    await typeInto(page, "doze/A_KEY", "staged");
    await typeInto(page, "doze/B_KEY", "half typed");

    await page.context().clearCookies();
    await shown(page, "Your session has ended");
    await page.request.post(await harness.url("/api/sign-in"), {
      headers: { authorization: `Bearer ${harness.token()}`, "x-holdfast-console": "user" },
    });
    await review(page);
    await save(page, 2);

    assert.equal(await storedValue(harness, "doze/A_KEY"), "staged");
    assert.equal(await storedValue(harness, "doze/B_KEY"), "half typed");
  });

  it("takes a pasted, a dropped or a chosen file, and names a mistake in it", async () => {
    const page = await harness.open("/secrets/import?folder=env/");
    await importFile(page, "A=1\nthis is no assignment");
    await shown(page, "line 2 is not");
    await dialogOf(page).getByLabel("Lines").fill("HOST=localhost\nURL=http://${HOST}/");
    await button(dialogOf(page), "Review").click();
    await save(page, 2);
    await importFile(page, Buffer.from("\ufeffWIDE=é\r\n", "utf16le"));
    await save(page, 1);
    await page.evaluate(`navigator.clipboard.writeText("PASTED_KEY=p\\nTYPO={{holdfast:x}}")`);
    await page.keyboard.press("Control+v");
    await save(page, 2);
    await page.evaluate(`const dataTransfer = new DataTransfer();
      dataTransfer.items.add(new File(["DROPPED_KEY=d"], ".env"));
      document.body.dispatchEvent(new DragEvent("drop", { dataTransfer, bubbles: true }))`);
    await save(page, 1);

    const names = ["URL", "WIDE", "PASTED_KEY", "DROPPED_KEY"];
    const values = await Promise.all(names.map((name) => storedValue(harness, `env/${name}`)));
    assert.deepEqual(values, ["http://{{holdfast:./HOST}}/", "é", "p", "d"]);
    await typeInto(page, "env/TYPO", "{{holdfast:elsewhere/key}}");
    await review(page);
    await shown(page, "it refers to elsewhere/key, which would not exist");
  });

  it("refuses a file whose name states another format", async () => {
    const page = await harness.open("/secrets/import?folder=env/");
    await importFile(page, "CITY=K\\u00f6ln", "app.properties");
    await shown(page, "it is a .properties file");
    assert.ok(await button(dialogOf(page), "Review").isDisabled());
  });

  it("shows a folder that is too large, or that holds applications, as a list", async () => {
    for (const first of [0, 500, 1000]) {
      const names = Array.from({ length: first < 1000 ? 500 : 1 }, (_, at) => `N${first + at}`);
      await store("huge/", Object.fromEntries(names.map((name) => [name, "x"])));
    }
    await store("unit/", { "shop/dev/A": "x", "cafe/prod/A": "x" });

    const page = await harness.open("/secrets?folder=huge/");
    await shown(page, "shown as a list");
    await link(page, "N0").waitFor();
    await page.goto(await harness.url("/secrets?folder=unit/"));
    await page.getByRole("row", { name: "cafe/ prod" }).waitFor();
    await page.goto(await harness.url("/compare?prefix=huge/N1&prefix=huge/N2"));
    await shown(page, "The secret huge/N1 is not shown");
  });

  it("shows in a secret's history what changed in a plain value", async () => {
    await store("bygone/", { NOTE: "same\nbefore\n" });
    await store("bygone/", { NOTE: "same\nafter\n" });
    const page = await harness.open("/secrets?folder=bygone/");
    await button(page, "Edit bygone/NOTE").click();
    await link(page, "Open bygone/NOTE").click();

    await page
      .getByRole("button", { name: /^Show the change/ })
      .first()
      .click();

    await shown(page, "- before");
    await shown(page, "+ after");
    assert.equal(await page.getByText("arn:aws:secretsmanager").count(), 0);
  });
});
