import { beforeEach, describe, it } from "mocha";
import assert from "node:assert/strict";
import { arnSuffix } from "../../../src/base/arn.ts";
import { encryptRegionBatch } from "../../../src/core/crypto/region-batch.ts";
import {
  type LinkResponse,
  RegionUnreachable,
} from "../../../src/features/replication/region-wire.ts";
import { packedItem } from "../../../src/features/replication/sending/packed-item.ts";
import { publicKeysOf } from "../../../src/features/replication/known-regions.ts";
import { withNewHome } from "../../../src/core/secrets/placement.ts";
import type { SecretRecord } from "../../../src/core/secrets/secret.ts";
import { requireKeyring } from "../../../src/core/services/deps.ts";
import {
  counterOf,
  internal,
  type Fields,
} from "../../../src/core/storage/codecs/internal-codec.ts";
import { bytesOr } from "../../../src/core/storage/codecs/message-fields.ts";
import { markTo } from "../../../src/core/storage/codecs/placement-row.ts";
import { encodeSecret } from "../../../src/core/storage/codecs/row-codec.ts";
import { assertRefused } from "../../core/services/service-node.ts";
import { FleetInProcess, versionToken, type Travelling } from "./fleet-in-process.ts";
import { RegionInProcess } from "./region-in-process.ts";

const secretId = "db";
const [here, there, elsewhere] = ["us-east-1", "eu-west-1", "ap-south-1"];

let fleet: FleetInProcess;
let america: RegionInProcess;
let europe: RegionInProcess;
beforeEach(async () => {
  fleet = await FleetInProcess.open(here, there, elsewhere);
  america = fleet.region(here);
  europe = fleet.region(there);
});

async function create(...regions: readonly { region: string; kmsKeyId?: string }[]): Promise<void> {
  await america.call("CreateSecret", {
    name: secretId,
    clientRequestToken: versionToken(1),
    secretString: "first",
    addReplicaRegions: [...regions],
  });
  await fleet.settle();
}

async function write(region: RegionInProcess, number: number, secretString: string): Promise<void> {
  const clientRequestToken = versionToken(number);
  await region.call("PutSecretValue", { secretId, clientRequestToken, secretString });
}

async function keptIn(region: RegionInProcess): Promise<readonly (string | undefined)[]> {
  const { orphans = [] } = await region.call("ListOrphans", {});
  const ids = orphans.flatMap(({ id, versionId }) => (versionId === undefined ? [] : [id]));
  return Promise.all(ids.map(async (id) => (await region.call("GetOrphan", { id })).secretString));
}

type Item = Fields<"ParcelItem">;

/** A parcel as `from` seals it, whatever is in it. */
async function sendTo(
  region: RegionInProcess,
  from: RegionInProcess,
  items: readonly Item[],
): Promise<LinkResponse<"deliver">> {
  const { call, clusterId, keys, wire } = await from.pushParts();
  const to = from.known(region.name);
  assert.ok(to !== undefined);
  const content = internal.ParcelContent.encode({ items: [...items] }).finish();
  const offer = await wire.ask(to, "offer", { secrets: [], addresses: [], owed: 0 });
  const position = {
    sequence: counterOf(offer.sequence, "the place of a parcel") + 1,
    previous: bytesOr(offer.previous),
  };
  const place = { ...position, from: { clusterId, region: from.name }, to };
  const parties = { own: keys, receiver: publicKeysOf(to) };
  const sealed = encryptRegionBatch(place, parties, content, call.deps.entropy);
  return wire.ask(to, "deliver", { ...position, ...sealed });
}

function calm(): void {
  fleet.network = (sent, deliver) => deliver(sent.body);
}

describe("a switchover", () => {
  it("is heard twice without a harm to what was written in between", async () => {
    await create({ region: there });
    await america.call("SwitchOver", { to: there });
    fleet.network = async (sent, deliver) => {
      const answer = await deliver(sent.body);
      if (sent.call === "deliver") throw new RegionUnreachable("the answer was lost");
      return answer;
    };
    await assert.rejects(america.push(there), RegionUnreachable);
    await write(europe, 2, "second");
    calm();

    await america.push(there);
    await fleet.settle();

    assert.equal(await europe.value(secretId), "second");
    assert.equal(await america.value(secretId), "second");
    assert.deepEqual(await keptIn(europe), []);
  });

  it("ends with a home though the copy's key was disabled meanwhile", async () => {
    const { keyMetadata } = await europe.call("CreateKey", {});
    const kmsKeyId = keyMetadata?.keyId ?? "";
    await create({ region: there, kmsKeyId });
    await europe.call("DisableKey", { keyId: kmsKeyId });

    await america.call("SwitchOver", { to: there });
    await fleet.settle();

    const tags = [{ key: "home", value: "europe" }];
    await europe.call("TagResource", { secretId, tags });
  });

  it("takes along what a third region has yet to be told", async () => {
    await create({ region: there }, { region: elsewhere });
    fleet.network = (sent, deliver) =>
      sent.to === elsewhere
        ? Promise.reject(new RegionUnreachable("it is away"))
        : deliver(sent.body);
    const removeReplicaRegions = [elsewhere];
    await america.call("RemoveRegionsFromReplication", { secretId, removeReplicaRegions });
    await america.push(there);
    await america.call("SwitchOver", { to: there });
    await america.push(there);
    calm();

    await fleet.settle();

    assert.equal(fleet.region(elsewhere).group.view.secret(secretId), undefined);
  });
});

describe("a failover while a switchover was on its way", () => {
  it("keeps what was written since, when the old home comes back with its word", async () => {
    await create({ region: there });
    await america.call("SwitchOver", { to: there });
    fleet.network = () => Promise.reject(new RegionUnreachable("it is away"));
    await europe.call("FailOver", { from: here });
    await write(europe, 2, "second");
    calm();

    await fleet.settle();

    assert.equal(await europe.value(secretId), "second");
    assert.equal(await america.value(secretId), "second");
    assert.deepEqual([...(await keptIn(america)), ...(await keptIn(europe))], []);
  });
});

describe("a switchover to a region that is lost before it hears", () => {
  it("is taken back, also once that region is forgotten", async () => {
    await create({ region: there });
    await america.call("SwitchOver", { to: there });
    fleet.network = () => Promise.reject(new RegionUnreachable("it is away"));
    await america.call("ForgetRegion", { region: there });

    const { secrets } = await america.call("FailOver", { from: there });

    assert.equal(secrets, 1);
    await write(america, 2, "second");
    await assertRefused(america.call("FailOver", { from: "eu-central-1" }), "region_unknown");
  });
});

describe("a switchover to a region that knows of a later home", () => {
  it("ends, though the two old homes cannot reach the new one", async () => {
    // Of two homes in one epoch, the name decides.
    const [first, second, third] = [elsewhere, there, here].map((name) => fleet.region(name));
    assert.ok(first !== undefined && second !== undefined && third !== undefined);
    await first.call("CreateSecret", {
      name: secretId,
      clientRequestToken: versionToken(1),
      secretString: "first",
      addReplicaRegions: [{ region: second.name }, { region: third.name }],
    });
    await fleet.settle();
    await first.call("SwitchOver", { to: second.name });
    fleet.network = () => Promise.reject(new RegionUnreachable("it is away"));
    await third.call("FailOver", { from: first.name });
    fleet.network = (sent, deliver) =>
      [sent.from, sent.to].sort().join() === [first.name, third.name].sort().join()
        ? Promise.reject(new RegionUnreachable("it is away"))
        : deliver(sent.body);
    await third.push(second.name);

    for (let round = 0; round < 3; round += 1) await first.push(second.name);

    assert.equal((await first.push(second.name)).hasMore, false);
    calm();
    await fleet.settle();
    await write(third, 2, "second");
    await fleet.settle();
    assert.equal(await first.value(secretId), "second");
  });
});

describe("a copy that became a secret of its own", () => {
  it("does not move on before its former home has heard of that", async () => {
    await create({ region: there });
    fleet.network = (sent, deliver) =>
      [sent.from, sent.to].includes(here)
        ? Promise.reject(new RegionUnreachable("it is away"))
        : deliver(sent.body);
    await europe.call("StopReplicationToReplica", { secretId });
    const addReplicaRegions = [{ region: elsewhere }];
    await europe.call("ReplicateSecretToRegions", { secretId, addReplicaRegions });
    await europe.push(elsewhere);

    const { waiting } = await europe.call("SwitchOver", { to: elsewhere });
    assert.deepEqual(waiting, [secretId]);
    calm();
    await fleet.settle();

    await write(america, 5, "of america alone");
    await fleet.settle();
    assert.equal(await europe.value(secretId), "first");
    assert.deepEqual((await europe.call("SwitchOver", { to: elsewhere })).waiting, []);
  });
});

describe("a home that its copy never heard of", () => {
  it("is followed, for it knows the values", async () => {
    await create({ region: there });
    fleet.network = (sent, deliver) =>
      [sent.from, sent.to].includes(there)
        ? Promise.reject(new RegionUnreachable("it is away"))
        : deliver(sent.body);
    const addReplicaRegions = [{ region: elsewhere }];
    await america.call("ReplicateSecretToRegions", { secretId, addReplicaRegions });
    await america.push(elsewhere);
    await america.call("SwitchOver", { to: elsewhere });
    await america.push(elsewhere);
    await write(fleet.region(elsewhere), 2, "second");
    calm();

    await fleet.settle();

    assert.equal(await europe.value(secretId), "second");
  });
});

describe("a region without a copy", () => {
  /** What it can say to become the home: all but the word that the regions with a copy know. */
  function claim(): Item {
    const secret = europe.group.view.secret(secretId);
    assert.ok(secret?.placement !== undefined);
    const own = { home: elsewhere, grantedBy: elsewhere, copies: [] };
    const placement = { ...withNewHome(secret.placement, own), family: "" };
    return {
      name: secretId,
      suffix: arnSuffix(secret.arn),
      mark: markTo(placement),
      lineage: placement.lineage.map(markTo),
      document: { secret: encodeSecret({ ...secret, placement }) },
    };
  }

  const { ITEM_OUTCOME_FAILED: failed, ITEM_OUTCOME_DONE: done } = internal.ItemOutcome;
  for (const [deed, outcome, alter] of [
    ["take over", failed, (item: Item) => item],
    // As far as it can tell, there is no such secret.
    ["remove", done, (item: Item) => ({ ...item, document: undefined, removed: true })],
  ] as const) {
    it(`can ${deed} neither a copy nor a home`, async () => {
      await create({ region: there });

      for (const region of [america, europe]) {
        const before = region.group.view.secret(secretId);
        const { answers } = await sendTo(region, fleet.region(elsewhere), [alter(claim())]);

        assert.equal(answers?.[0]?.outcome, outcome);
        assert.deepEqual(region.group.view.secret(secretId), before);
      }
    });
  }
});

describe("a region that was forgotten and is known again", () => {
  it("does not open what it was sent in its first life", async () => {
    const heard: Travelling[] = [];
    fleet.network = (sent, deliver) => {
      if (sent.call === "deliver") heard.push(sent);
      return deliver(sent.body);
    };
    await create({ region: there });
    const removeReplicaRegions = [there];
    await america.call("RemoveRegionsFromReplication", { secretId, removeReplicaRegions });
    await fleet.settle();
    await europe.call("ForgetRegion", { region: here });
    await europe.call("JoinRegion", await america.call("InviteRegion", {}));

    const [first] = heard;
    assert.ok(first !== undefined);
    await assertRefused(fleet.deliver(first), "region_parcel_refused");
    assert.equal(europe.group.view.secret(secretId), undefined);
  });
});

describe("a home that has forgotten its last writes", () => {
  /** As after a restore from an older backup: the same secret, and nothing of what came since. */
  async function forgetSince(before: SecretRecord): Promise<void> {
    const now = america.group.view.secret(secretId);
    assert.ok(now !== undefined);
    america.group.view.absorb([{ row: "secret", name: secretId, record: before }]);
  }

  for (const [since, writes] of [
    ["as many", [3]],
    ["fewer", []],
    ["more", [3, 4, 5]],
  ] as const) {
    it(`keeps what only the copy has, when it wrote ${since} since`, async () => {
      await create({ region: there });
      const before = america.group.view.secret(secretId);
      assert.ok(before !== undefined);
      await write(america, 2, "forgotten");
      await fleet.settle();
      await forgetSince(before);
      for (const number of writes) await write(america, number, `value ${number}`);
      const tags = [{ key: "back", value: "yes" }];
      await america.call("TagResource", { secretId, tags });

      await fleet.settle();

      assert.equal(await europe.value(secretId), await america.value(secretId));
      assert.deepEqual(await keptIn(europe), ["forgotten"]);
    });
  }
});

describe("a copy that is removed", () => {
  it("leaves behind what its home has forgotten, and nothing that its home still has", async () => {
    await create({ region: there });
    const before = america.group.view.secret(secretId);
    assert.ok(before !== undefined);
    await write(america, 2, "forgotten");
    await fleet.settle();
    america.group.view.absorb([{ row: "secret", name: secretId, record: before }]);
    await write(america, 3, "third");
    const removeReplicaRegions = [there];
    await america.call("RemoveRegionsFromReplication", { secretId, removeReplicaRegions });

    await fleet.settle();

    assert.equal(europe.group.view.secret(secretId), undefined);
    assert.deepEqual(await keptIn(europe), ["forgotten"]);
  });
});

describe("a parcel", () => {
  /** A parcel as the home would make it of "web", but for what `alter` does to it. */
  async function deliver(alter: (item: Item) => readonly Item[]): Promise<unknown> {
    const clientRequestToken = versionToken(2);
    const addReplicaRegions = [{ region: there }];
    const other = { clientRequestToken, secretString: "other", addReplicaRegions };
    await america.call("CreateSecret", { name: "web", ...other });
    const { call } = await america.pushParts();
    const secret = america.group.view.secret("web");
    assert.ok(secret !== undefined);
    const keyring = requireKeyring(call.deps.keys);
    const packing = { services: call.deps, keyring, to: there };
    const owed = { secret, policy: undefined, wanted: [...secret.versions.keys()] };
    const item = packedItem(packing, owed, 1_000_000)?.item ?? assert.fail("it is small");
    return sendTo(europe, america, alter(item));
  }

  it("is refused with a document of another secret than it is announced as", async () => {
    await create({ region: there });

    await assert.rejects(
      deliver((item) => [{ ...item, name: "app" }]),
      /name or primary region does not match/,
    );
    assert.equal(europe.group.view.secret("app"), undefined);
  });

  it("is refused with a secret that is there twice", async () => {
    await assert.rejects(
      deliver((item) => [item, item]),
      /"web" appears twice/,
    );
    assert.equal(europe.group.view.secret("web"), undefined);
  });

  it("leaves no value without a version", async () => {
    const strange = versionToken(3);
    await deliver(({ document, ...item }) => {
      const values = document?.values ?? [];
      const more = values.map((value) => ({ ...value, versionId: strange }));
      return [{ ...item, document: { ...document, values: [...values, ...more] } }];
    });

    const { view } = europe.group;
    assert.deepEqual([...(view.secret("web")?.versions.keys() ?? [])], [versionToken(2)]);
    assert.notEqual(view.sealedValue("web", versionToken(2)), undefined);
    assert.equal(view.sealedValue("web", strange), undefined);
  });
});
