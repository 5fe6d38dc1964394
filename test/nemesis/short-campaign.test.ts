// A short run of `npm run campaign -- nemesis`: every kind of fault once. SEED chooses another run.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { describe, it } from "mocha";
import { faultKinds } from "./plan.ts";

const histories = faultKinds.length;
const seed = Number(process.env["SEED"] ?? 1);

describe("real nodes under injected faults", () => {
  it(`stay linearizable and lose nothing, with seed ${seed}`, () => {
    const args = [
      "--kinds",
      faultKinds.join(),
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
