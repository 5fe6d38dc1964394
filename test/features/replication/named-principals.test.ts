// Whom the policy of a secret means in a region that only hears of it.
import { beforeEach, describe, it } from "mocha";
import type { Principal } from "../../../src/core/access/principal.ts";
import { policyText } from "../../core/access/example-policy.ts";
import { addUser } from "../../core/services/access/known-user.ts";
import { assertRefused } from "../../core/services/service-node.ts";
import { FleetInProcess, versionToken } from "./fleet-in-process.ts";
import { RegionInProcess } from "./region-in-process.ts";

const [here, there] = ["us-east-1", "eu-west-1"];
const alice = { principal: "user/alice" };

let fleet: FleetInProcess;
let america: RegionInProcess;
let europe: RegionInProcess;
beforeEach(async () => {
  fleet = await FleetInProcess.open(here, there);
  america = fleet.region(here);
  europe = fleet.region(there);
});

async function userIn({ parts }: RegionInProcess): Promise<Principal> {
  return (await addUser({ parts, clock: fleet.clock }, "alice")).principal;
}

/** A secret that both regions have, with a policy that lets in who is called Alice. */
async function share(): Promise<void> {
  await america.call("CreateSecret", {
    name: "db",
    clientRequestToken: versionToken(1),
    secretString: "hunter2",
    addReplicaRegions: [{ region: there }],
  });
  const AWS = `arn:aws:iam::${america.parts.identity.account}:user/alice`;
  const reads = { Effect: "Allow", Action: "secretsmanager:GetSecretValue", Resource: "*" };
  const resourcePolicy = policyText({ ...reads, Principal: { AWS } });
  await america.call("PutResourcePolicy", { secretId: "db", resourcePolicy });
  await fleet.settle();
}

async function changeValue(): Promise<void> {
  const value = { clientRequestToken: versionToken(2), secretString: "hunter3" };
  await america.call("PutSecretValue", { secretId: "db", ...value });
  await fleet.settle();
}

function read(region: RegionInProcess, by: Principal): Promise<unknown> {
  return region.call("GetSecretValue", { secretId: "db" }, by);
}

describe("a policy that came from another region", () => {
  it("means those who had its names here when it came, and nobody who gets them later", async () => {
    await userIn(america);
    const own = await userIn(europe);
    await share();
    await read(europe, own);

    await europe.call("DeletePrincipal", alice);
    const namesake = await userIn(europe);
    await assertRefused(read(europe, namesake), "access_denied");
    await changeValue();
    await assertRefused(read(europe, namesake), "access_denied");
  });

  it("means the same people in regions that share identities", async () => {
    await america.call("ShareIdentities", { region: there });
    await europe.call("FollowIdentities", { region: here });
    const first = await userIn(america);
    await share();
    await read(europe, first);

    await america.call("DeletePrincipal", alice);
    const namesake = await userIn(america);
    await changeValue();

    await assertRefused(read(europe, namesake), "access_denied");
  });

  it("means the same people once regions begin to share identities", async () => {
    const first = await userIn(america);
    await userIn(europe);
    await share();

    await america.call("ShareIdentities", { region: there });
    await europe.call("FollowIdentities", { region: here });
    await fleet.settle();

    await read(europe, first);
  });
});
