// An atomic batch is whole or absent in a replica region, or the failover names it.
import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import type { DraftOf } from "../../../src/contract/operations.ts";
import { RegionUnreachable } from "../../../src/features/replication/region-wire.ts";
import { orRefused, versionToken } from "./fleet-in-process.ts";
import { ProtectedFleet, to } from "./protected-fleet.ts";
import { storeLocalState } from "./local-key-state.ts";

type Changes = NonNullable<DraftOf<"ChangeSecrets">["changes"]>;

let regions: ProtectedFleet;

const namesOf = (first: number, count: number): string[] =>
  Array.from({ length: count }, (_, at) => `b/${String(first + at).padStart(4, "0")}`);

/** Batch `number` gives each secret a value that starts with that number. */
async function apply(
  number: number,
  names: readonly string[],
  { bytes = 1, more = [] as Changes } = {},
) {
  const versions = [{ secretString: String(number).padEnd(bytes) }];
  const changes = [...names.map((name) => ({ name, action: "put", versions })), ...more];
  await regions.america.call("ChangeSecrets", {
    clientRequestToken: versionToken(number),
    changes,
  });
}

async function countWith(number: number, names: readonly string[]): Promise<number> {
  const values = await Promise.all(names.map((name) => orRefused(regions.europe.value(name))));
  return values.filter((value) => value?.trim() === String(number)).length;
}

/** One round, in which the link breaks after so many parcels. */
async function pushUntil(parcels: number): Promise<void> {
  const calm = regions.fleet.network;
  let left = parcels;
  regions.fleet.network = (sent, deliver) => {
    if (sent.call === "deliver" && (left -= 1) < 0) throw new RegionUnreachable("the link broke");
    return deliver(sent.body);
  };
  await orRefused(regions.america.push(to));
  regions.fleet.network = calm;
}

async function torn() {
  const { tornBatches = [] } = await regions.europe.call("FailOver", { dryRun: true });
  return tornBatches.map(({ token, missing }) => ({ token, missing }));
}

describe("an atomic batch on its way to another region", () => {
  beforeEach(async () => {
    regions = await ProtectedFleet.open();
    await regions.protect();
  });

  it("arrives in one parcel, although it is larger than parcels usually are", async () => {
    const names = namesOf(0, 400);
    await apply(1, names);
    await regions.settle();
    await apply(2, names, { bytes: 5_000 });
    await pushUntil(1);
    assert.equal(await countWith(2, names), 400);
    assert.deepEqual(await torn(), []);
  });

  it("is not split where it meets other changes, or overlaps another batch", async () => {
    const all = namesOf(0, 700);
    await apply(1, all.slice(0, 400));
    await apply(2, all.slice(400));
    await regions.settle();
    const [even, odd] = [0, 1].map((rest) => all.filter((_, at) => at % 2 === rest)) as [
      string[],
      string[],
    ];
    await apply(3, even);
    await apply(4, odd.slice(0, 200));
    await apply(5, odd.slice(199));
    await pushUntil(1);
    assert.deepEqual(
      [await countWith(3, even), await countWith(4, odd), await countWith(5, odd)],
      [350, 0, 0],
    );
    await pushUntil(1);
    assert.deepEqual([await countWith(4, odd), await countWith(5, odd)], [199, 151]);
  });

  it("waits for the replica that a rule gives to a secret which it created", async () => {
    await apply(1, ["b/old"]);
    await regions.settle();
    await apply(2, ["b/old", "b/new"]);
    await regions.america.push(to);
    assert.equal(await countWith(2, ["b/old", "b/new"]), 0);
    await regions.america.applyRules(to);
    await pushUntil(1);
    assert.equal(await countWith(2, ["b/old", "b/new"]), 2);
  });

  it("waits for the replica of a secret that is scheduled for deletion", async () => {
    await regions.create("b/kept");
    await regions.settle();
    await regions.create("b/doomed");
    await apply(1, ["b/kept"], { more: [{ name: "b/doomed", action: "delete" }] });

    await regions.america.push(to);
    assert.equal(await countWith(1, ["b/kept"]), 0);

    await regions.settle();
    assert.equal(await countWith(1, ["b/kept"]), 1);
    assert.ok((await regions.europe.call("DescribeSecret", { secretId: "b/doomed" })).deletedDate);
  });

  it("stays with a permanent deletion that is part of it", async () => {
    const names = namesOf(0, 300);
    await apply(1, ["b/gone", ...names]);
    await regions.settle();
    const more = [{ name: "b/gone", action: "delete", forceDeleteWithoutRecovery: true }];
    await apply(2, names, { more });
    await pushUntil(1);
    assert.deepEqual([await countWith(1, ["b/gone"]), await countWith(2, names)], [0, 300]);
  });

  it("is named while overlapping batches are too large for one parcel", async () => {
    const names = namesOf(0, 79);
    await apply(1, names);
    await regions.settle();
    await apply(2, names.slice(0, 40), { bytes: 60_000 });
    await apply(3, names.slice(39), { bytes: 60_000 });
    await pushUntil(1);
    const arrived = await countWith(3, names);
    assert.ok(arrived > 0 && arrived < 40);
    assert.deepEqual(await torn(), [{ token: versionToken(3), missing: 40 - arrived }]);
    await pushUntil(1);
    assert.deepEqual(await torn(), []);
  });

  it("is named while the replica of one of its secrets fails", async () => {
    const keyId = await regions.createKey();
    await regions.create("b/keyed", { kmsKeyId: keyId });
    await regions.settle();
    await storeLocalState(regions.fleet, to, keyId, "Disabled");
    await apply(1, ["b/plain", "b/keyed"]);
    await regions.settle();
    const { tornBatches = [] } = await regions.europe.call("FailOver", { dryRun: true });
    assert.deepEqual(
      tornBatches.map(({ missingSecrets }) => missingSecrets),
      [["b/keyed"]],
    );

    await regions.europe.call("EnableKey", { keyId });
    await regions.america.call("CompareRegion", { region: to });
    await pushUntil(1);
    assert.deepEqual(await torn(), []);
  });
});
