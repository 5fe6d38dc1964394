import assert from "node:assert/strict";
import { after, before, describe, it } from "mocha";
import { CommandBench, policy } from "./command-bench.ts";
import { checksOf } from "./requested-checks.ts";

const metadata = { keyId: "k", aliases: ["alias/a"], keyState: "Enabled", versions: [], tags: [] };

describe("holdfast key", () => {
  let bench: CommandBench;
  before(async () => {
    bench = await CommandBench.open((operation) =>
      Promise.resolve(
        operation === "ListKeys"
          ? { keys: [metadata] }
          : { keyMetadata: metadata, keyId: "k", version: 2, secrets: ["db"], policy },
      ),
    );
  });
  after(async () => {
    await bench[Symbol.asyncDispose]();
  });

  const keyId = "k";
  const asked: readonly (readonly [line: string, operation: string, request: object])[] = [
    [
      "create --alias alias/a --description it --tag a=b --file FOLDER/policy",
      "CreateKey",
      { aliasName: "alias/a", description: "it", tags: [{ key: "a", value: "b" }], policy },
    ],
    ["list --limit 5 --next-token m", "ListKeys", { limit: 5, marker: "m" }],
    ["show k", "DescribeKey", { keyId }],
    ["enable k", "EnableKey", { keyId }],
    ["disable k", "DisableKey", { keyId }],
    ["rotate k --destroy-retired", "RotateKeyOnDemand", { keyId, destroyRetired: true }],
    ["rotate k --force", "RotateKeyOnDemand", { keyId, force: true }],
    ["rotate k --every 90", "EnableKeyRotation", { keyId, rotationPeriodInDays: 90 }],
    ["rotate k --never", "DisableKeyRotation", { keyId }],
    [
      "delete k --window 7 --force",
      "ScheduleKeyDeletion",
      { keyId, pendingWindowInDays: 7, force: true },
    ],
    ["restore k", "CancelKeyDeletion", { keyId }],
    ["alias create alias/a k", "CreateAlias", { aliasName: "alias/a", targetKeyId: "k" }],
    ["alias move alias/a k", "UpdateAlias", { aliasName: "alias/a", targetKeyId: "k" }],
    ["alias delete alias/a", "DeleteAlias", { aliasName: "alias/a" }],
    ["policy show k", "GetKeyPolicy", { keyId }],
    ["policy put k --file FOLDER/policy", "PutKeyPolicy", { keyId, policy }],
  ];
  for (const [line, operation, request] of asked) {
    it(`asks for ${operation}: ${line}`, async () => {
      const run = await bench.holdfast(`key ${line}`);

      assert.equal(run.exitCode, 0, run.stderr);
      const [, given] = bench.requests.find(([name]) => name === operation) ?? assert.fail();
      assert.deepEqual({ ...given }, { ...request, ...checksOf(operation) });
    });
  }

  it("changes description and tags one after the other, and shows what came of it", async () => {
    const run = await bench.holdfast("key update k --description= --tag a=b --untag c d");

    assert.deepEqual(
      bench.requests.map(([operation]) => operation),
      ["UpdateKeyDescription", "UntagKey", "TagKey", "DescribeKey"],
    );
    assert.match(run.stdout, /alias\/a/);
  });

  it("does not guess what is meant by two ways to rotate, or by nothing to change", async () => {
    for (const line of ["key rotate k --never --every 90", "key update k"]) {
      const run = await bench.holdfast(line);
      assert.equal(run.exitCode, 2, run.stdout);
      assert.equal(bench.requests.length, 0);
    }
  });
});

describe("holdfast key, with other regions and a full key", () => {
  let bench: CommandBench;
  const regions = [
    { region: "eu-west-1", keyState: "PendingDeletion" },
    { region: "ap-south-1" },
    { region: "us-west-2", keyState: "Disabled" },
    { region: "eu-north-1", keyState: "Destroyed" },
  ];
  before(async () => {
    const keyId = "arn:aws:kms:us-east-1:000000000000:key/k";
    bench = await CommandBench.open(() => Promise.resolve({ keyId, regions, onlySecrets: true }));
  });
  after(async () => {
    await bench[Symbol.asyncDispose]();
  });

  it("restore prints the command for each region that may still destroy the key", async () => {
    const { exitCode, stderr } = await bench.holdfast("key restore alias/a");

    assert.equal(exitCode, 0);
    assert.match(stderr, /eu-west-1 will still destroy the key.*holdfast key restore k$/m);
    assert.match(stderr, /ap-south-1 does not respond.*holdfast key restore k$/m);
    assert.match(stderr, /eu-north-1 has already destroyed/);
    assert.doesNotMatch(stderr, /us-west-2/);
  });

  it("disable names only the region that cannot hear of it", async () => {
    const { exitCode, stderr } = await bench.holdfast("key disable alias/a");

    assert.equal(exitCode, 0);
    assert.match(stderr, /^Warning: ap-south-1 does not respond.*key disable alias\/a\n$/);
  });

  it("rotate fails if applications got no new version", async () => {
    const { exitCode, stderr } = await bench.holdfast("key rotate alias/a --destroy-retired");

    assert.equal(exitCode, 1);
    assert.match(stderr, /Only the material for secrets was rotated/);
  });
});
