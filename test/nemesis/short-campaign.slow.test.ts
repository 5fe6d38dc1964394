// A short run of `npm run campaign -- nemesis`: every kind of fault once. SEED chooses another run.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { describe, it } from "mocha";
import { faultKinds, type FaultKind } from "./plan.ts";

const seed = Number(process.env["SEED"] ?? 1);

function assertLinearizable(kinds: readonly FaultKind[], options: string): void {
  const histories = kinds.length;
  const args = `--kinds ${kinds.join()} --histories ${histories} --seed ${seed} ${options}`.split(
    " ",
  );

  const { status, stdout, stderr } = spawnSync(
    process.execPath,
    [join(import.meta.dirname, "main.ts"), ...args],
    { encoding: "utf8" },
  );

  const report = stdout.slice(Math.max(0, stdout.indexOf("✗"))) + stderr;
  assert.equal(status, 0, report);
  assert.match(stdout, new RegExp(`^${histories} passed, 0 failed$`, "m"));
}

describe("real nodes under injected faults", () => {
  it(`stay linearizable and lose nothing, with seed ${seed}`, () => {
    assertLinearizable(faultKinds, "--seconds 2");
  });

  it("do so on three continents too", () => {
    assertLinearizable(["isolate_leader", "deaf_leader", "mute_leader"], "--seconds 6 --sites");
  });
});
