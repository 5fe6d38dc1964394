import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import type { Principal } from "../../../src/core/access/principal.ts";
import {
  administratorCredentials,
  regionCredentials,
} from "../../../src/core/api/auth/credentials.ts";
import { epochMs } from "../../../src/base/ids.ts";
import { bearerOf, readBearer } from "../../../src/core/crypto/credential-text.ts";
import { sealSharedSession } from "../../../src/core/crypto/shared-session.ts";
import { Plaintext } from "../../../src/base/plaintext.ts";
import { utf8 } from "../../../src/base/bytes.ts";
import { webIdentityOf } from "../../../src/core/services/authorization/outside-identity.ts";
import { requireKeyring } from "../../../src/core/services/deps.ts";
import { policyText } from "../../core/access/example-policy.ts";
import { addUser } from "../../core/services/access/known-user.ts";
import { hourMs, issuer, someKeys } from "../../core/services/access/known-identity.ts";
import { FleetInProcess } from "./fleet-in-process.ts";
import { RegionInProcess } from "./region-in-process.ts";

const [here, there, elsewhere] = ["us-east-1", "eu-west-1", "ap-south-1"];
const [account, role, provider] = ["000000000000", "role/shop", "provider/ci"];

let fleet: FleetInProcess;
let america: RegionInProcess;
let europe: RegionInProcess;
let asia: RegionInProcess;
let alice: Principal;
beforeEach(async () => {
  fleet = await FleetInProcess.open(here, there, elsewhere);
  [america, europe, asia] = [fleet.region(here), fleet.region(there), fleet.region(elsewhere)];
  ({ principal: alice } = await addUser({ parts: america.parts, clock: fleet.clock }, "alice"));
  await america.call("PutIdentityProvider", { provider, issuer, audience: "a", keys: someKeys() });
  const Federated = `arn:aws:iam::${account}:oidc-provider/${new URL(issuer).host}`;
  const trustPolicy = policyText(
    { Effect: "Allow", Action: "sts:AssumeRole", Principal: { AWS: alice.arn } },
    { Effect: "Allow", Action: "sts:AssumeRoleWithWebIdentity", Principal: { Federated } },
  );
  await america.call("CreatePrincipal", { principal: role, trustPolicy });
});

async function share(...followers: readonly RegionInProcess[]): Promise<void> {
  for (const follower of followers) {
    await america.call("ShareIdentities", { region: follower.name });
    await follower.call("FollowIdentities", { region: here });
  }
  await fleet.settle();
}

/** The bearer token of a session that Alice starts. */
async function aliceSession(region: RegionInProcess, caller = alice): Promise<string> {
  return (await region.call("AssumeRole", { role, sessionName: "job" }, caller)).token ?? "";
}

async function podSession(region: RegionInProcess): Promise<string> {
  const known = region.parts.access.known.identityProviderOf(issuer);
  assert.ok(known !== undefined);
  const claims = new Map(Object.entries({ sub: ["pod"], aud: ["a"] }));
  const expiresAt = epochMs(fleet.clock.now() + hourMs);
  const pod = webIdentityOf(
    { provider: known, claims, expiresAt },
    { ...region.parts.access, account },
  );
  const request = { role, sessionName: "pod" };
  return (await region.call("AssumeRoleWithWebIdentity", request, pod)).token ?? "";
}

function callerIn({ parts }: RegionInProcess, token: string): Principal | undefined {
  const { keys, clock, access } = parts;
  const administrator = administratorCredentials(undefined);
  const deps = { administrator, known: access.known, keys, clock, account };
  return regionCredentials(deps).bearerToken(token);
}

function acceptedIn(token: string): readonly string[] {
  return fleet.regions.filter((each) => callerIn(each, token)).map(({ name }) => name);
}

const everywhere = [here, there, elsewhere];

describe("a role session", () => {
  it("is accepted only in the regions that share identities with its issuer", async () => {
    const earlier = await podSession(america);
    await share(europe);

    for (const region of [america, europe]) {
      assert.deepEqual(acceptedIn(await podSession(region)), [here, there]);
      assert.deepEqual(acceptedIn(await aliceSession(region)), [here, there]);
    }
    assert.deepEqual(acceptedIn(earlier), [here]);
  });
});

describe("a role session of regions that share identities", () => {
  beforeEach(() => share(europe, asia));

  it("lasts through a failover and a failback, until it expires", async () => {
    const first = await podSession(america);
    await europe.call("FailOver", { from: here });
    const second = await podSession(europe);
    assert.deepEqual(callerIn(europe, first), callerIn(america, first));
    await fleet.settle();
    await europe.call("FailBack", {});
    await fleet.settle();

    assert.deepEqual([first, second].map(acceptedIn), [everywhere, everywhere]);
    assert.deepEqual((await america.call("ListRegions", {})).replacedIdentities ?? [], []);
    fleet.clock.advance(hourMs);
    assert.throws(() => callerIn(europe, first), /expired/);
  });

  const revocations: Readonly<Record<string, [typeof podSession, () => Promise<unknown>]>> = {
    "its role's sessions": [podSession, () => america.call("EndSessions", { principal: role })],
    "its role": [podSession, () => america.call("DeletePrincipal", { principal: role })],
    "its provider": [podSession, () => america.call("DeleteIdentityProvider", { provider })],
    "its subject's sessions": [
      podSession,
      () => america.call("EndSessions", { principal: provider, subject: "pod" }),
    ],
    "the credential that started it": [
      aliceSession,
      () => america.call("DeleteToken", { principal: "user/alice", tokenId: alice.credential }),
    ],
    "the user who started it": [
      aliceSession,
      () => america.call("UpdatePrincipal", { principal: "user/alice", disabled: true }),
    ],
  };
  for (const [what, [start, revoke]] of Object.entries(revocations)) {
    for (const isFailover of [false, true]) {
      it(`ends everywhere with ${what}${isFailover ? ", even across a failover" : ""}`, async () => {
        const token = await start(america);
        await revoke();
        if (isFailover) await europe.call("FailOver", { from: here });
        assert.deepEqual(acceptedIn(token), [there, elsewhere]);

        await fleet.settle();

        assert.deepEqual(acceptedIn(token), []);
      });
    }
  }

  it("stays in its region if it came from a console sign-in", async () => {
    const [issuedAt, expiresAt] = [fleet.clock.now(), epochMs(fleet.clock.now() + hourMs)];
    const console = { kind: "session", id: "one", issuedAt, expiresAt, sessionsEnded: 0 } as const;

    assert.deepEqual(acceptedIn(await aliceSession(america, { ...alice, console })), [here]);
  });

  it("is issued by a restored region for the others only once it is linked again", async () => {
    const backup = america.keep();
    const earlier = await podSession(europe);
    fleet.clock.advance(1_000);
    america = await fleet.restore(america, backup);
    assert.deepEqual(acceptedIn(await podSession(america)), [here]);

    for (const other of [europe, asia]) await fleet.introduce(other, america);
    await fleet.settle();

    assert.deepEqual([earlier, await podSession(america)].map(acceptedIn), [
      everywhere,
      everywhere,
    ]);
  });
});

describe("a region that leaves", () => {
  beforeEach(() => share(europe, asia));

  const departures: Readonly<Record<string, () => Promise<unknown>>> = {
    "is forgotten": () => america.call("ForgetRegion", { region: elsewhere }),
    "stops following": () => asia.call("FollowIdentities", { region: elsewhere }),
  };
  for (const [how, leave] of Object.entries(departures)) {
    it(`has no session in the others once it ${how}, and theirs go on`, async () => {
      const [theirs, own] = [await podSession(asia), await podSession(america)];
      const formerKey = asia.parts.access.known.sessionKey();
      assert.ok(formerKey !== undefined);
      await leave();
      if (america.known(elsewhere) !== undefined) await america.push(elsewhere);
      await america.push(there);

      assert.deepEqual(acceptedIn(theirs), [elsewhere]);
      assert.ok(callerIn(america, own));
      assert.deepEqual(acceptedIn(await podSession(america)), [here, there]);
      assert.notEqual(europe.parts.access.known.sessionKey()?.id, formerKey.id);
    });
  }

  it("cannot make a new session from the former key and a token of the others", async () => {
    const token = await podSession(america);
    const [keys, formerKey] = [readBearer(token), asia.parts.access.known.sessionKey()];
    assert.ok(keys !== undefined && formerKey !== undefined);
    const { secretAccessKey, accessKeyId } = keys;
    const session = callerIn(asia, token)?.session;
    using content = Plaintext.take(utf8(JSON.stringify({ secretAccessKey, session })));
    const setting = { keyring: requireKeyring(asia.parts.keys), entropy: asia.parts.entropy };
    const made = sealSharedSession(setting, formerKey, accessKeyId, content);
    const [ours, theirs] = [keys.sessionToken, made].map((each) =>
      Buffer.from(each.slice("shared-".length), "base64url"),
    ) as [Buffer, Buffer];
    const bodyOf = (bytes: Buffer): Buffer => bytes.subarray(0, -1 - (bytes.at(-1) ?? 0));
    const joined = Buffer.concat([bodyOf(theirs), ours.subarray(bodyOf(ours).length)]);
    const forged = bearerOf({ ...keys, sessionToken: `shared-${joined.toString("base64url")}` });
    assert.ok(callerIn(america, forged));

    await america.call("ForgetRegion", { region: elsewhere });

    assert.equal(callerIn(america, forged), undefined);
  });
});
