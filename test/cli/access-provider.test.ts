import assert from "node:assert/strict";
import { after, before, describe, it } from "mocha";
import { CommandBench, policy } from "./command-bench.ts";

describe("holdfast access provider", () => {
  let bench: CommandBench;
  before(async () => {
    bench = await CommandBench.open(() => Promise.resolve({}));
  });
  after(async () => {
    await bench[Symbol.asyncDispose]();
  });

  const provider = "provider/ci";
  const principal = "role/deployer";
  const asked: readonly (readonly [line: string, operation: string, request: object])[] = [
    [
      "put ci --issuer https://a.example.com --audience holdfast --keys-url https://a.example.com/keys",
      "PutIdentityProvider",
      {
        provider,
        issuer: "https://a.example.com",
        audience: "holdfast",
        keysUrl: "https://a.example.com/keys",
      },
    ],
    [
      "put ci --authorities FOLDER/policy",
      "PutIdentityProvider",
      { provider, authorities: policy },
    ],
    ["list", "ListIdentityProviders", {}],
    ["delete ci", "DeleteIdentityProvider", { provider }],
    [
      "bind ci role/deployer --claim repository=acme/shop --claim ref=refs/heads/main --force",
      "BindIdentity",
      {
        provider,
        principal,
        claims: [
          { key: "repository", value: "acme/shop" },
          { key: "ref", value: "refs/heads/main" },
        ],
      },
    ],
    [
      "unbind ci role/deployer --id 00112233445566778899",
      "UnbindIdentity",
      { provider, principal, identityId: "00112233445566778899" },
    ],
  ];
  for (const [line, operation, request] of asked) {
    it(`asks for ${operation}: ${line}`, async () => {
      const run = await bench.holdfast(`access provider ${line}`);

      assert.equal(run.exitCode, 0, run.stderr);
      const given = bench.requests.at(-1);
      assert.equal(given?.[0], operation);
      assert.deepEqual({ ...given[1] }, request);
    });
  }
});
