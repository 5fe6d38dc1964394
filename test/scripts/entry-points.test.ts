import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { describe, it } from "mocha";
import { packageFolder } from "../../src/base/package-folder.ts";

function runNode(...args: string[]) {
  return spawnSync(process.execPath, args, { cwd: packageFolder(), encoding: "utf8" });
}

describe("an entry point", () => {
  const pretend = `data:text/javascript,Object.defineProperty(process,"versions",{value:{node:"25.9.0"}})`;
  const tooOld = "Holdfast needs Node.js 26 or later; this is 25.9.0.";

  it("of the npm scripts rejects a Node.js that is too old", () => {
    const { status, stderr } = runNode("--import", pretend, "scripts/run.mjs", "--version");

    assert.equal(status, 1);
    assert.equal(stderr, `${tooOld}\n`);
  });

  for (const program of ["dist/bundled/holdfast.cjs", "dist/src/server/main.js"]) {
    it(`rejects that Node.js with a code on which systemd does not restart: ${program}`, () => {
      const { status, stderr } = runNode("--import", pretend, program, "--version");

      assert.equal(status, 78);
      assert.ok(stderr.startsWith(`${tooOld} Upgrade ${process.execPath}, or `), stderr);
    });
  }

  it("of the command keeps Node.js from reading the file of --env-file", () => {
    const program = join(packageFolder(), "dist/src/cli/main.js");

    const { status } = spawnSync("sh", ["-c", '"$0" run --help --env-file missing.env', program]);

    assert.equal(status, 0);
  });

  it("of a key program repeats no argument if there are too many", () => {
    const program = "dist/src/node/key-programs/aws-kms-main.js";

    const { status, stderr } = runNode(program, "--key-id", "alias/k", "wrap", "hunter2");

    assert.equal(stderr, "error: too many arguments. Expected 1 argument but got 2.\n");
    assert.equal(status, 2);
  });
});
