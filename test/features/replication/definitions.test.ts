import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { describe, it } from "mocha";
import { RegionUnreachable } from "../../../src/features/replication/region-wire.ts";
import { FleetInProcess } from "./fleet-in-process.ts";
import { allow, deny, from, outcomeOf, ProtectedFleet, to } from "./protected-fleet.ts";
import type { RegionInProcess } from "./region-in-process.ts";

const secretId = "dev/.environment";
const tags = [{ key: "holdfast:environment", value: "" }];
const valued = (secretString: string) => ({ secretString, clientRequestToken: randomUUID() });

async function define(region: RegionInProcess): Promise<void> {
  for (const name of ["shared/A", "shared/inner/B", "keys/C", "keys/D"]) {
    await region.call("CreateSecret", { name, ...valued("1") });
  }
  await region.call("CreateSecret", { name: "shared/inner/.environment", tags, ...valued("{}") });
  const value = valued('{"include":["shared/"],"uses":["keys/C"]}');
  await region.call("CreateSecret", { name: secretId, tags, ...value });
}

async function read(region: RegionInProcess): Promise<string | undefined> {
  return (await region.call("GetSecretValue", { secretId: "dev/" })).secretString;
}

async function examples({ america }: ProtectedFleet, kind: string): Promise<readonly string[]> {
  const { findings } = await america.call("CheckReadiness", { to });
  return findings?.find((each) => each.kind === kind)?.examples ?? [];
}

describe("the definition of an environment", () => {
  it("is fetched by a failover", async () => {
    const fleet = await FleetInProcess.open(from, to, "ap-south-1");
    const [america, europe] = [fleet.region(from), fleet.region(to)];
    for (const region of [to, "ap-south-1"]) {
      await america.call("ProtectRegion", { to: region });
      await fleet.region(region).call("FollowIdentities", { region: from });
      await fleet.settle();
    }
    await define(america);
    await fleet.settle([america, fleet.region("ap-south-1")]);
    fleet.network = (sent, deliver) =>
      sent.to === from ? Promise.reject(new RegionUnreachable("lost")) : deliver(sent.body);
    await europe.call("FailOver", { from });
    assert.ok(europe.group.view.secret("shared/A"));
    assert.equal(await read(europe), '{"A":"1"}');
  });

  it("makes readiness name each source without a replica", async () => {
    const regions = await ProtectedFleet.open();
    await define(regions.america);
    await regions.protect({ prefix: "dev/" });
    const missing = () => examples(regions, "environment_source_missing");
    assert.deepEqual(await missing(), ["dev/: shared/A", "dev/: keys/C"]);
    await regions.protect();
    assert.deepEqual(await missing(), []);
  });

  it("is rejected by a region with other identities", async () => {
    const regions = await ProtectedFleet.open("separate");
    const { america, europe } = regions;
    await europe.call("CreateSecret", { name: "shared/OWN", ...valued("of Europe") });
    await define(america);
    const addReplicaRegions = [{ region: to }];
    await america.call("ReplicateSecretToRegions", { secretId, addReplicaRegions });
    await regions.settle();
    assert.equal(await outcomeOf(read(europe)), "secret_not_found");
    const { replicationStatus } = await america.call("DescribeSecret", { secretId });
    assert.match(replicationStatus?.[0]?.statusMessage ?? "", /share identities/);
  });

  it("gains no source from an orphan that is adopted in a replica region", async () => {
    const regions = await ProtectedFleet.open();
    const { america, europe } = regions;
    await define(america);
    const keys = "arn:aws:secretsmanager:*:*:secret:keys/*";
    const operator = await regions.user("operator", allow("*"), deny("*", keys));
    await regions.protect();
    const lost = '{"include":["keys/"]}';
    await america.call("PutSecretValue", { secretId, ...valued(lost) });
    await europe.call("FailOver", {});
    await regions.settle();
    const id = await america.orphanWith(secretId, lost);
    await assert.rejects(america.call("AdoptOrphan", { id }, operator), /not authorized/);
    assert.equal(await read(europe), '{"A":"1"}');
  });
});
