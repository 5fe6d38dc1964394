import { beforeEach, describe, it } from "mocha";
import assert from "node:assert/strict";
import type { Principal } from "../../../src/core/access/principal.ts";
import { RegionUnreachable } from "../../../src/features/replication/region-wire.ts";
import { policyText } from "../../core/access/example-policy.ts";
import { addUser } from "../../core/services/access/known-user.ts";
import { assertRefused } from "../../core/services/service-node.ts";
import { FleetInProcess, versionToken } from "./fleet-in-process.ts";
import { RegionInProcess } from "./region-in-process.ts";

const secretId = "db";
const everything = { Effect: "Allow", Action: "*", Resource: "*" };

let fleet: FleetInProcess;
let america: RegionInProcess;
let reader: Principal;
let ofOtherTeam: Principal;
let shutOut: Principal;
/** What the old home wrote alone. */
let version: string;
let settings: string;

beforeEach(async () => {
  fleet = await FleetInProcess.open("us-east-1", "eu-west-1");
  america = fleet.region("us-east-1");
  const node = { parts: america.parts, clock: fleet.clock };
  const user = async (name: string, ...statements: readonly object[]): Promise<Principal> =>
    (await addUser(node, name, { statements })).principal;
  const ofRed = { StringEquals: { "aws:ResourceTag/team": "red" } };
  reader = await user("reader", everything);
  ofOtherTeam = await user("alice", everything, {
    Effect: "Deny",
    Action: "secretsmanager:*Value",
    Resource: "*",
    Condition: ofRed,
  });
  shutOut = await user("bob", everything);

  await america.call("CreateSecret", {
    name: secretId,
    clientRequestToken: versionToken(1),
    secretString: "first",
    tags: [{ key: "team", value: "red" }],
    addReplicaRegions: [{ region: "eu-west-1" }],
  });
  const Deny = { Effect: "Deny", Action: "secretsmanager:*Value", Resource: "*" };
  const resourcePolicy = policyText({ ...Deny, Principal: { AWS: shutOut.arn } });
  await america.call("PutResourcePolicy", { secretId, resourcePolicy });
  await fleet.settle();
  fleet.network = () => Promise.reject(new RegionUnreachable("the network is split"));
  const alone = { clientRequestToken: versionToken(2), secretString: "never sent" };
  await america.call("PutSecretValue", { secretId, ...alone });
  await fleet.region("eu-west-1").call("FailOver", {});
  fleet.network = (sent, deliver) => deliver(sent.body);
  await fleet.settle();
  const { orphans = [] } = await america.call("ListOrphans", {});
  version = orphans.find(({ versionId }) => versionId !== undefined)?.id ?? "";
  settings = orphans.find(({ versionId }) => versionId === undefined)?.id ?? "";
});

async function deleteSecret(): Promise<void> {
  const europe = fleet.region("eu-west-1");
  const removeReplicaRegions = ["us-east-1"];
  await europe.call("RemoveRegionsFromReplication", { secretId, removeReplicaRegions });
  await fleet.settle();
  assert.equal(america.group.view.secret(secretId), undefined);
}

describe("what was kept aside", () => {
  it("is for nobody whom the secret's policy or its tags deny the secret", async () => {
    assert.equal((await america.call("GetOrphan", { id: version }, reader)).name, secretId);
    for (const caller of [ofOtherTeam, shutOut]) {
      for (const operation of ["GetOrphan", "AdoptOrphan"] as const) {
        await assertRefused(america.call(operation, { id: version }, caller), "access_denied");
      }
    }
  });

  it("stays so when the secret is gone, by the settings that were kept with it", async () => {
    await deleteSecret();

    assert.equal((await america.call("GetOrphan", { id: version }, reader)).name, secretId);
    for (const caller of [ofOtherTeam, shutOut]) {
      await assertRefused(america.call("GetOrphan", { id: version }, caller), "access_denied");
    }
  });

  it("is discarded only by a caller who may change the secret's value, or its policy and tags", async () => {
    await deleteSecret();
    const node = { parts: america.parts, clock: fleet.clock };
    const discarding = { ...everything, Action: "holdfast:*" };
    const { principal } = await addUser(node, "tidy", { statements: [discarding] });

    await assertRefused(america.call("DiscardOrphan", { id: version }, shutOut), "access_denied");
    for (const id of [version, settings]) {
      await assertRefused(america.call("DiscardOrphan", { id }, principal), "access_denied");
      await america.call("DiscardOrphan", { id }, reader);
    }
  });
});
