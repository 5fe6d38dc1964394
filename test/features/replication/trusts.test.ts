// A trust replicates with the identities, and whatever stops it survives a disaster.
import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { undoneChanges } from "../../../src/core/services/regions/access-changes.ts";
import { describePlatform, JobEntrance, reportUses } from "../grants/platform.ts";
import { from, outcomeOf, ProtectedFleet } from "./protected-fleet.ts";
import type { RegionInProcess } from "./region-in-process.ts";
import { underNewKeys } from "../../node/new-keys/under-new-keys.ts";
import { dayMs } from "../../../src/core/secrets/limits.ts";

const ci = describePlatform("ci");
const { provider } = ci;
const deploy = { prefix: "shop/prod/", name: "deploy" };
const trusting = { ...deploy, kind: "trust", provider: "ci", subject: "shop" } as const;

let regions: ProtectedFleet;

async function reads(region: RegionInProcess): Promise<boolean> {
  const job = { platform: "ci", subject: "shop", folder: deploy.prefix };
  const { caller } = await new JobEntrance(region.parts).enter(job);
  if (caller === undefined) return false;
  const read = region.call("GetSecretValue", { secretId: "shop/prod/db" }, caller);
  return (await outcomeOf(read)) === "ok";
}

async function trust(): Promise<void> {
  await regions.america.call("PutIdentityProvider", { ...ci, forOwners: true });
  await regions.america.call("CreateServiceToken", trusting);
}

describe("a trust in a standby", () => {
  beforeEach(async () => {
    regions = await ProtectedFleet.open();
    await regions.create("shop/prod/db");
    await regions.protect();
  });

  it("works before a failover, after it, and after the failback", async () => {
    await trust();
    await regions.settle();
    assert.equal(await reads(regions.europe), true);
    await regions.europe.call("FailOver", { from });
    assert.equal(await reads(regions.europe), true);
    await regions.settle();
    await regions.failBack();
    assert.deepEqual([await reads(regions.america), await reads(regions.europe)], [true, true]);
  });

  const stops: Readonly<Record<string, (region: RegionInProcess) => Promise<unknown>>> = {
    "a revocation": (region) => region.call("RevokeServiceToken", deploy),
    "the provider's closing": (region) =>
      region.call("PutIdentityProvider", { provider, forOwners: false }),
    "the provider's deletion": (region) => region.call("DeleteIdentityProvider", { provider }),
    "a new issuer": (region) =>
      region.call("PutIdentityProvider", { ...describePlatform("lab"), provider }),
    "single sign-on": (region) => region.call("SetSingleSignOn", { provider }),
  };
  for (const [what, stop] of Object.entries(stops)) {
    it(`obeys ${what} that the failover lost`, async () => {
      const { america, europe } = regions;
      await trust();
      await regions.settle();

      await stop(america);
      await europe.call("FailOver", { from });
      assert.equal(await reads(europe), true);
      await europe.push(from);
      await regions.settle();

      assert.deepEqual([await reads(america), await reads(europe)], [false, false]);
    });
  }

  it("has its own last use in each region", async () => {
    const { america, europe, fleet } = regions;
    const use = async (region: RegionInProcess) => {
      await reads(region);
      await reportUses(region);
      await regions.settle();
      return fleet.clock.now() - (fleet.clock.now() % dayMs);
    };
    const lastUse = async (region: RegionInProcess) =>
      (await region.call("ListServiceTokens", {})).serviceTokens?.[0]?.trust?.lastUsedDate;
    await trust();
    await regions.settle();

    const inEurope = await use(europe);
    fleet.clock.advance(dayMs);
    const inAmerica = await use(america);

    assert.deepEqual([await lastUse(europe), await lastUse(america)], [inEurope, inAmerica]);
  });

  it("survives a restore with new keys", async () => {
    await trust();
    assert.equal(await reads(await underNewKeys(regions.fleet, regions.america)), true);
  });

  for (const [what, stop] of Object.entries(stops)) {
    it(`obeys ${what} that is newer than a restored backup`, async () => {
      const { america, fleet } = regions;
      await trust();
      await regions.settle();
      const backup = america.keep();
      await stop(america);
      await regions.settle();

      fleet.clock.advance(1_000);
      assert.equal(await reads(await fleet.restore(america, backup)), true);
      await regions.relink();

      assert.deepEqual([await reads(regions.america), await reads(regions.europe)], [false, false]);
    });
  }

  it("is listed with the commands that repeat it, if the failover lost it", async () => {
    const { america, europe } = regions;
    await trust();
    await europe.call("FailOver", { from });
    await europe.push(from);
    await regions.settle();

    const commands = (await undoneChanges(america.parts.group.view)).join(" && ").split(" && ");
    assert.deepEqual(commands.filter((each) => !each.includes("--issuer")).sort(), [
      "holdfast access provider put ci --for-owners",
      "holdfast token create deploy -e shop/prod/ --level read --provider ci --subject shop",
    ]);
  });
});
