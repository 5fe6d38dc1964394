import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "mocha";
import { runHoldfast } from "../../cli/run-holdfast.ts";
import { closedPort } from "../../support/private-server.ts";
import { temporaryFolder, type TemporaryFolder } from "../../support/temporary-folder.ts";
import { commandRows } from "./command-evidence.ts";
import { findingsOf, itRuns } from "./drill.ts";
import { nodeDrills, NodeSite } from "./node-drills.ts";
import { keyDrills } from "./key-drills.ts";
import { simulatedDrills } from "./simulated-drills.ts";
import { wholeNodeDrills, WholeNodeSite } from "./whole-node-drills.ts";
import { SimulatedSite } from "./simulated-site.ts";

describe("in regions in process", () => {
  let site: SimulatedSite;

  beforeEach(async () => {
    site = await SimulatedSite.open();
  });

  itRuns([...simulatedDrills, ...keyDrills], () => site);
});

describe("on a node that is not running", () => {
  let folder: TemporaryFolder;
  let site: NodeSite;

  beforeEach(async () => {
    folder = await temporaryFolder();
    site = new NodeSite(folder.path);
    await site.write();
  });

  afterEach(() => folder[Symbol.asyncDispose]());

  itRuns(nodeDrills, () => site);
});

describe("on a whole node", () => {
  let site: WholeNodeSite;

  beforeEach(async () => {
    site = await WholeNodeSite.start();
  });

  afterEach(() => site[Symbol.asyncDispose]());

  itRuns(wholeNodeDrills, () => site);
});

describe("a check of the command without its evidence", () => {
  for (const [check, [when, argumentsFor]] of Object.entries(commandRows)) {
    it(`${check} does not say ok when ${when}`, async () => {
      await using folder = await temporaryFolder();
      const site = new NodeSite(folder.path);
      await site.write();
      const environment = { HOLDFAST_ENDPOINT: `127.0.0.1:${closedPort}`, HOLDFAST_TOKEN: "hft_x" };

      const doctor = runHoldfast(["doctor", "-o", "json", ...argumentsFor(site)], { environment });

      const findings = await findingsOf(doctor);
      assert.ok(findings.some(({ status }) => status !== "ok"));
      assert.ok(!findings.some((each) => each.check === check && each.status === "ok"));
    });
  }
});
