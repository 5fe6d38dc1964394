import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { RegionUnreachable } from "../../../src/features/replication/region-wire.ts";
import { policyText } from "../../core/access/example-policy.ts";
import { assertRefused } from "../../core/services/service-node.ts";
import { FleetInProcess, versionToken } from "./fleet-in-process.ts";
import { RegionInProcess } from "./region-in-process.ts";

const [here, there] = ["us-east-1", "eu-west-1"];
const secretId = "db";

let fleet: FleetInProcess;
let america: RegionInProcess;
let europe: RegionInProcess;
beforeEach(async () => {
  fleet = await FleetInProcess.open(here, there);
  [america, europe] = [fleet.region(here), fleet.region(there)];
  await america.call("CreateSecret", {
    name: secretId,
    clientRequestToken: versionToken(1),
    secretString: "first",
    addReplicaRegions: [{ region: there }],
  });
  await america.call("ShareIdentities", { region: there });
  await europe.call("FollowIdentities", { region: here });
  await fleet.settle();
});

/** The primary region of the secret and of the identities, on which both regions agree. */
async function primaries(): Promise<readonly (string | undefined)[]> {
  await fleet.settle();
  const seen = async (region: RegionInProcess) => [
    (await region.call("DescribeSecret", { secretId })).primaryRegion,
    (await region.call("ListRegions", {})).identityHome,
  ];
  assert.deepEqual(await seen(america), await seen(europe));
  return seen(america);
}

describe("a failback", () => {
  it("does nothing when it is repeated in either region", async () => {
    await europe.call("FailOver", {});
    await fleet.settle();
    await europe.call("FailBack", {});
    await fleet.settle();

    for (const region of fleet.regions) {
      const again = await region.call("FailBack", {});
      assert.deepEqual([again.secrets, again.complete], [0, true]);
    }

    assert.deepEqual(await primaries(), [here, here]);
  });

  it("undoes a switchover to the region where the secret was created", async () => {
    await america.call("SwitchOver", { to: there });
    await fleet.settle();
    await europe.call("SwitchOver", { to: here });
    await fleet.settle();

    await america.call("FailBack", {});

    assert.deepEqual(await primaries(), [there, there]);
  });

  it("to a region that is still down leaves identities changeable", async () => {
    fleet.network = () => Promise.reject(new RegionUnreachable("it is away"));
    await europe.call("FailOver", {});

    await assertRefused(europe.call("FailBack", {}), "region_unreachable");

    await europe.call("CreatePrincipal", { principal: "user/bob" });
  });
});

describe("a switchover", () => {
  it("is not complete until the identities have moved too", async () => {
    await america.call("SwitchOver", { to: there, name: secretId });
    await fleet.settle();

    assert.equal((await america.call("SwitchOver", { to: there })).complete, false);
    await fleet.settle();
    assert.equal((await america.call("SwitchOver", { to: there })).complete, true);
  });

  it("keeps the identities where the other region does not follow them", async () => {
    await europe.call("FollowIdentities", { region: there });

    await america.call("SwitchOver", { to: there });

    await america.call("CreatePrincipal", { principal: "user/bob" });
  });
});

describe("following identities", () => {
  it("is rejected in the deciding region, and when repeated after a failover", async () => {
    const follow = { region: here };
    await assertRefused(america.call("FollowIdentities", follow), "identities_decided_here");
    await europe.call("FailOver", {});
    await assertRefused(europe.call("FollowIdentities", follow), "identities_decided_here");

    assert.deepEqual(await primaries(), [there, there]);
  });

  it("needs force to give up shared identities for those of a third region", async () => {
    const asia = await fleet.add("ap-south-1");
    await fleet.introduce(america, asia);
    await asia.call("ShareIdentities", { region: here });
    const follow = { region: asia.name };

    await assertRefused(america.call("FollowIdentities", follow), "identities_decided_here");
    await america.call("FollowIdentities", { ...follow, force: true });

    assert.equal((await america.call("ListRegions", {})).identityHome, asia.name);
  });

  it("is advised by the region that has the secrets, and a new standby refers to it", async () => {
    const asia = await fleet.add("ap-south-1");
    await fleet.introduce(america, asia);
    const adviceIn = async (region: RegionInProcess, to: string) => {
      const { findings = [] } = await region.call("CheckReadiness", { to });
      const { fixes = [] } = findings.find(({ kind }) => kind === "identities_not_shared") ?? {};
      return fixes.map((fix) => `${fix.region}: ${fix.command}`).join("\n");
    };

    assert.match(await adviceIn(america, asia.name), /^ap-south-1: holdfast region join TOKEN$/m);
    assert.match(
      await adviceIn(asia, here),
      /^us-east-1: holdfast region readiness --to ap-south-1\nap-south-1: only if .*\nus-east-1: only .*deletes/,
    );
    assert.match(JSON.stringify(await asia.call("CheckHealth", {})), /In ap-south-1, only if /);
  });

  it("ends the sharing in the deciding region by force, which the follower learns", async () => {
    assert.ok((await europe.push(here)).sharesIdentities);

    await america.call("FollowIdentities", { region: here, force: true });

    assert.ok(!(await europe.push(here)).sharesIdentities);
  });
});

describe("an orphan that is adopted before the failback", () => {
  let id: string | undefined;
  beforeEach(async () => {
    const write = { secretId, clientRequestToken: versionToken(2), secretString: "unreplicated" };
    fleet.canaries.add(write.secretString);
    await america.call("PutSecretValue", write);
    await europe.call("FailOver", {});
    await fleet.settle();
    const { orphans = [] } = await america.call("ListOrphans", {});
    id = orphans.find(({ versionId }) => versionId !== undefined)?.id;
  });

  it("becomes a version in the primary region, once, though the first response is lost", async () => {
    fleet.network = async (sent, deliver) => {
      const answer = await deliver(sent.body);
      if (sent.call === "deliver") throw new RegionUnreachable("the response was lost");
      return answer;
    };
    await assertRefused(america.call("AdoptOrphan", { id }), "region_unreachable");
    fleet.network = (sent, deliver) => deliver(sent.body);

    await america.call("AdoptOrphan", { id });

    assert.equal(await europe.value(secretId), "unreplicated");
    assert.equal(europe.group.view.secret(secretId)?.versions.size, 2);
    for (const region of fleet.regions) {
      await assertRefused(region.call("AdoptOrphan", { id }), "orphan_not_found");
    }
  });

  it("gets through when another parcel takes its position", async () => {
    fleet.network = async (sent, deliver) => {
      if (sent.call !== "deliver") return deliver(sent.body);
      fleet.network = (next, pass) => pass(next.body);
      const addReplicaRegions = [{ region: there }];
      await america.call("CreateSecret", {
        name: "other",
        clientRequestToken: versionToken(3),
        secretString: "x",
        addReplicaRegions,
      });
      await america.push(there);
      return deliver(sent.body);
    };

    await america.call("AdoptOrphan", { id, label: "RESCUED" });

    const read = await europe.call("GetSecretValue", { secretId, versionStage: "RESCUED" });
    assert.deepEqual([read.secretString, await europe.value(secretId)], ["unreplicated", "first"]);
  });

  it("is kept when the primary region cannot write it", async () => {
    const { keyMetadata } = await europe.call("CreateKey", {});
    const keyId = keyMetadata?.keyId;
    await europe.call("UpdateSecret", {
      secretId,
      kmsKeyId: keyId,
      clientRequestToken: versionToken(3),
    });
    await europe.call("DisableKey", { keyId });

    await assertRefused(america.call("AdoptOrphan", { id }), "orphan_not_adopted");

    assert.equal((await america.call("GetOrphan", { id })).secretString, "unreplicated");
  });

  it("is denied to a caller who could not fail over", async () => {
    const holder = "user/alice";
    const { principal: made } = await europe.call("CreatePrincipal", { principal: holder });
    const policyDocument = policyText({
      Effect: "Allow",
      NotAction: "holdfast:FailOver",
      Resource: "*",
    });
    await europe.call("PutPolicy", { policyName: "most", policyDocument });
    await europe.call("AttachPolicy", { holder, policyName: "most" });
    await fleet.settle();
    const { account } = america.parts.identity;
    const alice = { kind: "user", arn: made?.arn ?? "", userId: made?.uniqueId, account } as const;

    await america.call("GetOrphan", { id }, alice);
    await assertRefused(america.call("AdoptOrphan", { id }, alice), "access_denied");
  });
});
