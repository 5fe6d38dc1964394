import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { refuseCall } from "../../../../src/contract/errors/errors.ts";
import { nodeId } from "../../../../src/base/ids.ts";
import { KeyJob } from "../../../../src/core/services/keys/key-job.ts";
import { changeRecords } from "../../../../src/core/services/change-records.ts";
import { nodeCaller } from "../../../../src/core/services/node-caller.ts";
import { SetTimers } from "../../../support/set-timers.ts";
import { callOn } from "../access/known-user.ts";
import { assertRefused, serviceNode, type ServiceNode } from "../service-node.ts";
import { freshToken, sealersOf, storedKey, valueOf, withKey, withSealed } from "./keyed-node.ts";
import { recordTables } from "../../../../src/core/storage/codecs/record-tables.ts";

const hour = 3_600_000;
const day = 24 * hour;

let node: ServiceNode;
let timers: SetTimers;
let fatal: unknown[];
beforeEach(async () => {
  node = await serviceNode();
  fatal = [];
  newLeader();
});

function fillVersions(keyId: string, count: number): Promise<void> {
  return changeRecords(callOn(node), (records) => {
    const key = records.get(recordTables.key, keyId) ?? assert.fail();
    const [first = assert.fail()] = key.versions;
    const versions = Array.from({ length: count }, (_, at) => ({ ...first, version: at + 1 }));
    records.put(recordTables.key, keyId, { ...key, versions });
  });
}

/** What a leader did not write down is lost with it. */
function newLeader(): void {
  timers = new SetTimers();
  new KeyJob({
    services: node.parts,
    caller: (options) => nodeCaller(node.parts, nodeId("n1"), options),
    later: timers.later,
    onJobError: (error) => fatal.push(error),
  });
}

async function hours(count: number): Promise<void> {
  for (let passed = 0; passed < count; passed += 1) {
    node.clock.advance(hour);
    await timers.run();
  }
}

const rewraps = () => node.group.proposed.filter((command) => command.kind === "rewrap_data_keys");
const rewrapping = async (keyId: string) =>
  (await node.call("DescribeKey", { keyId })).keyMetadata?.rewrapping;

describe("the deletion of a key", () => {
  let keyId: string;
  beforeEach(async () => {
    keyId = await withKey(node, { aliasName: "alias/a" });
  });

  it("is refused while secrets have it, and names them", async () => {
    await withSealed(node, "chosen", "alias/a");
    await withSealed(node, "usual");
    await withSealed(node, "left", keyId);
    await node.call("UpdateSecret", {
      secretId: "left",
      clientRequestToken: freshToken(),
      kmsKeyId: "",
    });
    for (const index of ["complete", "missing"]) {
      node.group.view.isIndexComplete = () => index === "complete";
      const call = node.call("ScheduleKeyDeletion", { keyId });
      await assertRefused(call, "kms_key_in_use", { secrets: ["chosen"], unnamed: 0 });
    }

    const answer = await node.call("ScheduleKeyDeletion", { keyId, force: true });

    assert.deepEqual(answer.secrets, ["chosen"]);
    assert.equal(answer.deletionDate, node.clock.now() + 30 * day);
  });

  it("comes when the window was waited out, and takes material and names with it", async () => {
    await withSealed(node, "db", keyId);
    await node.call("ScheduleKeyDeletion", { keyId, pendingWindowInDays: 7, force: true });

    await hours(7 * 24 - 1);
    assert.equal(storedKey(node, keyId)?.state, "PendingDeletion");
    await hours(2);

    const key = storedKey(node, keyId);
    assert.deepEqual([key?.state, key?.versions, key?.aliases], ["Destroyed", [], []]);
    assert.deepEqual(node.parts.trail.of("DeleteKey"), [["DeleteKey", { keyId }]]);
    await assertRefused(valueOf(node, "db"), "decryption_failed");
    await assertRefused(node.call("EnableKey", { keyId }), "kms_key_state");
    await withKey(node, { aliasName: "alias/a" });
    // What is lost stands in nobody's way.
    const request = { secretId: "db", clientRequestToken: freshToken(), kmsKeyId: "" };
    await node.call("UpdateSecret", { ...request, secretString: "new" });
    assert.equal(await valueOf(node, "db"), "new");
    assert.deepEqual(fatal, []);
  });

  it("does not come when somebody sets the clock, nor sooner when leaders change", async () => {
    await node.call("ScheduleKeyDeletion", { keyId, pendingWindowInDays: 7 });
    node.clock.leap(40 * day);
    await hours(24);
    for (let change = 0; change < 6 * 24; change += 1) {
      newLeader();
      await timers.run();
      node.clock.advance(hour / 2);
      await timers.run();
    }

    assert.equal(storedKey(node, keyId)?.state, "PendingDeletion");
    await hours(6 * 24 + 2);
    assert.equal(storedKey(node, keyId)?.state, "Destroyed");
  });

  it("can be taken back until then", async () => {
    await node.call("ScheduleKeyDeletion", { keyId, pendingWindowInDays: 7 });
    await hours(6 * 24);
    await node.call("CancelKeyDeletion", { keyId });
    await hours(3 * 24);

    assert.equal(storedKey(node, keyId)?.state, "Disabled");
  });
});

describe("a rotation", () => {
  it("keeps its date through a rotation on demand", async () => {
    const keyId = await withKey(node);
    await node.call("EnableKeyRotation", { keyId, rotationPeriodInDays: 90 });
    const next = async () =>
      (await node.call("DescribeKey", { keyId })).keyMetadata?.nextRotationDate;
    const due = node.clock.now() + 90 * day;

    node.clock.advance(10 * day);
    await node.call("RotateKeyOnDemand", { keyId });
    assert.equal(await next(), due);

    node.clock.advance(80 * day);
    await timers.run();
    assert.equal(await next(), due + 90 * day);
  });

  it("comes by itself when its period is over: yearly for the default key", async () => {
    const [often, never] = [await withKey(node), await withKey(node)];
    await node.call("EnableKeyRotation", { keyId: often, rotationPeriodInDays: 90 });
    const versions = async () => {
      const { keys = [] } = await node.call("ListKeys", {});
      return new Map(keys.map((key) => [key.keyId, key.versions?.length]));
    };
    const defaultId = node.keys.keyring()?.defaultKeyId;

    node.clock.advance(90 * day - 1);
    await timers.run();
    assert.equal((await versions()).get(often), 1);
    node.clock.advance(hour);
    await timers.run();
    assert.equal((await versions()).get(often), 2);
    node.clock.advance(275 * day);
    await timers.run();

    const now = await versions();
    assert.deepEqual([now.get(defaultId), now.get(often), now.get(never)], [2, 3, 1]);
    const told = [often, defaultId, often].map((keyId) => ["RotateKey", { keyId }]);
    assert.deepEqual(node.parts.trail.of("RotateKey"), told);
  });

  it("goes on by its schedule at the limit of versions, and destroys none", async () => {
    const keyId = await withKey(node);
    await node.call("EnableKeyRotation", { keyId });
    await fillVersions(keyId, 100);

    node.clock.advance(366 * day);
    await timers.run();

    assert.equal(storedKey(node, keyId)?.versions.length, 101);
    const { keyMetadata } = await node.call("DescribeKey", { keyId });
    assert.equal(keyMetadata?.nextRotationDate, node.clock.now() + 365 * day);
  });

  it("is rejected on demand at the limit, until the retired versions are destroyed", async () => {
    const keyId = await withKey(node);
    await withSealed(node, "a", keyId);
    for (let version = 2; version <= 100; version += 1) {
      await node.call("RotateKeyOnDemand", { keyId });
    }
    await assert.rejects(
      node.call("RotateKeyOnDemand", { keyId }),
      /limit of 100 versions.*holdfast key rotate \S+ --destroy-retired/,
    );

    await node.call("RotateKeyOnDemand", { keyId, destroyRetired: true });
    await timers.run(2_000);

    assert.deepEqual(sealersOf(node, "a"), [`${keyId}#101`]);
    assert.equal(storedKey(node, keyId)?.versions.length, 1);
    assert.equal(await valueOf(node, "a"), "hunter2");
    await node.call("RotateKeyOnDemand", { keyId });
  });

  it("is rejected at 1,000 versions even if it would destroy the retired ones", async () => {
    const keyId = await withKey(node);
    await fillVersions(keyId, 1_000);

    const rotation = node.call("RotateKeyOnDemand", { keyId, destroyRetired: true });
    await assertRefused(rotation, "too_many_of_keys", { limit: 1_000, of: "versions of a key" });
  });

  it("rewraps a key behind any number of disabled keys that wait for theirs", async () => {
    const keyIds = [];
    for (let made = 0; made < 101; made += 1) keyIds.push(await withKey(node));
    const [last = assert.fail(), ...earlier] = keyIds.toSorted().toReversed();
    await withSealed(node, "a", last);
    for (const keyId of keyIds) await node.call("RotateKeyOnDemand", { keyId });
    for (const keyId of earlier) await node.call("DisableKey", { keyId });

    await timers.run(2_000);

    assert.deepEqual(sealersOf(node, "a"), [`${last}#2`]);
  });

  it("has every data key sealed again, 256 at a time, and no value", async () => {
    const keyId = await withKey(node);
    const { view } = node.group;
    for (let count = 0; count < 300; count += 1) await withSealed(node, `db-${count}`, keyId);
    await withSealed(node, "usual");
    const values = () =>
      [...view.contents().values].map(([name, versions]) => [
        name,
        [...versions].map(([id, { sealedValue }]) => [id, sealedValue]),
      ]);
    const before = values();
    await node.call("RotateKeyOnDemand", { keyId });
    assert.equal(await rewrapping(keyId), true);

    await timers.run(20_000);
    assert.deepEqual(timers.waits, [50]);
    await timers.run(20_000);

    assert.deepEqual(
      rewraps().map(({ secrets }) => secrets.length),
      [256, 44],
    );
    assert.equal(await rewrapping(keyId), false);
    assert.deepEqual(values(), before);
    assert.deepEqual(sealersOf(node, "db-299"), [`${keyId}#2`]);
    assert.equal(await valueOf(node, "db-299"), "hunter2");
    assert.equal(storedKey(node, keyId)?.versions.length, 2);
  });

  it("goes on where the leader before was cut off, and does nothing twice", async () => {
    const keyId = await withKey(node);
    for (let count = 0; count < 260; count += 1) await withSealed(node, `db-${count}`, keyId);
    await node.call("RotateKeyOnDemand", { keyId, destroyRetired: true });
    const propose = node.group.propose.bind(node.group);
    // The data keys are replaced, and the place is not written down.
    node.group.propose = async (command) => {
      if (command.kind === "change_records") throw refuseCall("no_leader", {});
      return propose(command);
    };
    await timers.run(20_000);
    node.group.propose = propose;

    newLeader();
    for (let round = 0; round < 3; round += 1) await timers.run(20_000);

    assert.deepEqual(
      rewraps().map(({ secrets }) => secrets.length),
      [256, 4],
    );
    assert.deepEqual(
      storedKey(node, keyId)?.versions.map(({ version }) => version),
      [2],
    );
    assert.equal(await valueOf(node, "db-0"), "hunter2");
    assert.deepEqual(fatal, []);
  });

  it("is in the audit trail when it is over, with the versions that were destroyed", async () => {
    const keyId = await withKey(node);
    await withSealed(node, "a", keyId);

    for (const destroyRetired of [false, true]) {
      await node.call("RotateKeyOnDemand", { keyId, destroyRetired });
      await timers.run(20_000);
    }

    const told = { keyId, rewrapped: 1, failed: 0 };
    assert.deepEqual(node.parts.trail.of("RewrapDataKeys"), [
      ["RewrapDataKeys", { ...told, version: 2, destroyedVersions: [] }],
      ["RewrapDataKeys", { ...told, version: 3, destroyedVersions: [1, 2] }],
    ]);
  });

  it("destroys no version while a data key did not open", async () => {
    const keyId = await withKey(node);
    await withSealed(node, "a", keyId);
    await withSealed(node, "b", keyId);
    const { view } = node.group;
    const [versionId = ""] = view.secret("a")?.versions.keys() ?? [];
    const value = view.sealedValue("a", versionId);
    assert.ok(value);
    const sealedDataKey = value.sealedDataKey.with(-1, (value.sealedDataKey.at(-1) ?? 0) ^ 1);
    view.absorb([{ row: "value", name: "a", versionId, value: { ...value, sealedDataKey } }]);

    await node.call("RotateKeyOnDemand", { keyId, destroyRetired: true });
    await timers.run(2_000);

    assert.equal(storedKey(node, keyId)?.versions.length, 2);
    view.absorb([{ row: "value", name: "a", versionId, value }]);
    assert.deepEqual([await valueOf(node, "a"), await valueOf(node, "b")], ["hunter2", "hunter2"]);
  });

  it("destroys no version that opens a value which was kept aside", async () => {
    const keyId = await withKey(node);
    await withSealed(node, "a", keyId);
    const { view } = node.group;
    const [versionId = ""] = view.secret("a")?.versions.keys() ?? [];
    const { arn = "" } = await node.call("DescribeSecret", { secretId: "a" });
    const content = recordTables.orphan.encode({
      name: "lost",
      arn,
      home: "us-east-1",
      epoch: 1,
      generation: 1,
      grantedBy: "us-east-1",
      keptAt: 0,
      versionId,
      writtenAt: 0,
      labels: [],
      binary: false,
      sealedDataKey: view.sealedValue("a", versionId)?.sealedDataKey,
    });
    const place = { table: recordTables.orphan.name, id: "lost" };
    view.absorb([{ row: "record", place, record: { revision: 99, content } }]);

    await node.call("RotateKeyOnDemand", { keyId, destroyRetired: true });
    await timers.run(2_000);

    assert.deepEqual(sealersOf(node, "a"), [`${keyId}#2`]);
    assert.equal(storedKey(node, keyId)?.versions.length, 2);
    const secrets = ["a", "lost"];
    const refusal = node.call("ScheduleKeyDeletion", { keyId });
    await assertRefused(refusal, "kms_key_in_use", { secrets, unnamed: 0 });
  });

  it("waits with a key that is disabled, and lets the others go on", async () => {
    const [one, other] = [await withKey(node), await withKey(node)];
    await withSealed(node, "a", one);
    await withSealed(node, "b", other);
    for (const keyId of [one, other]) await node.call("RotateKeyOnDemand", { keyId });
    await node.call("DisableKey", { keyId: one });

    await timers.run(2_000);
    await timers.run(2_000);

    assert.deepEqual(
      [...sealersOf(node, "a"), ...sealersOf(node, "b")],
      [`${one}#1`, `${other}#2`],
    );
    await node.call("EnableKey", { keyId: one });
    await timers.run(2_000);
    assert.deepEqual(sealersOf(node, "a"), [`${one}#2`]);
  });
});
