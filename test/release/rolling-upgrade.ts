// Two linked regions, set up and run by a release, are upgraded to the installed package as
// docs/operate/upgrades.md says, while clients of both releases write and read.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { readFileSync, rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { after, before, describe, it } from "mocha";
import { giveAmpleLimits } from "../../cluster/local/ample-limits.ts";
import type { LocalFleet } from "../../cluster/local/local-fleet.ts";
import { readNodeConfig, writeNodeConfig } from "../../cluster/local/node-config.ts";
import { nodePlaces } from "../../cluster/local/places.ts";
import { HoldfastClient } from "../../src/client/client.ts";
import { optionsFromEnvironment } from "../../src/client/environment.ts";
import { ownFeatureLevel } from "../../src/core/machine/feature-level.ts";
import { runHoldfast } from "../cli/run-holdfast.ts";
import { policyText } from "../core/access/example-policy.ts";
import { installedFromTarball } from "../support/installed-package.ts";
import { temporaryFolder, type TemporaryFolder } from "../support/temporary-folder.ts";
import { ownHost, startNode } from "./initialized-node.ts";
import { assertIncludes, primaryRegion, replicaRegion, runCli } from "./observations.ts";
import {
  hasReleasedCommit,
  releasedBuild,
  releases,
  type ReleasedBuild,
  type Version,
} from "./released-build.ts";
import { hangMs, until } from "../support/waiting.ts";

export function describeRollingUpgrade(version: Version): void {
  describe(`a rolling upgrade from release ${version}`, () => {
    upgradeFrom(version);
  });
}

function upgradeFrom(version: Version): void {
  const { commit, featureLevel } = releases[version];
  const cleanUp: (() => unknown)[] = [];
  let released: ReleasedBuild;
  let current: { readonly server: string; readonly cli: string };
  let home: TemporaryFolder;
  let fleet: LocalFleet;

  before(async function () {
    if (!hasReleasedCommit(version)) {
      console.warn(`      not run: commit ${commit} is missing: git fetch --unshallow`);
      this.skip();
    }
    released = await releasedBuild(version);
    const { folder, command } = await installedFromTarball();
    current = { server: join(folder, "dist/src/server/main.js"), cli: command };
    home = await temporaryFolder();
    cleanUp.push(() => home[Symbol.asyncDispose]());
    giveAmpleLimits(home.path);
    const shape = { regions: [primaryRegion, replicaRegion], nodesPerRegion: 3 };
    fleet = await released.LocalFleet.launch({
      home: home.path,
      shape,
      program: install(released.server),
    });
    cleanUp.push(() => fleet[Symbol.asyncDispose]());
    await fleet.waitReady();
    await fleet.introduce();
  });

  after(async () => {
    for (const step of cleanUp.toReversed()) await step();
  });

  /** The nodes start through this link, so it selects the build of the next one that starts. */
  function install(server: string): string {
    const link = join(home.path, "server.js");
    rmSync(link, { force: true });
    symlinkSync(server, link);
    return link;
  }

  /** Followers first, and the next node only when the previous one is ready. */
  async function roll(
    region: string,
    load: Load,
    server: string,
    maxFeatureLevel?: number,
  ): Promise<void> {
    install(server);
    const leader = await fleet.waitLeader(region);
    const followers = (await fleet.nodes({ kind: "region", region })).filter(
      ({ id }) => id !== leader.id,
    );
    for (const { id: nodeId } of [...followers, leader]) {
      const part = { kind: "node", nodeId } as const;
      await fleet.stop(part);
      const { config } = nodePlaces(home.path, region, nodeId);
      writeNodeConfig(config, { ...readNodeConfig(config), maxFeatureLevel });
      await fleet.start(part);
      await fleet.waitReady({ part });
      await load.untilProgress();
    }
  }

  async function clientOf(region: string, Client = HoldfastClient): Promise<HoldfastClient> {
    const environment = { ...fleet.environment(region), HOLDFAST_OTHER_REGIONS: undefined };
    const endpoints = (await fleet.nodes({ kind: "region", region })).map(({ grpc }) => grpc);
    // Only the deadline differs from the defaults.
    const client = new Client({
      ...optionsFromEnvironment(environment),
      endpoints,
      deadlineMs: hangMs,
    });
    cleanUp.push(() => {
      client.close();
    });
    return client;
  }

  /** Runs `change` under load on `region`; every write must arrive in `other` too. */
  async function underLoad(
    region: string,
    other: string,
    change: (load: Load) => Promise<void>,
  ): Promise<void> {
    const [own, replica] = [await clientOf(region), await clientOf(other)];
    const load = new Load([await clientOf(region, released.HoldfastClient), own], other);
    try {
      await load.untilProgress();
      await change(load);
    } finally {
      await load.stop();
    }
    assert.deepEqual(load.failures, []);
    for (const [secretId, value] of load.written) {
      assert.equal((await own.getSecretValue({ secretId })).secretString, value);
      await until(`${other} has ${secretId}`, async () => {
        const copy = await replica.getSecretValue({ secretId }).catch(() => undefined);
        return copy?.secretString === value;
      });
    }
    for (const node of await fleet.nodes()) {
      const log = readFileSync(nodePlaces(home.path, node.region, node.id).log, "utf8");
      const fatalLines = log.split("\n").filter((line) => line.includes('"level":60'));
      assert.equal(node.lastExit, null, [`${node.id} crashed`, ...fatalLines].join("\n"));
    }
    console.log(`      ${load.written.size * 3} requests, none failed`);
  }

  it("loses no request, and replicates to a region that is not upgraded", async () => {
    await underLoad(primaryRegion, replicaRegion, (load) =>
      roll(primaryRegion, load, current.server),
    );
  });

  it(`leaves the command of ${version} working, and today's prints the same JSON`, async () => {
    const environment = fleet.environment(primaryRegion);
    const old = (words: string): Promise<Record<string, unknown>> =>
      runCli(released.cli, words.split(" "), environment);
    await old(`secret create by-cli --value-file ${released.folder}/.npmrc --tag a=b`);
    await old("key create --alias alias/by-cli");
    await old("access create user/by-cli");
    await old(`backup create ${home.path}/backup`);
    await Promise.all(["cluster members", "region status", "audit heads"].map(old));
    assert.match(JSON.stringify(await old("secret get by-cli")), /engine-strict/);

    for (const words of [
      "secret get by-cli",
      "key list",
      "access show user/by-cli",
      "access whoami",
    ]) {
      const [expected, actual] = await Promise.all([
        old(words),
        runCli(current.cli, words.split(" "), environment),
      ]);
      assertIncludes(actual, expected);
    }
  });

  it(`has today's doctor and status check what a region of ${version} reports`, async () => {
    for (const command of ["doctor", "status"]) {
      const environment = fleet.environment(replicaRegion);
      const { exitCode, stdout } = await runHoldfast([command, "-o", "json"], { environment });
      const { Findings } = JSON.parse(stdout) as { Findings: Record<string, string>[] };

      const errors = Findings.filter(({ Status }) => Status === "error").map(({ Check }) => Check);
      assert.deepEqual(errors, ["backups"]);
      assert.equal(exitCode, command === "doctor" ? 1 : 0, stdout);
    }
  });

  it(`can be rolled back while maxFeatureLevel holds the region at level ${featureLevel}`, async () => {
    await underLoad(replicaRegion, primaryRegion, async (load) => {
      await roll(replicaRegion, load, current.server, featureLevel);
      await roll(replicaRegion, load, released.server);
    });
  });

  if (featureLevel < ownFeatureLevel) {
    it(`keeps ${version} out of the region once the feature level has risen`, async () => {
      const leader = await fleet.waitLeader(primaryRegion);
      const nodes = await fleet.nodes({ kind: "region", region: primaryRegion });
      const nodeId = nodes.find(({ id }) => id !== leader.id)?.id ?? "";
      const part = { kind: "node", nodeId } as const;
      install(released.server);
      await fleet.stop(part);
      await fleet.start(part);

      const { log } = nodePlaces(home.path, primaryRegion, nodeId);
      const message = `supports only up to level ${featureLevel}`;
      await until("it is rejected", () => readFileSync(log, "utf8").includes(message));
      await assert.rejects(fleet.waitReady({ part, withinMs: 1_000 }), { name: "FleetNotReady" });

      install(current.server);
      await fleet.stop(part);
      await fleet.start(part);
      await fleet.waitReady({ part });
    });
  }

  // These expire too soon for a fixture.
  it(`accepts the role sessions and join tokens that ${version} issued`, async () => {
    await using folder = await temporaryFolder();
    const [first, second] = [join(folder.path, "first"), join(folder.path, "second")];
    const init = ["init", "--region", primaryRegion, "--advertise", ownHost(1)];
    const whoami = ["access", "whoami"];
    let session: Readonly<Record<string, string>>;
    let identity: unknown;
    {
      await using old = await startNode(released.cli, first, init);
      using admin = new released.HoldfastClient(optionsFromEnvironment(old.environment()));
      const Principal = { AWS: "arn:aws:iam::000000000000:user/admin" };
      const trustPolicy = policyText({ Effect: "Allow", Action: "sts:AssumeRole", Principal });
      await admin.createPrincipal({ principal: "role/app", trustPolicy });
      const { token = "" } = await admin.assumeRole({ role: "role/app", sessionName: "old" });
      session = { ...old.environment(), HOLDFAST_TOKEN: token };
      identity = await runCli(released.cli, whoami, session);
    }
    const [token = ""] = readFileSync(join(first, "join-tokens"), "utf8").split("\n");

    // Its key is in its data directory, and its command line has no flag for that.
    await using _upgraded = await startNode(current.cli, first, init, { HOLDFAST_DEV: "0" });
    assertIncludes(await runCli(current.cli, whoami, session), identity);
    await using _joined = await startNode(current.cli, second, [
      "join",
      token,
      "--advertise",
      ownHost(2),
    ]);
  });
}

/** Each client creates replicated secrets, changes them and reads them back, without retrying. */
class Load {
  readonly written = new Map<string, string>();
  readonly failures: unknown[] = [];
  readonly #workers: readonly Promise<void>[];
  #isStopping = false;

  constructor(clients: readonly HoldfastClient[], replica: string) {
    this.#workers = [...clients, ...clients].map((client) => this.#work(client, replica));
  }

  async untilProgress(): Promise<void> {
    const goal = this.written.size + 8;
    await until("the load progresses", () => this.written.size >= goal || this.failures.length > 0);
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    await Promise.all(this.#workers);
  }

  async #work(client: HoldfastClient, region: string): Promise<void> {
    while (!this.#isStopping) {
      const [secretId, secretString] = [`load/${randomUUID()}`, randomUUID()];
      try {
        await client.createSecret({
          name: secretId,
          secretString: "first",
          tags: [],
          addReplicaRegions: [{ region }],
        });
        await client.putSecretValue({ secretId, secretString, versionStages: [] });
        assert.equal((await client.getSecretValue({ secretId })).secretString, secretString);
        this.written.set(secretId, secretString);
      } catch (error) {
        this.failures.push(error);
      }
      // Paces the load, which leaves CPU time for the node that starts.
      await pause(50);
    }
  }
}
