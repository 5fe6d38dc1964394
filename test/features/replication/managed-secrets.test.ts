// Secrets that a service manages, through every way to change a secret, in two regions.
import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import type { Principal } from "../../../src/core/access/principal.ts";
import {
  operations,
  publicOperationNames,
  type DraftOf,
} from "../../../src/contract/operations.ts";
import { RegionUnreachable } from "../../../src/features/replication/region-wire.ts";
import { owningServiceTag } from "../../../src/core/secrets/owning-service.ts";
import { principalIn } from "../../../src/core/services/principal-codec.ts";
import { policyText } from "../../core/access/example-policy.ts";
import { drafts } from "../../core/services/access/asked-operations.ts";
import { addUser } from "../../core/services/access/known-user.ts";
import { assertRefused, token } from "../../core/services/service-node.ts";
import { allow, deny, from, outcomeOf, ProtectedFleet, to } from "./protected-fleet.ts";
import { RegionInProcess } from "./region-in-process.ts";

const secretId = "pg!shop";
const registration = { name: "pg", principal: "user/service", rotationFunction: "random-value" };

let regions: ProtectedFleet;
let america: RegionInProcess;
let europe: RegionInProcess;
let service: Principal;
let other: Principal;
let tokens = 100;

async function user(name: string, ...statements: readonly object[]): Promise<Principal> {
  const node = { parts: america.parts, clock: regions.fleet.clock };
  return (await addUser(node, name, { statements })).principal;
}

function value(): { clientRequestToken: string; secretString: string } {
  return { clientRequestToken: token(++tokens), secretString: `value ${tokens}` };
}

function put(caller: Principal, region = america, id = secretId): Promise<string> {
  return outcomeOf(region.call("PutSecretValue", { secretId: id, ...value() }, caller));
}

function rotate(caller: Principal, more: DraftOf<"RotateSecret"> = {}): Promise<string> {
  const request = { secretId, clientRequestToken: token(++tokens), ...more };
  return outcomeOf(america.call("RotateSecret", request, caller));
}

function release(caller?: Principal): Promise<string> {
  return outcomeOf(america.call("ReleaseSecret", { secretId }, caller));
}

describe("a secret that a service manages", () => {
  beforeEach(async () => {
    regions = await ProtectedFleet.open();
    ({ america, europe } = regions);
    service = await user("service", allow("*"));
    other = await user("other", allow("*"));
    await america.call("CreateSecret", { name: "pg!older", ...value() }, other);
    await america.call("RegisterManagingService", registration);
    const first = { clientRequestToken: token(1), secretString: "first" };
    await america.call("CreateSecret", { name: secretId, ...first }, service);
  });

  describe("in one region", inOneRegion);
  describe("whose service is gone", withoutService);
  describe("in two regions", inTwoRegions);
});

function inOneRegion(): void {
  it("is only one that the service creates under its prefix", async () => {
    await america.call("CreateSecret", { name: "plain", ...value() }, service);
    const tags = [{ key: "team", value: "pg" }];
    await america.call("CreateSecret", { name: "tagged", tags, ...value() }, other);
    const listed = async (wanted: string) => {
      const filters = [{ key: "owning-service", values: [wanted] }] as const;
      const { secretList = [] } = await america.call("ListSecrets", { filters });
      return secretList.map(({ name, owningService }) => `${name} ${owningService}`);
    };
    assert.deepEqual(await listed("P"), ["pg!shop pg"]);
    assert.equal((await listed("!pg")).length, 3);
    assert.equal(await put(other, america, "pg!older"), "ok");

    const squatting = america.call("CreateSecret", { name: "pg!new", ...value() }, other);
    await assertRefused(squatting, "secret_name_reserved");
    const forged = { name: "x", tags: [{ key: owningServiceTag, value: "pg" }], ...value() };
    await assertRefused(america.call("CreateSecret", forged, other), "reserved_tag_key");
  });

  it("is read by others, and changed by none of their operations", async () => {
    const before = america.group.view.secret(secretId);
    const writes = publicOperationNames.filter(
      (name) => operations[name].kind === "write" && operations[name].on === "secret",
    );
    for (const name of writes.filter((each) => !/^(RotateSecret|RetryRotation)$/.test(each))) {
      for (const caller of [other, undefined]) {
        const outcome = await outcomeOf(america.call(name, { ...drafts[name], secretId }, caller));
        assert.equal(outcome, "secret_managed", name);
      }
    }
    for (const change of [
      { action: "update", versions: [{ secretString: "x" }] },
      { action: "put", tags: [{ key: "a", value: "b" }] },
      { action: "update", labels: [{ label: "A", versionId: token(1) }] },
      { action: "delete" },
    ] as const) {
      const batch = { clientRequestToken: token(2), changes: [{ name: secretId, ...change }] };
      await assertRefused(america.call("ChangeSecrets", batch, other), "secret_managed");
    }
    assert.deepEqual(america.group.view.secret(secretId), before);
    assert.equal((await america.call("GetSecretValue", { secretId }, other)).secretString, "first");
  });

  it("is changed by its service, within the service's policies", async () => {
    assert.equal(await put(service), "ok");
    const tags = Array.from({ length: 50 }, (_, at) => ({ key: `k${at}`, value: "" }));
    await america.call("TagResource", { secretId, tags }, service);
    const untag = america.call("UntagResource", { secretId, tagKeys: [owningServiceTag] }, service);
    await assertRefused(untag, "reserved_tag_key");
    const policyDocument = policyText(allow("secretsmanager:DescribeSecret"));
    await america.call("PutPolicy", { holder: "user/service", policyName: "own", policyDocument });
    assert.equal(await put(service), "access_denied");
  });

  it("rotates by rules alone, with the service's function and permissions", async () => {
    const scheduler = await user("scheduler", allow("secretsmanager:RotateSecret"));
    assert.equal(await rotate(other, { rotationLambdaArn: "random-value" }), "secret_managed");
    const metadata = { externalSecretRotationMetadata: [{ key: "a", value: "b" }] };
    assert.equal(await rotate(other, metadata), "secret_managed");
    assert.equal(await rotate(scheduler, { rotationRules: { automaticallyAfterDays: 7 } }), "ok");
    const { rotation } = america.group.view.secret(secretId) ?? {};
    assert.match(rotation?.functionArn ?? "", /:function:random-value$/);
    assert.equal(principalIn(rotation?.principal ?? Uint8Array.of())?.arn, service.arn);
  });

  it("is taken over by nobody who could not give itself any policy", async () => {
    const narrow = await user("narrow", allow("holdfast:*ManagingService"));
    const taking = { ...registration, principal: "user/narrow" };
    await assertRefused(america.call("RegisterManagingService", taking, narrow), "access_denied");
    const removing = america.call("DeregisterManagingService", { name: "pg" }, narrow);
    await assertRefused(removing, "access_denied");
  });
}

function withoutService(): void {
  it("is not a namesake's, and goes to the principal that is registered next", async () => {
    await america.call("DeletePrincipal", { principal: "user/service" });
    const namesake = await user("service", allow("*"));
    assert.deepEqual([await put(namesake), await rotate(other)], Array(2).fill("secret_managed"));
    assert.equal((await america.call("ListManagingServices", {})).services?.[0]?.active, false);
    await america.call("RegisterManagingService", registration);
    assert.equal(await put(namesake), "ok");
  });

  it("stays protected until it is released, by a caller who may untag it", async () => {
    await america.call("DeregisterManagingService", { name: "pg" });
    assert.deepEqual([await put(service), await put(other)], Array(2).fill("secret_managed"));
    const retry = { name: secretId, clientRequestToken: token(1), secretString: "first" };
    const replicating = { ...retry, addReplicaRegions: [{ region: to }] };
    await assertRefused(america.call("CreateSecret", replicating, other), "secret_managed");
    assert.equal(await release(await user("narrow", allow("holdfast:*"))), "access_denied");
    assert.deepEqual([await release(other), await put(other)], ["ok", "ok"]);
    assert.equal((await america.call("DescribeSecret", { secretId })).owningService, undefined);
  });

  it("is released by the administrator although its policy denies everyone", async () => {
    const resourcePolicy = policyText({ ...deny("*"), Principal: "*" });
    await america.call("PutResourcePolicy", { secretId, resourcePolicy }, service);
    await america.call("UpdatePrincipal", { principal: "user/service", disabled: true });
    assert.deepEqual([await release(other), await release()], ["access_denied", "ok"]);
    await america.call("DeleteResourcePolicy", { secretId });
    assert.equal(await put(other), "ok");
  });
}

function inTwoRegions(): void {
  it("keeps its owner through a failover, orphans included", async () => {
    const addReplicaRegions = [{ region: to }];
    await america.call("ReplicateSecretToRegions", { secretId, addReplicaRegions }, service);
    await regions.settle();
    assert.equal((await europe.call("DescribeSecret", { secretId })).owningService, "pg");
    const promoting = europe.call("StopReplicationToReplica", { secretId }, other);
    await assertRefused(promoting, "secret_managed");

    const { fleet } = regions;
    fleet.network = () => Promise.reject(new RegionUnreachable("the network is split"));
    await put(service);
    await europe.call("FailOver", {});
    assert.deepEqual(
      [await put(other, europe), await put(service, europe)],
      ["secret_managed", "ok"],
    );
    fleet.network = (sent, deliver) => deliver(sent.body);
    await regions.settle();
    const { orphans = [] } = await america.call("ListOrphans", {});
    const { id } = orphans.find(({ versionId }) => versionId !== undefined) ?? {};
    // The value is the service's own, so an operator may put it back.
    const { versionId } = await america.call("AdoptOrphan", { id }, other);
    await regions.settle();
    assert.equal((await europe.call("GetSecretValue", { secretId })).versionId, versionId);
    assert.equal(await put(other, europe), "secret_managed");
  });

  it("is not overwritten by another region's replica", async () => {
    await america.call("DeregisterManagingService", { name: "pg" });
    await regions.settle();
    const replica = { addReplicaRegions: [{ region: from }], forceOverwriteReplicaSecret: true };
    await europe.call("CreateSecret", { name: secretId, ...value(), ...replica }, other);
    await regions.settle();
    const { replicationStatus } = await europe.call("DescribeSecret", { secretId });
    assert.equal(replicationStatus?.[0]?.status, "Failed");
    assert.equal((await america.call("GetSecretValue", { secretId }, other)).secretString, "first");
  });
}
