// What `region unprotect` does with the server's plan, and without one.
import assert from "node:assert/strict";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, beforeEach, describe, it } from "mocha";
import { refuseCall } from "../../src/contract/errors/errors.ts";
import { serveRegion, token, type GrpcRegion } from "../support/grpc-region.ts";
import { runHoldfast, type Run } from "./run-holdfast.ts";

function plan({ prefix }: { readonly prefix?: string }): object {
  const denial = { principal: "p", action: "a", resource: "r" };
  if (prefix === "denied/") throw refuseCall("access_denied", denial);
  if (prefix === "failing/") throw refuseCall("malformed_request", { reason: "Broken" });
  const environments = [{ name: "shop/prod/", isProtected: true }, { name: "shop/dev/" }];
  return prefix === "shop/" ? { environments, moreCount: 3, hiddenCount: 2 } : {};
}

describe("holdfast region unprotect", () => {
  let region: GrpcRegion;
  let folder: string;
  let isRemoved: boolean;

  before(async () => {
    region = await serveRegion(async (operation, _caller, request) => {
      if (operation !== "UnprotectRegion") return plan(request);
      isRemoved = true;
      return { removed: true };
    });
    folder = await mkdtemp(join(tmpdir(), "holdfast-cli-"));
    await writeFile(join(folder, "ca.pem"), region.ca);
  });

  beforeEach(() => {
    isRemoved = false;
  });

  after(async () => {
    await region[Symbol.asyncDispose]();
    await rm(folder, { recursive: true });
  });

  function unprotect(prefix: string, flags: readonly string[], stdin?: string): Promise<Run> {
    const environment = {
      HOLDFAST_ENDPOINT: region.endpoint,
      HOLDFAST_TOKEN: token,
      HOLDFAST_CA_FILE: join(folder, "ca.pem"),
    };
    const words = ["region", "unprotect", "--to", "us-east-1", "--prefix", prefix, ...flags];
    return runHoldfast(words, { environment, stdin });
  }

  it("keeps a rule that environments need, and names them", async () => {
    const { exitCode, stderr } = await unprotect("shop/", ["--yes"]);
    assert.equal(exitCode, 1);
    assert.match(stderr, /of shop\/prod\/\.\n.*of shop\/dev\/\.\n.*further environments \(5\)/);
    assert.equal(isRemoved, false);
  });

  it("removes that rule only with the flags for both kinds of environment", async () => {
    assert.equal((await unprotect("shop/", ["--yes", "--force"])).exitCode, 1);
    await unprotect("shop/", ["--yes", "--force", "--override-protection"]);
    assert.equal(isRemoved, true);
  });

  it("asks only for the region's name, which a script can supply", async () => {
    assert.equal((await unprotect("other/", [], "us-east-1\n")).exitCode, 0);
    assert.equal(isRemoved, true);
  });

  it("keeps the rule without consent if the plan is denied", async () => {
    assert.equal((await unprotect("denied/", [])).exitCode, 2);
    assert.equal(isRemoved, false);
  });

  for (const [when, prefix, printed] of [
    ["silently if no environment is concerned", "other/", /^$/],
    ["silently if the plan is denied", "denied/", /^$/],
    ["even if the plan fails", "failing/", /^Warning: Could not check which environments/],
  ] as const) {
    it(`removes the rule with --yes, ${when}`, async () => {
      const { exitCode, stderr } = await unprotect(prefix, ["--yes"]);
      assert.equal(exitCode, 0, stderr);
      assert.match(stderr, printed);
      assert.equal(isRemoved, true);
    });
  }
});
