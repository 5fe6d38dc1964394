// A region of three nodes on 0.8.0, which is too old to run beside this build.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import { HoldfastClient } from "../../src/client/client.ts";
import { optionsFromEnvironment } from "../../src/client/environment.ts";
import { holdfastProgram, runHoldfast } from "../cli/run-holdfast.ts";
import { hasReleasedCommit, releasedBuild, type ReleasedBuild } from "./released-build.ts";
import { ThreeNodes } from "./three-nodes.ts";
import { until } from "../support/waiting.ts";

const way = /Upgrade every node to 0\.9\.0 first.* or stop every node and start the newer release/;

describe("a region on release 0.8.0", function () {
  this.bail(true);
  let released: ReleasedBuild;
  let nodes: ThreeNodes;
  const clientOf = (Client: typeof HoldfastClient, ...indexes: number[]) =>
    new Client(optionsFromEnvironment(nodes.environment(indexes)));

  before(async function () {
    if (!hasReleasedCommit("0.8.0")) this.skip();
    released = await releasedBuild("0.8.0");
    nodes = await ThreeNodes.found(released.cli);
    using client = clientOf(released.HoldfastClient, 1);
    await client.createSecret({ name: "db", secretString: "one" });
  });

  after(() => (nodes as ThreeNodes | undefined)?.[Symbol.asyncDispose]());

  it("is refused by one upgraded node, which can then go back", async () => {
    await nodes.stop(3);

    await nodes.start(3, holdfastProgram).printed(way);

    using others = clientOf(released.HoldfastClient, 1, 2);
    await others.putSecretValue({ secretId: "db", secretString: "two" });
    await nodes.stop(3);
    await nodes.start(3, released.cli).ready();
    using third = clientOf(released.HoldfastClient, 3);
    assert.equal((await third.getSecretValue({ secretId: "db" })).secretString, "two");
    await until("every member is at level 18", async () =>
      (await third.status()).members.every(({ featureLevel }) => featureLevel === 18),
    );
  });

  it("cannot be held at its level by this build", async () => {
    await nodes.stop(3);
    const file = join(nodes.directory(3), "config.json");
    const stored = readFileSync(file, "utf8");
    writeFileSync(file, JSON.stringify({ ...(JSON.parse(stored) as object), maxFeatureLevel: 18 }));

    const { exitCode, stderr } = await runHoldfast(["server", ...nodes.argumentsOf(3)], {});

    writeFileSync(file, stored);
    assert.equal(exitCode, 78);
    assert.match(stderr, way);
  });

  it("is upgraded by stopping every node, also while one stays down", async () => {
    await Promise.all([1, 2].map((index) => nodes.stop(index)));

    await Promise.all([1, 2].map((index) => nodes.start(index, holdfastProgram).ready()));

    using client = clientOf(HoldfastClient, 1, 2);
    assert.equal((await client.getSecretValue({ secretId: "db" })).secretString, "two");
    await client.putSecretValue({ secretId: "db", secretString: "three" });
    const { members } = await client.status();
    assert.deepEqual(
      members.map(({ featureLevel }) => featureLevel),
      [20, 20, 19],
    );
  });

  it("then refuses the node that is still on 0.8.0, until it is upgraded", async () => {
    nodes.start(3, released.cli);
    await nodes.server(1).printed(way);
    await nodes.stop(3);

    await nodes.start(3, holdfastProgram).ready();

    using client = clientOf(HoldfastClient, 3);
    assert.equal((await client.getSecretValue({ secretId: "db" })).secretString, "three");
  });
});
