// Short scenarios that run on a node in the test's process, and on the bundled server too.
// A title starts with the features that it covers.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "mocha";
import type { DevNode } from "../cli/dev-node.ts";
import { runHoldfast } from "../cli/run-holdfast.ts";
import { until } from "../support/waiting.ts";
import { isSigned, WebhookReceiver } from "../support/webhook-receiver.ts";
import { serveAllowed } from "../features/syncs/stand-ins/allowed.ts";
import { GitHubStandIn } from "../features/syncs/stand-ins/github.ts";
import { storeAll } from "../support/defined-environment.ts";

type Subject = () => Pick<DevNode, "client" | "environment" | "folder">;

export function stepsOn(node: Subject) {
  function run(line: string, token?: string) {
    const environment = { ...node().environment, ...(token && { HOLDFAST_TOKEN: token }) };
    return runHoldfast(line.split(" "), { environment });
  }

  async function holdfast(line: string, token?: string): Promise<string> {
    const { exitCode, stdout, stderr } = await run(line, token);
    assert.equal(exitCode, 0, stdout + stderr);
    return stdout + stderr;
  }

  async function valueOf(secretId: string): Promise<string | undefined> {
    return (await node().client.getSecretValue({ secretId })).secretString;
  }

  async function create(name: string, more = {}): Promise<() => Promise<unknown>> {
    await node().client.createSecret({ name, secretString: "first", ...more });
    return () => valueOf(name);
  }

  async function createUser(name: string): Promise<string> {
    const principal = `user/${name}`;
    await node().client.createPrincipal({ principal });
    return (await node().client.createToken({ principal })).token ?? assert.fail();
  }

  return { run, holdfast, valueOf, create, createUser };
}

/** `archive` is the folder to which the node ships its audit log. */
export function featureScenarios(node: Subject, archive: string): void {
  const { run, holdfast, valueOf, create, createUser } = stepsOn(node);

  it("grants: grants a folder, and revokes it", async () => {
    await create("granted/db");
    const token = await createUser("grantee");

    await holdfast("access grant user/grantee read granted/");
    assert.equal(await holdfast("secret get granted/db --value-only", token), "first");
    await holdfast("access revoke user/grantee granted/");

    assert.equal((await run("secret get granted/db", token)).exitCode, 1);
  });

  it("incidents: offboards a user, and lists what they have read", async () => {
    await create("seen/db", { secretString: "Seen-Passw0rd-4711" });
    const token = await createUser("leaver");
    await holdfast("access grant user/leaver read seen/");
    await holdfast("secret get seen/db", token);

    assert.match((await run("access offboard user/leaver -o text")).stdout, /^seen\/db\t/m);
    assert.equal((await run("secret get seen/db", token)).exitCode, 1);
  });

  it("grants: gives access once another user has approved the request", async () => {
    await create("requested/db");
    const [dana, lee] = [await createUser("dana"), await createUser("lee")];
    const parties = "--requesters user/dana --approvers user/lee";
    await holdfast(`access approval set requested/ --level read ${parties}`);

    const asked = await holdfast("access request read requested/ --for 1h --reason Outage", dana);
    assert.equal((await run("secret get requested/db", dana)).exitCode, 1);
    await holdfast(/access approve \S+/.exec(asked)?.[0] ?? assert.fail(asked), lee);

    assert.equal(await holdfast("secret get requested/db --value-only", dana), "first");
  });

  it("core: serves a value only while its key is enabled", async () => {
    const kmsKeyId = "alias/payments";
    await holdfast(`key create --alias ${kmsKeyId}`);
    const read = await create("keyed/db", { kmsKeyId });

    await holdfast(`key disable ${kmsKeyId}`);
    await assert.rejects(read(), { code: "decryption_failed" });
    await holdfast(`key enable ${kmsKeyId}`);

    assert.equal(await read(), "first");
  });

  it("search, undo: finds a secret by its description, and undoes a change", async () => {
    const read = await create("undone/db", { description: "Walrus feed" });
    await node().client.putSecretValue({ secretId: "undone/db", secretString: "mistake" });

    assert.match(await holdfast("secret list --filter description=walrus"), /undone\/db/);
    await holdfast("secret rollback undone/db");

    assert.equal(await read(), "first");
  });

  it("core: imports a .env file, and exports it again", async () => {
    const file = join(node().folder, "app.env");
    writeFileSync(file, "API_KEY=imported\n");

    await holdfast(`import ${file} --prefix imported/ --yes`);

    assert.equal(await valueOf("imported/API_KEY"), "imported");
    assert.match(await holdfast("export - --prefix imported/ --format env"), /^API_KEY=.?imported/);
  });

  it("backups: has doctor report that no backups are scheduled", async () => {
    const { stdout } = await run("doctor");

    assert.match(stdout, /^ok +backups +No backups are scheduled/m);
  });

  it("webhooks: sends a signed event to a webhook", async () => {
    await using receiver = await WebhookReceiver.start();
    const { signingKey } = await node().client.createWebhook({ name: "ops", url: receiver.url });

    await create("announced/db");

    const delivery = await receiver.next("secret.created");
    assert.ok(isSigned(delivery, signingKey));
    assert.equal(delivery.event.detail?.["name"], "announced/db");
  });

  it("syncs: copies an environment to GitHub, in a sealed box", async () => {
    const { client } = node();
    const github = new GitHubStandIn();
    await using served = await serveAllowed(github, client);
    await storeAll(client, { "synced/.environment": {}, "synced/KEY": "first" });
    const { destination, credential } = github;
    const named = { prefix: "synced/", name: "actions" };

    await client.createSync({ ...named, destination, credential, url: served.url });

    await until("the copy has arrived", () => github.values().get("KEY") === "first");
    await client.deleteSync(named);
  });

  it("usage, audit-shipping: counts a read, and ships its audit record to the archive", async () => {
    const read = await create("counted/db", { tags: [{ key: "team", value: "payments" }] });

    await read();

    assert.match(await holdfast("usage --by tag --csv"), /,team=payments,1,2\n/);
    await until("the archive has the read", async () => {
      const { stdout } = await run(`audit search ${archive} --secret counted/db`);
      return stdout.includes("GetSecretValue");
    });
  });
}
