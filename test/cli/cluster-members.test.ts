// What the commands on members say about a real node.
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import { systemClock } from "../../src/base/clock.ts";
import { markAbandoned } from "../../src/core/storage/abandonment-file.ts";
import { loadConfiguration } from "../../src/node/config/config.ts";
import { checkNode } from "../../src/node/doctor/check-node.ts";
import { startDevNode, type DevNode } from "./dev-node.ts";
import { runHoldfast } from "./run-holdfast.ts";

describe("the commands on a region's members", () => {
  let node: DevNode;

  before(async () => {
    node = await startDevNode({ settings: { preferLeader: true } });
  });

  after(() => node[Symbol.asyncDispose]());

  async function failureOf(line: string): Promise<string> {
    const { environment } = node;
    const { exitCode, stderr } = await runHoldfast(line.split(" "), { environment });
    assert.equal(exitCode, 1);
    return stderr;
  }

  it("show the preferred leader in the table and in JSON", async () => {
    assert.match(await node.holdfast("cluster members"), /PreferredLeader[^]*true +│\n/);
    assert.match(await node.holdfast("cluster members -o json"), /"PreferredLeader": true/);
  });

  it("say that a replacement must join first, and suggest no member in its place", async () => {
    const message = await failureOf("cluster replace us-east-1-n1 us-east-1-n4");

    assert.match(message, /no member us-east-1-n4.*must join first.*cluster add --learner/);
    assert.doesNotMatch(message, /Did you mean/);
  });

  it("suggest no member with another number for removal", async () => {
    assert.doesNotMatch(await failureOf("cluster remove us-east-1-n4 --yes"), /Did you mean/);
  });

  it("still correct a misspelled ID", async () => {
    assert.match(await failureOf("cluster transfer us-eats-1-n1"), /Did you mean us-east-1-n1\?/);
  });

  it("include doctor, which says that a node was abandoned", async () => {
    const file = join(node.folder, "node", "config.json");
    const configuration = loadConfiguration(file);
    const recoveredAt = "2026-01-31T12:00:00.000Z";
    markAbandoned(configuration.dataDir, { clusterId: "b", address: "127.0.0.1:1", recoveredAt });

    const { findings } = await checkNode(configuration, systemClock.now());

    const finding = findings.find(({ check }) => check === "configuration");
    assert.equal(finding?.status, "error");
    assert.match(finding.message, /its cluster was abandoned/);
  });
});
