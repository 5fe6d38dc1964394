import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import type { Principal } from "../../../src/core/access/principal.ts";
import { decodePrincipal, encodePrincipal } from "../../../src/core/services/principal-codec.ts";
import { withArnsIn } from "../../../src/core/services/regions/stand-in.ts";
import { assertRefused } from "../../core/services/service-node.ts";
import { versionToken } from "./fleet-in-process.ts";
import {
  allow,
  deny,
  from,
  outcomeOf,
  ProtectedFleet,
  regionalStatements,
  to,
} from "./protected-fleet.ts";
import { RegionInProcess } from "./region-in-process.ts";

let regions: ProtectedFleet;
let america: RegionInProcess;
let europe: RegionInProcess;

/**
 * As the gateway hands a request on that is signed for the lost region, also through a follower.
 */
function signed(principal: Principal): Principal {
  return decodePrincipal(encodePrincipal({ ...principal, signedFor: from }));
}

function read(region: RegionInProcess, secretId: string, user: Principal): Promise<string> {
  return outcomeOf(region.call("GetSecretValue", { secretId }, user));
}

async function takeOver(): Promise<void> {
  await regions.settle();
  await europe.call("FailOver", {});
  await europe.call("SetStandIn", { region: from, enabled: true });
}

describe("a region that stands in for another", () => {
  beforeEach(async () => {
    regions = await ProtectedFleet.open();
    ({ america, europe } = regions);
  });

  for (const replica of ["by a rule", "explicit"]) {
    it(`decides as the lost region did, for a replica that is ${replica}`, async () => {
      const kmsKeyId = await regions.createKey();
      const addReplicaRegions = replica === "explicit" ? [{ region: to, kmsKeyId }] : undefined;
      const arn = await regions.create("db", { kmsKeyId, addReplicaRegions });
      const users: Principal[] = [];
      for (const [name, statements] of Object.entries(regionalStatements(kmsKeyId))) {
        users.push(await regions.user(name, ...statements));
      }
      const guardrail = { StringNotEquals: { "aws:RequestedRegion": from } };
      users.push(await regions.user("guarded", allow("*"), deny("*", "*", guardrail)));
      const outcomes = (region: RegionInProcess, secretId: string, callers: readonly Principal[]) =>
        Promise.all(callers.map((user) => read(region, secretId, user)));
      const before = await outcomes(america, arn, users);
      assert.deepEqual(new Set(before), new Set(["ok", "access_denied", "kms_access_denied"]));
      await regions.protect();

      await takeOver();

      assert.deepEqual(await outcomes(europe, arn, users.map(signed)), before);
      assert.deepEqual(await outcomes(europe, "db", users.map(signed)), before);
      assert.deepEqual(await outcomes(europe, arn, users), before);
    });
  }

  it("decides on a rotation function as the rule's region did", async () => {
    await regions.create("db");
    const functions = `arn:aws:lambda:${from}:*:function:*`;
    const invoke = "lambda:InvokeFunction";
    const allowed = await regions.user("a", allow("secretsmanager:*"), allow(invoke, functions));
    const denied = await regions.user("d", allow("*"), deny(invoke, functions));
    await regions.protect();
    await takeOver();

    const rotate = (user: Principal, version: number) => {
      const request = { secretId: "db", rotationLambdaArn: "random-value" };
      const clientRequestToken = versionToken(version);
      return outcomeOf(europe.call("RotateSecret", { ...request, clientRequestToken }, user));
    };
    assert.deepEqual([await rotate(denied, 2), await rotate(allowed, 3)], ["access_denied", "ok"]);
  });

  it("does so only while the setting is on", async () => {
    const arn = await regions.create("db", { addReplicaRegions: [{ region: to }] });
    const user = await regions.user("app", allow("*", `arn:aws:*:${from}:*`));
    const outcomes = () =>
      Promise.all([
        read(europe, arn, user),
        read(europe, "db", user),
        read(europe, "db", signed(user)),
      ]);
    await takeOver();
    assert.deepEqual(await outcomes(), ["ok", "ok", "ok"]);

    await europe.call("SetStandIn", { region: from, enabled: false });

    assert.deepEqual(await outcomes(), ["access_denied", "access_denied", "access_denied"]);
  });

  it("keeps its own secrets out of reach of the other region's policies", async () => {
    const request = { name: "own", clientRequestToken: versionToken(1), secretString: "x" };
    const { arn = "" } = await europe.call("CreateSecret", request);
    const inLostRegion = { StringEquals: { "aws:RequestedRegion": from } };
    const user = await regions.user("app", allow("*", "*", inLostRegion));
    await takeOver();

    for (const secretId of ["own", arn, arn.replace(to, from)]) {
      assert.equal(await read(europe, secretId, signed(user)), "secret_not_found");
      assert.notEqual(await read(europe, secretId, user), "ok");
    }
    assert.deepEqual((await europe.call("ListSecrets", {}, signed(user))).secretList, []);
    const filters = [{ key: "name", values: ["own"] }];
    const batch = await europe.call("BatchGetSecretValue", { filters }, signed(user));
    assert.deepEqual([batch.secretValues, batch.errors], [[], []]);
    await europe.call("CreateSecret", request, signed(user));
    assert.equal(await read(europe, "own", signed(user)), "secret_not_found");
  });

  it("grants nothing on a replica that is under another key than its original", async () => {
    const kmsKeyId = await regions.createKey();
    const arn = await regions.create("db", { kmsKeyId, addReplicaRegions: [{ region: to }] });
    const user = await regions.user("keyless", allow("*", `arn:aws:*:${from}:*`), deny("kms:*"));
    await takeOver();

    assert.equal(await read(europe, arn, signed(user)), "access_denied");
    assert.equal(await read(europe, "db", user), "access_denied");
  });

  it("gives a secret that was created for the lost region back to it", async () => {
    const user = await regions.user("app", allow("*", `arn:aws:*:${from}:*`));
    await takeOver();
    const request = { name: "new", clientRequestToken: versionToken(1), secretString: "x" };
    await europe.call("CreateSecret", request, signed(user));
    assert.equal(await read(europe, "new", signed(user)), "ok");

    await regions.settle();
    await europe.call("FailBack", {});
    await regions.settle();

    const write = { secretId: "new", clientRequestToken: versionToken(2), secretString: "y" };
    assert.equal(await outcomeOf(america.call("PutSecretValue", write, user)), "ok");
  });

  it("needs shared identities, and a caller who could have every right", async () => {
    const enable = { region: from, enabled: true };
    const limited = await regions.user("limited", allow("holdfast:SetStandIn"));
    await regions.settle();
    await assertRefused(europe.call("SetStandIn", enable, limited), "access_denied");

    await europe.call("FollowIdentities", { region: to });
    await assertRefused(europe.call("SetStandIn", enable), "identities_not_shared");
  });

  it("translates the ARNs of a message, and never a value", () => {
    const arn = (region: string) => `arn:aws:secretsmanager:${region}:000000000000:secret:a-123456`;
    const message = { secretValues: [{ arn: arn(to), secretString: arn(to) }] };

    assert.deepEqual(withArnsIn(message, to, from), {
      secretValues: [{ arn: arn(from), secretString: arn(to) }],
    });
  });
});
