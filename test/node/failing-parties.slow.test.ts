// One node whose jobs all have work, and whose outside parties all fail at the same time.
//
// The moved clock skips every backoff and interval. A socket's deadline runs on the system's
// timers, so the hang lasts as long as the longest of them, which is the minute of S3.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { afterEach, beforeEach, describe, it } from "mocha";
import { hostAndPort } from "../../src/base/host-and-port.ts";
import { nodeId } from "../../src/base/ids.ts";
import { dayMs } from "../../src/core/secrets/limits.ts";
import { hourMs } from "../../src/core/secrets/rotation-window.ts";
import { tryLogins } from "../../src/core/services/follow-ups.ts";
import { nodeCaller } from "../../src/core/services/node-caller.ts";
import { addressesAt } from "../../src/node/config/node-directory.ts";
import { fourFreePorts, startDevNode, type DevNode } from "../cli/dev-node.ts";
import { problemsIn, type CheckId } from "../core/health/drill.ts";
import { query } from "../features/leases/leased-region.ts";
import { GitHubStandIn } from "../features/syncs/stand-ins/github.ts";
import { serve } from "../features/syncs/stand-ins/stand-in.ts";
import { storeAll } from "../support/defined-environment.ts";
import { faults, FaultyGate, type Fault } from "../support/faulty-gate.ts";
import { serveBucket } from "../support/memory-bucket.ts";
import { MovableClock } from "../support/movable-clock.ts";
import { postgresServer } from "../support/postgres-server.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { eventually, until } from "../support/waiting.ts";
import { WebhookReceiver } from "../support/webhook-receiver.ts";
import { jobTable, listJobKinds, type Party } from "./job-table.ts";

/** A job that shares a party with another job has a finding of its own. */
type Trouble = Party | "objections" | "ca-bundle";

/** What `doctor` says when each party fails. */
const findings: Readonly<Record<Trouble, readonly [CheckId, RegExp]>> = {
  destination: ["leader/syncs", /The sync ci of .* has stopped/],
  receiver: ["leader/webhooks", /The webhook ops cannot deliver/],
  bucket: ["status/backups", /The last (backup failed|verified backup is)/],
  archive: ["leader/audit-shipping", /audit archive/],
  collector: ["leader/audit-shipping", /audit collector/],
  "rotated database": ["leader/rotations", /rotation of db/],
  "idle database": ["leader/follow-ups", /login of idle could not be tried/],
  objections: ["leader/deadlines", /next rotation of idle may fail/],
  pooler: ["leader/deadlines", /next rotation of pooled .* one of its other addresses/],
  "leasing database": ["leader/leases", /revocation for leased is stuck/],
  region: ["leader/replication", /Replication to eu-west-1 fails/],
  "ca-bundle": ["leader/ca-rotation", /eu-west-1 has not confirmed the CA bundle/],
  "key program": ["leader/unsealing", /key program does not return/],
};
const parties = Object.keys(findings) as Trouble[];

const keyScripts: Readonly<Record<Fault | "work", string>> = {
  work: "exec cat",
  throw: "exit 3",
  hang: "exec tail -f /dev/null",
  "return nonsense": "echo nonsense",
};

describe("a node whose outside parties fail", () => {
  let clock: MovableClock;
  let stack: AsyncDisposableStack;
  const gates = new Map<Trouble, FaultyGate>();
  let github: GitHubStandIn;
  let keyScript: string;
  let node: DevNode;

  /** Returns the address at which the node reaches the server on `port`. */
  async function gateTo(party: Party, port: number | string): Promise<string> {
    const gate = stack.use(await FaultyGate.open());
    gate.target = Number(port);
    gates.set(party, gate);
    return `127.0.0.1:${gate.port}`;
  }

  function setFault(fault: Fault | undefined): void {
    for (const gate of gates.values()) gate.set(fault);
    writeFileSync(keyScript, keyScripts[fault ?? "work"]);
  }

  async function startConfiguredNode(): Promise<DevNode> {
    const { path } = stack.use(await temporaryFolder());
    const write = (name: string, content: string): string => {
      writeFileSync(join(path, name), content, { mode: 0o600 });
      return join(path, name);
    };
    const bucket = stack.use(await serveBucket(new Map()));
    const credentials = "[default]\naws_access_key_id=TEST\naws_secret_access_key=test\n";
    const inBucket = async (party: Party) => ({
      to: `s3://bucket/${party}`,
      endpoint: `http://${await gateTo(party, (bucket.address() as AddressInfo).port)}`,
      region: "us-east-1",
      credentialsFile: write("credentials", credentials),
    });
    const collector = stack.use(await serve({ respond: () => ({ status: 204 }) }));
    const https = {
      url: `https://${await gateTo("collector", new URL(collector.url).port)}`,
      caFile: write("collector.pem", collector.ca),
    };
    keyScript = write("key.sh", keyScripts.work);
    const settings = {
      backup: { ...(await inBucket("bucket")), every: "5m" },
      audit: { https, archive: { ...(await inBucket("archive")), every: "1s" } },
      unseal: [{ kind: "command", program: ["sh", keyScript], timeoutMs: 5_000 }],
      outbound: { syncHosts: ["127.0.0.1"] },
      rotation: { plainOnLoopback: true },
    };
    return startDevNode({ clock, settings });
  }

  async function linkRegion(): Promise<void> {
    const port = await fourFreePorts();
    const own = addressesAt({ host: "127.0.0.1", port });
    const region = await gateTo("region", hostAndPort(own.region).port);
    const settings = { advertise: { ...own, region } };
    const europe = stack.use(await startDevNode({ clock, region: "eu-west-1", port, settings }));
    await europe.client.joinRegion({ ticket: String((await node.client.inviteRegion({})).ticket) });
    // After an outage, a node seeks the confirmation of each region that has its identities.
    await node.client.shareIdentities({ region: "eu-west-1" });
    await europe.client.followIdentities({ region: node.services.identity.region, force: true });
  }

  // Each test has its own node, because a lease needs a clock that agrees with the database's.
  beforeEach(async function () {
    clock = new MovableClock();
    stack = new AsyncDisposableStack();
    github = new GitHubStandIn(() => clock.now());
    const postgres = stack.use(await postgresServer(this));
    node = stack.use(await startConfiguredNode());
    const { client } = node;
    await linkRegion();

    const served = stack.use(await serve(github));
    const url = `https://${await gateTo("destination", new URL(served.url).port)}`;
    const { destination, credential } = github;
    await client.allowSyncDestination({ destination: "github", url, caCertificates: served.ca });
    await storeAll(client, { "shop/dev/.environment": {}, "shop/dev/KEY": "first" });
    await client.createSync({ prefix: "shop/dev/", name: "ci", destination, url, credential });

    const receiver = stack.use(await WebhookReceiver.start());
    const hook = `http://${await gateTo("receiver", new URL(receiver.url).port)}`;
    await client.createWebhook({ name: "ops", url: hook });

    const { place, superuser } = postgres;
    const portOf = async (party: Party) => hostAndPort(await gateTo(party, place.port)).port;
    const storeLogin = (name: string, login: object) =>
      client.createSecret({ name, secretString: JSON.stringify({ ...place, ...login }) });
    // The job `objections` tries only a login with `sameServer`, and `logins` only an idle one.
    const rotated = {
      db: { port: await portOf("rotated database") },
      idle: { port: await portOf("idle database"), sameServer: [`127.0.0.1:${place.port}`] },
      pooled: { sameServer: [await gateTo("pooler", place.port)] },
    };
    for (const [name, addresses] of Object.entries(rotated)) {
      await query(postgres, `CREATE USER ${name} PASSWORD 'first'`);
      await storeLogin(name, { username: name, password: "first", ...addresses });
      await client.rotateSecret({
        secretId: name,
        rotationLambdaArn: "postgres-single-user",
        rotationRules: { automaticallyAfterDays: 30 },
      });
    }
    for (const name of Object.keys(rotated)) await untilRotated(name);
    await query(postgres, "CREATE ROLE app");
    await storeLogin("lessor", { ...superuser, port: await portOf("leasing database") });
    await client.createLeasedSecret({ name: "leased", superuser: "lessor", databaseRole: "app" });
    await client.getSecretValue({ secretId: "leased" });
    await untilAllAreWell();
  });

  afterEach(async () => {
    for (const gate of gates.values()) gate.set(undefined);
    await stack.disposeAsync();
  });

  /** Each look also proves that the node serves. */
  async function listReported(): Promise<{ reported: Trouble[]; said: string }> {
    const name = `served/${clock.now()}`;
    await node.client.createSecret({ name, secretString: name });
    assert.equal((await node.client.getSecretValue({ secretId: name })).secretString, name);
    const { findings: all } = await node.client.checkHealth({ runKeyPrograms: true });
    const said = (party: Trouble): string => problemsIn(all, findings[party][0]);
    clock.advance(60_000);
    return {
      reported: parties.filter((party) => findings[party][1].test(said(party))),
      said: [...new Set(parties.map(said))].join("\n"),
    };
  }

  /** Waits until `isDone` has held for each party. */
  async function untilEach(
    isDone: (party: Trouble, reported: Trouble[]) => boolean,
  ): Promise<void> {
    let awaited = parties;
    let last = "";
    await eventually(
      async () => {
        const { reported, said } = await listReported();
        awaited = awaited.filter((party) => !isDone(party, reported));
        last = said;
        return awaited.length === 0;
      },
      () => `awaiting ${awaited.join(", ")}, while doctor says: ${last}`,
    );
  }

  async function untilAllAreWell(): Promise<void> {
    await untilEach((party, reported) => !reported.includes(party));
    await untilRotated("db");
  }

  function untilRotated(secretId: string): Promise<void> {
    return eventually(
      async () =>
        (await node.client.describeRotation({ secretId })).rotation?.state === "succeeded",
    );
  }

  /** Each look has skipped a minute, which the node takes for an outage. A second is too short. */
  async function isUnconfirmed(): Promise<boolean> {
    clock.advance(1_000);
    return (await node.client.status()).unconfirmed === true;
  }

  it("runs exactly the jobs of the table", async () => {
    const { jobs } = await node.client.status();

    // Only a node with a bootstrap file has that job.
    assert.deepEqual([...listJobKinds(jobs), "bootstrap"].sort(), Object.keys(jobTable).sort());
  });

  for (const fault of faults) {
    it(`serves while they ${fault}, reports each, and recovers`, async () => {
      setFault(fault);
      // The job `objections` asks a healthy database once a day, and a failing one once an hour.
      clock.advance(dayMs);
      await node.client.putSecretValue({ secretId: "shop/dev/KEY", secretString: fault });
      await node.client.rotateSecret({ secretId: "db" });
      await node.client.revokeLeases({ secretId: "leased" });
      await node.client.rotateCa({ step: "prepare" });
      // A failover or a restore makes the same request.
      const caller = nodeCaller(node.services, nodeId("n1"), { deadlineMs: Infinity });
      await tryLogins({ deps: node.services, caller });
      await untilEach(
        (party, reported) => reported.includes(party) && gates.get(party)?.wasMet !== false,
      );
      await until("the region serves without its standby's confirmation", isUnconfirmed);

      setFault(undefined);
      await until("the standby has confirmed", async () => !(await isUnconfirmed()));
      clock.advance(hourMs);
      await untilAllAreWell();
      assert.deepEqual((await node.client.describeCa({})).behind, []);
      assert.equal(github.values().get("KEY"), fault);
      assert.equal(problemsIn((await node.client.checkHealth({})).findings, "leader/jobs"), "");
    });
  }
});
