// One seed of each campaign. random-plays.test.ts and oracle/oracle.test.ts run many.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { FleetPlay } from "./fleet-play.ts";
import { judge } from "./oracle/oracle.ts";
import { scriptOf } from "./oracle/script.ts";
import { StandbyPlay } from "./standby-play.ts";

const regions = ["us-east-1", "eu-west-1", "ap-south-1"];

describe("regions in a short run of disasters", () => {
  it("lose nothing and agree in the end", () => FleetPlay.run(1, regions));

  it("end with one primary and equal standbys", () => StandbyPlay.run(3, regions));

  it("differ from undisturbed ones only by listed losses", async () => {
    const { differences } = await judge(scriptOf(5));

    assert.deepEqual(differences, []);
  });
});
