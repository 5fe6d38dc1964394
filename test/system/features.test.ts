// One short scenario on a real node for each feature whose own scenarios are in the second tier.
import assert from "node:assert/strict";
import { rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, it } from "mocha";
import { runHoldfast } from "../cli/run-holdfast.ts";
import { link, storedValue } from "../console/actions.ts";
import { describeConsole } from "../console/browser.ts";
import { clientSecret, startIdentityProvider } from "../console/identity-provider.ts";
import { signOn } from "../console/sign-on.ts";
import { until } from "../support/waiting.ts";
import { isSigned, WebhookReceiver } from "../support/webhook-receiver.ts";

const archive = join(tmpdir(), `holdfast-archive-${process.pid}`);

describeConsole(
  "a running region",
  (harness) => {
    after(async () => {
      await harness.fleet.stop(undefined, "at_once");
      rmSync(archive, { recursive: true, force: true });
    });

    function run(line: string, HOLDFAST_TOKEN = harness.token()) {
      const environment = { ...harness.fleet.environment(harness.region), HOLDFAST_TOKEN };
      return runHoldfast(line.split(" "), { environment });
    }

    async function holdfast(line: string, token?: string): Promise<string> {
      const { exitCode, stdout, stderr } = await run(line, token);
      assert.equal(exitCode, 0, stdout + stderr);
      return stdout + stderr;
    }

    async function create(name: string, more = {}): Promise<() => Promise<unknown>> {
      await harness.client.createSecret({ name, secretString: "first", ...more });
      return () => storedValue(harness, name);
    }

    it("grants a folder, and revokes it", async () => {
      await create("granted/db");
      const token = await harness.createUser("grantee");

      await holdfast("access grant user/grantee read granted/");
      assert.equal(await holdfast("secret get granted/db --value-only", token), "first");
      await holdfast("access revoke user/grantee granted/");

      assert.equal((await run("secret get granted/db", token)).exitCode, 1);
    });

    it("offboards a user, and lists what they have read", async () => {
      await create("seen/db", { secretString: "Seen-Passw0rd-4711" });
      const token = await harness.createUser("leaver");
      await holdfast("access grant user/leaver read seen/");
      await holdfast("secret get seen/db", token);

      assert.match(await holdfast("access offboard user/leaver -o text"), /^seen\/db\t/m);
      assert.equal((await run("secret get seen/db", token)).exitCode, 1);
    });

    it("gives access once another user has approved the request", async () => {
      await create("requested/db");
      const [dana, lee] = [await harness.createUser("dana"), await harness.createUser("lee")];
      const parties = "--requesters user/dana --approvers user/lee";
      await holdfast(`access approval set requested/ --level read ${parties}`);

      const asked = await holdfast("access request read requested/ --for 1h --reason Outage", dana);
      assert.equal((await run("secret get requested/db", dana)).exitCode, 1);
      await holdfast(/access approve \S+/.exec(asked)?.[0] ?? assert.fail(asked), lee);

      assert.equal(await holdfast("secret get requested/db --value-only", dana), "first");
    });

    it("signs a person in at an identity provider, with their group's grant", async () => {
      await Promise.all([create("team/db"), create("hidden/db")]);
      const callback = await harness.url("/api/sso/callback");
      await using provider = await startIdentityProvider([callback], { devi: ["developers"] });
      const { issuer, ca: authorities } = provider;
      const company = { provider: "provider/company" };
      const { client } = harness;
      await client.putIdentityProvider({ ...company, issuer, authorities, audience: "holdfast" });
      await client.setSingleSignOn({ ...company, clientSecret, scopes: ["groups"] });
      await holdfast("access grant company:group/developers read team/");

      const page = await signOn(harness, provider, "devi");

      await link(page, "team/").waitFor();
      assert.equal(await link(page, "hidden/").count(), 0);
    });

    it("serves a value only while its key is enabled", async () => {
      const kmsKeyId = "alias/payments";
      await holdfast(`key create --alias ${kmsKeyId}`);
      const read = await create("keyed/db", { kmsKeyId });

      await holdfast(`key disable ${kmsKeyId}`);
      await assert.rejects(read(), { code: "decryption_failed" });
      await holdfast(`key enable ${kmsKeyId}`);

      assert.equal(await read(), "first");
    });

    it("finds a secret by its description, and undoes a change", async () => {
      const read = await create("undone/db", { description: "Walrus feed" });
      await harness.client.putSecretValue({ secretId: "undone/db", secretString: "mistake" });

      assert.match(await holdfast("secret list --filter description=walrus"), /undone\/db/);
      await holdfast("secret rollback undone/db");

      assert.equal(await read(), "first");
    });

    it("imports a .env file, and exports it again", async () => {
      const file = join(harness.fleet.home, "app.env");
      writeFileSync(file, "API_KEY=imported\n");

      await holdfast(`import ${file} --prefix imported/ --yes`);

      assert.equal(await storedValue(harness, "imported/API_KEY"), "imported");
      assert.match(
        await holdfast("export - --prefix imported/ --format env"),
        /^API_KEY=.?imported/,
      );
    });

    it("has doctor report that no backups are scheduled", async () => {
      const { stdout } = await run("doctor");

      assert.match(stdout, /^warning +backups +No backups are scheduled/m);
    });

    it("sends a signed event to a webhook", async () => {
      await using receiver = await WebhookReceiver.start();
      const { signingKey } = await harness.client.createWebhook({ name: "ops", url: receiver.url });

      await create("announced/db");

      const delivery = await receiver.next("secret.created");
      assert.ok(isSigned(delivery, signingKey));
      assert.equal(delivery.event.detail?.["name"], "announced/db");
    });

    it("counts a read, and ships its audit record to the archive", async () => {
      const read = await create("counted/db", { tags: [{ key: "team", value: "payments" }] });

      await read();

      assert.match(await holdfast("usage --by tag --csv"), /,team=payments,1,2\n/);
      await until("the archive has the read", async () => {
        const { stdout } = await run(`audit search ${archive} --secret counted/db`);
        return stdout.includes("GetSecretValue");
      });
    });

    it("takes a new member, which serves what was stored before", async () => {
      await create("joined/db");

      const nodeId = await harness.fleet.addNode(harness.region);
      await harness.fleet.waitReady();

      const { grpc } = await harness.fleet.node(nodeId);
      assert.equal(await holdfast(`--endpoint ${grpc} secret get joined/db --value-only`), "first");
    });
  },
  { settings: { audit: { archive: { to: archive, every: "1s" } } } },
);
