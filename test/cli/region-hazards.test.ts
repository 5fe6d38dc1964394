// What stops a script that links two regions, or moves their secrets.
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "mocha";
import { until } from "../support/waiting.ts";
import { startDevNode, type DevNode } from "./dev-node.ts";
import { runHoldfast, type Run } from "./run-holdfast.ts";

describe("the hazards of two regions", () => {
  let primary: DevNode;
  let standby: DevNode;

  /** Uses the primary's administrator, whom the standby knows once it follows. */
  function inStandby(line: string): Promise<Run> {
    const HOLDFAST_TOKEN = String(primary.environment["HOLDFAST_TOKEN"]);
    return runHoldfast(line.split(" "), {
      environment: { ...standby.environment, HOLDFAST_TOKEN },
    });
  }

  async function follow(): Promise<void> {
    await standby.holdfast("region identities follow us-east-1 --yes");
    await until("it follows", async () => (await inStandby("secret list")).exitCode === 0);
  }

  beforeEach(async () => {
    [primary, standby] = [await startDevNode(), await startDevNode({ region: "eu-west-1" })];
    await standby.holdfast(`region join ${(await primary.holdfast("region invite")).trim()}`);
    await primary.holdfast("region identities share eu-west-1");
    await primary.holdfast("secret set shop/db password=first");
  });

  afterEach(async () => {
    for (const node of [primary, standby]) await node[Symbol.asyncDispose]();
  });

  it("keep a region's identities until the plan of following is confirmed", async () => {
    const { exitCode, stderr } = await runHoldfast(
      "region identities follow us-east-1".split(" "),
      standby,
    );

    assert.match(stderr, /will be replaced[^]*--yes/);
    assert.equal(exitCode, 2);
    assert.match(await standby.holdfast("region identities show"), /^eu-west-1 manages/);
  });

  it("stop a failover onto a standby that has no copy, unless it is forced", async () => {
    await follow();
    await primary[Symbol.asyncDispose]();

    const refused = await inStandby("region failover --yes");
    assert.match(refused.stderr, /without a whole copy of us-east-1[^]*--force/);
    assert.equal(refused.exitCode, 1);
    assert.match((await inStandby("region identities show")).stdout, /^us-east-1 manages/);

    const forced = await inStandby("region failover --yes --force");
    assert.match(forced.stdout, /^No secret was moved/);
    assert.equal(forced.exitCode, 0);
  });

  it("let a failover onto a whole copy go on, and be repeated", async () => {
    await follow();
    await primary.holdfast("region protect --prefix shop");
    await primary[Symbol.asyncDispose]();

    assert.match((await inStandby("region failover --yes")).stdout, /moved to eu-west-1: 1/);
    assert.equal((await inStandby("region failover --yes --to eu-west-1")).exitCode, 0);
  });

  it("take the prefix of a rule for a folder, and list any other with its star", async () => {
    const refused = await runHoldfast("region protect --prefix sho --wait 0".split(" "), primary);
    assert.match(refused.stderr, /sho\/ has no secrets.*sho\*/);
    assert.equal(refused.exitCode, 2);

    await primary.holdfast("region protect --prefix shop --wait 0");
    await primary.holdfast("region protect --prefix db* --wait 0");

    assert.match(await primary.holdfast("region rules"), /--prefix shop\/\n.*--prefix 'db\*'/);
  });
});
