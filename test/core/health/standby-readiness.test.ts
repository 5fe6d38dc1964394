import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { later } from "../../../src/base/clock.ts";
import { ReplicationRules } from "../../../src/features/replication/rules/replication-rules.ts";
import { RegionUnreachable } from "../../../src/features/replication/region-wire.ts";
import { versionToken } from "../../features/replication/fleet-in-process.ts";
import { allow, from, to } from "../../features/replication/protected-fleet.ts";
import { assertRefused } from "../services/service-node.ts";
import { SimulatedSite } from "./simulated-site.ts";
import { standbyDrills } from "./standby-drills.ts";

let site: SimulatedSite;

beforeEach(async () => {
  site = await SimulatedSite.open();
  await site.regions.create("shop/db");
  await site.regions.protect({ prefix: "shop/" });
  await site.europe.call("SetStandIn", { region: from, enabled: true });
});

describe("a standby that is asked for its own readiness", () => {
  const ask = () => site.europe.call("CheckReadiness", { to });
  async function ownCheck(): Promise<string | undefined> {
    const { findings = [] } = await site.europe.call("CheckHealth", {});
    return findings.find(({ check, region }) => check === "failover" && region === to)?.status;
  }

  it("responds as the active region does now", async () => {
    assert.deepEqual([(await ask()).ready, await ownCheck()], [true, "ok"]);
    await site.regions.create("billing/key");

    const { exitCode, stdout } = await site.holdfast(to, ["region", "readiness", "--to", to]);

    assert.match(stdout, /^eu-west-1 is NOT ready to take over from us-east-1[^]*billing\/key/);
    assert.deepEqual([exitCode, await ownCheck()], [1, "warning"]);
  });

  it("is not ready while the active region cannot be asked", async () => {
    await ask();
    site.regions.fleet.network = () => Promise.reject(new RegionUnreachable("no route"));

    const { ready, findings = [] } = await ask();

    assert.deepEqual([ready, findings.map(({ kind }) => kind)], [false, ["unreachable"]]);
    assert.equal(await ownCheck(), "skipped");
  });

  it("passes its health check only while the last assessment is recent", async () => {
    await site.america.call("CheckReadiness", { to });
    assert.equal(await ownCheck(), "ok");

    site.regions.fleet.clock.advance(30_000);

    assert.equal(await ownCheck(), "skipped");
  });

  it("names no secret to a caller whom the active region denies", async () => {
    const onlyThere = { StringEquals: { "aws:RequestedRegion": to } };
    const user = await site.regions.user("local", allow("*", "*", onlyThere));
    await site.regions.create("billing/key");
    await site.regions.settle();

    const response = await site.europe.call("CheckReadiness", { to }, user);

    assert.equal(response.ready, false);
    assert.doesNotMatch(JSON.stringify(response), /billing/);
  });

  it("receives the assessment without the names of secrets", async () => {
    await site.regions.create("billing/key");
    await ask();
    const found = site.europe.replicationRules.ownFindings(from);
    assert.deepEqual(found, [{ kind: "no_replica", count: 1, examples: [] }]);
  });

  it("bounds the assessment, and relies on it only while in contact", async () => {
    const { wire } = await site.europe.pushParts();
    const deps = {
      service: site.europe.service,
      wire,
      later,
      onJobError: assert.ifError,
      strandedIn: () => [],
    };
    const lengths = [undefined, "no route"].map((trouble) => {
      const replicationRules = new ReplicationRules({ ...deps, troubleWith: () => trouble });
      replicationRules.noteAssessed(from, [{ kind: "x".repeat(65), count: 1, examples: [] }]);
      return replicationRules.ownFindings(from)?.[0]?.kind.length;
    });
    assert.deepEqual(lengths, [64, undefined]);
  });

  it("must be a standby", async () => {
    await assertRefused(site.america.call("CheckReadiness", { to: from }), "region_unknown");
  });
});

describe("the readiness of a standby", () => {
  for (const level of [19, 20]) {
    it(`needs backups at level ${level}, if its primary has them`, async () => {
      const { america, europe } = site;
      const isReady = async () => (await america.call("CheckReadiness", { to })).ready;
      europe.announceLevel(level);
      assert.equal(await isReady(), true);

      america.machine.report = { hasBackups: true };
      assert.equal(await isReady(), false);

      europe.machine.report = { hasBackups: true };
      assert.equal(await isReady(), true);
    });
  }

  for (const kind of ["sso_redirect_differs", "primary_inactive"]) {
    it(`reports ${kind}`, async function () {
      const drill =
        standbyDrills.find(({ check }) => check === `readiness/${kind}`) ?? assert.fail();
      assert.equal(await site.problems(drill.check), "");
      await drill.cause(site, this);
      assert.notEqual(await site.problems(drill.check), "");
    });
  }
});

describe("during a takeover", () => {
  for (const move of ["switchover", "failover"]) {
    it(`neither region advises a reverse rule after a ${move}`, async () => {
      const { america, europe, regions } = site;
      await (move === "failover"
        ? europe.call("FailOver", {})
        : america.call("SwitchOver", { to }));
      await regions.settle();
      await europe.call("CreateSecret", { name: "local", clientRequestToken: versionToken(1) });

      for (const region of [europe, america]) {
        const readiness = JSON.stringify(await region.call("CheckReadiness", { to: from }));
        const health = JSON.stringify(await region.call("CheckHealth", {}));

        assert.doesNotMatch(readiness + health, /region protect/);
        assert.match(readiness, /secret replicate SECRET us-east-1/);
        assert.match(health, /Secrets with no replica in us-east-1/);
      }
    });
  }
});

describe("the command line", () => {
  it("replicates to a region of any name", async () => {
    const { fleet } = site.regions;
    for (const name of ["west", "2nd--dc"]) {
      await fleet.introduce(site.america, await fleet.add(name));

      assert.equal(
        (await site.holdfast(from, ["secret", "replicate", "shop/db", name])).exitCode,
        0,
      );
      assert.equal(await fleet.region(name).value("shop/db"), "shop/db");

      await site.holdfast(from, ["secret", "remove-regions", "shop/db", name]);
      assert.equal(fleet.region(name).group.view.secret("shop/db"), undefined);
    }
  });

  it("names the author of each orphan", async () => {
    const { america, europe, regions } = site;
    for (const [at, name] of ["ann", "bob"].entries()) {
      const write = {
        secretId: "shop/db",
        clientRequestToken: versionToken(at),
        secretString: name,
      };
      await america.call("PutSecretValue", write, await regions.user(name, allow("*")));
    }
    await europe.call("FailOver", {});
    await regions.settle();

    const { stdout } = await site.holdfast(from, ["region", "orphans", "list"]);

    assert.match(stdout, /AWSPREVIOUS .*user\/ann/);
    assert.match(stdout, /AWSCURRENT .*user\/bob/);
    assert.equal(stdout.match(/│.*user\/bob/g)?.length, 2, "he also made the last change");
    assert.match(stdout, /: 1 variable, by .*user\/bob/);
  });
});
