import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { packageFolder } from "../../src/base/package-folder.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

describe("cases that run side by side", () => {
  it("overlap, end before the first afterEach, and each have their own result", async () => {
    await using folder = await temporaryFolder();
    const file = join(folder.path, "cases.mjs");
    writeFileSync(
      file,
      `import { sideBySide } from "${new URL("../support/side-by-side.ts", import.meta.url).href}";
      const together = sideBySide(3);
      let release, hooks = 0;
      afterEach(() => { hooks += 1; });
      together("waits", () => new Promise((resolve) => { release = resolve; }));
      together("fails", async () => { release(); await new Promise(setImmediate); throw new Error("hooks: " + hooks); });
      together("skips", async (test) => test.skip());
      together("is alone", async () => { throw new Error("hooks: " + hooks); });`,
    );
    const mocha = join(packageFolder(), "node_modules/mocha/bin/mocha.js");

    const { stdout } = spawnSync(process.execPath, [mocha, "--no-config", "-R", "tap", file], {
      encoding: "utf8",
    });

    assert.deepEqual(stdout.match(/^(not )?ok .*|^ +hooks: \d/gm), [
      "ok 1 waits",
      "not ok 2 fails",
      "  hooks: 0",
      "ok 3 skips # SKIP -",
      "not ok 4 is alone",
      "  hooks: 3",
    ]);
  });
});
