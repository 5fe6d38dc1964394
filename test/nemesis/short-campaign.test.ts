// A short run of `npm run test:nemesis`: twelve kinds of fault, which the seed chooses.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { packageFolder } from "../../src/base/package-folder.ts";
import { faultKinds } from "./plan.ts";

const histories = 12;

describe("real nodes under injected faults", () => {
  it("stay linearizable and lose nothing", function () {
    this.timeout(15 * 60_000);
    // Chunk names are content hashes, so the same code always meets the same faults.
    const chunks = readdirSync(join(packageFolder(), "dist/bundled/chunks")).join();
    const seed = createHash("sha256").update(chunks).digest().readUIntBE(0, 3);
    const kinds = [...faultKinds, ...faultKinds]
      .slice(seed % faultKinds.length)
      .slice(0, histories);
    const args = [
      "--kinds",
      kinds.join(),
      "--histories",
      histories,
      "--seconds",
      2,
      "--seed",
      seed,
    ].map(String);

    const { status, stdout, stderr } = spawnSync(
      process.execPath,
      [join(import.meta.dirname, "main.js"), ...args],
      { encoding: "utf8" },
    );

    const report = stdout.slice(Math.max(0, stdout.indexOf("✗"))) + stderr;
    assert.equal(status, 0, report);
    assert.match(stdout, new RegExp(`^${histories} passed, 0 failed$`, "m"));
  });
});
