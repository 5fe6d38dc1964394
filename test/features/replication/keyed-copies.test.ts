import { beforeEach, describe, it } from "mocha";
import assert from "node:assert/strict";
import { OpenError } from "../../../src/core/crypto/open-error.ts";
import { RegionUnreachable } from "../../../src/features/replication/region-wire.ts";
import { keyIdOf } from "../../../src/core/secrets/data-keys.ts";
import { rewrapSome } from "../../../src/core/services/keys/rewrap.ts";
import { requireKeyring } from "../../../src/core/services/deps.ts";
import { addUser } from "../../core/services/access/known-user.ts";
import { assertRefused } from "../../core/services/service-node.ts";
import { FleetInProcess, versionToken } from "./fleet-in-process.ts";
import { RegionInProcess } from "./region-in-process.ts";

const secretId = "db";

let fleet: FleetInProcess;
let home: RegionInProcess;
let europe: RegionInProcess;
beforeEach(async () => {
  fleet = await FleetInProcess.open("us-east-1", "eu-west-1");
  home = fleet.region("us-east-1");
  europe = fleet.region("eu-west-1");
});

async function keyIn(region: RegionInProcess): Promise<string> {
  const { keyMetadata } = await region.call("CreateKey", {});
  assert.ok(keyMetadata?.keyId);
  return keyMetadata.keyId;
}

async function withCopy(homeKey?: string, copyKey?: string): Promise<void> {
  await home.call("CreateSecret", {
    name: secretId,
    clientRequestToken: versionToken(1),
    secretString: "hunter2",
    kmsKeyId: homeKey,
    addReplicaRegions: [{ region: "eu-west-1", kmsKeyId: copyKey }],
  });
  await fleet.settle();
}

async function write(region: RegionInProcess, number: number, secretString: string): Promise<void> {
  const clientRequestToken = versionToken(number);
  await region.call("PutSecretValue", { secretId, clientRequestToken, secretString });
}

async function statusOfCopy() {
  const { replicationStatus = [] } = await home.call("DescribeSecret", { secretId });
  return replicationStatus.map(({ status, statusMessage }) => [status, statusMessage]);
}

function sealersIn(region: RegionInProcess): readonly string[] {
  const { versions } = region.group.view.secret(secretId) ?? {};
  return [...(versions?.values() ?? [])].map(({ keyRef }) => keyRef);
}

function defaultKeyOf(region: RegionInProcess): string {
  return region.group.view.keyring()?.defaultKey.keyId ?? "";
}

describe("a copy of a secret that has a key of its own", () => {
  it("is under the default key of its region", async () => {
    const key = await keyIn(home);
    await withCopy(key);

    assert.deepEqual(sealersIn(home), [`${key}#1`]);
    assert.deepEqual(sealersIn(europe).map(keyIdOf), [defaultKeyOf(europe)]);
    assert.equal(await europe.value(secretId), "hunter2");
    assert.equal((await europe.call("DescribeSecret", { secretId })).kmsKeyId, undefined);
  });

  it("is under the key that was named for it there, as that is rotated", async () => {
    const key = await keyIn(europe);
    await withCopy(await keyIn(home), key);
    await europe.call("RotateKeyOnDemand", { keyId: key });
    await write(home, 2, "hunter3");
    await fleet.settle();

    assert.deepEqual(sealersIn(europe), [`${key}#1`, `${key}#2`]);
    assert.equal(await europe.value(secretId), "hunter3");
    assert.equal(await europe.value(secretId, versionToken(1)), "hunter2");
  });

  it("needs its former key no more once another was named for it", async () => {
    const [former, kmsKeyId] = [await keyIn(europe), await keyIn(europe)];
    await withCopy(undefined, former);

    const addReplicaRegions = [{ region: "eu-west-1", kmsKeyId }];
    await home.call("ReplicateSecretToRegions", { secretId, addReplicaRegions });
    await fleet.settle();
    await europe.call("DisableKey", { keyId: former });

    assert.deepEqual(sealersIn(europe), [`${kmsKeyId}#1`]);
    assert.equal(await europe.value(secretId), "hunter2");
  });

  it("has keys that open nothing of what its home has stored", async () => {
    await withCopy();
    const opens = (holder: RegionInProcess, { group: { view } }: RegionInProcess) => {
      const versionId = versionToken(1);
      const [secret, sealed] = [view.secret(secretId), view.sealedValue(secretId, versionId)];
      assert.ok(secret !== undefined && sealed !== undefined);
      const place = { arn: secret.arn, versionId, kind: sealed.kind };
      return () => requireKeyring(holder.parts.keys).openValue(place, sealed);
    };

    assert.doesNotThrow(opens(europe, europe));
    assert.throws(opens(europe, home), OpenError);
    assert.throws(opens(home, europe), OpenError);
  });

  it("goes on when the default keys of both regions were rotated", async () => {
    await withCopy();
    for (const region of [home, europe]) {
      await region.call("RotateKeyOnDemand", { keyId: "alias/aws/secretsmanager" });
    }
    await write(home, 2, "hunter3");
    await fleet.settle();

    assert.deepEqual(sealersIn(europe).at(-1), `${defaultKeyOf(europe)}#2`);
    assert.equal(await europe.value(secretId), "hunter3");
  });

  it("fails while a key is disabled, on either side", async () => {
    const [key, theirs] = [await keyIn(home), await keyIn(europe)];
    await withCopy(key, theirs);
    await europe.call("DisableKey", { keyId: theirs });
    await write(home, 2, "hunter3");
    await fleet.settle();
    const [[there] = []] = await statusOfCopy();
    await europe.call("EnableKey", { keyId: theirs });
    await write(home, 3, "hunter4");
    await home.call("DisableKey", { keyId: key });
    await fleet.settle();
    const [[here] = []] = await statusOfCopy();

    assert.deepEqual([there, here], ["Failed", "Failed"]);
    await home.call("EnableKey", { keyId: key });
    await write(home, 4, "hunter5");
    await fleet.settle();
    assert.equal(await europe.value(secretId), "hunter5");
  });

  it("is brought up to date once its key is enabled again, though nothing has changed", async () => {
    const key = await keyIn(europe);
    await withCopy(undefined, key);
    await europe.call("DisableKey", { keyId: key });
    await write(home, 2, "hunter3");
    await fleet.settle();
    await europe.call("EnableKey", { keyId: key });
    assert.equal(await europe.value(secretId), "hunter2");

    assert.equal((await home.call("CompareRegion", { region: "eu-west-1" })).repaired, 1);
    await fleet.settle();

    assert.equal(await europe.value(secretId), "hunter3");
    assert.deepEqual(await statusOfCopy(), [["InSync", "Replication succeeded"]]);
    assert.equal((await home.call("CompareRegion", { region: "eu-west-1" })).repaired, 0);
  });

  it("lacks an old version whose key is disabled, and nothing else, until that opens", async () => {
    const key = await keyIn(home);
    await home.call("CreateSecret", {
      name: secretId,
      clientRequestToken: versionToken(1),
      secretString: "hunter2",
      kmsKeyId: key,
    });
    await write(home, 2, "hunter3");
    await write(home, 3, "hunter4");
    // Versions with a label are sealed again, and the first has none.
    const clientRequestToken = versionToken(9);
    const kmsKeyId = "alias/aws/secretsmanager";
    await home.call("UpdateSecret", { secretId, clientRequestToken, kmsKeyId });
    await write(home, 4, "hunter5");
    const addReplicaRegions = [{ region: "eu-west-1" }];
    await home.call("DisableKey", { keyId: key });
    await home.call("ReplicateSecretToRegions", { secretId, addReplicaRegions });
    await fleet.settle();
    assert.equal(await europe.value(secretId), "hunter5");
    assert.equal((await statusOfCopy())[0]?.[0], "Failed");

    await home.call("EnableKey", { keyId: key });
    await home.call("CompareRegion", { region: "eu-west-1" });
    await fleet.settle();

    assert.equal(await europe.value(secretId, versionToken(1)), "hunter2");
    assert.equal((await statusOfCopy())[0]?.[0], "InSync");
  });

  it("is made only for who may open the values", async () => {
    const key = await keyIn(home);
    await home.call("CreateSecret", {
      name: secretId,
      clientRequestToken: versionToken(1),
      secretString: "hunter2",
      kmsKeyId: key,
    });
    const everything = { Effect: "Allow", Action: "*", Resource: "*" };
    const statements = [everything, { ...everything, Effect: "Deny", Action: "kms:Decrypt" }];
    const node = { parts: home.parts, clock: fleet.clock };
    const { principal } = await addUser(node, "copier", { statements });
    const request = { secretId, addReplicaRegions: [{ region: "eu-west-1" }] };

    await assertRefused(
      home.call("ReplicateSecretToRegions", request, principal),
      "kms_access_denied",
    );
    assert.deepEqual(await statusOfCopy(), []);
    await home.call("ReplicateSecretToRegions", request);
  });

  it("keeps a data key that was sealed again while the next document was on its way", async () => {
    const key = await keyIn(europe);
    await withCopy(undefined, key);
    await europe.call("RotateKeyOnDemand", { keyId: key });
    const { call } = await europe.pushParts();
    const keyring = requireKeyring(europe.parts.keys);
    const propose = europe.group.propose.bind(europe.group);
    let isRewrapped = false;
    europe.group.propose = async (command) => {
      if (command.kind === "place_secrets" && !isRewrapped) {
        isRewrapped = await rewrapSome({ ...call, keyring });
      }
      return propose(command);
    };
    await write(home, 2, "hunter3");
    await fleet.settle();

    assert.ok(isRewrapped);
    assert.deepEqual(sealersIn(europe), [`${key}#2`, `${key}#2`]);
    assert.equal(await europe.value(secretId, versionToken(1)), "hunter2");
  });

  it("is sent again when its key was rotated before it was written down", async () => {
    const key = await keyIn(europe);
    await withCopy(undefined, key);
    const propose = europe.group.propose.bind(europe.group);
    let isRotated = false;
    europe.group.propose = async (command) => {
      if (command.kind === "place_secrets" && !isRotated) {
        isRotated = true;
        await europe.call("RotateKeyOnDemand", { keyId: key });
      }
      return propose(command);
    };
    await write(home, 2, "hunter3");
    await fleet.settle();

    assert.ok(isRotated);
    assert.deepEqual(sealersIn(europe), [`${key}#1`, `${key}#2`]);
    assert.equal(await europe.value(secretId), "hunter3");
  });
});

describe("a value that was kept aside", () => {
  it("keeps its key, and is adopted under the one that the secret has by then", async () => {
    const key = await keyIn(home);
    await withCopy(key);
    fleet.network = () => Promise.reject(new RegionUnreachable("it is gone"));
    await write(home, 2, "never sent");
    await europe.call("FailOver", {});
    await write(europe, 3, "after");
    fleet.network = (sent, deliver) => deliver(sent.body);
    await fleet.settle();
    await europe.call("FailBack", {});
    await fleet.settle();

    await home.call("RotateKeyOnDemand", { keyId: key });
    const { orphans = [] } = await home.call("ListOrphans", {});
    const id = orphans.find(({ versionId }) => versionId !== undefined)?.id;
    assert.equal((await home.call("GetOrphan", { id })).secretString, "never sent");
    await home.call("AdoptOrphan", { id });

    assert.equal(await home.value(secretId), "never sent");
    assert.equal(sealersIn(home).at(-1), `${key}#2`);
  });
});
