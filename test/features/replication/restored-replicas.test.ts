// What a comparison does about the replicas that a restore brings back.
import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import type { RefusedError } from "../../../src/contract/errors/errors.ts";
import { identityHome } from "../../../src/features/replication/identity-source.ts";
import {
  decodeLinkResponse,
  encodeLinkResponse,
  RegionUnreachable,
} from "../../../src/features/replication/region-wire.ts";
import type { KeptState } from "../../support/kept-state.ts";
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

  it("is told from a lagging replica in a region of an earlier release", async () => {
    await write(america, 2, "second");
    fleet.network = async ({ call, body }, deliver) => {
      const answer = await deliver(body);
      if (call !== "compare") return answer;
      const response = decodeLinkResponse(call, answer);
      const [listed] = (response.buckets ?? []).flatMap(({ secrets }) => secrets ?? []);
      assert.ok(listed?.familyDigest);
      listed.familyDigest = "";
      return encodeLinkResponse(call, response);
    };

    assert.deepEqual(await stranded(), []);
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

    assert.deepEqual((await compare()).undecided, [secretId]);

    await assertEverywhere("only in the third region", asia);
    assert.deepEqual((await compare()).undecided, []);
  });

  it("gets the later writes of a third region that it knows as the primary", async () => {
    await asia.call("FailOver", { from: europe.name, name: secretId });
    await asia.push(america.name);
    await write(asia, 3, "after the failover");

    await compare(true);

    await assertEverywhere("after the failover", america);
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

  it("is taken over while the third region is silent, which keeps an orphan", async () => {
    const calm = fleet.network;
    fleet.network = (sent, deliver) =>
      sent.to === asia.name ? Promise.reject(new RegionUnreachable("cut")) : calm(sent, deliver);

    await compare();

    fleet.network = calm;
    await assertEverywhere("first", america);
    assert.ok(await asia.orphanWith(secretId, "only in the third region"));
  });
});
