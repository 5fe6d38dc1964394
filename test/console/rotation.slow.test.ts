import assert from "node:assert/strict";
import { after, before, it } from "mocha";
import { Client } from "pg";
import type { Page } from "playwright-core";
import { sharedPostgres, type PostgresServer } from "../support/postgres-server.ts";
import { button } from "./actions.ts";
import { choose, dialogOf, shown, submitDialog } from "./steps.ts";
import { checkAccessibility, describeConsole, screenshot, trafficOf } from "./browser.ts";

describeConsole(
  "the rotation screens",
  (harness) => {
    const secretId = "orders/prod/postgres";
    let postgres: PostgresServer | undefined;

    async function sql(user: string, password: string, statement = "SELECT 1"): Promise<void> {
      const { host, port, sslrootcert: ca } = postgres?.place ?? assert.fail("PostgreSQL runs");
      const client = new Client({ user, password, host, port, database: "postgres", ssl: { ca } });
      await client.connect();
      await client.query(statement).finally(() => client.end());
    }

    async function password(): Promise<string> {
      const { secretString = "" } = await harness.client.getSecretValue({ secretId });
      return (JSON.parse(secretString) as { password: string }).password;
    }

    const newestRun = (page: Page) => page.getByRole("region", { name: /^Rotation \w/ }).first();

    before(async function () {
      postgres = await sharedPostgres(this);
      await sql("postgres", "root", "CREATE ROLE rotated LOGIN PASSWORD 'first-password'");
      const login = { ...postgres.place, username: "rotated", password: "first-password" };
      await harness.client.createSecret({ name: secretId, secretString: JSON.stringify(login) });
    });
    after(() => postgres?.[Symbol.asyncDispose]());

    it("sets up a rotation from the row of a variable", async () => {
      const { host, port, sslrootcert } = postgres?.place ?? assert.fail("PostgreSQL runs");
      await sql("postgres", "root", "CREATE ROLE from_grid LOGIN PASSWORD 'grid-password'");
      const values = {
        DB_PASSWORD: "grid-password",
        DB_URL: `postgres://from_grid:grid-password@${host}:${port}/postgres`,
      };
      for (const [name, secretString] of Object.entries(values)) {
        await harness.client.createSecret({ name: `grid/prod/${name}`, secretString });
      }
      await harness.client.createSecret({ name: "grid/job/URL", secretString: values.DB_URL });
      const page = await harness.open("/secrets?folder=grid/prod/");

      await page.getByLabel("Select DB_PASSWORD").check();
      await button(page, "Rotate").click();
      await page.getByRole("menuitem", { name: "In prod" }).click();
      await shown(dialogOf(page), /through the AWS API would now see references/);
      await page.getByLabel("The database's CA certificates").fill(sslrootcert);
      await button(page, "Set up rotation").click();
      await shown(dialogOf(page), /"Accepted objections": grid\/job\/URL/);
      await page.getByRole("textbox", { name: "Accepted objections" }).fill("grid/job/URL");
      await checkAccessibility(page);
      await button(page, "Set up rotation").click();

      await shown(page, /grid\/prod\/DB_LOGIN is rotated on its schedule/);
      for (const name of Object.keys(values)) {
        const { secretString = "" } = await harness.client.getSecretValue({
          secretId: `grid/prod/${name}`,
        });
        assert.match(secretString, /\{\{holdfast:\.\/DB_LOGIN#password/);
      }
    });

    it("shows a later copy as an objection, and asks before it rotates anyway", async () => {
      const { secretString } = await harness.client.getSecretValue({ secretId: "grid/job/URL" });
      await harness.client.createSecret({ name: "grid/later/URL", secretString });
      const page = await harness.open("/rotation/secret?name=grid/prod/DB_LOGIN");

      await shown(page, /Holds the schedule/);
      await shown(page, /grid\/later\/URL holds a copy.*Replace it with a reference/);
      await shown(page, /Accepted: grid\/job\/URL/);
      await checkAccessibility(page);
      await screenshot(page, "rotation-objections");
      await button(page, "Rotate now").click();
      const confirm = dialogOf(page).getByRole("button", { name: "Rotate now" });
      await confirm.click();
      const question = page.getByRole("dialog", { name: "This change can do harm" });
      await shown(question, /objection to rotating grid\/prod\/DB_LOGIN/);
      await button(question, "Cancel").click();
      await question.waitFor({ state: "hidden" });
      await button(page, "Cancel").click();

      await harness.client.deleteSecret({ secretId: "grid/later/URL" });
      await button(page, "Search again").click();
      await shown(page, /No objection holds this rotation/);
    });

    it("rotates a PostgreSQL password through the wizard, without seeing it", async () => {
      const page = await harness.open("/rotation");
      await submitDialog(page, ["Set up rotation", "Continue"], { Secret: secretId });
      await button(page, "Next").click();
      await shown(page, "Choose a function.");
      await choose(page, "Function", "postgres-single-user");
      await button(page, "Next").click();

      await choose(page, "Schedule", "Schedule expression");
      await page.getByRole("textbox", { name: "Expression" }).fill("rate(1 hours)");
      await page
        .getByRole("alert")
        .getByText(/Rate in hour/)
        .waitFor();
      await button(page, "Next").click();
      await shown(page, "Correct the schedule.");
      await choose(page, "Schedule", "Weekly");
      await page.getByLabel("Window in hours").fill("3");
      await shown(page, "05:00:00 UTC");
      const firstEnd = page.getByRole("table", { name: "Next dates" }).locator("time").nth(1);
      const promised = Date.parse((await firstEnd.getAttribute("datetime")) ?? "");
      await checkAccessibility(page);
      await screenshot(page, "rotation-schedule");
      await button(page, "Next").click();

      await shown(page, "Every step was tried and works.");
      await screenshot(page, "rotation-check");
      await button(page, "Next").click();
      await button(page, "Save and rotate").click();
      await shown(newestRun(page), "Succeeded");

      assert.equal(await newestRun(page).getByRole("img", { name: "Done" }).count(), 4);
      const { nextRotationDate = 0 } = await harness.client.describeSecret({ secretId });
      assert.equal(nextRotationDate + 1000, promised);
      const rotated = await password();
      await sql("rotated", rotated);
      await assert.rejects(sql("rotated", "first-password"), /password authentication failed/);
      const traffic = JSON.stringify(await trafficOf(page));
      assert.ok(!traffic.includes(rotated) && !traffic.includes("first-password"));
    });

    it("shows the step and the cause of a failure, also in the overview, and retries", async () => {
      await sql("postgres", "root", "ALTER ROLE rotated NOLOGIN");
      const before = await password();
      const page = await harness.open(`/rotation/secret/${secretId}`);
      await submitDialog(page, ["Rotate now"]);
      await shown(page, 'The rotation failed at the step "Set it at the target"');
      await shown(newestRun(page), /not permitted to log in/);
      await checkAccessibility(page);
      await screenshot(page, "rotation-failed");
      await submitDialog(page, ["Check"]);
      await shown(dialogOf(page), "The check failed");
      await button(page, "Done").click();

      await page.goto(await harness.url(`/secret/${secretId}?tab=rotation`));
      await shown(page, /not permitted to log in/);

      await page.getByRole("link", { name: "Rotation", exact: true }).first().click();
      await button(page, "Failed").click();
      await shown(page.getByRole("row", { name: secretId }), /not permitted to log in/);
      await checkAccessibility(page);
      await page.getByRole("link", { name: "Overview" }).click();
      await page.getByRole("link", { name: `The rotation of ${secretId} failed.` }).click();

      await sql("postgres", "root", "ALTER ROLE rotated LOGIN");
      await submitDialog(page, ["Retry now"]);
      await shown(newestRun(page), "Succeeded");
      assert.notEqual(await password(), before);
      await sql("rotated", await password());
    });

    for (const where of ["console", "terminal"]) {
      it(`retries in the ${where} once a password that the database has changed is stored`, async () => {
        const changed = `changed-in-the-${where}`;
        await sql("postgres", "root", `ALTER ROLE rotated PASSWORD '${changed}'`);
        const page = await harness.open(`/rotation/secret/${secretId}`);
        await submitDialog(page, ["Rotate now"]);
        await shown(newestRun(page), "Put its current password into the secret");
        const { secretString = "" } = await harness.client.getSecretValue({ secretId });
        const stored = JSON.stringify({ ...JSON.parse(secretString), password: changed });
        await harness.client.putSecretValue({ secretId, secretString: stored });
        await shown(newestRun(page), "Abandoned");

        if (where === "console") await submitDialog(page, ["Retry now"]);
        else await harness.holdfast(`rotation retry ${secretId}`);

        await shown(newestRun(page), "Succeeded");
        assert.notEqual(await password(), changed);
        await sql("rotated", await password());
      });
    }

    it("asks before it retries despite an objection", async () => {
      await sql("postgres", "root", "ALTER ROLE rotated NOLOGIN");
      const before = await password();
      const page = await harness.open(`/rotation/secret/${secretId}`);
      await submitDialog(page, ["Rotate now"]);
      await shown(page, /The rotation failed at the step/);
      await sql("postgres", "root", "ALTER ROLE rotated LOGIN");
      await harness.client.createSecret({ name: "orders/prod/COPY", secretString: before });

      await button(page, "Retry now").click();

      await shown(dialogOf(page), /orders\/prod\/COPY holds a copy/);
      const confirm = dialogOf(page).getByRole("button", { name: "Retry now" });
      await checkAccessibility(page);
      await confirm.click();
      await button(page, "Go on anyway").click();
      await shown(newestRun(page), "Succeeded");
      assert.notEqual(await password(), before);
    });

    it("shows an objection in the wizard, and needs consent although the check passes", async () => {
      const secretString = JSON.stringify({ token: "first-token" });
      await harness.client.createSecret({ name: "orders/fields", secretString });
      const page = await harness.open("/rotation/configure/orders/fields");
      await choose(page, "Function", "random-value");
      await button(page, "Next").click();
      await button(page, "Next").click();

      await shown(page, /would break every reference to a field of orders\/fields/);
      await button(page, "Next").click();
      await page.getByRole("button", { name: /^Save/ }).click();
      await shown(page, /There is an objection to rotating orders\/fields/);
    });

    it("does not pass a failed check without consent", async () => {
      await harness.client.createSecret({ name: "orders/not-a-login", secretString: "text" });
      const page = await harness.open("/rotation/configure/orders/not-a-login");
      await choose(page, "Function", "postgres-single-user");
      await button(page, "Next").click();
      await button(page, "Next").click();
      await shown(page, "The check failed");
      await button(page, "Next").click();
      await shown(page, "The check has not passed.");
      await checkAccessibility(page);

      await page.getByLabel("Continue without a passed check").check();
      await button(page, "Next").click();
      await shown(page, "Not passed");
    });
  },
  // The search for copies reads every secret, so what other files leave in a shared cluster counts.
  { shape: { regions: ["eu-west-1"], nodesPerRegion: 1 } },
);
