import assert from "node:assert/strict";
import { setImmediate as nextTurn } from "node:timers/promises";
import { beforeEach, describe, it } from "mocha";
import { addUser } from "../../core/services/access/known-user.ts";
import { RegionLinks } from "../../../src/features/replication/sending/region-links.ts";
import { randomValueArn } from "../rotation/scripted-rotation.ts";
import { assertRefused } from "../../core/services/service-node.ts";
import { FleetInProcess, versionToken } from "./fleet-in-process.ts";
import { RegionInProcess } from "./region-in-process.ts";

const secretId = "db";

let fleet: FleetInProcess;
let america: RegionInProcess;
let europe: RegionInProcess;
beforeEach(async () => {
  fleet = await FleetInProcess.open("us-east-1", "eu-west-1");
  [america, europe] = [fleet.region("us-east-1"), fleet.region("eu-west-1")];
  await america.call("CreateSecret", {
    name: secretId,
    clientRequestToken: versionToken(1),
    secretString: "first",
    addReplicaRegions: [{ region: "eu-west-1" }],
  });
  await fleet.settle();
});

async function write(region: RegionInProcess, number: number, secretString: string): Promise<void> {
  const clientRequestToken = versionToken(number);
  await region.call("PutSecretValue", { secretId, clientRequestToken, secretString });
}

describe("a region that is brought back from a backup of before it took over", () => {
  it("has its secrets decided about by the one that has the last word, and gets them back", async () => {
    const backup = europe.keep();
    await europe.call("FailOver", { from: "us-east-1" });
    await write(europe, 2, "second");
    await fleet.settle();
    europe = await fleet.restore(europe, backup);
    await fleet.introduce(america, europe);

    await america.call("CompareRegion", { region: "eu-west-1" });
    await fleet.settle();

    await write(america, 3, "third");
    await fleet.settle();
    assert.equal(await europe.value(secretId), "third");
    assert.equal(await europe.value(secretId, versionToken(2)), "second");
    assert.deepEqual((await america.call("FailBack", {})).to, ["eu-west-1"]);
    await fleet.settle();
    await write(europe, 4, "fourth");
  });
});

describe("a region that is brought back before the old home had more than word of its takeover", () => {
  beforeEach(async () => {
    const backup = europe.keep();
    await europe.call("FailOver", { from: "us-east-1" });
    await write(america, 2, "second");
    // Refused, with word of the new home. Its document does not arrive.
    await america.push("eu-west-1");
    europe = await fleet.restore(europe, backup);
    await fleet.introduce(america, europe);
    await fleet.settle();
  });

  it("leaves secrets that nobody decides about, and they are named where their last word is", async () => {
    for (const region of [america, europe]) {
      await assertRefused(write(region, 3, "third"), "replica_read_only");
    }

    const here = await america.call("CompareRegion", { region: "eu-west-1" });
    const there = await europe.call("CompareRegion", { region: "us-east-1" });

    assert.deepEqual([here.undecided, there.undecided], [[secretId], []]);
    await assertRefused(write(america, 3, "third"), "replica_read_only");
  });

  it("has them decided about by the old home once somebody there says so", async () => {
    await america.call("CompareRegion", { region: "eu-west-1", decide: true });

    await write(america, 3, "third");
    await fleet.settle();
    assert.equal(await europe.value(secretId), "third");
    assert.equal(await europe.value(secretId, versionToken(2)), "second");
    const { undecided } = await america.call("CompareRegion", { region: "eu-west-1" });
    assert.deepEqual(undecided, []);
  });
});

describe("a home that is brought back from a backup of before its first replica", () => {
  it("is no home any more where another region has taken over", async () => {
    const arn = { name: "app", clientRequestToken: versionToken(1), secretString: "first" };
    await america.call("CreateSecret", arn);
    const backup = america.keep();
    const addReplicaRegions = [{ region: "eu-west-1" }];
    await america.call("ReplicateSecretToRegions", { secretId: "app", addReplicaRegions });
    await fleet.settle();
    await europe.call("FailOver", { from: "us-east-1" });
    const second = { clientRequestToken: versionToken(2), secretString: "second" };
    await europe.call("PutSecretValue", { secretId: "app", ...second });
    america = await fleet.restore(america, backup);
    await fleet.introduce(europe, america);

    await fleet.settle();

    assert.equal(await america.value("app"), "second");
    const third = { clientRequestToken: versionToken(3), secretString: "third" };
    await assertRefused(
      america.call("PutSecretValue", { secretId: "app", ...third }),
      "replica_read_only",
    );
  });
});

describe("a home that follows itself after a restore", () => {
  it("still knows from where its secrets came", async () => {
    await europe.call("FailOver", { from: "us-east-1" });
    await fleet.settle();
    const backup = europe.keep();
    await write(europe, 2, "forgotten");
    await write(europe, 3, "forgotten too");
    await fleet.settle();
    europe = await fleet.restore(europe, backup);
    await fleet.introduce(america, europe);
    await write(europe, 4, "fourth");
    await fleet.settle();

    assert.deepEqual((await europe.call("FailBack", {})).to, ["us-east-1"]);
  });
});

describe("a primary region that is restored from a backup of before a drill", () => {
  it("replicates its writes again, and its status shows what the replica retains", async () => {
    const backup = america.keep();
    await america.call("SwitchOver", { to: "eu-west-1" });
    await fleet.settle();
    await write(europe, 2, "during the drill");
    await fleet.settle();
    await europe.call("FailBack", {});
    await fleet.settle();
    america = await fleet.restore(america, backup);
    await fleet.introduce(europe, america);

    await write(america, 3, "after the restore");
    await fleet.settle();

    assert.equal(await europe.value(secretId), "after the restore");
    const { orphans = [] } = await europe.call("ListOrphans", {});
    assert.ok(orphans.some(({ versionId }) => versionId === versionToken(2)));
    assert.ok((await america.push("eu-west-1")).hasOrphans);
  });
});

describe("a rotated secret whose primary region is restored from an older backup", () => {
  beforeEach(async () => {
    const rotation = { secretId, rotationLambdaArn: randomValueArn };
    await america.call("RotateSecret", { ...rotation, clientRequestToken: versionToken(9) });
    await america.call("AbandonRotation", { secretId });
    const backup = america.keep();
    fleet.clock.advance(1_000);
    await write(america, 2, "rotated");
    await fleet.settle();
    fleet.clock.advance(1_000);
    america = await fleet.restore(america, backup);
    await fleet.introduce(europe, america);
    await america.call("CompareRegion", { region: "eu-west-1" });
  });

  it("gets the value that logs in back from its replica, and stays the primary", async () => {
    await fleet.settle();

    assert.deepEqual(
      [await america.value(secretId), await europe.value(secretId)],
      ["rotated", "rotated"],
    );
    await write(america, 3, "third");
    await fleet.settle();
    assert.equal(await europe.value(secretId), "third");
  });

  it("keeps that value if it switches over before the regions are compared", async () => {
    await fleet.settle();
    const backup = america.keep();
    fleet.clock.advance(1_000);
    await write(america, 3, "third");
    await fleet.settle();
    america = await fleet.restore(america, backup);
    await fleet.introduce(europe, america);

    assert.equal((await america.call("SwitchOver", { to: "eu-west-1" })).secrets, 1);
    await fleet.settle();
    for (const region of [america, europe]) assert.equal(await region.value(secretId), "third");

    await europe.call("FailBack", {});
    await fleet.settle();
    await write(america, 4, "fourth");
  });

  for (const changes of [1, 3]) {
    it(`retains ${changes} changes of settings since the restore as an orphan`, async () => {
      for (let count = 1; count <= changes; count += 1) {
        await america.call("TagResource", { secretId, tags: [{ key: "n", value: `${count}` }] });
      }

      await fleet.settle();

      assert.equal(await america.value(secretId), "rotated");
      const { orphans: [orphan] = [] } = await america.call("ListOrphans", {});
      const { tags } = await america.call("GetOrphan", { id: orphan?.id });
      assert.deepEqual(tags, [`n=${changes}`]);
    });
  }

  it("keeps a value that was written since the restore", async () => {
    await write(america, 3, "reset by hand");

    await fleet.settle();

    assert.equal(await europe.value(secretId), "reset by hand");
  });
});

describe("a replica of a secret that its restored primary region has created anew", () => {
  it("is named as not kept up to date", async () => {
    const backup = america.keep();
    const create = (number: number) =>
      america.call("CreateSecret", {
        name: "app",
        clientRequestToken: versionToken(number),
        secretString: "value",
        addReplicaRegions: [{ region: "eu-west-1" }],
      });
    await create(1);
    await fleet.settle();
    america = await fleet.restore(america, backup);
    await fleet.introduce(europe, america);
    await create(2);
    await fleet.settle();

    const { stranded } = await america.call("CompareRegion", { region: "eu-west-1" });

    assert.deepEqual(stranded, ["app"]);
    const statements = [{ Effect: "Allow", Action: "holdfast:CompareRegion", Resource: "*" }];
    const node = { parts: america.parts, clock: fleet.clock };
    const { principal } = await addUser(node, "monitor", { statements });
    const limited = await america.call("CompareRegion", { region: "eu-west-1" }, principal);
    assert.deepEqual(limited.stranded, ["(a secret that you may not see)"]);
  });
});

describe("three regions that each wait for the next after a restore", () => {
  it("name the secret where its last document is, and that region can decide", async () => {
    fleet = await FleetInProcess.open("us-east-1", "eu-west-1", "ap-south-1");
    const asia = fleet.region("ap-south-1");
    america = fleet.region("us-east-1");
    await america.call("CreateSecret", {
      name: secretId,
      clientRequestToken: versionToken(1),
      secretString: "first",
      addReplicaRegions: [{ region: "eu-west-1" }, { region: asia.name }],
    });
    await fleet.settle();
    const backup = america.keep();
    await america.call("SwitchOver", { to: "eu-west-1" });
    await asia.call("FailOver", { from: "us-east-1" });
    await asia.push("us-east-1");
    america = await fleet.restore(america, backup);
    for (const other of [asia, fleet.region("eu-west-1")]) await fleet.introduce(other, america);
    await america.call("TagResource", { secretId, tags: [{ key: "team", value: "shop" }] });
    await america.push(asia.name);
    await fleet.settle();

    const { undecided } = await asia.call("CompareRegion", { region: "us-east-1" });
    assert.deepEqual(undecided, [secretId]);

    await asia.call("CompareRegion", { region: "us-east-1", decide: true });
    await write(asia, 2, "second");
    await fleet.settle();
    for (const region of fleet.regions) assert.equal(await region.value(secretId), "second");
  });
});

describe("a secret that is switched over twice, while its first primary hears only of the first", () => {
  let asia: RegionInProcess;
  let backup: ReturnType<RegionInProcess["keep"]>;
  const undecided = async () =>
    (await europe.call("CompareRegion", { region: asia.name })).undecided;

  beforeEach(async () => {
    fleet = await FleetInProcess.open("us-east-1", "eu-west-1", "ap-south-1");
    [america, europe] = [fleet.region("us-east-1"), fleet.region("eu-west-1")];
    asia = fleet.region("ap-south-1");
    await america.call("CreateSecret", {
      name: secretId,
      clientRequestToken: versionToken(1),
      secretString: "first",
      addReplicaRegions: [{ region: europe.name }, { region: asia.name }],
    });
    for (const other of [europe, asia]) {
      await america.call("ShareIdentities", { region: other.name });
      await other.call("FollowIdentities", { region: america.name });
    }
    await fleet.settle();
    backup = asia.keep();
    while (!(await america.call("SwitchOver", { to: europe.name })).complete) await fleet.settle();
    await fleet.settle();
    await write(europe, 2, "second");
    await europe.push(asia.name);
    await europe.call("SwitchOver", { to: asia.name });
  });

  it("is not reported during or after the handover, or when it moves on", async () => {
    assert.deepEqual(await undecided(), []);
    await europe.push(asia.name);
    assert.deepEqual(await undecided(), []);
    await america.call("FailOver", { from: europe.name });
    await america.push(asia.name);
    assert.deepEqual(await undecided(), []);
  });

  it("is reported, and can be decided, if its last primary is restored to before both", async () => {
    await europe.push(asia.name);
    asia = await fleet.restore(asia, backup);
    for (const other of [america, europe]) await fleet.introduce(other, asia);
    await fleet.settle();
    for (const each of fleet.regions) await assertRefused(write(each, 3, "x"), "replica_read_only");

    assert.deepEqual(await undecided(), [secretId]);

    await europe.call("CompareRegion", { region: asia.name, decide: true });
    await fleet.settle();
    for (const region of fleet.regions) assert.equal(await region.value(secretId), "second");
    await write(europe, 3, "third");
    assert.deepEqual(await undecided(), []);
    assert.deepEqual((await europe.call("FailBack", { dryRun: true })).to, [asia.name]);
  });
});

describe("the status of a region after a restore", () => {
  /** After a round of the leader's own link. */
  async function statusIn(region: RegionInProcess) {
    RegionLinks.prototype.poll.call(region.links);
    await nextTurn();
    await region.links.close();
    return (await region.call("ListRegions", {})).regions?.[0];
  }

  it("names a secret without a primary until an operator has decided", async () => {
    const backup = europe.keep();
    await europe.call("FailOver", { from: america.name });
    await write(america, 2, "second");
    await america.push(europe.name);
    await fleet.introduce(america, await fleet.restore(europe, backup));
    const troubleAfter = async (request: { decide?: true }) => {
      await america.call("CompareRegion", { region: europe.name, ...request });
      return (await america.call("ListRegions", {})).regions?.[0]?.trouble;
    };

    assert.match((await troubleAfter({})) ?? "", /no primary region/);
    assert.equal(await troubleAfter({ decide: true }), undefined);
  });

  it("says that nothing is replicated during the hold", async () => {
    america = await fleet.restoreOnHold(america, america.keep());

    assert.match((await statusIn(america))?.trouble ?? "", /holdfast cluster resume/);
  });

  it("says that the restored region no longer shares its identities", async () => {
    const backup = america.keep();
    await america.call("ShareIdentities", { region: "eu-west-1" });
    await europe.call("FollowIdentities", { region: "us-east-1" });
    await fleet.settle();
    await fleet.introduce(europe, await fleet.restore(america, backup));

    assert.match((await statusIn(europe))?.trouble ?? "", /region identities share" there/);
  });
});

describe("what a home has forgotten since its backup", () => {
  it("is kept aside where its copy is, also when only a label or a tag was changed", async () => {
    await write(america, 2, "second");
    await fleet.settle();
    fleet.clock.advance(1_000);
    const backup = america.keep();
    fleet.clock.advance(1_000);
    const [moved, back] = [versionToken(1), versionToken(2)];
    await america.call("UpdateSecretVersionStage", {
      secretId,
      versionStage: "AWSCURRENT",
      moveToVersionId: moved,
      removeFromVersionId: back,
    });
    await america.call("TagResource", { secretId, tags: [{ key: "team", value: "shop" }] });
    await fleet.settle();
    fleet.clock.advance(1_000);
    america = await fleet.restore(america, backup);
    await fleet.introduce(europe, america);
    // As many changes as were forgotten, and more: the marks of its documents are the later ones.
    for (const description of ["one", "two", "three"]) {
      const clientRequestToken = versionToken(9);
      await america.call("UpdateSecret", { secretId, clientRequestToken, description });
    }

    await fleet.settle();

    const { orphans = [] } = await europe.call("ListOrphans", {});
    const [settings] = await Promise.all(orphans.map(({ id }) => europe.call("GetOrphan", { id })));
    assert.equal(orphans.length, 1);
    assert.deepEqual(settings?.tags, ["team=shop"]);
    assert.ok(settings.labels?.includes(`AWSCURRENT=${moved}`));
    assert.equal(await europe.value(secretId), "second");
  });
});
