// One seed of each campaign. random-plays.slow.test.ts and oracle/oracle.slow.test.ts run many.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { RegionUnreachable } from "../../../src/features/replication/region-wire.ts";
import { versionToken } from "./fleet-in-process.ts";
import { FleetPlay } from "./fleet-play.ts";
import { judge } from "./oracle/oracle.ts";
import { scriptOf } from "./oracle/script.ts";
import { StandbyPlay } from "./standby-play.ts";

const regions = ["us-east-1", "eu-west-1", "ap-south-1"];

describe("regions in a short run of disasters", () => {
  it("lose nothing and agree in the end", () => FleetPlay.run(1, regions));

  it("end with one primary and equal standbys", () => StandbyPlay.run(3, regions));

  it("agree on a name that two have created and one has deleted, when the third takes over", () =>
    StandbyPlay.script(regions, async (fleet) => {
      const [us, eu, ap] = fleet.regions;
      assert.ok(us && eu && ap);
      const connect = (...names: string[]) => {
        fleet.clock.advance(1_000);
        fleet.network = (sent, deliver) =>
          names.includes(sent.from) && names.includes(sent.to)
            ? deliver(sent.body)
            : Promise.reject(new RegionUnreachable("cut"));
      };
      const secret = { name: "shop/V0", secretString: "x", clientRequestToken: versionToken(1) };
      connect(us.name, ap.name);
      await eu.call("FailOver", { from: us.name });
      for (const region of [us, eu]) await region.call("CreateSecret", secret);
      await eu.call("DeleteSecret", { secretId: secret.name, forceDeleteWithoutRecovery: true });
      await us.applyRules(ap.name);
      await us.push(ap.name);
      connect(us.name, eu.name);
      for (let round = 0; round < 3; round += 1) await eu.push(us.name);
      connect();
      await ap.call("FailOver", { from: us.name });
    }));

  it("differ from undisturbed ones only by listed losses", async () => {
    const { differences } = await judge(scriptOf(5));

    assert.deepEqual(differences, []);
  });
});
