import assert from "node:assert/strict";
import { after, before, describe, it } from "mocha";
import { policyText } from "../core/access/example-policy.ts";
import { startDevNode, type DevNode } from "./dev-node.ts";
import { runHoldfast, type Run, type RunOptions } from "./run-holdfast.ts";

function lint(line: string, options: RunOptions = {}): Promise<Run> {
  return runHoldfast(`access policy lint ${line}`.trim().split(" "), options);
}

interface Result {
  readonly findings: readonly { readonly file: string; readonly check: string }[];
}

describe("holdfast access policy lint", () => {
  it("rejects anything but either files or --stored", async () => {
    for (const line of ["", "- --stored", "--stored --kind trust"]) {
      assert.equal((await lint(line)).exitCode, 2, line);
    }
  });

  describe("--stored", () => {
    let node: DevNode;
    before(async () => {
      node = await startDevNode();
    });
    after(async () => {
      await node[Symbol.asyncDispose]();
    });

    it("finds nothing in a new region", async () => {
      const { exitCode, stdout } = await lint("--stored", node);

      assert.equal(exitCode, 0, stdout);
    });

    it("lints managed, inline, trust and key policies", async () => {
      const { client } = node;
      const typo = { Effect: "Deny", Action: "kms:Decript", Resource: "*" };
      const trustPolicy = policyText({ ...typo, Principal: "*", Resource: undefined });
      await client.createPrincipal({ principal: "role/ci", trustPolicy });
      await client.createGroup({ group: "group/ops" });
      await client.putPolicy({ policyName: "keys", policyDocument: policyText(typo) });
      for (const holder of ["role/ci", "group/ops"]) {
        await client.putPolicy({ policyName: "own", holder, policyDocument: policyText(typo) });
      }
      const { account = "" } = await client.whoAmI();
      const policy = policyText(
        { Effect: "Allow", Principal: { AWS: account }, Action: "kms:*", Resource: "*" },
        { ...typo, Principal: "*" },
      );
      const { keyMetadata } = await client.createKey({ policy });

      const { exitCode, stdout } = await lint("--stored -o json", node);

      const { findings } = JSON.parse(stdout) as Result;
      assert.deepEqual(
        findings.map(({ file, check }) => `${file}: ${check}`),
        [
          "policy keys: UnknownAction",
          "trust policy of role/ci: UnknownAction",
          "policy own of role/ci: UnknownAction",
          "policy own of group/ops: UnknownAction",
          `policy of key/${keyMetadata?.keyId ?? ""}: UnknownAction`,
        ],
      );
      assert.equal(exitCode, 1);
    });

    it("names what it could not read, and exits with 1", async () => {
      const { client } = node;
      const principal = "user/auditor";
      const lists = policyText({ Effect: "Allow", Action: "holdfast:ListPolicies", Resource: "*" });
      await client.createPrincipal({ principal });
      await client.putPolicy({ policyName: "lists", policyDocument: lists });
      await client.attachPolicy({ policyName: "lists", holder: principal });
      const { token = "" } = await client.createToken({ principal });
      const environment = { ...node.environment, HOLDFAST_TOKEN: token };

      const { exitCode, stdout } = await lint("--stored", { environment });

      assert.match(stdout, /^Cannot read policy lists: .*holdfast:DescribePolicy/m);
      assert.match(stdout, /^Cannot read the list of keys: /m);
      assert.match(stdout, /^Findings +0$/m);
      assert.equal(exitCode, 1);
    });
  });
});
