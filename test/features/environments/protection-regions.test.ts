// Protection in several regions.
import assert from "node:assert/strict";
import { from, ProtectedFleet, to, allow } from "../replication/protected-fleet.ts";
import {
  failOver,
  failOverAndBack,
  findOrphans,
  openWithStandby,
  save,
} from "../replication/orphan-steps.ts";
import { RegionInProcess } from "../replication/region-in-process.ts";
import { assertRefused } from "../../core/services/service-node.ts";
import { duringListing, definitionTags } from "./shop.ts";
import { randomUUID } from "node:crypto";

const request = { name: "app/", isProtected: true };
const deletion = { secretId: "app/KEY" };

describe("the protection of a replicated environment", () => {
  let regions: ProtectedFleet;
  const protect = () => regions.america.call("SetEnvironmentProtection", request);
  const assertProtectedIn = (region: RegionInProcess) =>
    assertRefused(region.call("DeleteSecret", deletion), "environment_protected");

  beforeEach(async () => {
    regions = await openWithStandby({
      "app/.environment": "{}",
      "app/KEY": "old",
      "app/db": '{"user":"app"}',
    });
  });

  it("survives a failover and a failback", async () => {
    await protect();
    await regions.settle();
    await failOver(regions);
    await assertProtectedIn(regions.europe);
    await regions.failBack();
    await assertProtectedIn(regions.america);
  });

  it("is refused in the region of a replica, even in a dry run", async () => {
    const dryRun = regions.europe.call("SetEnvironmentProtection", { ...request, dryRun: true });
    await assertRefused(dryRun, "replica_read_only");
  });

  it("is named by doctor if a failover has lost it", async () => {
    await protect();
    await failOver(regions);
    assert.match(
      JSON.stringify(await regions.america.call("CheckHealth", {})),
      /undone the protection of app\//,
    );
  });

  it("does not hold up the replication of an overriding write", async () => {
    await protect();
    await regions.settle();
    await regions.america.call("DeleteSecret", { ...deletion, overrideProtection: true });
    await regions.settle();
    assert.ok((await regions.europe.call("DescribeSecret", deletion)).deletedDate);
  });

  it("does not hold up a forced deletion that the other region has acknowledged", async () => {
    await save(regions, { "late/.environment": "{}", "late/KEY": "leaked" });
    await regions.america.call("SetEnvironmentProtection", { ...request, name: "late/" });
    await regions.europe.call("FailOver", { from });
    await regions.europe.call("DeleteSecret", {
      secretId: "late/KEY",
      forceDeleteWithoutRecovery: true,
    });
    await regions.settle();
    await assertRefused(regions.america.value("late/KEY"), "secret_not_found");
  });

  it("creates no secret in a region that has become inactive during the check", async () => {
    const { america } = regions;
    await protect();
    await regions.settle();
    duringListing(america.group.view, async () => {
      while (!(await america.call("SwitchOver", { to })).complete) await regions.settle();
    });
    await assertRefused(regions.create("app/NEW"), "region_inactive");
  });

  it("covers an adoption by prefix", async () => {
    await save(regions, { "app/KEY": undefined });
    await failOverAndBack(regions);
    await protect();
    await assertRefused(
      regions.america.call("AdoptOrphan", { prefixes: ["app/"] }),
      "environment_protected",
    );
    await regions.america.call("AdoptOrphan", { prefixes: ["app/"], overrideProtection: true });
  });

  it("covers an adoption that a replica sends to its primary", async () => {
    await save(regions, { "app/db": "{}" });
    await failOver(regions);
    await regions.europe.call("SetEnvironmentProtection", request);
    const { value: id } = await findOrphans(regions.america, "app/db");
    await assert.rejects(
      regions.america.call("AdoptOrphan", { id }),
      /1 protected environment that you may not see/,
    );
    await regions.america.call("AdoptOrphan", { id, overrideProtection: true });
    assert.equal(await regions.europe.value("app/db"), "{}");
  });
});

describe("an explicit replica in a protected environment", () => {
  let regions: ProtectedFleet;
  const addReplicaRegions = [{ region: to }];
  const unreplicate = (secretId: string, overrideProtection = false) =>
    regions.america.call("RemoveRegionsFromReplication", {
      secretId,
      removeReplicaRegions: [to],
      overrideProtection,
    });

  beforeEach(async () => {
    regions = await ProtectedFleet.open("separate");
    await regions.create("app/KEY", { addReplicaRegions });
    await regions.create("app/ALONE", { addReplicaRegions });
    await regions.create("unused", { addReplicaRegions });
    const secretString = '{"uses":["unused"]}';
    await regions.create("app/.environment", {
      secretString,
      tags: definitionTags,
      addReplicaRegions,
    });
    await regions.america.call("SetEnvironmentProtection", request);
  });

  it("stays while the definition has a replica in that region", async () => {
    for (const name of ["app/KEY", "app/.environment"]) {
      await assert.rejects(
        unreplicate(name),
        /also served in eu-west-1, which would lose its replica/,
      );
    }
    await unreplicate("app/ALONE", true);
  });

  it("may go if no read there needs it", async () => {
    await unreplicate("unused");
    await unreplicate("app/.environment", true);
    await unreplicate("app/KEY");
  });
});

describe("a reference to a leased login in a protected environment", () => {
  it("can be followed by a mere reader, and may name only a key that this login has", async () => {
    const regions = await ProtectedFleet.open();
    const { america } = regions;
    const login = {
      engine: "postgres",
      host: "127.0.0.1",
      username: "root",
      password: "p",
      dbname: "d",
    };
    const superuser = await regions.create("root", { secretString: JSON.stringify(login) });
    await america.call("CreateLeasedSecret", { name: "app/db", superuser, databaseRole: "app" });
    await regions.create("app/URL", { secretString: "{{holdfast:./db#username}}" });
    await regions.create("app/.environment", { secretString: "{}", tags: definitionTags });
    await america.call("SetEnvironmentProtection", request);
    const referTo = (key: string) =>
      america.call("PutSecretValue", {
        secretId: "app/URL",
        secretString: `{{holdfast:./db#${key}}}`,
        clientRequestToken: randomUUID(),
      });

    const reader = await regions.user("api", allow("secretsmanager:GetSecretValue"));
    const read = await america.call("GetEnvironment", { name: "app/", view: "sources" }, reader);
    assert.ok(read.folders?.[0]?.secrets?.some(({ name }) => name === "app/db"));

    await referTo("dbname");
    await regions.create("app/SECOND", { secretString: "{{holdfast:./db#host}}" });
    for (const key of ["user", "sslrootcert"]) {
      await assertRefused(referTo(key), "environment_protected");
    }
  });
});

describe("the superuser's secret of a leased login in a protected environment", () => {
  let america: ProtectedFleet["america"];
  let keyId: string;
  const secretId = "admin/root";

  beforeEach(async () => {
    const regions = await ProtectedFleet.open();
    ({ america } = regions);
    keyId = await regions.createKey();
    const login = { engine: "postgres", host: "127.0.0.1", username: "root", password: "p" };
    const secretString = JSON.stringify(login);
    const superuser = await regions.create(secretId, { secretString, kmsKeyId: keyId });
    await regions.create("admin/other", { secretString });
    await regions.create("app/.environment", { secretString: "{}", tags: definitionTags });
    await america.call("CreateLeasedSecret", { name: "app/db", superuser, databaseRole: "app" });
    await regions.create("app/URL", { secretString: "{{holdfast:./db#username}}" });
    await america.call("SetEnvironmentProtection", request);
  });

  for (const rejectBreaks of [false, true]) {
    it(`cannot be deleted, ${rejectBreaks ? "with" : "without"} a check for breaks`, async () => {
      const deletion = america.call("DeleteSecret", { secretId, rejectBreaks });
      await assertRefused(deletion, "environment_protected");
      await assert.rejects(deletion, /has no superuser's secret/);
    });
  }

  it("cannot lose its key", async () => {
    const deletion = america.call("ScheduleKeyDeletion", { keyId, force: true });
    await assertRefused(deletion, "environment_protected");
  });

  it("cannot be deleted while its key is disabled", async () => {
    await america.call("DisableKey", { keyId });
    await assertRefused(america.call("DeleteSecret", { secretId }), "environment_protected");
  });

  it("can be deleted once the leased secret has another, which then cannot", async () => {
    await assertRefused(america.call("DeleteSecret", { secretId }), "environment_protected");
    await america.call("UpdateLeasedSecret", { secretId: "app/db", superuser: "admin/other" });
    await america.call("DeleteSecret", { secretId });
    const deletion = america.call("DeleteSecret", { secretId: "admin/other" });
    await assertRefused(deletion, "environment_protected");
  });
});
