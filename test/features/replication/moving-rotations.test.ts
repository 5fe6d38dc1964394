import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { readRecord } from "../../../src/core/storage/codecs/record-table.ts";
import { principalIn } from "../../../src/core/services/principal-codec.ts";
import { assertRefused } from "../../core/services/service-node.ts";
import { FleetInProcess, versionToken } from "./fleet-in-process.ts";
import { recordTables } from "../../../src/core/storage/codecs/record-tables.ts";
import { RegionInProcess } from "./region-in-process.ts";

const [here, there] = ["us-east-1", "eu-west-1"];

let fleet: FleetInProcess;
let america: RegionInProcess;
let europe: RegionInProcess;
beforeEach(async () => {
  fleet = await FleetInProcess.open(here, there);
  [america, europe] = [fleet.region(here), fleet.region(there)];
  await america.call("CreateSecret", {
    name: "db",
    clientRequestToken: versionToken(1),
    secretString: "first",
    addReplicaRegions: [{ region: there }],
  });
});

async function share(): Promise<void> {
  await america.call("ShareIdentities", { region: there });
  await europe.call("FollowIdentities", { region: here });
  await fleet.settle();
}

async function register(region: RegionInProcess, host: string): Promise<void> {
  await region.call("RegisterRotationFunction", { name: "mine", url: `https://${host}/` });
  await fleet.settle();
}

function hosts(): readonly (string | undefined)[] {
  return fleet.regions.map(({ group }) => {
    const url = readRecord(group.view, recordTables.rotationFunction, "mine")?.url;
    return url && new URL(url).host;
  });
}

async function rotate(region: RegionInProcess, name: string, number: number): Promise<void> {
  const rotationLambdaArn = `arn:aws:lambda:${region.name}:000000000000:function:${name}`;
  const clientRequestToken = versionToken(number);
  await region.call("RotateSecret", { secretId: "db", rotationLambdaArn, clientRequestToken });
  await region.call("CancelRotateSecret", { secretId: "db" });
  await fleet.settle();
}

async function drill(meanwhile?: () => Promise<void>): Promise<void> {
  await america.call("SwitchOver", { to: there });
  await fleet.settle();
  await meanwhile?.();
  await europe.call("FailBack", {});
  await fleet.settle();
}

describe("a registered rotation function, where regions share identities", () => {
  it("is there for the region that takes over", async () => {
    await register(america, "us.example");
    await share();

    await europe.call("FailOver", {});

    await rotate(europe, "mine", 2);
    assert.deepEqual(hosts(), ["us.example", "us.example"]);
  });

  it("is changed and removed in the deciding region", async () => {
    await share();
    await register(america, "one.example");
    await register(america, "two.example");
    assert.deepEqual(hosts(), ["two.example", "two.example"]);

    const name = "mine";
    await assertRefused(europe.call("RemoveRotationFunction", { name }), "identities_elsewhere");
    await america.call("RemoveRotationFunction", { name });
    await fleet.settle();

    assert.deepEqual(hosts(), [undefined, undefined]);
  });

  for (const when of ["before", "after"]) {
    it(`yields to one that a region registered ${when} it began to follow`, async () => {
      await register(america, "us.example");
      if (when === "after") await share();
      await register(europe, "eu.example");
      await share();
      await drill();
      assert.equal((await europe.call("ListRegions", {})).identityHome, here);
      assert.deepEqual(hosts(), ["us.example", "eu.example"]);
      assert.deepEqual((await europe.call("ListRegions", {})).replacedIdentities, []);

      await europe.call("RemoveRotationFunction", { name: "mine" });
      await fleet.settle();

      assert.deepEqual(hosts(), ["us.example", "us.example"]);
    });
  }

  it("reaches a region that skipped it before its upgrade", async () => {
    await register(america, "us.example");
    await share();
    // What release 0.1 has: the revision and digest of everything, and no function.
    const { identityHome, rotationFunction } = recordTables;
    const home = readRecord(europe.group.view, identityHome, "own");
    assert.ok(home !== undefined);
    const content = identityHome.encode({ ...home, heardFrom: america.service.clusterId });
    const writes = [
      { table: identityHome.name, id: "own", content },
      { table: rotationFunction.name, id: "mine", content: undefined },
    ];
    await europe.group.propose({ kind: "change_records", expected: [], writes });
    assert.deepEqual(hosts(), ["us.example", undefined]);

    await fleet.settle();

    assert.deepEqual(hosts(), ["us.example", "us.example"]);
  });
});

describe("a rotation that the administrator has set up", () => {
  function actsAs({ group }: RegionInProcess): string | undefined {
    return principalIn(group.view.secret("db")?.rotation?.principal ?? new Uint8Array())?.kind;
  }

  beforeEach(() => rotate(america, "random-value", 2));

  it("reads other secrets in its name after a drill, and only in its own region", async () => {
    await drill();

    assert.deepEqual([actsAs(america), actsAs(europe)], ["administrator", undefined]);
  });

  it("works in both regions once the other's administrator has set it up too", async () => {
    await drill(() => rotate(europe, "random-value", 3));

    assert.deepEqual([actsAs(america), actsAs(europe)], ["administrator", "administrator"]);
  });

  it("lends its rights to no function that another region chose", async () => {
    await drill(() => rotate(europe, "postgres-single-user", 3));

    assert.equal(actsAs(america), undefined);
  });
});
