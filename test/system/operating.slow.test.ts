// What an operator sees of a real region as its members are sealed and stopped.
import assert from "node:assert/strict";
import { after, before, describe, it } from "mocha";
import { nodePlaces } from "../../cluster/local/places.ts";
import { packageVersion } from "../../src/base/package-folder.ts";
import { ownFeatureLevel } from "../../src/core/machine/feature-level.ts";
import { runHoldfast, type Run } from "../cli/run-holdfast.ts";
import { regionName, TestRegion } from "./test-region.ts";
import { until } from "../support/waiting.ts";

type Row = Readonly<Record<string, unknown>>;

describe("the operator's view of a region", () => {
  let region: TestRegion;
  /** The endpoint is the first node. */
  const [second, third] = ["us-east-1-n2", "us-east-1-n3"];

  before(async () => {
    region = await TestRegion.open();
  });

  after(() => region[Symbol.asyncDispose]());

  function holdfast(...words: readonly string[]): Promise<Run> {
    const environment = { ...region.environment, HOLDFAST_HOME: region.home };
    return runHoldfast(words, { environment });
  }

  async function untilShown(nodeId: string, field: string, value: unknown): Promise<void> {
    await until(`${nodeId} has ${field} ${String(value)}`, async () => {
      const { members } = await region.client("us-east-1-n1").call("Status", {});
      return (members as Row[]).some((row) => row["nodeId"] === nodeId && row[field] === value);
    });
  }

  it("has every member ready, with its version", async () => {
    const waited = await holdfast("cluster", "wait");
    for (const nodeId of [second, third]) await untilShown(nodeId, "sealed", false);

    const { stdout } = await holdfast("status", "--output", "json");

    assert.deepEqual([waited.exitCode, waited.stdout], [0, "Every member is ready.\n"]);
    const { Members } = JSON.parse(stdout) as { readonly Members: readonly Row[] };
    assert.deepEqual(
      Members.map((row) => [row["Reachable"], row["Sealed"], row["Version"], row["FeatureLevel"]]),
      Array(3).fill([true, false, packageVersion(), ownFeatureLevel]),
    );
  });

  /** The exit code, and each finding that is not ok as a line. */
  async function doctor(...words: readonly string[]): Promise<[number | null, string]> {
    const { exitCode, stdout } = await holdfast("doctor", "--output", "json", ...words);
    const { Findings } = JSON.parse(stdout) as { Findings: Record<string, string>[] };
    const problems = Findings.filter((row) => row["Status"] !== "ok");
    return [exitCode, problems.map((row) => Object.values(row).join(" ")).join("\n")];
  }

  const configOf = (nodeId: string): string => nodePlaces(region.home, regionName, nodeId).config;

  it("passes the doctor, because the local cluster needs no backups", async () => {
    const [exitCode, problems] = await doctor("--config", configOf(second));

    assert.equal(exitCode, 0, problems);
    assert.doesNotMatch(problems, /skipped|ports|quorum|backups/);
  });

  it("shows a sealed member, and waits until it is unsealed", async () => {
    await holdfast("seal", "--node", second);

    const early = await holdfast("cluster", "wait", "--timeout", "1", "--output", "json");
    await untilShown(second, "sealed", true);
    const { stdout } = await holdfast("status");
    const [exitCode, problems] = await doctor("--config", configOf(second));
    const waiting = holdfast("cluster", "wait");
    await holdfast("unseal", "--node", second);

    assert.equal(early.exitCode, 1);
    assert.ok(
      (JSON.parse(early.stdout) as { Waiting: string[] }).Waiting.includes(`${second} is sealed`),
    );
    assert.match(stdout, /Reachable │ Sealed[^]*us-east-1-n2 │ voter +│ true +│ true/);
    assert.equal(exitCode, 1);
    assert.match(problems, /node error The node is sealed[^]*seal error us-east-1-n2 is sealed/);
    assert.equal((await waiting).exitCode, 0);
  });

  it("shows a stopped member as unreachable, and not by what it last reported", async () => {
    await region.fleet.stop({ kind: "node", nodeId: third });

    const { exitCode, stderr } = await holdfast("cluster", "wait", "--timeout", "1");

    assert.equal(exitCode, 1);
    assert.match(stderr, /us-east-1-n3 does not respond at 127\.0\.0\.1:\d+\.\n[^]*Not ready/);
    await untilShown(third, "reachable", false);
    await untilShown(third, "sealed", undefined);
  });

  it("has the doctor name the lost quorum, and exit with 3 when no node responds", async () => {
    await region.fleet.stop({ kind: "node", nodeId: second });
    await untilShown(second, "reachable", false);

    const [exitCode, problems] = await doctor();

    assert.equal(exitCode, 1);
    assert.match(problems, /quorum error There is no quorum: 1 of 3[^]*us-east-1-n3 does not/);
    assert.equal((await doctor("--endpoint", region.node(third).grpc))[0], 3);
  });
});
