import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { healthChecks } from "../../../src/contract/health/checks.ts";
import { imitatedChecks } from "./drill.ts";
import { keyDrills } from "./key-drills.ts";
import { nodeDrills } from "./node-drills.ts";
import { runningDrills } from "./running-drills.ts";
import { simulatedDrills } from "./simulated-drills.ts";
import { wholeNodeDrills } from "./whole-node-drills.ts";

describe("the list of health checks", () => {
  it("has a drill that breaks the real thing for each check", () => {
    const inProcess = [...simulatedDrills, ...keyDrills].filter(
      ({ check }) => !imitatedChecks.includes(check),
    );
    const drills = [...inProcess, ...nodeDrills, ...wholeNodeDrills, ...runningDrills];
    const drilled = new Set<string>(drills.map(({ check }) => check));

    const without = Object.entries(healthChecks)
      .flatMap(([group, checks]) => Object.keys(checks).map((check) => `${group}/${check}`))
      .filter((check) => !drilled.has(check));

    // Its real cause is a member of another release, which the drills only imitate.
    assert.deepEqual(without, ["status/versions"]);
  });
});
