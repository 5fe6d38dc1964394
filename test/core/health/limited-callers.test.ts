import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import type { Principal } from "../../../src/core/access/principal.ts";
import { checksOf, regionChecks } from "../../../src/contract/health/checks.ts";
import { dayMs } from "../../../src/core/secrets/limits.ts";
import { allow, from, ProtectedFleet, to } from "../../features/replication/protected-fleet.ts";
import { SimulatedSite } from "./simulated-site.ts";

let site: SimulatedSite;

/** Both regions have findings about things whose names begin with "private". */
async function causeFindings(): Promise<void> {
  const { regions, america, europe } = site;
  await regions.create("private-db");
  await regions.rotate("private-db", "random-value");
  await regions.user("private-user", allow("*", `arn:aws:secretsmanager:${from}:*`));
  await america.call("CreateWebhook", { name: "private-hook", url: "https://127.0.0.1:9/" });
  await regions.protect();
  await america.call("SwitchOver", { to, name: await ownSecret("private-eu") });
  await regions.settle();
  regions.fleet.clock.advance(32 * dayMs);
  assert.match(await healthIn(europe), /private-eu/);
}

async function ownSecret(name: string): Promise<string> {
  await site.regions.create(name);
  await site.regions.rotate(name, "random-value");
  await site.regions.settle();
  return name;
}

async function healthIn(region = site.america, caller?: Principal): Promise<string> {
  return JSON.stringify(await region.call("CheckHealth", {}, caller));
}

async function readinessFor(caller?: Principal): Promise<string> {
  return JSON.stringify(await site.america.call("CheckReadiness", { to }, caller));
}

describe("health findings", () => {
  beforeEach(async () => {
    site = await SimulatedSite.open();
    await causeFindings();
  });

  it("name nothing to a caller without rights, and say which checks were skipped", async () => {
    const guest = await site.regions.user("guest", allow("secretsmanager:GetRandomPassword"));
    await readinessFor();

    const { findings = [] } = await site.america.call("CheckHealth", {}, guest);

    assert.match(await healthIn(), /private-db/);
    assert.doesNotMatch(JSON.stringify(findings), /private|eu-west-1/);
    assert.deepEqual(
      findings.filter(({ message = "" }) => message.includes("you lack")).map(({ check }) => check),
      checksOf("leader").filter((check) => regionChecks.get(check)?.needs !== undefined),
    );
  });

  it("name no secret that the caller may not see, nor where the backups are", async () => {
    const monitor = await site.regions.user("monitor", allow("holdfast:ListRotations"));
    const { machine } = site.america;
    const lastFailure = "cannot write /private-backups";
    machine.backup = {
      ...machine.backup,
      destination: "/private-backups",
      failing: true,
      lastFailure,
    };

    assert.match(await healthIn(), /private-backups.*private-db/);
    assert.match(await healthIn(site.america, monitor), /of a secret that you may not see/);
    assert.doesNotMatch(await healthIn(site.america, monitor), /private/);
  });

  it("are only counted in readiness for a caller who may not list what they name", async () => {
    const actions = [allow("holdfast:CheckReadiness"), allow("secretsmanager:ListSecrets")];
    const monitor = await site.regions.user("monitor", ...actions);
    site.europe.announceLevel(19);
    await site.america.call("CreateWebhook", {
      name: "private-hook-2",
      url: "https://127.0.0.1:9/",
    });
    await site.regions.settle();

    assert.match(await readinessFor(), /private-user.*private-hook/);
    assert.match(await readinessFor(monitor), /regional_policy.*webhook_missing/);
    assert.doesNotMatch(await readinessFor(monitor), /private/);
  });

  it("name no secret of the other region, whose policies this region cannot evaluate", async () => {
    assert.match(await readinessFor(), /deadlines: A rotation that is overdue/);
    assert.doesNotMatch(await readinessFor(), /private-eu/);
  });

  it("name no secret in the metrics", async () => {
    const { health, parts } = site.america;

    assert.doesNotMatch(JSON.stringify(await health.samples(parts)), /private/);
  });
});

describe("a region's own findings", () => {
  it("are not sent to a region with other identities", async () => {
    const { america, europe } = await ProtectedFleet.open("separate");
    europe.machine.member = { lowSpace: true };

    const { findings = [], warnings = [] } = await america.call("CheckReadiness", { to });

    assert.deepEqual(
      [...findings, ...warnings].map(({ kind }) => kind),
      ["identities_not_shared"],
    );
  });
});
