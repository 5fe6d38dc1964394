import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { beforeEach, describe, it } from "mocha";
import { changeRecords } from "../../../src/core/services/change-records.ts";
import { isTakeoverOpen, standbyStatus } from "../../../src/core/services/regions/new-secrets.ts";
import { knownDeletions } from "../../../src/features/replication/passed-deletions.ts";
import { isCreatedAgain } from "../../../src/features/replication/receiving/judge-document.ts";
import type { ReceiveContext } from "../../../src/features/replication/receiving/receive-items.ts";
import type { IncomingDocument } from "../../../src/features/replication/receiving/take-document.ts";
import { maxRules, otherStandbys } from "../../../src/features/replication/stored-rules.ts";
import { beginTakeover, closeTakeover } from "../../../src/features/replication/takeover.ts";
import { assertRefused } from "../../core/services/service-node.ts";
import { from, ProtectedFleet, to } from "./protected-fleet.ts";
import type { RegionInProcess } from "./region-in-process.ts";

const [standby, third] = [true, "ap-south-1"];
const valued = (secretString: string) => ({ secretString, clientRequestToken: randomUUID() });
let regions: ProtectedFleet;
let america: RegionInProcess;
let europe: RegionInProcess;

beforeEach(async () => {
  regions = await ProtectedFleet.open();
  ({ america, europe } = regions);
  await regions.create("db");
  await europe.call("SetStandIn", { region: from, enabled: true });
});

/** Returns the regions in which the new secret is to have a replica. */
async function create(region: RegionInProcess, name = "new"): Promise<readonly string[]> {
  await region.call("CreateSecret", { name, ...valued(region.name) });
  return region.group.view.secret(name)?.placement?.copies.map((copy) => copy.region) ?? [];
}

async function addThirdStandby(): Promise<RegionInProcess> {
  const asia = await regions.fleet.add(third);
  const { ticket } = await america.call("InviteRegion", { standby });
  await asia.call("JoinRegion", { ticket, standby });
  await regions.settle();
  return asia;
}

/** Records a takeover in Europe, as while its failback has yet to deliver the last secrets. */
async function leaveTakeoverOpen(): Promise<void> {
  await changeRecords((await europe.pushParts()).call, (records) => {
    beginTakeover(records, europe.group.view, from);
  });
}

describe("a standby rule", () => {
  it("makes a standby for clients and other standbys only if it covers every secret", async () => {
    await addThirdStandby();
    const seen = () => [
      standbyStatus(europe.group.view).standby?.activeRegion,
      otherStandbys(america.group.view, to),
    ];
    const tags = [{ key: "team", value: "shop" }];
    for (const rule of [{}, {}, { standby, prefix: "app/" }, { standby, tags }]) {
      await regions.protect(rule);
      assert.deepEqual(seen(), [undefined, []]);
    }
    await regions.protect({ standby });
    assert.deepEqual(seen(), [from, [third]]);
  });

  it("allows the retry of a create that the standby accepted before", async () => {
    const request = { name: "own", ...valued("1") };
    await europe.call("CreateSecret", request);
    await regions.protect({ standby });
    await europe.call("CreateSecret", request);
  });

  it("counts towards the limit of rules", async () => {
    for (let at = 0; at < maxRules; at += 1) {
      await america.call("ProtectRegion", { to, prefix: `${at}` });
    }
    await assertRefused(america.call("ProtectRegion", { to, standby }), "too_many_rules");
  });

  it("survives a restore from a backup in which it was an ordinary rule", async () => {
    await regions.protect();
    const backup = america.keep();
    await regions.protect({ standby });
    await regions.fleet.restore(america, backup);
    await regions.relink();
    await assertRefused(create(europe), "region_inactive");
  });

  it("makes a move wait for a secret that has no replica yet", async () => {
    await regions.protect({ standby });
    await create(america);
    assert.deepEqual((await america.call("SwitchOver", { to })).waiting, ["new"]);
  });

  it("makes a failback wait for such a secret, and not report it as left behind", async () => {
    await regions.protect({ standby });
    await america.call("SwitchOver", { to });
    await regions.settle();
    await europe.call("SwitchOver", { to: from });
    await regions.settle();
    await create(america);
    const { waiting, problems } = await america.call("FailBack", {});
    assert.deepEqual([waiting, problems], [["new"], []]);
  });

  it("gives a new secret a replica only in the standbys that are linked", async () => {
    const asia = await addThirdStandby();
    await regions.protect({ standby });
    await europe.call("FailOver", { from });
    assert.deepEqual(await create(europe), [from]);
    await regions.fleet.introduce(europe, asia);
    assert.deepEqual(await create(europe, "later"), [third, from]);
  });
});

describe("a takeover", () => {
  beforeEach(() => regions.protect());

  it("gains no secret in an inactive region", async () => {
    await leaveTakeoverOpen();
    assert.deepEqual(await create(europe), []);
  });

  it("gains no secret, and replaces no namesake, once it is closed", async () => {
    await create(america);
    await europe.call("FailOver", {});
    assert.deepEqual(await create(europe), [from]);
    await closeTakeover((await europe.pushParts()).call, from);
    assert.deepEqual(await create(europe, "later"), []);
    await europe.push(from);
    assert.equal(await america.value("new"), from);
  });

  for (const [sender, receiver] of [
    [from, to],
    [to, from],
  ] as const) {
    it(`is closed by its lender's failover, if ${sender} makes the first contact`, async () => {
      await europe.call("FailOver", {});
      await regions.settle();
      await america.call("FailOver", {});
      assert.equal(isTakeoverOpen(europe.group.view, from), true);
      await regions.fleet.region(sender).push(receiver);
      assert.equal(isTakeoverOpen(europe.group.view, from), false);
    });
  }

  it("keeps a deletion that it has undone from being passed on", async () => {
    await america.call("DeleteSecret", { secretId: "db", forceDeleteWithoutRecovery: true });
    const deletions = () => knownDeletions(america.group.view, { inEffect: true });
    assert.equal((await deletions()).length, 1);
    await europe.call("FailOver", {});
    await regions.settle();
    assert.deepEqual(await deletions(), []);
  });
});

describe("a secret that meets a namesake", () => {
  /** Whether it yields to one of `home` that was created `laterMs` after it. */
  function yields(here: RegionInProcess, name: string, home: string, laterMs: number): boolean {
    const { view } = here.group;
    const local = view.secret(name) ?? assert.fail();
    const context: Partial<ReceiveContext> = {
      view,
      region: here.name,
      from: here === europe ? from : to,
    };
    const document = {
      secret: { ...local, createdAt: local.createdAt + laterMs },
      placement: { ...view.secret("db")?.placement, family: "another", home },
      message: { takenOver: true },
    };
    return isCreatedAgain(context as ReceiveContext, local, document as IncomingDocument);
  }

  it("yields in a standby to the active region's, or else to a later one", async () => {
    await create(europe, "own");
    await create(america, "moved");
    await regions.protect({ standby });
    await america.call("SwitchOver", { to, name: "moved" });
    await regions.settle();
    assert.equal(yields(europe, "moved", from, -1), true);
    assert.equal(yields(europe, "moved", third, 1), true);
    assert.equal(yields(europe, "moved", third, -1), false);
    assert.equal(yields(europe, "db", third, 1), false);
    assert.equal(yields(europe, "own", from, 1), false);
    await leaveTakeoverOpen();
    assert.equal(yields(europe, "moved", from, -1), false);
  });

  it("yields in the active region only to a later one", async () => {
    await regions.protect();
    await create(america);
    assert.deepEqual(
      [yields(america, "new", to, 1), yields(america, "new", to, -1)],
      [true, false],
    );
  });

  it("is deleted in the other standbys too if the namesake was deleted", async () => {
    const asia = await addThirdStandby();
    await regions.protect({ standby });
    await europe.call("FailOver", { from });
    for (const region of [america, europe]) await create(region);
    await europe.call("DeleteSecret", { secretId: "new", forceDeleteWithoutRecovery: true });
    await regions.fleet.settle([america, asia]);
    assert.equal(await asia.value("new"), from);
    await europe.push(from);
    await america.push(third);
    await assertRefused(asia.value("new"), "secret_not_found");
  });
});

describe("a region that no longer shares identities", () => {
  const secretId = "dev/.environment";
  for (const change of ["a new value", "a rollback"]) {
    it(`keeps its definition of an environment despite ${change}`, async () => {
      const [first, second] = [valued('{"uses":["db"]}'), valued("{}")];
      const tags = [{ key: "holdfast:environment", value: "" }];
      await regions.create(secretId, { ...first, tags, addReplicaRegions: [{ region: to }] });
      await america.call("PutSecretValue", { secretId, ...second });
      await regions.settle();
      await europe.call("FollowIdentities", { region: to, force: true });
      await (change === "a new value"
        ? america.call("PutSecretValue", { secretId, ...valued("{}"), versionStages: ["NEXT"] })
        : america.call("UpdateSecretVersionStage", {
            secretId,
            versionStage: "AWSCURRENT",
            moveToVersionId: first.clientRequestToken,
            removeFromVersionId: second.clientRequestToken,
          }));
      await regions.settle();
      assert.equal(await europe.value(secretId), "{}");
      assert.equal(europe.group.view.secret(secretId)?.versions.size, 2);
    });
  }
});
