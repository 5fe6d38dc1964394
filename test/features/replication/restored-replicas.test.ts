// What a comparison does about the replicas that a restore brings back.
import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import type { RefusedError } from "../../../src/contract/errors/errors.ts";
import { changeRecords } from "../../../src/core/services/change-records.ts";
import { recordTables } from "../../../src/core/storage/codecs/record-tables.ts";
import { identityHome } from "../../../src/features/replication/identity-source.ts";
import {
  decodeLinkRequest,
  encodeLinkRequest,
  encodeLinkResponse,
  RegionUnreachable,
} from "../../../src/features/replication/region-wire.ts";
import { ReplicaComparison } from "../../../src/features/replication/sending/replica-comparison.ts";
import { addUser } from "../../core/services/access/known-user.ts";
import { assertRefused } from "../../core/services/service-node.ts";
import type { KeptState } from "../../support/kept-state.ts";
import { until } from "../../support/waiting.ts";
import { FleetInProcess, versionToken } from "./fleet-in-process.ts";
import type { RegionInProcess } from "./region-in-process.ts";

const secretId = "db";

let fleet: FleetInProcess;
let america: RegionInProcess;
let europe: RegionInProcess;

async function open(...replicas: string[]): Promise<void> {
  fleet = await FleetInProcess.open("us-east-1", ...replicas);
  [america, europe] = [fleet.region("us-east-1"), fleet.region("eu-west-1")];
  await america.call("CreateSecret", {
    name: secretId,
    clientRequestToken: versionToken(1),
    secretString: "first",
    addReplicaRegions: replicas.map((region) => ({ region })),
  });
  await fleet.settle();
}

async function write(region: RegionInProcess, number: number, secretString: string): Promise<void> {
  const clientRequestToken = versionToken(number);
  await region.call("PutSecretValue", { secretId, clientRequestToken, secretString });
}

describe("a restored replica of a secret that has since become standalone", () => {
  const [region, addReplicaRegions] = ["eu-west-1", [{ region: "eu-west-1" }]];
  const stranded = async () => (await america.call("CompareRegion", { region })).stranded;

  beforeEach(() => open(region));

  it("is named while it blocks a new replica, until it is made standalone and deleted", async () => {
    const backup = europe.keep();
    await america.call("SwitchOver", { to: region });
    await fleet.settle();
    await america.call("StopReplicationToReplica", { secretId });
    await fleet.settle();
    await write(america, 2, "second");
    europe = await fleet.restore(europe, backup);
    await fleet.introduce(america, europe);
    await america.call("ReplicateSecretToRegions", { secretId, addReplicaRegions });

    assert.deepEqual(await stranded(), [secretId], "before the new replica has failed");
    await fleet.settle();
    assert.deepEqual(await stranded(), [secretId]);

    await europe.call("StopReplicationToReplica", { secretId });
    await fleet.settle();
    await europe.call("DeleteSecret", { secretId, forceDeleteWithoutRecovery: true });
    await america.call("ReplicateSecretToRegions", { secretId, addReplicaRegions });
    await fleet.settle();
    assert.deepEqual(await stranded(), []);
    assert.equal(await europe.value(secretId), "second");
  });

  it("is told from a replica that fails for its key", async () => {
    const kmsKeyId = (await europe.call("CreateKey", {})).keyMetadata?.keyId;
    await europe.call("DisableKey", { keyId: kmsKeyId });
    await america.call("ReplicateSecretToRegions", {
      secretId,
      addReplicaRegions: [{ region, kmsKeyId }],
    });
    await write(america, 2, "second");
    await fleet.settle();

    const { regions } = await america.call("ListRegions", {});
    assert.deepEqual(regions?.find((each) => each.region === region)?.failedSecrets, [secretId]);
    assert.equal(await europe.value(secretId), "first");
    assert.deepEqual(await stranded(), []);
  });
});

describe("a secret whose primary is restored to before its takeover, beside a third region", () => {
  let asia: RegionInProcess;
  let backup: KeptState;
  const compare = (decide?: true) => america.call("CompareRegion", { region: "eu-west-1", decide });

  async function restore(region: RegionInProcess, kept: KeptState): Promise<RegionInProcess> {
    const restored = await fleet.restore(region, kept);
    for (const other of fleet.regions) {
      if (other !== restored) await fleet.introduce(other, restored);
    }
    return restored;
  }

  /** Returns the function that ends the outage. */
  function cutOffAsia(): () => void {
    const calm = fleet.network;
    fleet.network = (sent, deliver) =>
      sent.to === asia.name ? Promise.reject(new RegionUnreachable("cut")) : calm(sent, deliver);
    return () => {
      fleet.network = calm;
    };
  }

  async function assertEverywhere(value: string, primary: RegionInProcess): Promise<void> {
    await fleet.settle();
    for (const region of fleet.regions) assert.equal(await region.value(secretId), value);
    await write(primary, 9, "written again");
  }

  beforeEach(async () => {
    await open("eu-west-1", "ap-south-1");
    asia = fleet.region("ap-south-1");
    for (const other of [europe, asia]) {
      await america.call("ShareIdentities", { region: other.name });
      await other.call("FollowIdentities", { region: america.name });
    }
    await fleet.settle();
    const early = europe.keep();
    backup = america.keep();
    while (!(await america.call("SwitchOver", { to: europe.name })).complete) await fleet.settle();
    await fleet.settle();
    await write(europe, 2, "only in the third region");
    await europe.call("CreatePrincipal", { principal: "user/only-in-the-third-region" });
    await europe.push(asia.name);
    europe = await restore(europe, early);
  });

  it("gets the latest state, and the identities stay where they are", async () => {
    const { undecided } = await compare();

    for (const { group } of [america, asia]) {
      assert.equal(identityHome(group.view)?.region, europe.name);
    }
    assert.deepEqual(undecided, []);
    await assertEverywhere("only in the third region", america);
    assert.deepEqual((await asia.call("ListOrphans", {})).orphans, []);
  });

  it("is fetched alone, without the third region's other later secrets", async () => {
    const addReplicaRegions = [{ region: america.name }];
    const first = { clientRequestToken: versionToken(4), secretString: "first" };
    const second = { clientRequestToken: versionToken(5), secretString: "second" };
    await asia.call("CreateSecret", { name: "other", ...first, addReplicaRegions });
    await asia.push(america.name);
    await asia.call("PutSecretValue", { secretId: "other", ...second });

    await compare();

    assert.equal(await america.value(secretId), "only in the third region");
    assert.equal(await america.value("other"), "first");
  });

  it("gets the latest state from an operator's decision, after both were restored", async () => {
    america = await restore(america, backup);
    await america.call("CompareRegion", { region: asia.name });
    await fleet.settle();
    assert.deepEqual((await compare()).undecided, [secretId]);

    assert.deepEqual((await compare(true)).undecided, []);

    await assertEverywhere("only in the third region", america);
  });

  it("stays in the third region if that has taken it over", async () => {
    await asia.call("FailOver", { from: europe.name, name: secretId });

    assert.deepEqual((await compare()).undecided, []);

    await assertEverywhere("only in the third region", asia);
    assert.deepEqual((await compare()).undecided, []);
  });

  it("is neither listed nor decided while its new primary has yet to reach the restored region", async () => {
    await asia.call("FailOver", { from: europe.name, name: secretId });
    await asia.push(america.name);
    await write(asia, 3, "after the failover");

    assert.deepEqual((await compare()).undecided, []);
    await compare(true);

    await assertEverywhere("after the failover", asia);
  });

  it("is taken over from a third region that has yet to hear that it was replaced", async () => {
    await asia.call("FailOver", { from: europe.name, name: secretId });
    await asia.push(america.name);
    await america.call("FailOver", { from: asia.name, name: secretId });
    await america.push(europe.name);
    const early = europe.keep();
    await europe.call("FailOver", { from: america.name, name: secretId });
    await europe.push(america.name);
    europe = await restore(europe, early);

    await compare();

    await assertEverywhere("only in the third region", america);
  });

  it("is not taken over if the caller's deadline passes during the fetch", async () => {
    const calm = fleet.network;
    let fetches = 0;
    fleet.network = (sent, deliver) => {
      if (sent.call !== "fetch") return calm(sent, deliver);
      assert.ok(++fetches < 10, "it goes on after the deadline");
      fleet.clock.advance(30_000);
      return Promise.resolve(encodeLinkResponse("fetch", { left: [secretId] }));
    };

    await assert.rejects(compare(), (error: RefusedError) => error.refusal.code === "timed_out");

    fleet.network = calm;
    await compare();
    await assertEverywhere("only in the third region", america);
  });

  it("is not taken over while the third region is silent, and the result names that", async () => {
    const reconnect = cutOffAsia();

    const { undecided, unchecked = [] } = await compare(true);

    assert.deepEqual(undecided, [secretId]);
    assert.deepEqual(
      unchecked.map(({ region }) => region),
      [asia.name],
    );
    reconnect();
    await compare();
    await assertEverywhere("only in the third region", america);
  });

  it("is not taken over by the leader's own comparison while the third region is silent", async () => {
    cutOffAsia();
    const { service, fetchLatest } = america;
    const { wire } = await america.pushParts();
    const comparison = new ReplicaComparison({
      service,
      wire,
      fetchLatest,
      onJobError: assert.ifError,
    });

    comparison.beginIfDue(america.known(europe.name) ?? assert.fail("the regions are linked"));
    await until("it has compared", () => comparison.trouble !== undefined);

    assert.match(comparison.trouble ?? "", /ap-south-1[^]*--force/);
    assert.equal(america.group.view.secret(secretId)?.placement?.home, europe.name);
  });

  it("is not taken over if its later state could not be fetched", async () => {
    const calm = fleet.network;
    // The third region responds, and sends none of the secrets that were asked for.
    fleet.network = (sent, deliver) => {
      if (sent.call !== "fetch") return calm(sent, deliver);
      const request = decodeLinkRequest("fetch", sent.body);
      return deliver(encodeLinkRequest("fetch", { ...request, secrets: [] }));
    };

    const { undecided, unchecked = [] } = await compare();

    assert.deepEqual(undecided, [secretId]);
    assert.deepEqual(
      unchecked.map(({ region }) => region),
      [asia.name],
    );
  });

  it("is not taken over while a region with a replica was never linked with this one", async () => {
    await changeRecords((await america.pushParts()).call, (records) => {
      records.remove(recordTables.region, asia.name);
      records.remove(recordTables["region-cursor"], asia.name);
      records.remove(recordTables.regionPast, asia.name);
    });

    const { undecided, unchecked = [] } = await compare();

    assert.deepEqual(undecided, [secretId]);
    assert.deepEqual(
      unchecked.map(({ region }) => region),
      [asia.name],
    );
  });

  it("is taken over once a third region that is gone has been forgotten", async () => {
    cutOffAsia();
    await america.call("ForgetRegion", { region: asia.name });

    assert.deepEqual((await compare()).undecided, []);

    await write(america, 9, "written again");
  });

  it("is taken over by force while the third region is silent, which keeps an orphan", async () => {
    const reconnect = cutOffAsia();

    const { unchecked = [] } = await america.call("CompareRegion", {
      region: europe.name,
      force: true,
    });

    assert.deepEqual(
      unchecked.map(({ region }) => region),
      [asia.name],
    );
    reconnect();
    await assertEverywhere("first", america);
    assert.ok(await asia.orphanWith(secretId, "only in the third region"));
  });
});

describe("a comparison", () => {
  for (const stolen of [false, true]) {
    it(`does not wait for a ${stolen ? "stolen" : "forgotten"} region that a later document still lists`, async () => {
      await open("eu-west-1", "ap-south-1");
      const early = europe.keep();
      await america.call("SwitchOver", { to: europe.name });
      await fleet.settle();
      await america.call("ForgetRegion", { region: "ap-south-1", stolen });
      await write(europe, 2, "second");
      await europe.push(america.name);
      await fleet.introduce(america, await fleet.restore(europe, early));
      const calm = fleet.network;
      fleet.network = (sent, deliver) =>
        sent.to === "ap-south-1"
          ? Promise.reject(new RegionUnreachable("gone"))
          : calm(sent, deliver);

      const { unchecked } = await america.call("CompareRegion", { region: europe.name });

      assert.deepEqual(unchecked, []);
      await write(america, 3, "third");
    });
  }

  it("is forced only by a caller who may fail over", async () => {
    await open("eu-west-1");
    const statements = [{ Effect: "Allow", Action: "holdfast:CompareRegion", Resource: "*" }];
    const node = { parts: america.parts, clock: fleet.clock };
    const { principal } = await addUser(node, "monitor", { statements });
    const region = europe.name;

    await america.call("CompareRegion", { region }, principal);
    const forced = america.call("CompareRegion", { region, force: true }, principal);

    await assertRefused(forced, "access_denied");
  });
});
