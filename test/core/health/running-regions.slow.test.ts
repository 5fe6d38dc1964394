import assert from "node:assert/strict";
import { after, before, describe, it } from "mocha";
import { from, to } from "../../features/replication/protected-fleet.ts";
import { eventually } from "../../support/waiting.ts";
import { findingsOf, itRuns, problemsIn } from "./drill.ts";
import { copyKey, rekey, runningDrills } from "./running-drills.ts";
import { RunningSite } from "./running-site.ts";

describe("in two running regions", () => {
  let site: RunningSite;

  before(async () => {
    site = await RunningSite.create();
    await site.start();
  });

  after(() => site[Symbol.asyncDispose]());

  it("doctor sees a change in the standby before the next background assessment", async () => {
    using america = site.client();
    await eventually(async () => (await america.checkReadiness({ to })).ready === true);
    const doctorAfter = async (change: string): Promise<string> => {
      const changed = await site.holdfast(to, ["region", "stand-in", change, from]);
      assert.equal(changed.exitCode, 0, changed.stderr);
      return (await site.holdfast(from, ["doctor"])).stdout;
    };

    const [broken, repaired] = [await doctorAfter("disable"), await doctorAfter("enable")];

    assert.match(broken, /^warning +failover .*\n.*region stand-in enable/m);
    assert.match(repaired, /^ok +failover +eu-west-1 is ready/m);
  });

  it("doctor, status and the metrics show the same finding, and only doctor fails", async () => {
    await rekey("america")(site);
    const [doctor, status] = [
      site.holdfast(from, ["doctor", "-o", "json"]),
      site.holdfast(from, ["status", "-o", "json"]),
    ];
    const found = problemsIn(await findingsOf(doctor), "leader/unsealing");

    assert.match(found, /would stay sealed/);
    assert.equal(problemsIn(await findingsOf(status), "leader/unsealing"), found);
    assert.match(
      (await site.holdfast(from, ["status"])).stdout,
      /^error +unsealing .*\n +-> Copy/m,
    );
    assert.deepEqual([(await doctor).exitCode, (await status).exitCode], [1, 0]);
    assert.match(
      await site.metrics(),
      /^holdfast_health_findings\{check="unsealing",status="error",member="us-east-1-n1"\} 1$/m,
    );
    await copyKey("america")(site);
  });

  itRuns(runningDrills, () => site);
});
