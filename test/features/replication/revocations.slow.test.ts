import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { RegionUnreachable } from "../../../src/features/replication/region-wire.ts";
import { maxRevocations } from "../../../src/features/replication/sending/send-identities.ts";
import { readRecord } from "../../../src/core/storage/codecs/record-table.ts";
import { policyText } from "../../core/access/example-policy.ts";
import { issuer, someKeys } from "../../core/services/access/known-identity.ts";
import { FleetInProcess } from "./fleet-in-process.ts";
import { recordTables } from "../../../src/core/storage/codecs/record-tables.ts";
import { RegionInProcess } from "./region-in-process.ts";

const [here, there, elsewhere] = ["us-east-1", "eu-west-1", "ap-south-1"];
const [principal, provider] = ["user/alice", "provider/ci"];
const policyDocument = policyText({ Effect: "Allow", Action: "*", Resource: "*" });

let fleet: FleetInProcess;
let america: RegionInProcess;
let europe: RegionInProcess;
let ids: Readonly<Record<"tokenId" | "accessKeyId" | "identityId", string>>;
beforeEach(async () => {
  fleet = await FleetInProcess.open(here, there, elsewhere);
  [america, europe] = [fleet.region(here), fleet.region(there)];
  await america.call("CreatePrincipal", { principal });
  await america.call("PutPolicy", { policyName: "all", policyDocument });
  await america.call("PutPolicy", { policyName: "spare", policyDocument });
  await america.call("AttachPolicy", { holder: principal, policyName: "all" });
  await america.call("PutIdentityProvider", { provider, issuer, audience: "a", keys: someKeys() });
  const claims = [{ key: "sub", value: "job" }];
  const { identityId = "" } = await america.call("BindIdentity", { principal, provider, claims });
  const { tokenId = "" } = await america.call("CreateToken", { principal });
  const { accessKeyId = "" } = await america.call("CreateAccessKey", { principal });
  ids = { tokenId, accessKeyId, identityId };
  for (const region of [there, elsewhere]) {
    await america.call("ShareIdentities", { region });
    await fleet.region(region).call("FollowIdentities", { region: here });
  }
  await fleet.settle();
});

function cutOff(name: string | undefined): void {
  fleet.network = (sent, deliver) =>
    name === sent.from || name === sent.to
      ? Promise.reject(new RegionUnreachable("it is away"))
      : deliver(sent.body);
}

async function restore(backup: ReturnType<RegionInProcess["keep"]>): Promise<void> {
  fleet.clock.advance(1_000);
  america = await fleet.restore(america, backup);
  for (const name of [there, elsewhere]) await fleet.introduce(fleet.region(name), america);
}

/** What Alice has in each region. */
function access(): readonly (readonly string[])[] {
  return fleet.regions.map(({ parts }) => {
    const { known } = parts.access;
    const record = known.principal(principal)?.record;
    if (record === undefined || record.disabled) return [];
    const has = {
      token: known.holderOf(ids.tokenId, fleet.clock.now()) !== undefined,
      key: known.holderOf(ids.accessKeyId, fleet.clock.now()) !== undefined,
      binding: known.identityProviderOf(issuer)?.identities.length === 1,
      sessions: (record.sessionsEnded ?? 0) === 0,
    };
    return Object.entries(has).flatMap(([what, isThere]) => (isThere ? [what] : []));
  });
}

const everything = ["token", "key", "binding", "sessions"];
const but = (lost: string) => everything.filter((each) => each !== lost);
const inactive = { principal, active: false };
const revocations: Readonly<Record<string, [() => Promise<unknown>, readonly string[]]>> = {
  "deleted user": [() => america.call("DeletePrincipal", { principal }), []],
  "disabled user": [() => america.call("UpdatePrincipal", { principal, disabled: true }), []],
  "deleted token": [
    () => america.call("DeleteToken", { principal, tokenId: ids.tokenId }),
    but("token"),
  ],
  "inactive token": [
    () => america.call("UpdateToken", { ...inactive, tokenId: ids.tokenId }),
    but("token"),
  ],
  "deleted access key": [
    () => america.call("DeleteAccessKey", { principal, accessKeyId: ids.accessKeyId }),
    but("key"),
  ],
  "inactive access key": [
    () => america.call("UpdateAccessKey", { ...inactive, accessKeyId: ids.accessKeyId }),
    but("key"),
  ],
  "deleted provider": [() => america.call("DeleteIdentityProvider", { provider }), but("binding")],
  "ended session": [() => america.call("EndSessions", { principal }), but("sessions")],
};

describe("a revocation that the region which took over had not received", () => {
  for (const [what, [revoke, left]] of Object.entries(revocations)) {
    it(`holds in every region once the old one is back: ${what}`, async () => {
      await revoke();
      await europe.call("FailOver", { from: here });
      assert.deepEqual(access()[1], everything);

      await europe.push(here);
      assert.deepEqual(access()[0], left);
      await fleet.settle();

      assert.deepEqual(access(), [left, left, left]);
    });
  }

  it("holds where only a third region knows it", async () => {
    await america.call("DeletePrincipal", { principal });
    await america.push(elsewhere);
    cutOff(there);
    await europe.call("FailOver", { from: here });
    cutOff(here);

    await europe.push(elsewhere);

    assert.deepEqual(access(), [[], [], []]);
  });

  it("holds when it is made while the new region's records are in flight", async () => {
    await europe.call("FailOver", { from: here });
    fleet.network = async (sent, deliver) => {
      if (sent.call !== "deliver") return deliver(sent.body);
      cutOff(undefined);
      await america.call("DeletePrincipal", { principal });
      return deliver(sent.body);
    };

    await europe.push(here);
    await fleet.settle();

    assert.deepEqual(access(), [[], [], []]);
  });

  it("is lifted by enabling the user again, and spares a new user of the name", async () => {
    await america.call("UpdatePrincipal", { principal, disabled: true });
    await america.call("CreatePrincipal", { principal: "user/bob" });
    await america.call("DeletePrincipal", { principal: "user/bob" });
    await america.push(elsewhere);
    await america.call("UpdatePrincipal", { principal, disabled: false });
    await america.call("CreatePrincipal", { principal: "user/bob" });
    await america.push(there);
    await europe.call("FailOver", { from: here });

    await fleet.settle();

    // The sessions that disabling ended stay ended.
    const credentials = everything.filter((each) => each !== "sessions");
    assert.deepEqual(access(), [credentials, credentials, credentials]);
    assert.ok(europe.parts.access.known.principal("user/bob"));
  });
});

describe("any other change that a failover undoes", () => {
  it("is listed, also after an earlier drill and after the failback", async () => {
    await america.call("SwitchOver", { to: there });
    await fleet.settle();
    await europe.call("FailBack", {});
    await fleet.settle();
    await america.call("UpdatePrincipal", { principal, description: "Changed" });
    await america.call("DeletePolicy", { policyName: "spare" });
    await fleet.failOver(there, { from: here });

    await europe.push(here);
    await europe.call("FailBack", {});
    await fleet.settle();

    const { replacedIdentities = [], identityHome } = await america.call("ListRegions", {});
    assert.equal(identityHome, here);
    assert.deepEqual([...replacedIdentities].sort(), ["policy spare", "principal user/alice"]);
  });
});

describe("a deciding region that is restored from an older backup", () => {
  it("gets the newer identities back, keeps its revocations, and lists what it loses", async () => {
    const backup = america.keep();
    fleet.clock.advance(1_000);
    await america.call("DeleteToken", { principal, tokenId: ids.tokenId });
    await america.call("CreatePrincipal", { principal: "user/new" });
    await fleet.settle();
    await restore(backup);
    await america.call("DeleteAccessKey", { principal, accessKeyId: ids.accessKeyId });
    await america.call("CreatePrincipal", { principal: "user/late" });

    await fleet.settle();

    const left = ["binding", "sessions"];
    assert.deepEqual(access(), [left, left, left]);
    for (const region of fleet.regions) {
      assert.ok(region.parts.access.known.principal("user/new"));
      assert.equal((await region.call("ListRegions", {})).identityHome, here);
    }
    const { replacedIdentities } = await america.call("ListRegions", {});
    assert.ok(replacedIdentities?.includes("principal user/late"));
  });

  it("keeps what it changed since, where no region knows more than the backup", async () => {
    await restore(america.keep());
    await america.call("CreatePrincipal", { principal: "user/late" });

    await fleet.settle();

    assert.ok(europe.parts.access.known.principal("user/late"));
  });
});

describe("the records of revocations", () => {
  it("are limited, and the oldest go first", async () => {
    const { revocation: table } = recordTables;
    const writes = Array.from({ length: maxRevocations + 200 }, (_none, at) => {
      const record = { kind: "token-deleted", subject: `t${at}`, holder: principal, count: 1, at };
      return { table: table.name, id: `token-deleted t${at}`, content: table.encode(record) };
    });
    await america.group.propose({ kind: "change_records", expected: [], writes });

    await america.push(there);

    const has = (id: string) => america.group.view.record({ table: table.name, id }) !== undefined;
    assert.deepEqual(["token-deleted t199", "token-deleted t200"].map(has), [false, true]);
  });
});

describe("a change that is made while the identities are being read", () => {
  it("reaches the follower", async () => {
    await america.call("CreatePrincipal", { principal: "user/bob" });
    const { view } = america.parts.group;
    const read = view.records.bind(view);
    view.records = async (query) => {
      if (query.table === recordTables.revocation.name) {
        view.records = read;
        await america.call("UpdatePrincipal", { principal, disabled: true });
        await america.call("CreatePrincipal", { principal: "user/carol" });
      }
      return read(query);
    };

    await america.push(there);
    await fleet.settle();

    assert.deepEqual(access(), [[], [], []]);
  });
});

describe("sessions that are ended after a restore or a failover", () => {
  const person = { issuer: issuer.replace("https://", ""), subject: "job" };
  const marks = ({ parts }: RegionInProcess) => ({
    user: parts.access.known.principal(principal)?.record.sessionsEnded ?? 0,
    person: parts.access.known.sessionsEndedOfPerson(person),
  });
  async function endBoth(region: RegionInProcess): Promise<void> {
    fleet.clock.advance(1_000);
    await region.call("EndSessions", { principal });
    await region.call("EndSessions", { principal: provider, subject: person.subject });
  }

  it("include those that began after an ending which the region has lost", async () => {
    await endBoth(america);
    const inSession = marks(america);
    await europe.call("FailOver", { from: here });

    await endBoth(europe);
    await fleet.settle();

    assert.ok(marks(america).user > inSession.user);
    assert.ok(marks(america).person > inSession.person);
  });

  it("include the console sessions of a token that was deactivated for a while", async () => {
    for (const active of [false, true]) {
      await america.call("UpdateToken", { principal, tokenId: ids.tokenId, active });
    }
    await europe.call("FailOver", { from: here });

    await europe.push(here);
    await fleet.settle();

    const token = readRecord(america.parts.group.view, recordTables.accessToken, ids.tokenId);
    assert.equal(token?.active, true);
    assert.ok((token.deactivations ?? 0) > 0);
  });
});
