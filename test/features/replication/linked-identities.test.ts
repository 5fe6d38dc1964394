import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import type { Principal } from "../../../src/core/access/principal.ts";
import { RegionUnreachable } from "../../../src/features/replication/region-wire.ts";
import { textOf } from "../../../src/base/bytes.ts";
import { readRecord } from "../../../src/core/storage/codecs/record-table.ts";
import { principalIn } from "../../../src/core/services/principal-codec.ts";
import { policyText } from "../../core/access/example-policy.ts";
import { randomValueArn } from "../rotation/scripted-rotation.ts";
import { issuer, someKeys } from "../../core/services/access/known-identity.ts";
import { assertRefused, stranger } from "../../core/services/service-node.ts";
import { FleetInProcess, versionToken } from "./fleet-in-process.ts";
import { recordTables } from "../../../src/core/storage/codecs/record-tables.ts";
import { RegionInProcess } from "./region-in-process.ts";

const [here, there, elsewhere] = ["us-east-1", "eu-west-1", "ap-south-1"];
const readsAll = policyText({
  Effect: "Allow",
  Action: "secretsmanager:GetSecretValue",
  Resource: "*",
});

let fleet: FleetInProcess;
let america: RegionInProcess;
let europe: RegionInProcess;
let asia: RegionInProcess;
beforeEach(async () => {
  fleet = await FleetInProcess.open(here, there, elsewhere);
  [america, europe, asia] = [here, there, elsewhere].map((name) => fleet.region(name)) as [
    RegionInProcess,
    RegionInProcess,
    RegionInProcess,
  ];
  await america.call("CreateSecret", {
    name: "db",
    clientRequestToken: versionToken(1),
    secretString: "hunter2",
    addReplicaRegions: [{ region: there }],
  });
  await america.call("CreatePrincipal", { principal: "user/alice" });
  await america.call("PutPolicy", { policyName: "reads", policyDocument: readsAll });
  await america.call("AttachPolicy", { holder: "user/alice", policyName: "reads" });
  for (const region of [europe, asia]) {
    await region.call("CreatePrincipal", { principal: "user/local" });
    await america.call("ShareIdentities", { region: region.name });
    await region.call("FollowIdentities", { region: here });
  }
  await fleet.settle();
});

/** As whoever shows the credential signs in there. */
function signedIn(region: RegionInProcess, credential: string): Principal {
  const known = region.parts.access.known;
  const holder = known.holderOf(credential, fleet.clock.now()) ?? "nobody";
  const record = known.principal(holder)?.record;
  assert.ok(record !== undefined, `${credential} is somebody's in ${region.name}`);
  const { account } = region.parts.identity;
  return { arn: record.arn, account, kind: "user", userId: record.uniqueId, credential };
}

async function homesOf(...regions: readonly RegionInProcess[]) {
  return Promise.all(
    regions.map(async (region) => (await region.call("ListRegions", {})).identityHome),
  );
}

function cutOff(name: string): void {
  fleet.network = (sent, deliver) =>
    [sent.from, sent.to].includes(name)
      ? Promise.reject(new RegionUnreachable("it is away"))
      : deliver(sent.body);
}

async function heal(): Promise<void> {
  fleet.network = (sent, deliver) => deliver(sent.body);
  await fleet.settle();
}

describe("a region that follows another's identities", () => {
  it("lets in who may sign in there, and allows what is allowed there", async () => {
    const { accessKeyId = "", secretAccessKey = "" } = await america.call("CreateAccessKey", {
      principal: "user/alice",
    });
    fleet.canaries.add(secretAccessKey);
    await fleet.settle();

    const alice = signedIn(europe, accessKeyId);
    const { secretString } = await europe.call("GetSecretValue", { secretId: "db" }, alice);
    assert.equal(secretString, "hunter2");
    const key = readRecord(europe.group.view, recordTables.accessKey, accessKeyId);
    const keyring = europe.parts.keys.keyring();
    assert.ok(key !== undefined && keyring !== undefined);
    using secret = keyring.openAccessKey(key, key.sealedSecret);
    assert.equal(textOf(secret.reveal()), secretAccessKey);
  });

  it("hears of what was taken away, and replaces what it had by itself", async () => {
    const token = await america.call("CreateToken", { principal: "user/alice" });
    await fleet.settle();
    assert.ok(signedIn(europe, token.tokenId ?? ""));
    await america.call("DeleteToken", { principal: "user/alice", tokenId: token.tokenId });
    await america.call("DetachPolicy", { holder: "user/alice", policyName: "reads" });
    await america.call("DeletePolicy", { policyName: "reads" });
    await fleet.settle();

    assert.equal(
      europe.parts.access.known.holderOf(token.tokenId ?? "", fleet.clock.now()),
      undefined,
    );
    assert.deepEqual((await europe.call("ListPolicies", {})).policies, []);
    const { replacedIdentities } = await europe.call("ListRegions", {});
    assert.deepEqual(replacedIdentities, ["principal user/local"]);
  });

  it("refuses to change them, and says where that is done", async () => {
    const elsewhereIs = { region: here };
    await assertRefused(
      europe.call("CreatePrincipal", { principal: "user/bob" }),
      "identities_elsewhere",
      elsewhereIs,
    );
    const { keyMetadata } = await america.call("CreateKey", { aliasName: "alias/app" });
    await fleet.settle();
    const keyId = "alias/app";
    await assertRefused(
      europe.call("UpdateKeyDescription", { keyId, description: "x" }),
      "identities_elsewhere",
    );
    await assertRefused(europe.call("DeleteAlias", { aliasName: keyId }), "identities_elsewhere");

    // Only a disabling is accepted in any region.
    await europe.call("DisableKey", { keyId });
    await fleet.settle();
    const own = await america.call("DescribeKey", { keyId });
    const copy = await europe.call("DescribeKey", { keyId });
    assert.deepEqual(
      [own, copy].map((each) => [each.keyMetadata?.keyId, each.keyMetadata?.keyState]),
      [
        [keyMetadata?.keyId, "Disabled"],
        [keyMetadata?.keyId, "Disabled"],
      ],
    );
  });

  it("takes whoever another provider vouches for as the one that decides does", async () => {
    const provider = "provider/ci";
    const described = { issuer, audience: "holdfast", keys: someKeys() };
    const claims = [{ key: "sub", value: "job:deploy" }];
    await america.call("PutIdentityProvider", { provider, ...described });
    const principal = "user/alice";
    const { identityId } = await america.call("BindIdentity", { principal, provider, claims });
    await fleet.settle();

    const { known } = europe.parts.access;
    const copy = known.identityProviderOf(issuer);
    assert.deepEqual(
      copy?.identities.map((bound) => [bound.id, bound.principal]),
      [[identityId, principal]],
    );
    await america.call("DeleteIdentityProvider", { provider });
    await fleet.settle();
    assert.equal(known.identityProviderOf(issuer), undefined);
  });

  it("lets a rotation go on for whoever records know, and for no administrator", async () => {
    const does = policyText({ Effect: "Allow", Action: "*", Resource: "*" });
    await america.call("PutPolicy", { policyName: "all", policyDocument: does });
    await america.call("AttachPolicy", { holder: "user/alice", policyName: "all" });
    const { accessKeyId = "" } = await america.call("CreateAccessKey", { principal: "user/alice" });
    const alice = signedIn(america, accessKeyId);
    const settings = { secretId: "db", rotationLambdaArn: randomValueArn };
    const answering = () => {
      const rotation = europe.group.view.secret("db")?.rotation;
      assert.ok(rotation !== undefined);
      return principalIn(rotation.principal)?.arn;
    };

    await america.call("RotateSecret", { ...settings, clientRequestToken: versionToken(2) }, alice);
    await fleet.settle();
    assert.equal(answering(), alice.arn);

    await america.call("CancelRotateSecret", { secretId: "db" });
    await america.call("RotateSecret", { ...settings, clientRequestToken: versionToken(3) });
    await fleet.settle();
    assert.equal(answering(), undefined);
  });

  it("is told nothing new while nothing has changed, and of a change only that", async () => {
    const sizes: number[] = [];
    fleet.network = (sent, deliver) => {
      if (sent.call === "deliver") sizes.push(sent.body.length);
      return deliver(sent.body);
    };
    await fleet.settle();
    assert.deepEqual(sizes, []);
    for (let number = 0; number < 40; number += 1) {
      await america.call("CreatePrincipal", { principal: `user/many-${number}` });
    }
    await america.push(there);
    const [all = 0] = sizes.splice(0);
    await america.call("CreatePrincipal", { principal: "user/one-more" });
    await america.push(there);
    const [one = 0] = sizes;
    assert.ok(one < all / 10, `${one} of ${all} bytes`);
  });

  it("hears what is gone from a leader that remembers, and from one that does not", async () => {
    const isThere = async (principal: string): Promise<boolean> =>
      (await europe.call("ListPrincipals", {})).principals?.some(
        (known) => known.principal === principal,
      ) === true;
    for (const principal of ["user/bob", "user/carol"]) {
      await america.call("CreatePrincipal", { principal });
    }
    await fleet.settle();
    await america.call("DeletePrincipal", { principal: "user/bob" });
    await fleet.settle();
    assert.deepEqual([await isThere("user/bob"), await isThere("user/carol")], [false, true]);

    await america.call("DeletePrincipal", { principal: "user/carol" });
    america = await fleet.restore(america, america.keep());
    for (const other of [europe, asia]) await fleet.introduce(other, america);
    await fleet.settle();

    assert.equal(await isThere("user/carol"), false);
  });
});

describe("who decides about identities", () => {
  it("hears of secrets although identities change all the time", async () => {
    let count = 0;
    fleet.network = async (sent, deliver) => {
      const answer = await deliver(sent.body);
      count += 1;
      await america.call("CreatePrincipal", { principal: `user/number-${count}` });
      return answer;
    };
    const secondValue = { clientRequestToken: versionToken(2), secretString: "hunter3" };
    await america.call("PutSecretValue", { secretId: "db", ...secondValue });

    for (let round = 0; round < 3; round += 1) await america.push(there);

    assert.equal(await europe.value("db"), "hunter3");
  });

  it("moves with a failover, and back with a failback", async () => {
    cutOff(here);
    await europe.call("FailOver", { from: here });
    await europe.call("CreatePrincipal", { principal: "user/bob" });
    await america.call("CreatePrincipal", { principal: "user/lost" });
    assert.deepEqual(await homesOf(america, europe, asia), [here, there, here]);

    await heal();

    assert.deepEqual(await homesOf(america, europe, asia), [there, there, there]);
    const { replacedIdentities } = await america.call("ListRegions", {});
    assert.deepEqual(replacedIdentities, ["principal user/lost"]);
    assert.ok(asia.parts.access.known.principal("user/bob"));

    await europe.call("FailBack", {});
    await assertRefused(
      europe.call("CreatePrincipal", { principal: "user/x" }),
      "identities_elsewhere",
    );
    await fleet.settle();
    assert.deepEqual(await homesOf(america, europe, asia), [here, here, here]);
    await america.call("CreatePrincipal", { principal: "user/carol" });
    await fleet.settle();
    for (const region of [europe, asia]) {
      assert.ok(region.parts.access.known.principal("user/carol"));
      assert.ok(region.parts.access.known.principal("user/bob"));
    }
  });

  it("is known to a region that takes over from before others began to follow", async () => {
    fleet = await FleetInProcess.open(here, there, elsewhere);
    const [first, second, third] = [here, there, elsewhere].map((name) => fleet.region(name));
    assert.ok(first !== undefined && second !== undefined && third !== undefined);
    for (const region of [second, third]) {
      await first.call("ShareIdentities", { region: region.name });
      await region.call("FollowIdentities", { region: here });
      await fleet.settle();
    }

    const { identityRegions } = await second.call("ListRegions", {});
    assert.deepEqual(identityRegions, [here, there, elsewhere]);
    cutOff(here);
    await second.call("FailOver", { from: here });
    await second.call("CreatePrincipal", { principal: "user/bob" });
    await second.push(elsewhere);

    assert.deepEqual(await homesOf(second, third), [there, there]);
    assert.ok(third.parts.access.known.principal("user/bob"));
  });

  it("is told to a region that it had not heard of, once somebody shares with it", async () => {
    await asia.call("FollowIdentities", { region: elsewhere });
    await europe.call("FollowIdentities", { region: there });
    await america.call("ForgetRegion", { region: elsewhere });
    await asia.call("ForgetRegion", { region: here });
    await fleet.introduce(america, asia);
    await europe.call("FollowIdentities", { region: here });
    await fleet.settle();
    cutOff(there);
    await america.call("ShareIdentities", { region: elsewhere });
    await asia.call("FollowIdentities", { region: here });
    await america.push(elsewhere);
    cutOff(there);
    await europe.call("FailOver", { from: here });
    cutOff(here);
    await europe.push(elsewhere);
    assert.deepEqual(await homesOf(europe, asia), [there, here]);

    await europe.call("ShareIdentities", { region: elsewhere });
    await europe.push(elsewhere);

    assert.deepEqual(await homesOf(europe, asia), [there, there]);
  });

  it("can be taken back from a region that was lost before it had all", async () => {
    cutOff(here);
    await europe.call("FailOver", { from: here });
    fleet.network = (sent, deliver) => deliver(sent.body);
    await europe.call("FailBack", {});
    cutOff(here);
    await assertRefused(
      europe.call("CreatePrincipal", { principal: "user/bob" }),
      "identities_elsewhere",
    );

    await europe.call("FailOver", { from: here });
    await europe.call("CreatePrincipal", { principal: "user/bob" });
    await heal();

    assert.deepEqual(await homesOf(america, europe, asia), [there, there, there]);
    assert.ok(america.parts.access.known.principal("user/bob"));
  });

  it("is told no more to a region that was forgotten, whoever comes under its name", async () => {
    await america.call("ForgetRegion", { region: there });
    await europe.call("JoinRegion", await america.call("InviteRegion", {}));
    await america.call("CreatePrincipal", { principal: "user/bob" });
    await fleet.settle();
    assert.equal(europe.parts.access.known.principal("user/bob"), undefined);
    assert.ok(asia.parts.access.known.principal("user/bob"));

    // Whoever forgets the one that decides, decides again.
    await asia.call("ForgetRegion", { region: here });
    await asia.call("CreatePrincipal", { principal: "user/own" });
  });

  it("is nobody's choice but that of who could have every right", async () => {
    await assertRefused(
      america.call("ShareIdentities", { region: there }, stranger),
      "access_denied",
    );
    await assertRefused(america.call("ShareIdentities", { region: "nowhere" }), "region_unknown");
    await asia.call("FollowIdentities", { region: elsewhere });
    await asia.call("CreatePrincipal", { principal: "user/own" });
    await fleet.settle();
    assert.ok(asia.parts.access.known.principal("user/own"));
    assert.ok(asia.parts.access.known.principal("user/alice"));
  });
});

describe("a new follower that has reached its source", () => {
  it("is not ready before it has received the identities", async () => {
    const pair = await FleetInProcess.open(here, there);
    await pair.region(here).call("ShareIdentities", { region: there });
    await pair.region(there).call("FollowIdentities", { region: here });
    const lacksIdentities = async (): Promise<boolean> => {
      const { findings = [] } = await pair.region(here).call("CheckReadiness", { to: there });
      return findings.some(({ kind }) => kind === "identities_not_shared");
    };

    await pair.region(there).push(here);
    assert.equal(await lacksIdentities(), true);
    await pair.settle();
    assert.equal(await lacksIdentities(), false);
  });
});
