// An audit archive in a folder on a share that is unmounted.
import assert from "node:assert/strict";
import { existsSync, mkdirSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { trailFolderAt } from "../../../src/core/audit/trail-writer.ts";
import { archive } from "../../../src/features/audit-shipping/archive.ts";
import { Shipper } from "../../../src/features/audit-shipping/shipper.ts";
import { anEvent, home, openTrail } from "../../core/audit/example-trail.ts";
import { SetClock } from "../../support/set-clock.ts";
import { SetTimers } from "../../support/set-timers.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { until } from "../../support/waiting.ts";

describe("the folder of an audit archive", () => {
  it("is created once, and records wait while it is missing", async () => {
    await using folder = await temporaryFolder();
    const directory = join(folder.path, "audit");
    const to = join(folder.path, "share");
    const trail = await openTrail(trailFolderAt(directory));
    const { chainId } = trail.head;
    const chain = join(to, "audit-archive/us-east-1", chainId);
    const logged: unknown[] = [];
    const note = (...line: unknown[]) => void logged.push(line);
    const shipAfterRestart = async () => {
      const timers = new SetTimers();
      const log = { notice: note, warn: note, error: note };
      const job = { later: timers.later, onJobError: assert.ifError };
      const deps = { ...home, ...job, directory, trail, clock: new SetClock(), log };
      const shipper = new Shipper(deps, archive({ to, every: "5m" }, "us-east-1", chainId));
      await timers.run(0);
      await until("the round ends", () => timers.waits.length > 0);
      return [shipper.status.isFailing, shipper.status.lagRecords];
    };
    await trail.recordFirst(anEvent("first"));
    assert.deepEqual(await shipAfterRestart(), [false, 0]);

    rmSync(to, { recursive: true });
    await trail.recordFirst(anEvent("second"));
    const whileMissing = [await shipAfterRestart(), existsSync(to)];
    mkdirSync(chain, { recursive: true });
    const afterwards = [await shipAfterRestart(), readdirSync(chain).length];
    await trail.close();

    assert.deepEqual(whileMissing, [[true, 1], false]);
    assert.ok(JSON.stringify(logged).includes(`${chain} is missing`));
    assert.deepEqual(afterwards, [[false, 0], 1]);
  });
});
