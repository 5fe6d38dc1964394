import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { describe, it } from "mocha";
import { packageFolder } from "../../src/base/package-folder.ts";

function runNode(...args: string[]) {
  return spawnSync(process.execPath, args, { cwd: packageFolder(), encoding: "utf8" });
}

describe("an entry point", () => {
  for (const program of ["scripts/run.mjs", "dist/bundled/holdfast.cjs"]) {
    it(`refuses a Node.js that is too old with a sentence: ${program}`, () => {
      const pretend = `data:text/javascript,Object.defineProperty(process,"versions",{value:{node:"25.9.0"}})`;

      const { status, stderr } = runNode("--import", pretend, program, "--version");

      assert.equal(status, 1);
      assert.equal(stderr, "Holdfast needs Node.js 26 or later; this is 25.9.0.\n");
    });
  }

  it("of a key program repeats no argument if there are too many", () => {
    const program = "dist/src/node/key-programs/aws-kms-main.js";

    const { status, stderr } = runNode(program, "--key-id", "alias/k", "wrap", "hunter2");

    assert.equal(stderr, "error: too many arguments. Expected 1 argument but got 2.\n");
    assert.equal(status, 2);
  });
});
