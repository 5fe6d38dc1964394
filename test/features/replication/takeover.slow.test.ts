import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { documentDigests } from "../../../src/features/replication/document-digests.ts";
import { repairReplicas } from "../../../src/features/replication/sending/repair-replicas.ts";
import type { RowChange } from "../../../src/core/machine/state-view.ts";
import { RegionUnreachable } from "../../../src/features/replication/region-wire.ts";
import { operationsOf } from "../../../src/contract/operations.ts";
import type { SecretRecord } from "../../../src/core/secrets/secret.ts";
import { addUser, changeUser } from "../../core/services/access/known-user.ts";
import { assertRefused, stranger } from "../../core/services/service-node.ts";
import { FleetInProcess, versionToken } from "./fleet-in-process.ts";
import { RegionInProcess } from "./region-in-process.ts";

const secretId = "db";

let fleet: FleetInProcess;
let america: RegionInProcess;
let europe: RegionInProcess;
beforeEach(async () => {
  fleet = await FleetInProcess.open("us-east-1", "eu-west-1");
  america = fleet.region("us-east-1");
  europe = fleet.region("eu-west-1");
  for (const name of [secretId, "web"]) {
    await america.call("CreateSecret", {
      name,
      clientRequestToken: versionToken(1),
      secretString: "first",
      addReplicaRegions: [{ region: "eu-west-1" }],
    });
  }
  await fleet.settle();
});

async function write(region: RegionInProcess, number: number, secretString: string): Promise<void> {
  const clientRequestToken = versionToken(number);
  await region.call("PutSecretValue", { secretId, clientRequestToken, secretString });
}

function split(): void {
  fleet.network = () => Promise.reject(new RegionUnreachable("the network is split"));
}

async function heal(): Promise<void> {
  fleet.network = (sent, deliver) => deliver(sent.body);
  await fleet.settle();
}

describe("a planned switchover", () => {
  it("loses nothing, and never has two regions that decide", async () => {
    const scope = { to: "eu-west-1", prefix: "d" };
    const moved = await america.call("SwitchOver", scope);
    assert.deepEqual(moved, { secrets: 1, waiting: [], complete: false });
    // On its way: neither of the two writes.
    await assertRefused(write(america, 2, "x"), "replica_read_only");
    await assertRefused(write(europe, 2, "x"), "replica_read_only");
    const later = await america.call("SwitchOver", scope);
    assert.deepEqual(later, { secrets: 0, waiting: [secretId], complete: false });

    await fleet.settle();
    const ended = await america.call("SwitchOver", scope);
    assert.deepEqual(ended, { secrets: 0, waiting: [], complete: true });

    await write(europe, 2, "second");
    await fleet.settle();
    assert.equal(await america.value(secretId), "second");
    const { primaryRegion } = await america.call("DescribeSecret", { secretId: "web" });
    assert.equal(primaryRegion, "us-east-1");
  });

  it("changes nothing where the other region does not answer", async () => {
    split();

    await assertRefused(america.call("SwitchOver", { to: "eu-west-1" }), "region_unreachable");

    await write(america, 2, "second");
  });

  it("waits for copies that are behind, and a dry run changes nothing", async () => {
    await write(america, 2, "second");

    const tried = await america.call("SwitchOver", { to: "eu-west-1", dryRun: true });
    assert.deepEqual(tried, { secrets: 2, waiting: ["db"], complete: false });
    await write(america, 3, "third");
  });
});

describe("a failover", () => {
  beforeEach(async () => {
    split();
    await write(america, 2, "never sent");
    await america.call("TagResource", { secretId, tags: [{ key: "late", value: "yes" }] });
  });

  it("takes over what the lost region decided about, and says when that was last heard", async () => {
    const taken = await europe.call("FailOver", {});

    assert.equal(taken.region, "eu-west-1");
    assert.equal(taken.from, "us-east-1");
    assert.equal(taken.secrets, 2);
    assert.equal(taken.complete, true);
    assert.ok(taken.heardAt !== undefined && taken.heardAt <= fleet.clock.now());
    await write(europe, 3, "after");
    assert.equal(await europe.value(secretId), "after");
    await assertRefused(europe.call("FailOver", { from: "nowhere" }), "region_unknown");
  });

  it("names what had been announced and did not arrive", async () => {
    fleet.network = (sent, deliver) =>
      sent.call === "offer"
        ? deliver(sent.body)
        : Promise.reject(new RegionUnreachable("it is gone"));
    await assert.rejects(america.push("eu-west-1"), RegionUnreachable);

    // Another node leads by now.
    const leader = await fleet.lead(europe);
    const { announced } = await leader.call("FailOver", {});
    assert.deepEqual(announced, [secretId]);
  });

  it("names nothing that did arrive", async () => {
    fleet.network = (sent, deliver) => deliver(sent.body);
    await america.push("eu-west-1");
    split();

    assert.deepEqual((await europe.call("FailOver", {})).announced, []);
  });

  it("makes the old home a replica when it is back, and keeps what it wrote alone", async () => {
    await europe.call("FailOver", {});
    // The caller tried again where there was an answer: one token, two versions.
    await write(europe, 2, "sent again, and other");
    await heal();

    assert.equal(await america.value(secretId), "sent again, and other");
    await assertRefused(write(america, 4, "x"), "replica_read_only");
    const { orphans = [] } = await america.call("ListOrphans", {});
    assert.deepEqual(
      orphans.map(({ name, versionId, writtenIn, labels }) => [name, versionId, writtenIn, labels]),
      [
        ["db", versionToken(2), "us-east-1", ["AWSCURRENT"]],
        ["db", undefined, "us-east-1", []],
      ],
    );
    const [settings, version] = [
      orphans.find(({ versionId }) => versionId === undefined)?.id,
      orphans.find(({ versionId }) => versionId !== undefined)?.id,
    ];
    assert.equal((await america.call("GetOrphan", { id: version })).secretString, "never sent");
    assert.deepEqual((await america.call("GetOrphan", { id: settings })).tags, ["late=yes"]);
    await america.call("AdoptOrphan", { id: version });
    assert.equal(await europe.value(secretId), "never sent");
  });

  it("is undone without a loss, and what was kept aside can be adopted then", async () => {
    await europe.call("FailOver", {});
    await write(europe, 3, "after");
    await heal();

    const back = await europe.call("FailBack", {});
    assert.deepEqual(back, {
      to: ["us-east-1"],
      secrets: 2,
      waiting: [],
      complete: false,
      problems: [],
    });
    await fleet.settle();
    assert.equal(await america.value(secretId), "after");

    const { orphans = [] } = await america.call("ListOrphans", { prefix: "db " });
    const [id] = orphans.flatMap((orphan) => (orphan.versionId && orphan.id ? [orphan.id] : []));
    await america.call("AdoptOrphan", { id });
    await fleet.settle();
    assert.equal(await europe.value(secretId), "never sent");
    await assertRefused(america.call("GetOrphan", { id }), "orphan_not_found");
    const left = (await america.call("ListOrphans", {})).orphans ?? [];
    for (const orphan of left) await america.call("DiscardOrphan", { id: orphan.id });
    assert.deepEqual((await america.call("ListRegions", {})).orphans, 0);
  });

  it("by mistake in two regions ends with one home, and all that the other wrote", async () => {
    await europe.call("FailOver", {});
    await write(europe, 5, "of europe");
    // Somebody takes it back in the region that was never gone.
    await america.call("FailOver", { from: "eu-west-1" });
    await write(america, 6, "of america");
    await heal();

    const values = [await america.value(secretId), await europe.value(secretId)];
    assert.equal(values[0], values[1]);
    const kept: (string | undefined)[] = [];
    for (const region of [america, europe]) {
      for (const { id, versionId } of (await region.call("ListOrphans", {})).orphans ?? []) {
        if (versionId) kept.push((await region.call("GetOrphan", { id })).secretString);
      }
    }
    assert.deepEqual([...new Set([...kept, values[0]])].sort(), [
      "never sent",
      "of america",
      "of europe",
    ]);
  });
});

describe("copies that differ from what they are copies of", () => {
  it("are found by their digests and made anew", async () => {
    const secret = europe.group.view.secret(secretId);
    assert.ok(secret !== undefined);
    europe.group.view.absorb([
      { row: "secret", name: secretId, record: undefined },
      { row: "order", order: secret.order, name: undefined },
    ]);
    const known = america.known("eu-west-1");
    assert.ok(known !== undefined);

    const deps = { ...(await america.pushParts()), fetchLatest: america.fetchLatest };
    const found = await repairReplicas(deps, known, { undecided: "name", ifUnchecked: "wait" });
    await fleet.settle();

    assert.deepEqual(found, { repaired: 1, stranded: [], undecided: [], unchecked: [] });
    const isAny = () => true;
    assert.deepEqual(
      (await documentDigests(america.group.view, isAny)).map(String),
      (await documentDigests(europe.group.view, isAny)).map(String),
    );
    assert.equal((await america.call("CompareRegion", { region: "eu-west-1" })).repaired, 0);
  });

  it("are told in as many answers as it takes", async () => {
    const alike = america.group.view.secret(secretId);
    const copy = europe.group.view.secret(secretId);
    assert.ok(alike !== undefined && copy !== undefined);
    // As long as names may be: a message between regions has four megabytes at most.
    const names = Array.from({ length: 8_000 }, (_, number) => String(number).padStart(512, "x"));
    for (const [place, name] of names.entries()) {
      const order = 1_000 + place;
      const rowsOf = (record: SecretRecord): readonly RowChange[] => [
        { row: "secret", name, record: { ...record, name, order } },
        { row: "order", order, name },
      ];
      america.group.view.absorb(rowsOf(alike));
      if (place % 16 > 0) europe.group.view.absorb(rowsOf(copy));
    }
    const answers: number[] = [];
    fleet.network = async (sent, deliver) => {
      const answer = await deliver(sent.body);
      answers.push(answer.length);
      return answer;
    };

    const { repaired } = await america.call("CompareRegion", { region: "eu-west-1" });

    assert.equal(repaired, 500);
    assert.ok(answers.length > 1 && Math.max(...answers) < 4 * 1_048_576, answers.join(", "));
  });
});

describe("a copy that the next home has not heard of", () => {
  it("is named by the home before, and kept up to date when the next one is told", async () => {
    fleet = await FleetInProcess.open("us-east-1", "eu-west-1", "ap-south-1");
    [america, europe] = [fleet.region("us-east-1"), fleet.region("eu-west-1")];
    const addReplicaRegions = [{ region: "eu-west-1" }];
    const first = { clientRequestToken: versionToken(1), secretString: "first" };
    await america.call("CreateSecret", { name: secretId, ...first, addReplicaRegions });
    await fleet.settle();
    const toAsia = { secretId, addReplicaRegions: [{ region: "ap-south-1" }] };
    await america.call("ReplicateSecretToRegions", toAsia);
    await america.push("ap-south-1");
    const { network } = fleet;
    fleet.network = () => Promise.reject(new RegionUnreachable("it is away"));
    await europe.call("FailOver", { from: "us-east-1" });
    fleet.network = network;
    await write(europe, 2, "second");
    await fleet.settle();

    const { stranded } = await america.call("CompareRegion", { region: "ap-south-1" });
    assert.deepEqual(stranded, [secretId]);
    await europe.call("ReplicateSecretToRegions", toAsia);
    await fleet.settle();
    assert.equal(await fleet.region("ap-south-1").value(secretId), "second");
  });
});

describe("the operations on regions", () => {
  const drafts = {
    ListRegions: {},
    InviteRegion: {},
    FailOver: {},
    FailBack: {},
    ListOrphans: {},
    JoinRegion: { ticket: "x" },
    SwitchOver: { to: "eu-west-1" },
    ShareIdentities: { region: "eu-west-1" },
    FollowIdentities: { region: "eu-west-1" },
    ForgetRegion: { region: "eu-west-1" },
    CompareRegion: { region: "eu-west-1" },
    ProtectRegion: { to: "eu-west-1" },
    UnprotectRegion: { to: "eu-west-1" },
    PlanUnprotectRegion: { to: "eu-west-1" },
    ListProtection: {},
    CheckReadiness: { to: "eu-west-1" },
    SetStandIn: { region: "eu-west-1", enabled: true },
    GetOrphan: { id: "x" },
    AdoptOrphan: { id: "x" },
    DiscardOrphan: { id: "x" },
  };

  it("are for those who may, each by its own name", async () => {
    assert.deepEqual(Object.keys(drafts).sort(), [...operationsOf("Regions")].sort());
    for (const operation of operationsOf("Regions")) {
      const asked = america.call(operation, drafts[operation], stranger);
      await assertRefused(asked, "access_denied");
    }
  });

  it("are for nobody who was disabled before this node heard of it", async () => {
    const node = { parts: america.parts, clock: fleet.clock };
    const statements = [{ Effect: "Allow", Action: "*", Resource: "*" }];
    for (const operation of operationsOf("Regions")) {
      const { principal } = await addUser(node, operation, { statements });
      america.group.atNextBarrier(() =>
        changeUser(node, operation, (record) => ({ ...record, disabled: true })),
      );
      const asked = america.call(operation, drafts[operation], principal);
      await assertRefused(asked, "unrecognized_client");
    }
  });
});

describe("regions that get to know each other", () => {
  it("need a ticket that is known, and use it once", async () => {
    const { ticket = "" } = await america.call("InviteRegion", { lifetimeSeconds: 60 });
    const guest = await fleet.add("ap-south-1");

    fleet.clock.advance(61_000);
    await assertRefused(guest.call("JoinRegion", { ticket }), "region_ticket_refused", {
      reason: "expired",
    });
    await assertRefused(guest.call("JoinRegion", { ticket: "hfr_x" }), "region_ticket_refused");
    await assertRefused(america.call("JoinRegion", { ticket }), "region_join_impossible");

    const fresh = await america.call("InviteRegion", {});
    assert.equal((await guest.call("JoinRegion", fresh)).region, "us-east-1");
    // The answer may have been lost: the same region may show it again, and nobody else.
    assert.equal((await guest.call("JoinRegion", fresh)).region, "us-east-1");
  });

  it("are forgotten with all their copies, and secrets can be deleted then", async () => {
    split();
    const removeReplicaRegions = ["eu-west-1"];
    await america.call("RemoveRegionsFromReplication", { secretId, removeReplicaRegions });
    await america.call("DeleteSecret", { secretId, forceDeleteWithoutRecovery: true });
    assert.ok(america.group.view.secret(secretId) !== undefined);

    assert.equal((await america.call("ForgetRegion", { region: "eu-west-1" })).secrets, 2);

    assert.equal(america.group.view.secret(secretId), undefined);
    assert.deepEqual((await america.call("ListRegions", {})).regions, []);
    await assertRefused(america.call("ForgetRegion", { region: "eu-west-1" }), "region_unknown");
  });

  it("are forgotten before a failover, and what they were the home of is taken over all the same", async () => {
    split();
    await europe.call("ForgetRegion", { region: "us-east-1" });

    assert.equal((await europe.call("FailOver", { from: "us-east-1" })).secrets, 2);

    await write(europe, 2, "second");
  });

  it("are introduced again with all their copies", async () => {
    await europe.call("JoinRegion", await america.call("InviteRegion", {}));

    await write(america, 2, "second");
    await fleet.settle();
    assert.equal(await europe.value(secretId), "second");
  });

  describe("after they had forgotten each other", () => {
    beforeEach(async () => {
      await america.call("ForgetRegion", { region: "eu-west-1" });
      await europe.call("ForgetRegion", { region: "us-east-1" });
      await europe.call("JoinRegion", await america.call("InviteRegion", {}));
    });

    it("have copies that are named, and are kept up to date when somebody says so", async () => {
      await write(america, 2, "second");
      await fleet.settle();
      assert.equal(await europe.value(secretId), "first");

      const { stranded } = await america.call("CompareRegion", { region: "eu-west-1" });
      assert.deepEqual([...(stranded ?? [])].sort(), [secretId, "web"]);
      const addReplicaRegions = [{ region: "eu-west-1" }];
      await america.call("ReplicateSecretToRegions", { secretId, addReplicaRegions });
      await fleet.settle();
      assert.equal(await europe.value(secretId), "second");
    });

    it("end with one home when one takes over from the other", async () => {
      await europe.call("FailOver", {});
      await write(europe, 2, "second");
      await fleet.settle();

      assert.equal(await america.value(secretId), "second");
      await assertRefused(write(america, 3, "x"), "replica_read_only");
    });
  });
});
