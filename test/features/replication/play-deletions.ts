// Secrets of a play that are deleted with a recovery window while clocks go wrong. None is purged
// before its window has passed in real time, and in the end all are.
import assert from "node:assert/strict";
import { dayMs } from "../../../src/core/secrets/limits.ts";
import { PurgeJob } from "../../../src/core/services/jobs/purge-job.ts";
import type { Chance } from "../../simulation/chance.ts";
import { SetTimers } from "../../support/set-timers.ts";
import { orRefused, versionToken, type FleetInProcess } from "./fleet-in-process.ts";
import { isOnHold } from "../../../src/core/storage/recovery-hold.ts";
import { RegionInProcess } from "./region-in-process.ts";

const names = ["spare/1", "spare/2", "spare/3"];
const recoveryWindowInDays = 7;

export class PlayDeletions {
  readonly #fleet: FleetInProcess;
  readonly #chance: Chance;
  /** The real time of each deletion, by its secret and the time that its region gave it. */
  readonly #deletedAt = new Map<string, number>();

  constructor(fleet: FleetInProcess, chance: Chance) {
    this.#fleet = fleet;
    this.#chance = chance;
  }

  async setUp(): Promise<void> {
    for (const region of this.#fleet.regions) {
      region.time.skewMs = this.#chance.below(600_000) - 300_000;
      for (const name of names) {
        await region.call("CreateSecret", { name, clientRequestToken: versionToken(0) });
      }
    }
  }

  async delete(region: RegionInProcess): Promise<void> {
    const secretId = this.#chance.pick(names);
    await orRefused(region.call("DeleteSecret", { secretId, recoveryWindowInDays }));
    for (const { key } of deletedIn(region)) {
      this.#deletedAt.set(key, this.#deletedAt.get(key) ?? this.#fleet.clock.now());
    }
  }

  /** The leader's clock goes wrong by up to 20 days, or is set right again. */
  skew({ time }: RegionInProcess): void {
    time.leaderSkewMs = time.leaderSkewMs === 0 ? (this.#chance.below(41) - 20) * dayMs : 0;
  }

  /** The region's leader purges what it takes to be due. */
  async work(region: RegionInProcess): Promise<void> {
    const before = deletedIn(region);
    const [timers, errors] = [new SetTimers(), [] as unknown[]];
    const upkeep = new PurgeJob({
      services: region.parts,
      caller: region.service.caller,
      later: timers.later,
      isTimeConfirmed: region.time.isConfirmed,
      onTimeGap: () => undefined,
      onJobError: (error) => errors.push(error),
    });
    await timers.run();
    await upkeep.close();
    assert.deepEqual(errors, []);
    const { view } = region.group;
    for (const { name, key } of before.filter((each) => view.secret(each.name) === undefined)) {
      const days = (this.#fleet.clock.now() - (this.#deletedAt.get(key) ?? Infinity)) / dayMs;
      assert.ok(days >= recoveryWindowInDays, `${name} was purged after ${days.toFixed(1)} days`);
      assert.ok(!isOnHold(view), `a cluster on hold purged ${name}`);
    }
  }

  async checkEnd(): Promise<void> {
    this.#fleet.clock.advance((recoveryWindowInDays + 1) * dayMs);
    for (const region of this.#fleet.regions) {
      await this.work(region);
      assert.deepEqual(deletedIn(region), [], "what is due is purged");
    }
  }
}

function deletedIn({ group }: RegionInProcess): readonly { name: string; key: string }[] {
  return names.flatMap((name) => {
    const { arn, deletion } = group.view.secret(name) ?? {};
    return deletion === undefined ? [] : [{ name, key: `${arn} ${deletion.requestedAt}` }];
  });
}
