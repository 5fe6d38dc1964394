// Kills the leader of three real nodes while clients write.
import assert from "node:assert/strict";
import { after, before, it } from "mocha";
import { regionName, TestRegion, untilCaughtUp } from "./test-region.ts";
import { differences, WriteLoad } from "./write-load.ts";
import { until } from "../support/waiting.ts";

export function leaderKillTests(rounds: number): void {
  let region: TestRegion;
  let load: WriteLoad;
  /** How many of the acknowledged versions were looked for on every node. */
  let checked = 0;

  before(async () => {
    region = await TestRegion.open();
    load = new WriteLoad(region.clients());
    await load.untilMore(50);
  });

  after(async () => {
    await load.stop().finally(() => region[Symbol.asyncDispose]());
  });

  for (let round = 1; round <= rounds; round += 1) {
    it(`loses nothing and writes on, round ${round}`, async () => {
      const leader = await region.fleet.waitLeader(regionName);
      const { pid } = region.node(leader.id);
      assert.ok(pid !== null);
      await load.untilMore(20);

      process.kill(pid, "SIGKILL");
      await load.untilMore(20);

      await until(`${leader.id} runs again`, () => (region.node(leader.id).pid ?? pid) !== pid);
      await untilCaughtUp(region, leader.id);
      const versions = load.acknowledged.slice(checked);
      checked += versions.length;
      for (const client of region.clients()) {
        assert.deepEqual(await differences(client, versions), []);
      }
    });
  }

  it("has every acknowledged version at the end", async () => {
    await load.stop();

    assert.ok(load.retries > 0, "the kills were felt");
    for (const [at, client] of region.clients().entries()) {
      // Each was seen on every node after its round. Now all are seen again, on one of them.
      const share = load.acknowledged.filter((_version, index) => index % 3 === at);
      assert.deepEqual(await differences(client, share), []);
      assert.deepEqual(await differences(client, load.acknowledged.slice(checked)), []);
      assert.deepEqual(await differences(client, load.current(), "current"), []);
    }
  });
}
