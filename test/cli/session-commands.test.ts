import assert from "node:assert/strict";
import { after, before, describe, it } from "mocha";
import { CommandBench, policy } from "./command-bench.ts";

const given = {
  accessKeyId: "ASIAAAAAAAAAAAAAAAAA",
  secretAccessKey: "a+/b",
  sessionToken: "t-_1",
  token: "hfs_1",
};

describe("holdfast access, on sessions", () => {
  let bench: CommandBench;
  before(async () => {
    bench = await CommandBench.open((operation) =>
      Promise.resolve(operation === "AssumeRole" ? given : {}),
    );
  });
  after(async () => {
    await bench[Symbol.asyncDispose]();
  });

  it("prints what a shell needs to act as the role", async () => {
    const run = await bench.holdfast(
      "access assume-role deployer --session-name run-1 --for 900 --external-id x " +
        "--tag a=b --policy FOLDER/policy",
    );

    assert.equal(run.exitCode, 0, run.stderr);
    const [operation, request] = bench.requests[0] ?? [];
    assert.equal(operation, "AssumeRole");
    assert.deepEqual(
      { ...request },
      {
        role: "role/deployer",
        sessionName: "run-1",
        durationSeconds: 900,
        policy,
        externalId: "x",
        tags: [{ key: "a", value: "b" }],
      },
    );
    assert.deepEqual(run.stdout.split("\n"), [
      "export AWS_ACCESS_KEY_ID='ASIAAAAAAAAAAAAAAAAA'",
      "export AWS_SECRET_ACCESS_KEY='a+/b'",
      "export AWS_SESSION_TOKEN='t-_1'",
      "export HOLDFAST_TOKEN='hfs_1'",
      "",
    ]);
  });

  const asked = [
    [
      "update role/deployer --trust FOLDER/policy",
      "UpdatePrincipal",
      { principal: "role/deployer", trustPolicy: policy },
    ],
    ["end-sessions role/deployer", "EndSessions", { principal: "role/deployer" }],
    ["end-sessions user/alice", "EndSessions", { principal: "user/alice" }],
  ] as const;
  for (const [line, operation, request] of asked) {
    it(`asks for ${operation}: ${line}`, async () => {
      const run = await bench.holdfast(`access ${line}`);

      assert.equal(run.exitCode, 0, run.stderr);
      assert.equal(bench.requests[0]?.[0], operation);
      assert.deepEqual({ ...bench.requests[0][1] }, request);
    });
  }
});
