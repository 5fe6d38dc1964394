// A person leaves: two real regions, the command line, and the console.
import assert from "node:assert/strict";
import type { Page } from "playwright-core";
import { after, before, it } from "mocha";
import { HoldfastClient } from "../../src/client/client.ts";
import { optionsFromEnvironment } from "../../src/client/environment.ts";
import { policyText } from "../core/access/example-policy.ts";
import { runHoldfast } from "../cli/run-holdfast.ts";
import { WebhookReceiver } from "../support/webhook-receiver.ts";
import { button } from "./actions.ts";
import { checkAccessibility, describeConsole, screenshot } from "./browser.ts";
import { accept, box, download, load } from "./checklist-steps.ts";
import { shown, submitDialog } from "./steps.ts";
import { until } from "../support/waiting.ts";

const [primary, second] = ["ap-south-1", "ap-south-2"];
const iam = "arn:aws:iam::000000000000:";
const fields = (password: string, note: string) =>
  JSON.stringify({ host: "db.internal.example.com", password, note });
const succeeds = (call: Promise<unknown>) => call.then(Boolean, () => false);

type Report = Record<string, Record<string, unknown>[] | undefined>;
const column = (report: Report, table: string, ...names: string[]) =>
  report[table]?.map((row) => names.map((name) => String(row[name])).join(": "));

describeConsole(
  "the questions of an incident",
  function (harness) {
    this.bail(true);
    const clients: HoldfastClient[] = [];
    const tokens = { admin: "", auditor: "", alice: "", bob: "", carol: "", session: "" };

    const environmentOf = (who: keyof typeof tokens, region: string) => ({
      ...harness.fleet.environment(region),
      HOLDFAST_OTHER_REGIONS: "",
      ...(tokens[who] !== "" && { HOLDFAST_TOKEN: tokens[who] }),
    });

    function as(who: keyof typeof tokens, region = primary): HoldfastClient {
      const client = new HoldfastClient(optionsFromEnvironment(environmentOf(who, region)));
      clients.push(client);
      return client;
    }

    async function holdfast(who: keyof typeof tokens, line: string, code = 0, region = primary) {
      const environment = environmentOf(who, region);
      const run = await runHoldfast([...line.split(" "), "-o", "json"], { environment });
      assert.equal(run.exitCode, code, run.stdout + run.stderr);
      return JSON.parse(run.stdout || "{}") as Report;
    }

    before(async () => {
      const { client } = harness;
      await client.shareIdentities({ region: second });
      await as("admin", second).followIdentities({ region: primary });
      tokens.admin = harness.fleet.environment(primary)["HOLDFAST_TOKEN"] ?? "";
      for (const name of ["auditor", "alice", "bob", "carol"] as const) {
        const principal = `user/${name}`;
        await client.createPrincipal({ principal });
        tokens[name] = (await client.createToken({ principal })).token ?? "";
        if (name !== "auditor") {
          await client.putGrant({ holder: principal, level: "write", prefix: "app/" });
        }
      }
      await client.attachPolicy({ holder: "user/auditor", policyName: "auditor" });
      const Principal = { AWS: `${iam}user/alice` };
      const trustPolicy = policyText({ Effect: "Allow", Principal, Action: "sts:AssumeRole" });
      await client.createPrincipal({ principal: "role/ops", trustPolicy });
      const policyDocument = policyText({ Effect: "Allow", Action: "*", Resource: "*" });
      await client.putPolicy({ holder: "role/ops", policyName: "all", policyDocument });
      for (const name of "direct batch console changed rewritten edited unread remote".split(" ")) {
        const addReplicaRegions = name === "remote" ? [{ region: second }] : undefined;
        await client.createSecret({
          name: `app/${name}`,
          secretString: fields(name, "a"),
          addReplicaRegions,
        });
      }
      for (const name of ["ops/role", "ops/rotated"]) {
        await client.createSecret({ name, secretString: name });
      }
      const remote = as("alice", second);
      await until("she reads the replica", () =>
        succeeds(remote.getSecretValue({ secretId: "app/remote" })),
      );
    });

    before("she reads and writes, and some values change", async () => {
      const [alice, { client }] = [as("alice"), harness];
      for (const name of ["direct", "changed", "rewritten", "edited"]) {
        await alice.getSecretValue({ secretId: `app/${name}` });
      }
      await alice.batchGetSecretValue({ secretIdList: ["app/batch", "ops/rotated"] });
      await alice.describeSecret({ secretId: "app/unread" });
      await alice.createSecret({ name: "app/written", secretString: "hers" });
      tokens.session =
        (await alice.assumeRole({ role: "role/ops", sessionName: "bob" })).token ?? "";
      const ops = as("session");
      await ops.getSecretValue({ secretId: "ops/role" });
      await ops.putGrant({ holder: "user/carol", level: "read", prefix: "ops/" });
      await ops.createAccessKey({ principal: "user/bob" });
      await using receiver = await WebhookReceiver.start();
      await ops.createWebhook({
        name: "hers",
        url: receiver.url,
        eventTypes: ["access.break_glass"],
      });
      await ops.inviteMember({ nodeId: "hers" });
      const far = as("session", second);
      await far.createSecret({ name: "ops/far", secretString: "far" });
      for (const [by, secretId] of [
        [ops, "ops/rotated"],
        [far, "ops/far"],
      ] as const) {
        const { versionId = "" } = await by.rotateSecret({
          secretId,
          rotationLambdaArn: "random-value",
        });
        await until("it is rotated", async () => {
          const { versionIdsToStages } = await by.describeSecret({ secretId });
          return versionIdsToStages[versionId]?.includes("AWSCURRENT") === true;
        });
      }
      await far.getSecretValue({ secretId: "ops/far" });
      const values = {
        changed: fields("new", "c"),
        rewritten: fields("rewritten", "a"),
        edited: fields("edited", "b"),
      };
      for (const [name, secretString] of Object.entries(values)) {
        await client.putSecretValue({ secretId: `app/${name}`, secretString });
      }
      for (const secretId of ["app/unread", "app/changed"]) {
        await as("bob").getSecretValue({ secretId });
      }
    });

    after(async () => {
      for (const each of clients) each.close();
      await harness.fleet.stop(undefined, "at_once");
    });

    it("tells an auditor who can read and who has, and tells a developer nothing", async () => {
      const access = await holdfast("auditor", "access who-can app/remote");
      assert.ok(
        column(access, "Access", "Principal", "Through", "Regions")?.includes(
          `user/alice: role/ops: ${primary},${second}`,
        ),
      );
      const remote = await holdfast("auditor", "secret readers app/remote --fail-if-stale");
      assert.deepEqual(column(remote, "Readers", "Person", "Reads", "Regions"), [
        `user/alice: 1: ${second}`,
      ]);
      const changed = await holdfast("auditor", "secret readers app/changed --fail-if-stale", 1);
      assert.deepEqual(column(changed, "Readers", "Person", "Stale"), [
        "user/bob: false",
        "user/alice: true",
      ]);

      for (const line of [
        "access who-can app/remote",
        "secret readers app/remote",
        "access suggest user/alice",
        "access offboard user/alice --dry-run",
      ]) {
        assert.deepEqual(await holdfast("bob", line, 1), {});
      }
      const relayed = (operation: string) => as("bob").callRegion({ region: second, operation });
      await assert.rejects(relayed("SummarizeAudit"), { code: "access_denied" });
      await assert.rejects(relayed("GetSecretValue"), { code: "validation_failed" });
    });

    it("suggests a policy that allows the calls that were made, and no others", async () => {
      const { client } = harness;
      const holder = "user/bob";
      await client.putGrant({ holder, level: "read", prefix: "ops/" });
      const report = await holdfast("auditor", `access suggest ${holder}`);
      assert.deepEqual(column(report, "Unused", "Statement"), ["grant read ops/ to user/bob"]);
      const { secretList } = await as("bob").listSecrets({});
      const { Policy } = await holdfast("auditor", `access suggest ${holder}`);

      for (const prefix of ["app/", "ops/"]) await client.deleteGrant({ holder, prefix });
      await client.putPolicy({
        holder,
        policyName: "used",
        policyDocument: JSON.stringify(Policy),
      });
      await as("bob").getSecretValue({ secretId: "app/unread" });
      assert.ok(secretList.length > 0);
      assert.equal((await as("bob").listSecrets({})).secretList.length, secretList.length);
      await assert.rejects(as("bob").getSecretValue({ secretId: "app/direct" }), {
        code: "access_denied",
      });
    });

    it("counts what is marked as plain, and lists it on request", async () => {
      const [secretId, key] = ["app/direct", "holdfast:plain"];
      const line = "access offboard user/alice --dry-run";
      await harness.client.tagResource({ secretId, tags: [{ key, value: "true" }] });

      const [without, all] = [
        await holdfast("admin", line, 1),
        await holdfast("admin", `${line} --include-plain`, 1),
      ];

      await harness.client.untagResource({ secretId, tagKeys: [key] });
      assert.equal(column(without, "Secrets", "Name")?.includes(secretId), false);
      assert.match(
        JSON.stringify(without),
        /Left out as settings: 1\..*Marked by hand: app\/direct/,
      );
      assert.ok(
        column(all, "Secrets", "Name", "Knows")?.includes(
          "app/direct: a setting that is marked as plain",
        ),
      );
    });

    it("lists exactly the values that she knows, and ends her access in both regions", async () => {
      const page = await harness.open("/secret/app/console", { token: tokens.alice });
      await button(page, "Reveal").click();
      await shown(page, "password");
      await page.goto("about:blank");
      const preview = await holdfast("auditor", "access offboard user/alice --dry-run", 1);
      assert.match(JSON.stringify(preview["Problems"]), /Copies were not searched/);
      await as("alice").whoAmI();

      const report = await holdfast("admin", "access offboard user/alice --rotate", 4, second);

      assert.deepEqual(column(report, "Secrets", "Name", "Knows", "Rotation"), [
        "app/batch: the current value: none",
        "app/console: the current value: none",
        "app/direct: the current value: none",
        "app/edited: a field of the current value: none",
        "app/remote: the current value: none",
        "app/rewritten: the current value: none",
        "app/written: the current value: none",
        "ops/far: the current value: started",
        "ops/role: the current value: none",
      ]);
      assert.deepEqual(column(preview, "Secrets", "Name"), column(report, "Secrets", "Name"));
      assert.deepEqual(column(report, "Revoked", "Kind"), [
        "sign-in and sessions",
        "token",
        "grant",
        "join token",
      ]);
      assert.deepEqual(column(report, "Remaining", "Kind"), [
        "grant to another",
        "webhook",
        "access key",
        "rotation",
        "rotation",
      ]);
      for (const client of [primary, second].flatMap((each) => [
        as("alice", each),
        as("session", each),
      ])) {
        await assert.rejects(client.getSecretValue({ secretId: "app/remote" }), {
          code: "unrecognized_client",
        });
      }
      assert.deepEqual((await harness.client.listJoinTokens()).tokens, []);
      harness.expectErrors(/401/);
      await page.goto(await harness.url("/secret/app/console"));
      await button(page, "Sign in").waitFor();
      await until("the rotated secret leaves the list", async () => {
        const again = await holdfast("admin", "access offboard user/alice --dry-run", 4);
        return again["Secrets"]?.length === 8;
      });
      await holdfast("admin", "access offboard user/alicia", 1);
    });

    it("answers in the console", async () => {
      const page = await harness.open("/incidents");
      const submit = async (tab: string, name: string, expected: string) => {
        await page.getByRole("tab", { name: tab }).click();
        await page.getByRole("tabpanel", { name: tab }).getByRole("combobox").fill(name);
        await page.keyboard.press("Tab");
        await button(page, tab === "Offboard" ? "Preview" : "Show").click();
        await shown(page, expected);
        await checkAccessibility(page);
      };
      await submit("Who can", "app/direct", "grant write app/ to user/carol");
      await submit("Readers", "ops/role", "user/alice");
      await submit("Suggest a policy", "user/bob", "Never used");
      await submit("Offboard", "user/bob", "app/unread");
      await screenshot(page, "incidents");
      await shown(page, "The access of user/bob has not ended.");
      await box(page, "app/unread").check();
      await accept(page, "1 open, 0 retired by Holdfast, 1 accepted by ");
      await as("bob").whoAmI();
      await submitDialog(page, ["Offboard"], { "To confirm": "user/bob" });
      await shown(page, /^Revoked/);
      await shown(page, "The access of user/bob has ended");
      await page.getByRole("button", { name: /^Done, or needs no action/ }).click();
      await shown(page, "Accepted: app/");
      await assert.rejects(as("bob", second).whoAmI(), { code: "unrecognized_client" });
    });

    async function openChecklist(who: string, token = tokens.admin): Promise<Page> {
      const page = await harness.open(`/incidents?tab=offboard&name=${who}`, { token });
      await button(page, "Download list").waitFor();
      return page;
    }

    it("lets an administrator who may not read values close the list, and pass it to the command", async () => {
      const page = await openChecklist("user/bob", tokens.auditor);
      const line = "access offboard user/bob --dry-run --accept-file";
      await shown(page, "holdfast access grant user/auditor read '*' --for 1h");
      await box(page, "Still in use: app/").check();
      await box(page, "search:copies").check();
      await screenshot(page, "checklist");
      const open = await download(page);
      assert.match(open.text, /^# 2 open, .*^# Open gap: Copies were not.*^# app\/unread@/ms);
      assert.doesNotMatch(open.text, /^[^#\n]/m);

      await accept(page, /^0 open, 0 retired by Holdfast, 2 accepted by user\/auditor\.$/);

      assert.doesNotMatch(await page.getByRole("main").innerText(), /\bclear\b/i);
      const { path, text } = await download(page);
      assert.match(
        text,
        /^# Checklist downloaded by \S*user\/auditor at 20.*^# Covers ap-south-1, ap-south-2 from /ms,
      );
      await until("the acceptance is audited", async () => {
        const { records } = await harness.client.searchAudit({ action: "Offboard" });
        return records.some(({ json = "" }) => /app\/changed@.*search:copies/.test(json));
      });
      await holdfast("auditor", `${line} ${path}`);
      await holdfast("auditor", `${line} ${path} --local-only`, 1);
      await page.getByRole("button", { name: /^Done, or needs no action/ }).click();
      await box(page, "app/unread").uncheck();
      await accept(page, /^1 open/);

      await page.getByRole("tabpanel").getByRole("combobox").fill("user/alice");
      await page.getByRole("tabpanel").getByRole("combobox").fill("user/bob");
      await page.keyboard.press("Tab");
      await button(page, "Preview").click();
      // The browser has kept the ticks for this person.
      await shown(page, /^1 open/);
      await load(page, Buffer.from(`\uFEFF${text}app/other@1\r\n`, "utf16le"));
      await shown(page, "Accepting app/other@1 had no effect");
      await accept(page, /^0 open.*auditor\.$/);
    });

    it("keeps the selection after a bad file or a failed run", async () => {
      const page = await openChecklist("user/bob");
      await box(page, "app/unread").check();
      for (const [content, message] of [
        ["app/changed\ntwo words", "Line 2 is not one NAME@VERSION"],
        [Buffer.from([0x61, 0xff]), "not UTF-8"],
        ["a\n".repeat(10_001), "more than 10,000"],
        ["#".repeat(16 * 1024 * 1024 + 1), "larger than 16 MiB"],
        ["# app/changed", "has no acceptances"],
      ] as const) {
        await load(page, content);
        await shown(page, message);
      }
      harness.expectErrors(/ERR_FAILED/);
      await page.route("**/Offboard", (route) => route.abort());
      await button(page, "Accept selected").click();
      await page.getByRole("alert").filter({ hasNotText: "Cannot load" }).first().waitFor();
      await page.unroute("**/Offboard");
      await accept(page, /^1 open/);
    });

    it("accepts a group of 2,000 rows, and keeps their names text in the file", async () => {
      const page = await openChecklist("user/bob");
      const remaining = Array.from({ length: 2000 }, (_, at) => ({
        name: `=1+${at}\napp/changed`,
        kind: "key,=1;@A\t+1\napp/unread",
      }));
      await page.route("**/Offboard", async (route) => {
        const real = (await (await route.fetch()).json()) as object;
        await route.fulfill({ json: { ...real, remaining } });
      });
      await button(page, "Preview").click();
      await box(page, "Still in use: created by them").check();
      assert.ok((await page.getByRole("checkbox").count()) < 50);
      await accept(page, "2 open, 0 retired by Holdfast, 2000 accepted");

      const { text } = await download(page);
      assert.equal(text.match(/^[^#\n]/gm)?.length, 2000);
      assert.doesNotMatch(text, /(^|[,;\t]) *[=+@-]/m);
    });

    it("revokes in a region that is cut off, says what it missed, and passes that on", async () => {
      const part = { kind: "region", region: primary } as const;
      await harness.fleet.stop(part, "at_once");
      const report = await holdfast("admin", "access offboard user/carol", 1, second);
      assert.match(JSON.stringify(report["Problems"]), /ap-south-1 is unreachable/);
      assert.match(JSON.stringify(report["Problems"]), /ap-south-1: They may keep their access/);
      await assert.rejects(as("carol", second).whoAmI(), { code: "unrecognized_client" });

      await harness.fleet.start(part);
      await harness.fleet.waitReady({ part });
      await until("the source has the revocations", async () => {
        const { credentials } = await harness.client.listCredentials({ principal: "user/carol" });
        return credentials.length === 0;
      });
      assert.deepEqual((await holdfast("admin", "access offboard user/carol"))["Revoked"], []);
    });

    it("lists what a stolen region had, and passes the accepted list to the command", async () => {
      tokens.admin = await harness.createUser("erika", [
        { Effect: "Allow", Action: "*", Resource: "*" },
      ]);
      const page = await harness.open("/incidents?tab=theft", { token: tokens.admin });
      await button(page, "Show").click();
      await shown(page, "This region knows of no theft.");
      await harness.fleet.stop({ kind: "region", region: second }, "at_once");
      await as("admin").forgetRegion({ region: second, stolen: true });

      await button(page, "Show").click();
      await box(page, "app/remote").check();
      await accept(page, "1 accepted by user/erika");

      await screenshot(page, "theft");
      const { path } = await download(page);
      const report = await holdfast("admin", `cluster exposed --accept-file ${path}`, 1);
      assert.ok(column(report, "Checklist", "Name", "State")?.includes("app/remote: accepted"));
    });
  },
  { shape: { regions: [primary, second], nodesPerRegion: 1 } },
);
