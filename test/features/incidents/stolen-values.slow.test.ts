// What a region lists as exposed after a theft, when a stolen value is used in another secret.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { describe, it } from "mocha";
import { startDevNode } from "../../cli/dev-node.ts";
import { underNewKeys } from "../../node/new-keys/under-new-keys.ts";
import { until } from "../../support/waiting.ts";
import { from, ProtectedFleet, to } from "../replication/protected-fleet.ts";

const stolen = "a value that the thief has read";
const fresh = "something newer";

type DevNode = Awaited<ReturnType<typeof startDevNode>>;

async function replicateOld(first: DevNode, second: DevNode, kmsKeyId?: string) {
  const [ticket] = (await first.holdfast("region invite")).split("\n");
  await second.holdfast(`region join ${ticket}`);
  await first.client.createSecret({
    name: "old",
    secretString: stolen,
    addReplicaRegions: [{ region: to, kmsKeyId }],
  });
  await until("it is replicated", async () => {
    const { replicationStatus } = await first.client.describeSecret({ secretId: "old" });
    return replicationStatus[0]?.status === "InSync";
  });
}

function secretsIn({
  exposures = [],
}: {
  exposures?: readonly Partial<Record<"kind" | "name", string | undefined>>[] | undefined;
}) {
  return exposures.filter(({ kind }) => kind === "secret").map(({ name }) => name);
}

describe("the survivor of a theft", () => {
  it("recognizes a stolen value in any other secret", async () => {
    await using first = await startDevNode();
    await using second = await startDevNode({ region: to });
    await replicateOld(first, second);
    await second.holdfast("region forget us-east-1 --stolen --yes");
    const { client } = second;

    await client.putSecretValue({ secretId: "old", secretString: fresh });
    await client.createSecret({ name: "fresh", secretString: "a value that no thief has seen" });
    await client.createSecret({ name: "reused", secretString: stolen });
    await client.createSecret({ name: "line", secretString: `${stolen}\n` });
    await client.createSecret({ name: "field", secretString: JSON.stringify({ key: stolen }) });

    await until("the values are recorded", async () => !(await client.listExposures({})).gap);
    assert.deepEqual(secretsIn(await client.listExposures({})), ["reused", "line", "field"]);
    const flags = "--accept reused --accept line --accept field";
    await assert.rejects(
      second.holdfast(`cluster exposed ${flags}`),
      /^old@stolen-\d+ +# no longer current/m,
    );
    assert.ok((await client.listExposures({ withRows: true })).checklist?.hasAllNames);
  });

  it("is incomplete while a disabled key hides a stolen value", async () => {
    await using first = await startDevNode();
    await using second = await startDevNode({ region: to });
    const { client } = second;
    const { keyId = "" } = (await client.createKey({})).keyMetadata ?? {};
    await replicateOld(first, second, keyId);
    await client.disableKey({ keyId });
    await second.holdfast("region forget us-east-1 --stolen --yes");
    await client.createSecret({ name: "reused", secretString: stolen });
    await until("the job has tried", async () => {
      const { jobs = [] } = await client.status();
      return jobs.some(
        ({ name, lastSuccessAt = 0 }) => name === "stolen-values" && lastSuccessAt > 0,
      );
    });

    await assert.rejects(second.holdfast("cluster exposed"), /under a disabled key/);

    await client.enableKey({ keyId });
    await until("the values are recorded", async () => !(await client.listExposures({})).gap);
    assert.deepEqual(secretsIn(await client.listExposures({})), ["old", "reused"]);
  });
});

describe("a region with new keys", () => {
  it("tells the other region that an adopted orphan is stolen", async () => {
    const regions = await ProtectedFleet.open();
    const { fleet, europe } = regions;
    const put = (region: typeof europe, secretString: string) =>
      region.call("PutSecretValue", {
        secretId: "old",
        secretString,
        clientRequestToken: randomUUID(),
      });
    await regions.protect();
    await europe.call("SetStandIn", { region: from, enabled: true });
    await regions.create("old", {
      secretString: JSON.stringify({ username: "app", password: "first" }),
    });
    await regions.settle();
    await put(regions.america, stolen);
    const backup = regions.america.keep();
    await europe.call("FailOver", {});
    await europe.call("ForgetRegion", { region: from, stolen: true });
    fleet.clock.advance(1_000);
    await put(europe, fresh);
    assert.deepEqual(secretsIn(await europe.call("ListExposures", {})), []);
    const america = await underNewKeys(fleet, regions.america, backup);
    await regions.relink();
    await america.call("FollowIdentities", { region: to });
    await regions.compare();
    await regions.failBack();
    const { orphans = [] } = await america.call("ListOrphans", {});

    await america.call("AdoptOrphan", { id: orphans.find(({ versionId }) => versionId)?.id ?? "" });
    await regions.settle();

    assert.deepEqual(secretsIn(await europe.call("ListExposures", {})), ["old"]);
  });

  it("recognizes a stolen value that its backup lacks, and no later one", async () => {
    const regions = await ProtectedFleet.open();
    const { fleet, europe } = regions;
    await regions.protect();
    await europe.call("SetStandIn", { region: from, enabled: true });
    const backup = regions.america.keep();
    fleet.clock.advance(1_000);
    await regions.create("old", { secretString: stolen });
    await regions.settle();
    await europe.call("FailOver", {});
    await europe.call("ForgetRegion", { region: from, stolen: true });
    fleet.clock.advance(1_000);
    const clientRequestToken = randomUUID();
    await europe.call("PutSecretValue", {
      secretId: "old",
      secretString: fresh,
      clientRequestToken,
    });
    fleet.clock.advance(1_000);
    await underNewKeys(fleet, regions.america, backup);
    await regions.relink();
    await regions.america.call("FollowIdentities", { region: to });
    await regions.compare();
    await regions.failBack();

    await regions.create("reused", { secretString: stolen });

    assert.deepEqual(secretsIn(await regions.america.call("ListExposures", {})), ["reused"]);
  });
});
