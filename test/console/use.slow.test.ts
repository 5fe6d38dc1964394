// The lines of "Use this environment", as a reader copies them.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { before, it } from "mocha";
import type { Page } from "playwright-core";
import { parse } from "yaml";
import { packageFolder } from "../../src/base/package-folder.ts";
import { Background, holdfast } from "../cli/background.ts";
import { storeAll } from "../support/defined-environment.ts";
import { requireCondaProgram } from "../support/private-server.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { button } from "./actions.ts";
import { checkAccessibility, describeConsole, screenshot } from "./browser.ts";
import { dialogOf } from "./steps.ts";

const prefix = "Use_It/prod/";

async function copy(page: Page, name: string): Promise<string> {
  await page.getByRole("tab", { name }).click();
  await button(page.getByRole("tabpanel", { name }), "Copy").click();
  await page.getByText("Copied").first().waitFor();
  return page.evaluate<string>("navigator.clipboard.readText()");
}

function inGuide(name: string, example: RegExp): string {
  const guide = readFileSync(join(packageFolder(), `docs/guides/${name}.md`), "utf8");
  return (example.exec(guide)?.[0] ?? assert.fail(name)).replace("shop/prod/", prefix);
}

describeConsole("the lines that use an environment", (harness) => {
  let environment: Record<string, string>;

  before(async () => {
    const { client } = harness;
    await storeAll(client, {
      "Use_It/shared/DB_URL": "pg://{{holdfast:./DB_NAME}}",
      [`${prefix}DB_NAME`]: "orders",
      [`${prefix}.environment`]: { include: ["Use_It/shared/"] },
    });
    const token = await harness.createUser("use-reader");
    await client.putGrant({ holder: "user/use-reader", level: "read", prefix: "Use_It/" });
    const key = await client.createAccessKey({ principal: "user/use-reader" });
    environment = {
      ...harness.fleet.environment(harness.region),
      HOLDFAST_TOKEN: token,
      AWS_ACCESS_KEY_ID: key.accessKeyId ?? "",
      AWS_SECRET_ACCESS_KEY: key.secretAccessKey ?? "",
      AWS_EC2_METADATA_DISABLED: "true",
    };
  });

  async function open(): Promise<Page> {
    const page = await harness.open(`/secrets?folder=${prefix}`, {
      token: environment["HOLDFAST_TOKEN"] ?? "",
    });
    await button(page, `Manage ${prefix}`).click();
    await page.getByRole("menuitem", { name: "Use this environment" }).click();
    await dialogOf(page).waitFor();
    return page;
  }

  async function run(...command: string[]): Promise<string> {
    await using home = await temporaryFolder();
    await using program = new Background(command, environment, home.path);
    assert.equal(await program.ending, 0, program.stderr);
    return program.stdout;
  }

  it("give the variables to a program, through run and through boto3", async function () {
    const python = requireCondaProgram(this, "boto3", "python");
    const page = await open();

    const line = (await copy(page, "Command line"))
      .replace("holdfast", `'${holdfast.join("' '")}'`)
      .replace("your-program", `sh -c 'test "$DB_URL" = pg://orders && echo equal'`);
    assert.equal(await run("sh", "-c", line), "equal\n");

    const code = await copy(page, "AWS SDK");
    assert.ok(code.includes(`endpoint_url="${new URL(page.url()).origin}"`), code);
    const printed = await run(python, "-c", `${code}\nprint(json.dumps(variables))`);
    assert.deepEqual(JSON.parse(printed), { DB_NAME: "orders", DB_URL: "pg://orders" });
  });

  it("are those of the guides for Kubernetes and GitHub Actions", async () => {
    const page = await open();

    const resource = inGuide("external-secrets", / +apiVersion: \S+\s+kind: ExternalSecret[^`]*/);
    assert.deepEqual(parse(await copy(page, "Kubernetes")), {
      ...(parse(resource) as object),
      metadata: { name: "use-it-prod" },
    });

    // This server's install line has its own address, and its CA.
    const withoutInstaller = (workflow: string) =>
      workflow.trim().replace(/- run: (?:curl|\|).*install\.sh \| sh[^\n]*/s, "");
    assert.equal(
      withoutInstaller(await copy(page, "GitHub Actions")),
      withoutInstaller(inGuide("ci", /name: Deploy[^`]*/)),
    );
    await checkAccessibility(page);
    await screenshot(page, "use");
  });
});
