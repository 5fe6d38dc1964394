// A key's material for applications through rotations, deletions, thefts and upgrades.
import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { epochMs } from "../../../src/base/ids.ts";
import { allOf } from "../../../src/core/services/all-records.ts";
import { changeRecords } from "../../../src/core/services/change-records.ts";
import { putRevocation } from "../../../src/core/services/regions/revocation-records.ts";
import { recordTables } from "../../../src/core/storage/codecs/record-tables.ts";
import { callOn } from "../../core/services/access/known-user.ts";
import { administrator, assertRefused } from "../../core/services/service-node.ts";
import { from, ProtectedFleet, to } from "../replication/protected-fleet.ts";
import type { RegionInProcess } from "../replication/region-in-process.ts";
import {
  cutLink,
  decryptIn,
  encryptIn,
  keyId,
  openKeyFleet,
  passDays,
  statesIn,
} from "./key-fleet.ts";

let regions: ProtectedFleet;
let america: RegionInProcess;
let europe: RegionInProcess;
let id: string;

async function open(): Promise<void> {
  ({ regions, id } = await openKeyFleet());
  ({ america, europe } = regions);
}

async function replicateAndActivate(): Promise<void> {
  await regions.settle();
  await america.encryption.runJob();
  await regions.settle();
}

/** The old primary first becomes a follower, and returns its keys with the next heartbeat. */
async function reconnect(repair: () => void): Promise<void> {
  repair();
  await regions.settle();
  await regions.settle();
}

function fillVersions(): Promise<void> {
  return changeRecords(callOn({ parts: america.parts, clock: regions.fleet.clock }), (records) => {
    const [first = assert.fail()] = records.get(recordTables.applicationKey, id)?.versions ?? [];
    const versions = Array.from({ length: 1_000 }, () => first);
    records.put(recordTables.applicationKey, id, { versions });
  });
}

describe("a rotation of a key", () => {
  beforeEach(open);

  it("does not encrypt with the new version until the standby has it", async () => {
    const { awaitedRegions } = await america.call("RotateKeyOnDemand", { keyId });
    await america.encryption.runJob();

    assert.deepEqual(awaitedRegions, [to]);
    assert.equal(await statesIn(america), "encrypts waiting");
    assert.equal(await decryptIn(europe, await encryptIn(america)), "data");
  });

  it("takes effect in both regions once the standby has it", async () => {
    const ciphertext = await encryptIn(america);
    await america.call("RotateKeyOnDemand", { keyId });
    await replicateAndActivate();

    for (const region of [america, europe]) {
      assert.equal(await statesIn(region), "earlier encrypts");
      assert.equal(await decryptIn(region, ciphertext), "data");
    }
  });

  it("goes on waiting while the standby does not respond", async () => {
    await america.call("RotateKeyOnDemand", { keyId });
    await regions.settle();
    cutLink(regions);
    await america.encryption.runJob();

    const { obstacle } = await america.call("DescribeKeyUse", { keyId });
    assert.equal(obstacle, `The newest version begins to encrypt once it is in ${to}.`);
  });

  it("does not wait if it is forced, and the standby then says what it lacks", async () => {
    await america.call("RotateKeyOnDemand", { keyId, force: true });

    await assertRefused(decryptIn(europe, await encryptIn(america)), "kms_ciphertext_invalid", {
      fault: "unknown_version",
    });
  });

  it("keeps every version when the retired material of secrets is destroyed", async () => {
    const ciphertext = await encryptIn(america);
    await america.call("RotateKeyOnDemand", { keyId, destroyRetired: true, force: true });
    await passDays(regions, america, 1);

    assert.equal(await decryptIn(america, ciphertext), "data");
  });

  it("is refused on demand for a key with 1,000 versions", async () => {
    await fillVersions();

    await assertRefused(america.call("RotateKeyOnDemand", { keyId }), "too_many_of_keys");
    const forced = { keyId, destroyRetired: true, force: true };
    await assertRefused(america.call("RotateKeyOnDemand", forced), "too_many_of_keys");
  });

  it("destroys the retired material of secrets at 1,000 versions, and says that it adds none", async () => {
    const ciphertext = await encryptIn(america);
    await fillVersions();

    const { onlySecrets } = await america.call("RotateKeyOnDemand", {
      keyId,
      destroyRetired: true,
    });
    await passDays(regions, america, 1);

    assert.equal(onlySecrets, true);
    const { keyMetadata } = await america.call("DescribeKey", { keyId });
    assert.deepEqual(
      keyMetadata?.versions?.map(({ version }) => version),
      [2],
    );
    assert.equal((await america.call("DescribeKeyUse", { keyId })).versions?.length, 1_000);
    assert.equal(await decryptIn(america, ciphertext), "data");
  });

  it("adds a version on schedule at 1,000 versions", async () => {
    await fillVersions();
    await america.call("EnableKeyRotation", { keyId, rotationPeriodInDays: 90 });
    await passDays(regions, america, 90);

    assert.equal((await america.call("DescribeKeyUse", { keyId })).versions?.length, 1_001);
  });

  it("is refused by a follower once the key is used", async () => {
    await europe.call("RotateKeyOnDemand", { keyId });
    await encryptIn(europe);

    await assertRefused(europe.call("RotateKeyOnDemand", { keyId }), "kms_rotation_elsewhere", {
      region: from,
    });
    assert.equal(await statesIn(europe), "encrypts");
  });

  it("waits for a verified backup if it is automatic, and backups are scheduled", async () => {
    america.machine.backup = { destination: "/backups" };
    await america.call("EnableKeyRotation", { keyId, rotationPeriodInDays: 90 });
    await passDays(regions, america, 90);
    await replicateAndActivate();
    assert.equal(await statesIn(america), "encrypts waiting");

    regions.fleet.clock.advance(60_000);
    america.machine.backup = {
      destination: "/backups",
      lastVerifiedAt: epochMs(regions.fleet.clock.now()),
    };
    await replicateAndActivate();
    assert.equal(await statesIn(america), "earlier encrypts");
  });

  it("waits for no backup if none is scheduled", async () => {
    await america.call("EnableKeyRotation", { keyId, rotationPeriodInDays: 90 });
    await passDays(regions, america, 90);
    await replicateAndActivate();

    assert.equal(await statesIn(america), "earlier encrypts");
  });

  it("waits for no backup if someone asked for it", async () => {
    america.machine.backup = { destination: "/backups" };
    await america.call("RotateKeyOnDemand", { keyId });
    await replicateAndActivate();

    assert.equal(await statesIn(america), "earlier encrypts");
  });
});

describe("the deletion of a key", () => {
  beforeEach(open);
  const remove = (region: RegionInProcess, force?: true) =>
    region.call("ScheduleKeyDeletion", { keyId, pendingWindowInDays: 7, force });

  it("needs no force for a key that nobody has used", async () => {
    assert.equal((await remove(america)).keyState, "PendingDeletion");
  });

  it("needs force once the key is used", async () => {
    await encryptIn(america);

    await assertRefused(remove(america), "kms_key_has_data");
    assert.equal((await remove(america, true)).keyState, "PendingDeletion");
  });

  it("needs force if only the standby has used the key", async () => {
    await encryptIn(europe);
    await assertRefused(remove(america), "kms_key_has_data");
  });

  it("needs force if the standby does not respond", async () => {
    cutLink(regions);
    await assertRefused(remove(america), "kms_key_has_data", { silent: [to] });
  });

  it("needs force if the standby has stopped following, and may use the key on its own", async () => {
    await europe.call("FollowIdentities", { region: to, force: true });
    await assertRefused(remove(america), "kms_key_has_data", { silent: [to] });
  });

  it("needs force after a restore, which may have lost the key's first use", async () => {
    const backup = america.keep();
    await encryptIn(america);
    regions.fleet.clock.advance(1_000);
    const restored = await regions.fleet.restore(america, backup);

    await assertRefused(remove(restored), "kms_key_has_data", { isRestored: true });
  });

  it("names the data of applications together with the secrets", async () => {
    await encryptIn(america);
    await regions.create("shop/db", { kmsKeyId: keyId });

    await assert.rejects(remove(america), /shop\/db.*Applications have also encrypted data/);
  });

  it("is refused if the first use happens while the standby is asked", async () => {
    regions.fleet.network = async (sent, deliver) => {
      await encryptIn(america);
      return deliver(sent.body);
    };
    await assertRefused(remove(america), "kms_key_has_data");
  });

  it("stops a first use that found the key enabled a moment earlier", async () => {
    await remove(america);
    const node = { ...administrator, kind: "node" } as const;

    await assertRefused(america.call("NoteKeyUse", { keyId: id }, node), "kms_key_state");
  });

  it("removes the material only in its own region, which takes none back", async () => {
    const ciphertext = await encryptIn(america);
    await regions.settle();
    await remove(america, true);
    await passDays(regions, america, 8);
    await regions.settle();
    await encryptIn(europe, id).catch(() => undefined);
    await regions.settle();

    await assertRefused(decryptIn(america, ciphertext), "kms_ciphertext_key_absent");
    assert.equal(await statesIn(america, id), "");
    assert.equal(await statesIn(europe, id), "encrypts");
  });

  it("is one finding of readiness while only the standby will destroy a used key", async () => {
    await encryptIn(america);
    await regions.settle();
    await remove(europe, true);

    const { findings = [] } = await america.call("CheckReadiness", { to });

    assert.deepEqual(
      findings.map(({ kind, examples }) => [kind, examples]),
      [["key_deletion_pending", [keyId]]],
    );
  });

  it("makes a follower drop the versions that arrive later", async () => {
    await remove(europe, true);
    await passDays(regions, europe, 8);
    await america.call("RotateKeyOnDemand", { keyId });
    await replicateAndActivate();

    assert.equal(await statesIn(europe, id), "");
    assert.equal(await statesIn(america), "earlier encrypts");
  });
});

describe("a primary region that was cut off", () => {
  beforeEach(open);

  it("returns the key that it created meanwhile, with its alias", async () => {
    const repair = cutLink(regions);
    await america.call("CreateKey", { aliasName: "alias/late" });
    const ciphertext = await encryptIn(america, "alias/late");
    await europe.call("FailOver", { from });
    await assertRefused(decryptIn(europe, ciphertext), "kms_ciphertext_key_absent");

    await reconnect(repair);

    assert.equal(await decryptIn(europe, ciphertext), "data");
    assert.equal(await decryptIn(america, await encryptIn(europe, "alias/late")), "data");
  });

  it("returns a key as disabled if the new primary already has its revocation", async () => {
    const repair = cutLink(regions);
    const { keyMetadata } = await america.call("CreateKey", { aliasName: "alias/late" });
    await europe.call("FailOver", { from });
    // A third region would have reported this record.
    const subject = keyMetadata?.keyId ?? assert.fail();
    await changeRecords(callOn({ parts: europe.parts, clock: regions.fleet.clock }), (records) => {
      putRevocation(records, { kind: "kms-key-disabled", subject, holder: "", count: 1, at: 0 });
    });

    await reconnect(repair);

    for (const region of [america, europe]) {
      await assertRefused(encryptIn(region, "alias/late"), "kms_key_state");
    }
  });

  it("does not take an alias that the new primary has given to another key", async () => {
    const repair = cutLink(regions);
    await america.call("CreateKey", { aliasName: "alias/late" });
    const ciphertext = await encryptIn(america, "alias/late");
    await europe.call("FailOver", { from });
    const { keyMetadata: own } = await europe.call("CreateKey", { aliasName: "alias/late" });

    await reconnect(repair);

    const { keyMetadata: named } = await europe.call("DescribeKey", { keyId: "alias/late" });
    assert.equal(named?.keyId, own?.keyId);
    const notes = await allOf(america.parts.group.view, recordTables.followUp, "alias:");
    assert.match(notes[0]?.[0].message ?? "", /^alias\/late now names another key/);
    assert.equal(await decryptIn(europe, ciphertext), "data");
  });

  it("returns a version without undoing what the new primary has changed meanwhile", async () => {
    const repair = cutLink(regions);
    await america.call("RotateKeyOnDemand", { keyId, force: true });
    await europe.call("FailOver", { from });
    await europe.call("UpdateKeyDescription", { keyId, description: "later" });

    await reconnect(repair);

    const { keyMetadata } = await europe.call("DescribeKey", { keyId: id });
    assert.deepEqual([keyMetadata?.description, keyMetadata?.aliases], ["later", [keyId]]);
  });

  it("keeps its own version of a generation beside the new primary's", async () => {
    const repair = cutLink(regions);
    await europe.call("FailOver", { from });
    const ciphertexts: Uint8Array[] = [];
    for (const region of [america, europe]) {
      await region.call("RotateKeyOnDemand", { keyId, force: true });
      ciphertexts.push(await encryptIn(region));
    }

    await reconnect(repair);

    for (const region of [america, europe]) {
      for (const each of ciphertexts) assert.equal(await decryptIn(region, each), "data");
    }
  });
});

describe("the readiness of a standby that does not respond", () => {
  beforeEach(open);

  it("names a used key that was made after the last contact, and no other", async () => {
    await encryptIn(america);
    await regions.settle();
    cutLink(regions);
    regions.fleet.clock.advance(1_000);
    await america.call("CreateKey", { aliasName: "alias/late" });
    await encryptIn(america, "alias/late");

    const { findings = [] } = await america.call("CheckReadiness", { to });

    assert.deepEqual(findings.find(({ kind }) => kind === "application_key_unusable")?.examples, [
      "alias/late: its active version is newer than the last contact",
    ]);
  });
});

describe("a key that was stored before keys had material for applications", () => {
  beforeEach(open);

  it("gets its material, in every region", async () => {
    const { keyMetadata } = await america.call("CreateKey", { aliasName: "alias/old" });
    const writes = [
      { table: recordTables.applicationKey.name, id: keyMetadata?.keyId ?? "", content: undefined },
    ];
    await america.group.propose({ kind: "change_records", expected: [], writes });
    const request = { keyId: "alias/old", plaintext: Buffer.from("data") };
    await assertRefused(america.call("Encrypt", request), "kms_key_not_ready");

    await replicateAndActivate();

    await america.call("Encrypt", request);
    await europe.call("Encrypt", request);
  });
});
