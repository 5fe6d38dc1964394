import assert from "node:assert/strict";
import { after, before, describe, it } from "mocha";
import { postgresDatabase, type RotatedDatabase } from "./rotated-database.ts";
import { rotateUnderLoad } from "./rotation-campaign.ts";
import { TestRegion } from "./test-region.ts";

describe("a region that rotates the users of a real PostgreSQL", () => {
  let database: RotatedDatabase;
  let region: TestRegion;
  before(async function () {
    database = await postgresDatabase(this);
    region = await TestRegion.open();
  });
  after(async () => {
    // There are none where the tests were skipped.
    await (region as TestRegion | undefined)?.[Symbol.asyncDispose]();
    await (database as RotatedDatabase | undefined)?.[Symbol.asyncDispose]();
  });

  it("never has a client refused, though its leader is killed and the database crashes", async () => {
    const plan = {
      user: "app",
      strategy: "alternating-users",
      rotations: 6,
      restMs: 0,
      killLeaderEvery: 3,
      crashDatabaseEvery: 5,
    } as const;

    const report = await rotateUnderLoad(region, database, plan);

    assert.equal(report.refused, 0);
    assert.ok(report.logins > 20, `${report.logins} logins`);
  });
});
