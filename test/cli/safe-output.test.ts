import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { text } from "node:stream/consumers";
import { after, before, describe, it } from "mocha";
import { refuseCall } from "../../src/contract/errors/errors.ts";
import { CommandBench } from "./command-bench.ts";
import { holdfastProgram } from "./run-holdfast.ts";

const token = `hft_${"s3cr".repeat(16)}`;
const hostile = "a\u001b[2J\u009b\u202e\nforged";

describe("what the command line prints", () => {
  let bench: CommandBench;
  before(async () => {
    bench = await CommandBench.open(async (operation) =>
      operation === "TestAccess"
        ? { allowed: true, reasons: [hostile] }
        : { secretString: hostile },
    );
  });
  after(() => bench[Symbol.asyncDispose]());

  it("has users' text escaped in sentences and in JSON, and a value as it is", async () => {
    const sentence = await bench.holdfast("access can user/a x:Y");
    const json = await bench.holdfast("secret get db --output json");
    const value = await bench.holdfast("secret get db --value-only");

    assert.equal(sentence.stdout, `${String.raw`a\x1b[2J\u009b\u202e\x0aforged`}\n`);
    assert.match(json.stdout, /^[ -~\n]+$/);
    assert.deepEqual(JSON.parse(json.stdout), { SecretString: hostile });
    assert.equal(value.stdout, hostile);
  });

  it("points to the server's version if the server does not know an operation", async () => {
    await using older = await CommandBench.open(() => {
      throw refuseCall("unknown_operation", {});
    });

    const { stderr } = await older.holdfast("key list");

    assert.match(stderr, /may run an earlier release .* Run "holdfast status"/);
  });

  it("has no token that is malformed, or given in the wrong place", async () => {
    const environment = { HOLDFAST_TOKEN: `${token}\n# made on Monday\n` };
    const runs = await Promise.all([
      bench.holdfast("secret get db", { environment }),
      bench.holdfast(["--token-file", token, "status"]),
      bench.holdfast(["status", `--token=${token}`]),
    ]);

    for (const { stderr } of runs) {
      assert.match(stderr, /^[^\n]+\n$/);
      assert.ok(!stderr.includes(token.slice(4)), stderr);
    }
    assert.match(runs[0].stderr, /^The token has more than one line/);
  });

  it("repeats no argument if there are too many", async () => {
    const { stderr } = await bench.holdfast("secret put db hunter2");

    assert.match(stderr, /^Too many arguments for 'put'\. Expected 1 argument but got 2\. /);
    assert.doesNotMatch(stderr, /hunter2/);
  });

  it("is nothing when the reader has closed the pipe", async () => {
    const child = spawn(process.execPath, [holdfastProgram, "--help"]);
    child.stdout.destroy();

    const [stderr, ended] = await Promise.all([text(child.stderr), once(child, "close")]);

    assert.deepEqual([stderr, ended[0]], ["", 0]);
  });
});
