// A webhook on three real nodes, created from the command line, while the leader is killed.
// Starting a region costs more than these tests, so they run on that of monitoring.slow.test.ts.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { after, before, it } from "mocha";
import { nodePlaces } from "../../cluster/local/places.ts";
import { HoldfastClient } from "../../src/client/client.ts";
import { holdfastProgram } from "../cli/run-holdfast.ts";
import { loopbackCertificate } from "../support/test-certificates.ts";
import { isSigned, WebhookReceiver } from "../support/webhook-receiver.ts";
import { regionName, type TestRegion } from "./test-region.ts";
import { until } from "../support/waiting.ts";

/** Call it inside a `describe`. It leaves one node with a certificate that no client trusts. */
export function webhookTests(regionOf: () => TestRegion): void {
  const path = "/path-is-a-credential";
  let region: TestRegion;
  let receiver: WebhookReceiver;
  let client: HoldfastClient;
  let signingKey: string;

  async function holdfast(...args: string[]): Promise<string> {
    const endpoints = region.nodes().map(({ grpc }) => grpc);
    const env = { HOME: region.home, ...region.environment, HOLDFAST_ENDPOINT: endpoints.join() };
    const options = { env };
    const command = [holdfastProgram, "webhook", ...args];
    return (await promisify(execFile)(process.execPath, command, options)).stdout;
  }

  before(async () => {
    [region, receiver] = [regionOf(), await WebhookReceiver.start()];
    const endpoints = region.nodes().map(({ grpc }) => grpc);
    const token = region.environment["HOLDFAST_TOKEN"] ?? "";
    client = new HoldfastClient({ endpoints, ca: region.ca, token });
    await until("every member has announced its feature level", async () => {
      const { members } = await client.clusterStatus();
      return members.every(({ featureLevel }) => featureLevel !== undefined);
    });
    const file = join(region.home, "url");
    writeFileSync(file, `${receiver.url}${path}\n`);
    const printed = await holdfast(
      "create",
      "hook",
      "--url-file",
      file,
      "--event",
      "secret.*",
      "--event",
      "certificate.expiring",
    );
    writeFileSync(file, "");
    signingKey = /whsec_\S+/.exec(printed)?.[0] ?? "";
  });

  after(async () => {
    client[Symbol.dispose]();
    await receiver[Symbol.asyncDispose]();
  });

  it("is delivered by the next leader, with the same ID, when the leader dies in an attempt", async () => {
    await client.createSecret({ name: "hooked", secretString: "one" });
    await receiver.next("secret.created");
    receiver.respond = () => "hang";
    await client.putSecretValue({
      secretId: "hooked",
      secretString: "two",
      versionStages: ["blue"],
    });
    await client.putSecretValue({ secretId: "hooked", secretString: "three" });
    await until("the attempt has begun", () => receiver.attempts.length > 1);
    const interrupted = receiver.attempts[1];

    await region.fleet.kill((await region.fleet.waitLeader(regionName)).id, "SIGKILL");
    receiver.respond = () => 200;

    const first = await receiver.next("secret.changed");
    const second = await receiver.next("secret.changed");
    assert.equal(first.body, interrupted?.body);
    assert.deepEqual(
      [first, second].map(({ event }) => event.detail?.["labelUpdated"]),
      ["blue", "AWSCURRENT"],
    );
    assert.ok(isSigned(first, signingKey));
  });

  it("is inspected and tested from the command line", async () => {
    await until("the backlog is empty", async () => {
      return (await client.describeWebhook({ name: "hook" })).backlog === 0;
    });
    assert.match(await holdfast("show", "hook"), /secret\.changed/);
    receiver.respond = () => 500;
    await assert.rejects(holdfast("test", "hook"), { code: 1, stdout: /HTTP 500/ });
  });

  it("announces the expiring certificate of a follower", async () => {
    receiver.respond = () => 200;
    await region.fleet.waitReady({ part: { kind: "region", region: regionName } });
    const leader = await region.fleet.waitLeader(regionName);
    const follower = region.nodes().find(({ id }) => id !== leader.id)?.id ?? "";
    const files = nodePlaces(region.home, regionName, follower).server;
    const { cert, key } = await loopbackCertificate(undefined, new Date(Date.now() + 3_600_000));
    writeFileSync(files.cert, cert);
    writeFileSync(files.key, key);

    await region.fleet.kill(follower, "SIGHUP");

    const { detail = {} } = (await receiver.next("certificate.expiring")).event;
    assert.deepEqual([detail["nodeId"], detail["certificate"]], [follower, "server"]);
  });

  it("leaves its URL and signing key in no log, audit record or data file", () => {
    const files = readdirSync(region.home, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map((entry) => readFileSync(join(entry.parentPath, entry.name), "latin1"));

    assert.ok(
      files.some((text) => text.includes('"CreateWebhook"')),
      "the audit log is searched",
    );
    assert.ok(!files.some((text) => text.includes(path) || text.includes(signingKey)));
  });
}
