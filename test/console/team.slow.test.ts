// A team whose administrator gives out all access, with a real identity provider, the console of
// each kind of user, and a boto3 program.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, it } from "mocha";
import type { Locator, Page } from "playwright-core";
import { requireCondaProgram } from "../support/private-server.ts";
import { sideBySide } from "../support/side-by-side.ts";
import { WebhookReceiver } from "../support/webhook-receiver.ts";
import { button, confirm, link, storedValue } from "./actions.ts";
import { importFile, promote, save } from "./grid-steps.ts";
import { checkAccessibility, describeConsole, screenshot, trafficOf } from "./browser.ts";
import { startIdentityProvider, type IdentityProvider } from "./identity-provider.ts";
import { signOn as signOnAt } from "./sign-on.ts";
import { blocksOf, TeamShell } from "./team-shell.ts";
import { dialogOf, navigate, shown, submitDialog, watchCalls } from "./steps.ts";
import { until } from "../support/waiting.ts";

const [connect = "", , , , proposal = "", review = ""] = blocksOf("start/teams.md", "sh");
const [, auditor = ""] = blocksOf("guides/access-review.md", "sh");
const [fourEyes = ""] = blocksOf("guides/required-reviews.md", "sh").join().split("\n");
const [awsConfig = ""] = blocksOf("guides/console-sign-in.md", "ini");

const setUp = `${connect.replace(/.* own .*\n/, "")}${auditor}
holdfast import dev.env -e shop/dev/ --yes
holdfast import prod.env -e shop/prod/ --yes
holdfast access grant company:group/developers write shop/dev/
holdfast access approval set shop/prod/ --level read --max 4h --requesters company:group/developers \\
  --approvers company:group/leads --break-glass company:group/on-call
holdfast access create user/ci
holdfast access grant user/ci read shop/prod/
holdfast access token create user/ci
`;
const grants = `holdfast access grant company:group/developers list shop/prod/
holdfast access grant company:group/leads write shop/prod/
`;

/** Prints the value, or the error, whenever that changes. */
const program = `
import boto3, time
secrets, last = boto3.client("secretsmanager"), None
while True:
    try:
        now = secrets.get_secret_value(SecretId="shop/prod/STRIPE_LIVE")["SecretString"]
    except secrets.exceptions.ClientError as error:
        now = error.response["Error"]["Code"]
    if now != last:
        print(now, flush=True)
    last = now
    time.sleep(0.1)
`;

const accounts = {
  dana: ["developers", "leads"],
  lee: ["leads"],
  otto: ["on-call"],
  ada: ["auditors"],
  // Her traffic must name no secret of production, which Dana gets to read.
  devi: ["developers"],
};

/** Every path of the console, also those that a user is not offered. */
function screens(folder: string, secret: string): string[] {
  const tabs = (path: string, names: string) => names.split(" ").map((tab) => `${path}tab=${tab}`);
  return [
    ...["/", "/secrets/create", "/secrets/import", "/secrets/deleted", "/secrets?q=shop"],
    ...tabs("/secrets?", "secrets activity access"),
    ...[
      "/secrets?folder=shop/",
      ...tabs(`/secrets?folder=${folder}&`, "variables secrets activity access"),
    ],
    ...tabs(
      `/secret/${secret}?`,
      "value versions rotation details replicas policy tags reads code",
    ),
    ...[
      `/compare?prefix=${folder}`,
      "/compare?by=regions",
      "/proposals",
      "/scan",
      "/requests",
      "/people",
      "/team",
    ],
    ...["/rotation", `/rotation/secret/${secret}`, `/rotation/configure/${secret}`],
    ...["/regions", "/regions/failover", "/access", "/access/user/ci", "/keys", "/audit", "/usage"],
    ...tabs("/incidents?", "who-can offboard"),
  ];
}

const rowAction = (within: Page | Locator, verb: string) =>
  within.getByRole("button", { name: `${verb} the ` });
const errorsOn = (page: Page) => page.getByRole("img", { name: "Error", exact: true });

describeConsole(
  "a team without owners",
  function (harness) {
    this.bail(true);
    let provider: IdentityProvider;
    let shell: TeamShell;
    let folder: string;
    let ciToken: string;

    const start: TeamShell["start"] = (...words) => shell.start(...words);
    const run: TeamShell["run"] = (...words) => shell.run(...words);
    const logIn = (person: string) => shell.logIn(person);
    const signOn = (person: string, path?: string) => signOnAt(harness, provider, person, path);

    /** Opens each screen, and presses each button that opens a dialog or reads. */
    async function visit(page: Page, paths: readonly string[], open = navigate): Promise<void> {
      const failed: string[] = [];
      const settle = watchCalls(page);
      const isCall = (url: string) => url.includes("/api/call/");
      page.on("response", (response) => {
        if (!response.ok() && isCall(response.url())) {
          failed.push(`${page.url()} ${response.url()}`);
        }
      });
      for (const path of paths) {
        await open(page, path);
        await settle();
        const reads = page.getByRole("button", {
          name: /^(Reveal$|Show the change|Reveal values|Read and compare)/,
        });
        if ((await reads.count()) > 0) await reads.first().click().then(settle);
        if ((await errorsOn(page).count()) > 0) failed.push(`${path} shows an error`);
      }
      assert.deepEqual(failed, []);
    }

    before(async () => {
      provider = await startIdentityProvider([await harness.url("/api/sso/callback")], accounts);
      shell = new TeamShell(harness, provider);
      ({ folder } = shell);
    });

    after(async () => {
      await provider[Symbol.asyncDispose]();
      await harness.fleet.stop(undefined, "at_once");
    });

    it("is set up on the command line", async () => {
      const printed = await run("admin", setUp);

      ciToken = /hft_[\w-]+/.exec(printed)?.[0] ?? assert.fail(printed);
    });

    it("shows a developer her own secrets on every screen, and none of production", async () => {
      const page = await signOn("devi");
      await link(page, "shop/").waitFor();

      await visit(page, screens("shop/dev/", "shop/dev/STRIPE_TEST"), async (_page, path) => {
        await page.goto(await harness.url(path));
      });
      await page.goto(await harness.url("/secret/shop/dev/LOG_LEVEL"));
      await harness.client.putSecretValue({
        secretId: "shop/prod/STRIPE_LIVE",
        secretString: "live-value",
      });
      await button(page, "Edit").click();
      await page.locator("textarea").first().fill("warn");
      await button(page, "Review changes").click();
      await confirm(page, "Save");

      const traffic = (await trafficOf(page)).filter(({ url }) => url.includes("/console/api/"));
      assert.match(JSON.stringify(traffic), /shop\/dev\/STRIPE_TEST/);
      assert.doesNotMatch(JSON.stringify(traffic), /STRIPE_LIVE|live-value/);
    });

    it("lets a developer create, import, edit, promote and undo", async () => {
      await run("admin", "holdfast access grant company:group/developers write shop/staging/");
      await harness.client.createSecret({ name: "shop/staging/API_KEY", secretString: "old" });
      const page = await signOn("devi");
      const openFolder = async (...names: string[]) => {
        await link(page, "Secrets").first().click();
        await page.getByRole("heading", { level: 1, name: "Secrets" }).waitFor();
        const name = names[1]?.slice(0, -1) ?? "shop/";
        await page.getByRole("table").getByRole("link", { name, exact: true }).click();
        await page.getByRole("heading", { level: 1, name: names.join("") }).waitFor();
      };

      await openFolder("shop/", "dev/");
      await link(page, "Create secret").click();
      await page.getByLabel("Name", { exact: true }).fill("shop/dev/API_KEY");
      await page.getByRole("radio", { name: "Text" }).check();
      await page.locator("textarea").fill("created");
      await button(page, "Create secret").click();
      await button(page, "Reveal and edit").click();
      assert.equal(await storedValue(harness, "shop/dev/API_KEY"), "created");

      await page.locator("textarea").first().fill("edited");
      await button(page, "Review changes").click();
      await confirm(page, "Save");
      assert.equal(await storedValue(harness, "shop/dev/API_KEY"), "edited");

      await openFolder("shop/", "dev/");
      await importFile(page, "MAIL_KEY=imported");
      await save(page, 1);
      assert.equal(await storedValue(harness, "shop/dev/MAIL_KEY"), "imported");

      await openFolder("shop/");
      await promote(page, ["API_KEY", "MAIL_KEY"], "From dev to staging");
      await save(page, 2);
      assert.equal(await storedValue(harness, "shop/staging/API_KEY"), "edited");
      assert.equal(await storedValue(harness, "shop/staging/MAIL_KEY"), "imported");

      await openFolder("shop/", "staging/");
      await page.getByRole("tab", { name: "Activity" }).click();
      await button(page, "Undo").first().click();
      await button(dialogOf(page), "Preview").click();
      await confirm(page, "Change 2 secrets");
      assert.equal(await storedValue(harness, "shop/staging/API_KEY"), "old");
      await assert.rejects(storedValue(harness, "shop/staging/MAIL_KEY"), /marked for deletion/);
    });

    const together = sideBySide(2);

    together("works on every screen for CI", async () => {
      const page = await harness.open("/", { token: ciToken });
      await visit(page, screens("shop/prod/", "shop/prod/STRIPE_LIVE"));
      assert.match(JSON.stringify(await trafficOf(page)), /live-value/);
    });

    together("works on every screen for the approver", async () => {
      await visit(await signOn("lee"), screens("shop/prod/", "shop/prod/STRIPE_LIVE"));
    });

    it("works on every screen for the auditor, who reads no value", async () => {
      const page = await signOn("ada");
      await visit(page, screens("shop/prod/", "shop/prod/STRIPE_LIVE"));

      assert.doesNotMatch(JSON.stringify(await trafficOf(page)), /live-value|test-value/);
      assert.deepEqual((await harness.client.searchAudit({ outcome: "denied" })).records, []);
    });

    it("lets a developer's boto3 program read production only while another approves", async function () {
      const python = requireCondaProgram(this, "boto3", "python");
      await logIn("dana");
      assert.match(await run("dana", "holdfast setup shop"), /with dev, staging, prod\./);
      const print = "printenv STRIPE_TEST LOG_LEVEL";
      assert.match(
        await run("dana", `holdfast run --no-mask --set LOG_LEVEL=debug -- ${print}`),
        /^test-value\ndebug\n/,
      );
      assert.match(
        await run("dana", "holdfast run -e prod -- true", 1),
        /You may request access: holdfast access request read shop\/prod\//,
      );
      assert.match(
        await run("dana", "holdfast diff shop/dev/ shop/prod/", 1),
        /Warning: You may not see all/,
      );
      writeFileSync(join(folder, "aws-config"), awsConfig);
      await using boto = start("dana", `exec ${python} -c "$PROGRAM"`, {
        PROGRAM: program,
        AWS_CONFIG_FILE: join(folder, "aws-config"),
      });
      const expected: string[] = [];
      const next = async (line: string) => {
        expected.push(line);
        await boto.prints(new RegExp(`^${expected.join("\n")}\n$`));
      };
      await next("AccessDeniedException");
      const request = 'holdfast access request read shop/prod/ --for 1h --reason "Checkout fails"';

      await using slack = await WebhookReceiver.start();
      const webhook = { name: "slack", url: slack.url, format: "slack", eventTypes: ["access.*"] };
      await harness.client.createWebhook(webhook);
      await using waiting = start("dana", `${request} --wait`);
      await waiting.prints(/holdfast access approve \S+\n/);
      const [, id = ""] = /access approve (\S+)/.exec(waiting.stderr) ?? [];
      assert.match(await run("dana", `holdfast access approve ${id}`, 1), /another person must/);
      const own = await signOn("dana", `/requests?id=${id}`);
      await rowAction(own, "Withdraw").waitFor();
      assert.equal(await rowAction(own, "Approve").count(), 0);

      await until("Slack has the request", () => slack.deliveries.length > 0);
      const announced = /\/console(\/requests\?id=[\w-]+)/.exec(slack.deliveries[0]?.body ?? "");
      const lead = await signOn("lee", announced?.[1] ?? assert.fail("no link"));
      await lead.getByRole("status", { name: "1 waiting for your decision" }).waitFor();
      await shown(lead, "Checkout fails");
      await checkAccessibility(lead);
      await screenshot(lead, "requests");
      await rowAction(lead, "Approve").click();
      await confirm(lead, "Approve");
      assert.equal(await waiting.ending, 0, waiting.stderr);
      await next("live-value");
      assert.match(
        await run("dana", "holdfast run --no-mask -e prod -- printenv STRIPE_LIVE"),
        /^live-value\n/,
      );
      await run("dana", `holdfast access end ${id}`);
      await next("AccessDeniedException");

      const [, second = ""] = /access approve (\S+)/.exec(await run("dana", request)) ?? [];
      await logIn("lee");
      await run("lee", `holdfast access approve ${second} --for 3s`);
      await next("live-value");
      await next("AccessDeniedException");

      await until("the reads are audited with their request", async () => {
        // The program's denials, ten a second, would push the reads off the first page.
        const filter = { action: "GetSecretValue", outcome: "success" } as const;
        const { records } = await harness.client.searchAudit(filter);
        return [id, second].every((each) =>
          records.some(({ json }) => json?.includes(`"accessRequestId":"${each}"`)),
        );
      });
    });

    it("breaks the glass, grants and revokes in the console", async () => {
      const onCall = await signOn("otto", "/requests?prefix=shop/prod/");
      await button(onCall, "Request access").click();
      await dialogOf(onCall).getByLabel("Reason").fill("Site down");
      await dialogOf(onCall).getByLabel("Break the glass").check();
      await confirm(onCall, "Request access");
      await shown(onCall, "You broke the glass");

      const page = await harness.open("/secrets?folder=shop/prod/&tab=access");
      await submitDialog(page, ["Grant access"], { To: "company:person/Sam@Example.com" });
      const row = page.getByRole("row", { name: /^sam@example\.com/ });
      await row.waitFor();
      await checkAccessibility(page);
      await screenshot(page, "folder-access");
      await rowAction(row, "Revoke").click();
      await confirm(page, "Revoke");
      await row.waitFor({ state: "detached" });
      await page.goto(await harness.url("/secrets?tab=access"));
      await submitDialog(page, ["Grant access"], { To: "user/ci", "Folder or secret": "*" });
      await shown(page, "user/ci may read *.");
      await submitDialog(page, ["Grant access"], { To: "user/nobody", "Folder or secret": "*" });
      await errorsOn(page).first().waitFor();
    });

    it("lists the people, and leads from one to her access, requests and offboarding", async () => {
      const page = await harness.open("/people");
      const row = page.getByRole("row", { name: /dana@example\.com/ });
      await shown(row, "write shop/dev/");
      await checkAccessibility(page);
      await screenshot(page, "people");

      await row.getByRole("link", { name: "Requests" }).click();
      await shown(page, "Checkout fails");
      assert.equal(await page.getByText("Site down").count(), 0);
      await page.goBack();
      await row.getByRole("link", { name: "Offboard" }).click();
      await shown(page, "Would be revoked");
      await page.getByRole("combobox", { name: /Person/ }).fill("Lee@example.com");
      await page.keyboard.press("Escape");
      await button(page, "Preview").click();
      await shown(page, "The access of company:person/lee@example.com has not ended");
      await page.goBack();
      await row.getByRole("link", { name: "dana@example.com" }).click();
      await page.getByRole("row", { name: /company:group\/developers.*shop\/dev\// }).waitFor();
      await checkAccessibility(page);
      await screenshot(page, "person");

      await page.goto(await harness.url("/secrets?folder=shop/dev/&tab=access"));
      await button(page, "Grant access").click();
      await dialogOf(page).getByLabel("To").first().fill("lee");
      await page.getByRole("option", { name: /lee@example\.com/ }).click();
      await button(dialogOf(page), "Grant access").click();
      await page.getByRole("row", { name: /^lee@example\.com/ }).waitFor();
      await run("lee", "holdfast secret get shop/dev/STRIPE_TEST");
    });

    it("names groups as readers, and offboards a person of single sign-on", async () => {
      await logIn("ada");
      const access = await run("ada", "holdfast access who-can shop/dev/STRIPE_TEST -o text");
      assert.match(access, /^company:group\/developers\t\tgrant write shop\/dev\/ to /m);
      const live = await run("ada", "holdfast access who-can shop/prod/STRIPE_LIVE -o text");
      assert.match(live, /^company:group\/on-call\t.*if they break the glass/m);
      assert.doesNotMatch(live, /developers/);

      const command = "holdfast access offboard company:person/Dana@example.com -o text";
      const preview = await run("ada", `${command} --dry-run`, 1);
      assert.match(preview, /^shop\/prod\/STRIPE_LIVE\t.*^Copies were not searched/ms);
      assert.doesNotMatch(preview, /Did you mean/);
      assert.match(await run("ada", command, 1), /not authorized to perform: holdfast:Offboard/);
      const read = "holdfast secret get shop/dev/STRIPE_TEST";
      await run("dana", read);
      await run("dana", "holdfast access request read shop/prod/ --for 1h --reason Again");
      const report = await run("admin", command, 4);
      assert.match(report, /^access request\tread shop\/prod\//m);
      await run("dana", read, 1);
      await shown(await signOn("dana"), /offboarded/);

      const names = [...report.matchAll(/^sign-in and sessions\t(\S+)/gm)].map(([, name]) => name);
      assert.deepEqual(names, ["company:person/dana@example.com"]);
      await run("admin", `holdfast access reinstate ${names.join(" ")}`);
      await run("dana", read, 1);
      await logIn("dana");
      await run("dana", read);
    });

    it("takes a developer's change into production through a lead, and a lead's too", async () => {
      const change = async (person: string, value: string) => {
        const printed = await run(person, `echo ${value} | ${proposal}`);
        const [, id = ""] = /proposal approve (\S+)/.exec(printed) ?? [];
        await run("lee", review.replaceAll("ID", id));
        assert.equal(await storedValue(harness, "shop/prod/MAPS_KEY"), value);
      };
      await run("admin", `${grants}holdfast setup shop`);
      for (const person of ["devi", "lee"]) await logIn(person);
      await change("devi", "first");
      await run("devi", "holdfast get -e prod MAPS_KEY", 1);

      await run("admin", fourEyes);
      for (const person of ["dana", "lee"]) await logIn(person);
      assert.match(await run("lee", "holdfast set -e prod MAPS_KEY=alone", 1), /--propose/);
      await change("dana", "second");
    });
  },
  // A cluster of its own.
  { shape: { regions: ["eu-north-1"], nodesPerRegion: 1 } },
);
