import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { rotationDueAt } from "../../../src/core/secrets/rotation.ts";
import { randomValueArn } from "../rotation/scripted-rotation.ts";
import { FleetInProcess, versionToken } from "./fleet-in-process.ts";
import { RegionInProcess } from "./region-in-process.ts";

const secretId = "db";
const names = [secretId, "db-2"];

let fleet: FleetInProcess;
let america: RegionInProcess;
let europe: RegionInProcess;

async function openWithCopies(): Promise<void> {
  fleet = await FleetInProcess.open("us-east-1", "eu-west-1");
  america = fleet.region("us-east-1");
  europe = fleet.region("eu-west-1");
  const first = { clientRequestToken: versionToken(1), secretString: "first" };
  for (const name of names) {
    await america.call("CreateSecret", {
      name,
      ...first,
      addReplicaRegions: [{ region: europe.name }],
    });
  }
  await fleet.settle();
}

async function write(region: RegionInProcess, number: number, label = "AWSCURRENT"): Promise<void> {
  const version = { clientRequestToken: versionToken(number), versionStages: [label] };
  await region.call("PutSecretValue", { secretId, secretString: `value ${number}`, ...version });
}

async function settledHomes(): Promise<readonly unknown[]> {
  await fleet.settle();
  return names.map((name) => europe.group.view.secret(name)?.placement?.home);
}

describe("a change of home", () => {
  beforeEach(openWithCopies);

  it("is of one secret alone where that is named, and leaves identities where they are", async () => {
    await america.call("ShareIdentities", { region: europe.name });
    await europe.call("FollowIdentities", { region: america.name });
    await fleet.settle();

    await europe.call("FailOver", { name: secretId });
    assert.deepEqual(await settledHomes(), [europe.name, america.name]);
    await america.call("SwitchOver", { to: europe.name, name: "db-2" });
    assert.deepEqual(await settledHomes(), [europe.name, europe.name]);
    assert.equal((await europe.call("ListRegions", {})).identityHome, america.name);
    await europe.call("FailBack", { name: secretId });
    assert.deepEqual(await settledHomes(), [america.name, europe.name]);
  });

  it("is not called complete when a write came between the look and the move", async () => {
    await europe.call("FailOver", {});
    await fleet.settle();
    await europe.call("FailBack", { prefix: "db-2" });
    await fleet.settle();
    fleet.network = async (sent, deliver) => {
      await write(europe, 2);
      return deliver(sent.body);
    };

    const { secrets, waiting, complete } = await europe.call("FailBack", {});

    assert.deepEqual([secrets, waiting, complete], [0, [secretId], false]);
  });

  it("has its risk told before, in changes and in seconds", async () => {
    for (const number of [2, 3, 4]) await write(america, number);
    fleet.clock.advance(7_500);

    const { regions = [] } = await america.call("ListRegions", {});

    const lags = regions.map(({ owed, changes, behindSeconds }) => [owed, changes, behindSeconds]);
    assert.deepEqual(lags, [[1, 3, 7]]);
  });
});

describe("a rotation whose secret is taken over", () => {
  const resourcePolicy =
    '{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":' +
    '{"AWS":"arn:aws:iam::000000000000:user/a"},"Action":"secretsmanager:*","Resource":"*"}]}';

  beforeEach(async () => {
    await openWithCopies();
    await america.call("PutResourcePolicy", { secretId, resourcePolicy });
    await america.call("RotateSecret", {
      secretId,
      clientRequestToken: versionToken(2),
      rotationLambdaArn: randomValueArn,
      rotationRules: { automaticallyAfterDays: 2 },
    });
    await fleet.settle();
  });

  async function minutesToWait(): Promise<number> {
    await europe.call("FailOver", {});
    const secret = europe.group.view.secret(secretId);
    const dueAt = secret && rotationDueAt(secret);
    assert.ok(dueAt !== undefined);
    return Math.max(0, Math.round((dueAt - fleet.clock.now()) / 60_000));
  }

  it("makes no value for ten minutes: the old home may be setting another", async () => {
    assert.equal(await minutesToWait(), 10);

    assert.equal(await europe.value(secretId), "first");
    assert.equal(europe.group.view.resourcePolicy(secretId), resourcePolicy);
  });

  it("goes on at once with a value that has arrived: the target may have it", async () => {
    await write(america, 2, "AWSPENDING");
    await fleet.settle();

    assert.equal(await minutesToWait(), 0);
  });

  it("does not begin by its schedule for ten minutes", async () => {
    await write(america, 3);
    await fleet.settle();
    assert.equal(europe.group.view.secret(secretId)?.rotation?.run?.state, "abandoned");
    fleet.clock.advance(4 * 86_400_000);

    assert.equal(await minutesToWait(), 10);
  });
});

describe("a dry run", () => {
  beforeEach(openWithCopies);

  it("forgets no region, and counts its copies", async () => {
    const tried = await america.call("ForgetRegion", { region: europe.name, dryRun: true });
    await write(america, 2);
    await fleet.settle();

    assert.equal(tried.secrets, 2);
    assert.equal(await europe.value(secretId), "value 2");
  });

  it("neither adopts nor discards what was kept aside", async () => {
    await write(america, 2);
    await europe.call("FailOver", {});
    await fleet.settle();
    await europe.call("FailBack", {});
    await fleet.settle();
    const kept = await america.call("ListOrphans", {});
    const id = kept.orphans?.find(({ versionId }) => versionId !== undefined)?.id ?? "";

    await america.call("AdoptOrphan", { id, dryRun: true });
    await america.call("DiscardOrphan", { id, dryRun: true });

    assert.equal(await america.value(secretId), "first");
    assert.deepEqual(await america.call("ListOrphans", {}), kept);
  });
});
