import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { describe, it } from "mocha";
import { whyNoNamespaces } from "./namespaces.ts";

const words = [
  join(import.meta.dirname, "main.ts"),
  ..."--namespaces --kinds isolate_leader --histories 1 --seconds 2 --seed 1".split(" "),
];
const run = promisify(execFile);

describe("the nemesis with --namespaces", () => {
  it("has the kernel cut a leader off, and finds the history right", async function () {
    const lack = whyNoNamespaces();
    if (lack !== undefined) {
      console.log(`SKIPPED: cuts by the kernel, for ${lack}`);
      this.skip();
    }

    const { stdout } = await run(process.execPath, words);

    assert.match(stdout, /The kernel's cut holds.*^1 passed, 0 failed$/ms);
  });

  it("says so and fails where it cannot have them", async () => {
    const withoutPrograms = run(process.execPath, words, { env: { PATH: "/nowhere" } });

    await assert.rejects(withoutPrograms, { code: 1, stdout: /No cuts by the kernel, for / });
  });
});
