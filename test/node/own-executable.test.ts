import assert from "node:assert/strict";
import { join } from "node:path";
import { describe, it } from "mocha";
import { requireOwnExecutable } from "../../src/node/own-executable.ts";

describe("the check of a node's executable", () => {
  it("passes for a file that can be run", () => {
    requireOwnExecutable(process.execPath);
  });

  for (const [what, path, code] of [
    ["is gone", join(import.meta.dirname, "deleted"), "ENOENT"],
    ["has lost its mode", import.meta.filename, "EACCES"],
  ] as const) {
    it(`fails for a file that ${what}`, () => {
      assert.throws(
        () => {
          requireOwnExecutable(path);
        },
        new RegExp(`cannot be run \\(${code}\\)`),
      );
    });
  }
});
