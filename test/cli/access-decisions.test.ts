import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import { refuseCall } from "../../src/contract/errors/errors.ts";
import { temporaryFolder, type TemporaryFolder } from "../support/temporary-folder.ts";
import { CommandBench, type Asked } from "./command-bench.ts";

/** Only what has to do with `db` is allowed. */
function decide(request: Asked): object {
  const allowed = request.resource === "db";
  return { allowed, reasons: [allowed ? "It may." : "It may not."] };
}

describe("holdfast access", () => {
  let bench: CommandBench;
  let folder: TemporaryFolder;
  before(async () => {
    folder = await temporaryFolder();
    bench = await CommandBench.open(async (operation, request, { onDenied }) => {
      if (operation === "TestAccess") return decide(request);
      if (operation === "ExplainDecision") return { reasons: ["No policy allows it."] };
      onDenied?.("n1/0000000000000007");
      throw refuseCall("kms_access_denied", {});
    });
  });
  after(async () => {
    await bench[Symbol.asyncDispose]();
    await folder[Symbol.asyncDispose]();
  });

  async function test(table: string) {
    const file = join(folder.path, "expected.yaml");
    await writeFile(file, table);
    return bench.holdfast(["access", "test", file]);
  }

  it("can tells whether somebody may, with what the request would have", async () => {
    const line =
      "access can user/alice secretsmanager:GetSecretValue db --with aws:SourceIp=10.0.0.1";
    const { stdout, exitCode } = await bench.holdfast(line);

    assert.deepEqual([stdout, exitCode], ["It may.\n", 0]);
    const [given] = bench.requests;
    assert.equal(given?.[0], "TestAccess");
    assert.deepEqual(
      { ...given[1] },
      {
        principal: "user/alice",
        action: "secretsmanager:GetSecretValue",
        resource: "db",
        context: [{ key: "aws:SourceIp", value: "10.0.0.1" }],
      },
    );
  });

  it("explain is what a denial points to, also where AWS's sentence names no decision", async () => {
    const { stderr, exitCode } = await bench.holdfast("secret get db");

    assert.equal(exitCode, 1);
    assert.match(
      stderr,
      /^Access denied\. .*\nAccess to KMS is not allowed\. An administrator can explain .* n1\/0{15}7\./,
    );
  });

  it("explain asks only the given endpoint, because a member's own address may be unreachable", async () => {
    const { stdout, stderr, exitCode } = await bench.holdfast("access explain n2/0000000000000007");

    assert.deepEqual([stdout, stderr, exitCode], ["No policy allows it.\n", "", 0]);
    assert.deepEqual(
      bench.requests.map(([operation]) => operation),
      ["ExplainDecision"],
    );
  });

  it("test ends with 0 when every decision is as expected, and gives lists as lists", async () => {
    const { stdout, stderr, exitCode } = await test(`
- { principal: user/a, action: x:Y, resource: db, expect: allow, with: { aws:TagKeys: [a, b] } }
- { principal: user/a, action: x:Y, resource: other, expect: deny }
`);

    assert.equal(exitCode, 0, stderr);
    assert.equal(stdout, "2 of 2 are as expected.\n");
    const [[, first] = []] = bench.requests;
    const { context } = first as { readonly context: readonly object[] };
    assert.deepEqual(
      context.map((each) => ({ ...each })),
      ["a", "b"].map((value) => ({ key: "aws:TagKeys", value })),
    );
  });

  it("test ends with 1 when one is not, and says why", async () => {
    const { stdout, exitCode } = await test(`
- { principal: user/a, action: x:Y, resource: db, expect: deny }
- { principal: user/a, action: x:Y, resource: other, expect: deny }
`);

    assert.equal(exitCode, 1);
    assert.match(stdout, /Expected to deny: It may\.\n1 of 2 are as expected/);
  });

  it("test takes no table that it does not understand", async () => {
    const { stderr, exitCode } = await test("- { principal: user/a, action: x:Y, expect: maybe }");

    assert.equal(exitCode, 2);
    assert.match(stderr, /entry 1 needs principal, action, and expect: allow or deny/);
    assert.deepEqual(bench.requests, []);
  });
});
