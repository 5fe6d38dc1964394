import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { nodeOptionsFor } from "../../src/contract/local/node-options.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

describe("the options of Node.js for a node", () => {
  for (const [text, encoding, semiSpace, growth] of [
    ["{}", "utf8", 16, 57],
    ['{ "memoryMiB": 256 }', "utf8", 8, 28],
    ['{ "memoryMiB": 2400 }', "utf16le", 32, 200],
    ['{ "memoryMiB": 1 }', "utf8", 16, 57],
  ] as const) {
    it(`size the heap by ${text} in ${encoding}`, async () => {
      await using folder = await temporaryFolder();
      const file = join(folder.path, "config.json");
      writeFileSync(file, text, encoding);

      const options = nodeOptionsFor(file);

      assert.ok(options.includes(`--max-semi-space-size=${semiSpace}`), options.join(" "));
      assert.ok(options.includes(`--heap-growing-percent=${growth}`), options.join(" "));
    });
  }

  it("turn off pretenuring with a flag that this version of V8 knows", () => {
    const options = nodeOptionsFor("absent.json");

    assert.ok(options.includes("--no-allocation-site-pretenuring"));
    assert.equal(spawnSync(process.execPath, [...options, "--eval", ""]).status, 0);
  });
});
