import assert from "node:assert/strict";
import { after, before, describe, it } from "mocha";
import { CommandBench, policy } from "./command-bench.ts";

const policyName = "read";
const tags = [{ key: "a", value: "b" }];

const requests: readonly (readonly [line: string, operation: string, request: object])[] = [
  [
    "create role/shop --path /ci/ --description text --max-session 7200",
    "CreatePrincipal",
    { principal: "role/shop", path: "/ci/", description: "text", maxSessionSeconds: 7_200 },
  ],
  [
    "update user/alice --tag a=b --boundary read --untag c d",
    "UpdatePrincipal",
    { principal: "user/alice", tags, removeTags: ["c", "d"], permissionsBoundary: "read" },
  ],
  ["create group/all --path /ci/", "CreateGroup", { group: "group/all", path: "/ci/" }],
  ["show group/all", "DescribeGroup", { group: "group/all" }],
  ["policy tag read --tag a=b --untag c", "TagPolicy", { policyName, tags, removeTags: ["c"] }],
  ["policy holders read", "ListPolicyHolders", { policyName }],
  [
    "policy version add read --file FOLDER/policy --use",
    "CreatePolicyVersion",
    { policyName, policyDocument: policy, setAsDefault: true },
  ],
  ["policy version show read v2", "DescribePolicy", { policyName, versionId: "v2" }],
  ["policy version use read v2", "SetDefaultPolicyVersion", { policyName, versionId: "v2" }],
  ["policy version delete read v2", "DeletePolicyVersion", { policyName, versionId: "v2" }],
];

describe("holdfast access: paths, settings and policy versions", () => {
  let bench: CommandBench;
  before(async () => {
    bench = await CommandBench.open(() => Promise.resolve({}));
  });
  after(async () => {
    await bench[Symbol.asyncDispose]();
  });

  for (const [line, operation, request] of requests) {
    it(`calls ${operation}: ${line}`, async () => {
      const run = await bench.holdfast(`access ${line}`);

      assert.equal(run.exitCode, 0, run.stderr);
      const [given] = bench.requests;
      assert.equal(given?.[0], operation);
      assert.deepEqual({ ...given[1] }, request);
    });
  }
});
