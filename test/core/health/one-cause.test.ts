// A cause gives one finding in a region, as a person reads them.
import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { epochMs } from "../../../src/base/ids.ts";
import { isProblem, withoutRepeats, type Finding } from "../../../src/contract/health/finding.ts";
import { regionFindings, surveyFrom } from "../../../src/contract/health/status-checks.ts";
import type { HealthFinding, StatusResponse } from "../../../src/generated/public-contract.ts";
import { RegionUnreachable } from "../../../src/features/replication/region-wire.ts";
import { from, to } from "../../features/replication/protected-fleet.ts";
import type { RegionInProcess } from "../../features/replication/region-in-process.ts";
import { SimulatedSite } from "./simulated-site.ts";

let site: SimulatedSite;

beforeEach(async () => {
  site = await SimulatedSite.open();
  await site.regions.create("shop/db");
  await site.regions.protect();
  await site.europe.call("SetStandIn", { region: from, enabled: true });
});

/** The warnings and errors of a region, after each has assessed the other. */
async function problemsOf(region: RegionInProcess): Promise<Finding[]> {
  await site.america.call("CheckReadiness", { to });
  await site.europe.call("CheckReadiness", { to: from });
  const findings = (await region.call("CheckHealth", {})).findings as readonly Finding[];
  // These links run no rounds of their own, so some of their evidence is missing.
  return findings.filter((each) => isProblem(each) && !each.message.startsWith("Not checked"));
}

const checksOf = (findings: readonly Finding[]): string[] => findings.map(({ check }) => check);

describe("in a pair of regions", () => {
  it("a new key that is in no backup gives one warning in each", async () => {
    await site.america.call("CreateKey", { aliasName: "alias/sops" });
    await site.america.call("GenerateDataKey", { keyId: "alias/sops", keySpec: "AES_256" });
    await site.regions.settle();

    assert.deepEqual(checksOf(await problemsOf(site.america)), ["keys"]);
    assert.deepEqual(checksOf(await problemsOf(site.europe)), ["keys"]);
  });

  it("a standby without a backup schedule gives one warning in each", async () => {
    site.america.machine.report = { hasBackups: true };
    site.europe.machine.backup = {};

    assert.deepEqual(checksOf(await problemsOf(site.america)), ["failover"]);
    const inStandby = await problemsOf(site.europe);
    assert.deepEqual(checksOf(withoutRepeats(inStandby)), ["backups"]);
    assert.match(inStandby.find(({ check }) => check === "failover")?.message ?? "", /not ready/);
  });

  it("the active region still learns of a standby's own problem", async () => {
    site.europe.machine.member = { clockSkewMs: 30_000 };

    assert.deepEqual(checksOf(await problemsOf(site.america)), ["standby"]);
  });

  it("a link that is down is shown once, and still reaches each check", async () => {
    site.regions.fleet.network = () => Promise.reject(new RegionUnreachable("no route"));
    await site.america.links.runRound(to);

    const problems = await problemsOf(site.america);

    assert.deepEqual(checksOf(withoutRepeats(problems)), ["replication"]);
    assert.deepEqual(checksOf(problems), ["replication", "failover"]);
  });

  it("a standby's full disk is shown once there", async () => {
    site.europe.machine.member = { lowSpace: true };

    assert.deepEqual(checksOf(withoutRepeats(await problemsOf(site.europe))), ["disk"]);
  });

  it("clocks that differ are shown once in the standby", async () => {
    site.regions.fleet.timeIn(to).skewMs = 600_000;

    const shown = withoutRepeats(await problemsOf(site.europe));

    assert.equal(shown.filter(({ message }) => message.includes("Clocks that differ")).length, 1);
  });

  it("a certificate that expires soon is shown once", async () => {
    const { machine, parts } = site.america;
    const until = epochMs(parts.clock.now() + 86_400_000);
    const own = { use: "server", role: "own", file: "server.pem", isManaged: false } as const;
    machine.member = { certificateExpiresAt: until };
    machine.report = { certificates: [{ ...own, fingerprint: "a", from: 0, until }] };

    const shown = checksOf(withoutRepeats(await problemsOf(site.america)));

    assert.deepEqual(new Set(shown), new Set(["expiry"]));
  });
});

describe("a finding that repeats another", () => {
  const repeat: Finding = { check: "b", status: "error", message: "", repeats: "a" };

  it("is shown to a reader who does not get the other", () => {
    assert.deepEqual(withoutRepeats([repeat]), [repeat]);
  });

  it("is shown if the other is less severe", () => {
    assert.equal(
      withoutRepeats([repeat, { check: "a", status: "warning", message: "" }]).length,
      2,
    );
  });
});

describe("members that agree with each other", () => {
  async function messageOf(name: string, change: StatusResponse | object, receivedAt: number) {
    const served = (await site.america.call("CheckHealth", {})).findings as HealthFinding[];
    const survey = surveyFrom({ ...site.america.health.status(), ...change }, receivedAt);
    const findings = regionFindings(survey, served, site.america.parts.clock.now());
    return findings.find(({ check }) => check === name)?.message ?? assert.fail();
  }

  it("are compared with the caller's clock", async () => {
    assert.match(await messageOf("clocks", { time: 60_000 }, 0), /^No member's clock/);
    assert.match(await messageOf("clocks", { time: 1_200_000 }, 0), /20 min ahead of this machine/);
    assert.match(await messageOf("clocks", { time: 0 }, 1_200_000), /20 min behind this machine/);
  });

  it("are compared with the feature level of their release", async () => {
    site.america.machine.member = { featureLevel: 19 };

    assert.match(await messageOf("versions", { releaseFeatureLevel: 19 }, 0), /^Running members/);
    assert.match(
      await messageOf("versions", { releaseFeatureLevel: 20 }, 0),
      /held at feature level 19/,
    );
  });
});
