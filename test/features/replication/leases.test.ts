import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { from, ProtectedFleet } from "./protected-fleet.ts";
import { RegionInProcess } from "./region-in-process.ts";

describe("a leased secret in two regions", () => {
  const secretId = "app/db";
  let regions: ProtectedFleet;

  const leasesIn = ({ leases, group }: RegionInProcess) =>
    leases.of(group.view.secret(secretId) ?? assert.fail());

  async function read(): Promise<string> {
    const { secretString = "" } = await regions.america.call("GetSecretValue", { secretId });
    return (JSON.parse(secretString) as { username: string }).username;
  }

  async function failOver(): Promise<void> {
    await regions.europe.call("FailOver", { from });
    await regions.settle();
  }

  beforeEach(async () => {
    regions = await ProtectedFleet.open();
    const login = { engine: "postgres", host: "db.invalid", username: "root", password: "root" };
    const superuser = await regions.create("root", { secretString: JSON.stringify(login) });
    await regions.america.call("CreateLeasedSecret", {
      name: secretId,
      superuser,
      databaseRole: "app",
    });
    await regions.protect({ prefix: "app/" });
  });

  it("brings along its superuser's secret", async () => {
    assert.deepEqual(await regions.replicas(), [secretId, "root"]);
  });

  it("returns no login after a failback that the other region has revoked", async () => {
    await read();
    await failOver();
    await leasesIn(regions.america).revoker.doWhatIsDue();
    await regions.europe.call("RevokeLeases", { secretId });
    await regions.failBack();
    await regions.settle();
    assert.deepEqual([await read()], [...regions.fleet.databaseUsers.keys()]);
  });

  for (const tags of [[], [{ key: "team", value: "web" }]]) {
    it(`has ${tags.length} orphans after as many unreplicated tags and a new period`, async () => {
      const { america, fleet } = regions;
      if (tags.length > 0) await america.call("TagResource", { secretId, tags });
      fleet.clock.advance(12 * 3_600_000);
      await leasesIn(america).store.advance();
      await failOver();
      assert.equal((await america.call("ListOrphans", {})).orphans?.length, tags.length);
    });
  }

  it("is swept again by a new leader after its deletion, which a restore may have brought back", async () => {
    const { america, fleet } = regions;
    const username = await read();
    await america.call("DeleteSecret", { secretId });
    await leasesIn(america).revoker.doWhatIsDue();
    fleet.databaseUsers.set(username, "newer than the backup");
    america.group.lead(2);
    await leasesIn(america).revoker.doWhatIsDue();
    assert.equal(fleet.databaseUsers.size, 0);
  });
});
