// A secret's history is the same in every region, whatever happened to the regions.
import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { withHistory } from "../../../src/features/replication/shared-history.ts";
import { versionToken } from "./fleet-in-process.ts";
import { allow, from, ProtectedFleet, to } from "./protected-fleet.ts";
import { ownFeatureLevel } from "../../../src/core/machine/feature-level.ts";
import {
  decodeLinkResponse,
  encodeLinkResponse,
} from "../../../src/features/replication/region-wire.ts";
import { RegionInProcess } from "./region-in-process.ts";

let regions: ProtectedFleet;
let [america, europe] = [] as unknown as [RegionInProcess, RegionInProcess];

/** A second later. Returns a time at which the version is current. */
async function put(region: RegionInProcess, number: number): Promise<number> {
  const { clock } = regions.fleet;
  clock.advance(1_000);
  const request = { secretId: "db", clientRequestToken: versionToken(number) };
  await region.call("PutSecretValue", { ...request, secretString: `value ${number}` });
  return clock.now();
}

async function historyIn(region: RegionInProcess, at?: number) {
  const {
    entries = [],
    completeSince,
    stateAt,
  } = await region.call("GetSecretHistory", { secretId: "db", at });
  return { entries, completeSince, stateAt };
}

/** The number of the version that was current, or why that is unknown. */
async function currentAt(region: RegionInProcess, at: number): Promise<number | string> {
  const { stateAt } = await historyIn(region, at);
  return stateAt?.unknownReason ?? Number(stateAt?.labels?.get("AWSCURRENT")?.slice(-12));
}

async function assertSameHistory(length: number): Promise<void> {
  const history = await historyIn(america);
  assert.deepEqual(await historyIn(europe), history);
  assert.equal(history.entries.length, length);
}

const failOver = () => europe.call("FailOver", { from });

describe("a replicated secret's history", () => {
  beforeEach(async () => {
    regions = await ProtectedFleet.open();
    ({ america, europe } = regions);
    await regions.protect();
    await regions.create("db", { clientRequestToken: versionToken(1) });
  });

  it("names the person and each change, although several arrive in one document", async () => {
    const bob = await regions.user("bob", allow("*"));
    await regions.settle();
    const describe = (description: string) =>
      america.call(
        "UpdateSecret",
        { secretId: "db", description, clientRequestToken: versionToken(9) },
        bob,
      );
    const good = await put(america, 2);
    await put(america, 3);
    await describe("one");
    await america.push(to);
    await describe("two");
    await regions.settle();

    await assertSameHistory(5);
    assert.equal((await historyIn(europe)).entries[0]?.principal, bob.arn);
    assert.equal(await currentAt(europe, good), 2);
  });

  it("has the changes of an outage after the failback, and none that the failover lost", async () => {
    await regions.settle();
    const lost = await put(america, 2);
    await failOver();
    const good = await put(europe, 3);
    await put(europe, 4);
    await regions.settle();
    await europe.call("FailBack", {});
    await regions.settle();
    await put(america, 5);
    await regions.settle();

    await assertSameHistory(4);
    assert.deepEqual([await currentAt(america, lost), await currentAt(america, good)], [1, 3]);
  });

  it("returns to a region that was restored from an older backup", async () => {
    await regions.settle();
    const backup = america.keep();
    const good = await put(america, 2);
    await put(america, 3);
    await regions.settle();
    await failOver();
    america = await regions.fleet.restore(america, backup);
    await regions.fleet.introduce(europe, america);
    await regions.settle();

    await assertSameHistory(3);
    assert.equal(await currentAt(america, good), 2);
  });

  it("drops the same old entries in both regions, and sends only new ones", async () => {
    for (let number = 2; number <= 230; number += 1) {
      regions.fleet.clock.advance(1_000);
      await america.call("TagResource", {
        secretId: "db",
        tags: [{ key: "n", value: `${number}` }],
      });
      if (number % 7 === 0 && (number < 30 || number > 150)) await regions.settle();
    }
    await regions.settle();

    // The last 102 changes, and the version whose entry was dropped.
    await assertSameHistory(103);
    const last = europe.group.proposed.findLast((command) => command.kind === "place_secrets");
    assert.equal(last?.secrets[0]?.history?.entries.length, 230 % 7);
  });

  it("ends in the same list of purged secrets, also if the name is used again", async () => {
    await regions.create("gone");
    await regions.create("moved");
    await regions.settle();
    const purge = (region: RegionInProcess, secretId: string) =>
      region.call("DeleteSecret", { secretId, forceDeleteWithoutRecovery: true });
    for (const name of ["db", "gone"]) await purge(america, name);
    regions.fleet.clock.advance(1_000);
    await regions.create("db");
    await regions.settle();
    await failOver();
    await purge(europe, "moved");
    await regions.settle();

    const [here, there] = await Promise.all(
      [america, europe].map(async (region) => {
        const { purgedSecrets = [] } = await region.call("ListPurgedSecrets", {});
        return purgedSecrets.map((each) => ({ ...each, arn: each.arn?.replace(region.name, "") }));
      }),
    );
    assert.deepEqual(there, here);
    assert.deepEqual(
      here?.map(({ name }) => name),
      ["db", "gone", "moved"],
    );
  });

  it("does not list a secret as purged if the failover lost that deletion", async () => {
    await regions.settle();
    await put(america, 2);
    await regions.settle();
    await america.call("DeleteSecret", { secretId: "db", forceDeleteWithoutRecovery: true });
    await failOver();
    await put(europe, 3);
    await regions.settle();

    await assertSameHistory(3);
    assert.deepEqual((await america.call("ListPurgedSecrets", {})).purgedSecrets, []);
  });

  /** Makes documents arrive without their history, as those did that 0.2.0 or earlier stored. */
  async function withoutHistory(replicate: () => Promise<unknown>): Promise<void> {
    const calm = regions.fleet.network;
    regions.fleet.network = async ({ call, body }, deliver) => {
      const bytes = await deliver(body);
      if (call !== "offer") return bytes;
      const response = decodeLinkResponse(call, bytes);
      const wanted = (response.wanted ?? []).map(({ versionIds }) => ({ versionIds }));
      return encodeLinkResponse(call, { ...response, wanted, featureLevel: ownFeatureLevel });
    };
    await replicate();
    regions.fleet.network = calm;
  }

  /** Leaves the replica with the history that a region on 0.2.0 stored. */
  async function settleWithoutHistory(): Promise<void> {
    europe.announceLevel(13);
    await withoutHistory(() => regions.settle());
    europe.announceLevel(ownFeatureLevel);
  }

  it("says what it does not know of changes that an older release merged", async () => {
    await settleWithoutHistory();
    const before = await put(america, 2);
    await settleWithoutHistory();
    const merged = await put(america, 3);
    await put(america, 4);
    await settleWithoutHistory();

    assert.match(String(await currentAt(europe, merged)), /without its history/);
    assert.equal(await currentAt(europe, before + 500), 2);
    assert.equal((await historyIn(europe)).entries[0]?.isMerged, true);
    await put(america, 5);
    await regions.settle();
    await assertSameHistory(5);
  });

  it("stays in its first region when one that was a replica before the upgrade takes over", async () => {
    const early = await put(america, 2);
    await put(america, 3);
    await settleWithoutHistory();
    const { entries: own } = await historyIn(america);
    await put(america, 4);
    await failOver();
    const late = await put(europe, 5);
    await regions.settle();

    assert.deepEqual((await historyIn(america)).entries.slice(1), own);
    assert.deepEqual([await currentAt(america, early), await currentAt(america, late)], [2, 5]);
  });

  it("is dated by the primary region if a document comes without it", async () => {
    await regions.settle();
    const pushLater = async (): Promise<void> => {
      regions.fleet.clock.advance(60_000);
      await withoutHistory(() => america.push(to));
    };
    const single = await put(america, 2);
    await pushLater();
    const merged = await put(america, 3);
    const last = await put(america, 4);
    await pushLater();

    assert.deepEqual([await currentAt(europe, single - 1), await currentAt(europe, last)], [1, 4]);
    assert.match(String(await currentAt(europe, merged)), /without its history/);
  });

  it("is rejected if it is too long, or records the purge of another secret", () => {
    const receiver = { view: europe.group.view, from, region: to };
    const placed = { name: "db", found: undefined, change: { kind: "removed" } } as const;
    const entries = Array.from({ length: 105 }, () => ({}));

    for (const update of [{ entries }, { purged: [{ id: "other 1 1" }] }]) {
      assert.throws(() => withHistory(receiver, placed, update), /too long or misnamed/);
    }
  });
});
