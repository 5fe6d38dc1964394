import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { beforeEach, describe, it } from "mocha";
import type { Principal } from "../../../src/core/access/principal.ts";
import { findLastingRegion, regionOfKeyIn } from "../../../src/core/services/regions/stand-in.ts";
import { assertRefused } from "../../core/services/service-node.ts";
import type { FleetInProcess } from "./fleet-in-process.ts";
import { allow, deny, from, outcomeOf, ProtectedFleet, to } from "./protected-fleet.ts";
import type { RegionInProcess } from "./region-in-process.ts";

const [third, fourth] = ["ap-south-1", "sa-east-1"];
const secretsOf = (region: string): string => `arn:aws:secretsmanager:${region}:*`;
const signed = (principal: Principal, signedFor: string = from): Principal => ({
  ...principal,
  signedFor,
});

describe("a primary region that is lost permanently", () => {
  let regions: ProtectedFleet;
  let fleet: FleetInProcess;
  let europe: RegionInProcess;
  let lost: string[];
  /** Its policy names only the lost region's ARNs. */
  let application: Principal;
  /** It may do everything but what the lost region denies. */
  let excluded: Principal;

  async function settle(): Promise<void> {
    const running = fleet.regions.filter(({ name }) => !lost.includes(name));
    // The rules apply, and are copied, once the identities have arrived.
    await fleet.settle(running);
    await fleet.settle(running);
  }

  async function makeStandby(active: RegionInProcess, joining: RegionInProcess): Promise<void> {
    const { ticket } = await active.call("InviteRegion", { standby: true });
    await joining.call("JoinRegion", { ticket, standby: true });
    await settle();
  }

  async function lose(region: string, survivor: RegionInProcess): Promise<void> {
    lost.push(region);
    await fleet.failOver(survivor.name, { from: region });
    await survivor.call("ForgetRegion", { region });
  }

  /** Returns the survivor's new standby. */
  async function replace(
    region: string = from,
    survivor = europe,
    name = third,
  ): Promise<RegionInProcess> {
    await lose(region, survivor);
    const standby = await fleet.add(name);
    await makeStandby(survivor, standby);
    return standby;
  }

  const create = (region: RegionInProcess, name: string, principal?: Principal) =>
    region.call(
      "CreateSecret",
      { name, secretString: name, clientRequestToken: randomUUID() },
      principal,
    );
  const read = (region: RegionInProcess, secretId: string, principal: Principal) =>
    outcomeOf(region.call("GetSecretValue", { secretId }, principal));
  const lastingIn = ({ parts, name }: RegionInProcess) =>
    findLastingRegion(parts.access.known, name);

  async function assertServed(region: RegionInProcess, secretId: string): Promise<void> {
    const outcomes = {
      signed: await read(region, secretId, signed(application)),
      unsigned: await read(region, secretId, application),
      excludedSigned: await read(region, secretId, signed(excluded)),
      excludedUnsigned: await read(region, secretId, excluded),
    };
    const denied = { excludedSigned: "access_denied", excludedUnsigned: "access_denied" };
    assert.deepEqual(
      outcomes,
      { signed: "ok", unsigned: "ok", ...denied },
      `${secretId} in ${region.name}`,
    );
  }

  beforeEach(async () => {
    regions = await ProtectedFleet.open("separate");
    ({ fleet, europe } = regions);
    lost = [];
    await create(europe, "local");
    await regions.create("db");
    await regions.create("explicit", { addReplicaRegions: [{ region: to }] });
    application = await regions.user("application", allow("*", secretsOf(from)));
    excluded = await regions.user("excluded", allow("*"), deny("*", secretsOf(from)));
    await makeStandby(regions.america, europe);
  });

  it("goes on deciding who reads its secrets, and new ones, in the survivor and its standby", async () => {
    const asia = await replace();
    await create(europe, "signed", signed(application));
    await create(europe, "unsigned");
    await settle();

    for (const region of [europe, asia]) {
      for (const name of ["db", "signed", "unsigned"]) await assertServed(region, name);
      assert.equal(await read(region, "explicit", signed(application)), "ok");
      assert.equal(await read(region, "explicit", signed(excluded)), "access_denied");
    }
    await assertRefused(create(europe, "denied", signed(excluded, to)), "access_denied");
    await assertRefused(create(asia, "inactive", signed(application)), "region_inactive");
  });

  it("gives its policies no say over the survivor's own secrets", async () => {
    const asia = await replace();

    for (const region of [europe, asia]) {
      assert.equal(await read(region, "local", signed(application)), "secret_not_found");
      assert.equal(await read(region, "local", application), "access_denied");
      assert.equal(await read(region, "local", excluded), "ok");
    }
  });

  it("lists its secrets only for those whom it would have allowed to", async () => {
    const inLostRegion = { StringEquals: { "aws:RequestedRegion": from } };
    const lister = await regions.user("lister", allow("*"), deny("*", "*", inLostRegion));
    await settle();
    await replace();

    const { secretList = [] } = await europe.call("ListSecrets", { sortBy: "name" }, lister);

    assert.deepEqual(
      secretList.map(({ name }) => name),
      ["explicit", "local"],
    );
  });

  it("does not open a replica that was under another key to its own applications", async () => {
    const kmsKeyId = await regions.createKey();
    await settle();
    await regions.create("keyed", { kmsKeyId, addReplicaRegions: [{ region: to }] });
    await settle();

    await replace();

    assert.equal(await read(europe, "keyed", signed(application)), "access_denied");
  });

  it("is dropped from a secret that the survivor takes over later", async () => {
    const asia = await fleet.add(third);
    await makeStandby(regions.america, asia);
    await fleet.introduce(europe, asia);
    await regions.america.call("SwitchOver", { to: third, name: "db" });
    await settle();
    await lose(from, europe);
    lost.push(third);
    await makeStandby(europe, await fleet.add(fourth));

    await fleet.failOver(to, { from: third });
    await settle();

    const copies = europe.group.view.secret("db")?.placement?.copies.map(({ region }) => region);
    assert.deepEqual(copies, [third, fourth]);
  });

  it("holds up no deletion, and is no longer a link", async () => {
    await europe.call("FailOver", { from });
    await europe.call("DeleteSecret", { secretId: "db", forceDeleteWithoutRecovery: true });
    await replace();
    await europe.call("DeleteSecret", { secretId: "explicit", forceDeleteWithoutRecovery: true });
    await settle();

    for (const name of ["db", "explicit"]) assert.equal(europe.group.view.secret(name), undefined);
    const { regions: links = [], identityRegions } = await europe.call("ListRegions", {});
    assert.deepEqual(
      links.map(({ region }) => region),
      [third],
    );
    assert.deepEqual(identityRegions, [to, third]);
  });

  it("leaves the survivor as the region to which a failback leads", async () => {
    const asia = await replace();
    await fleet.failOver(third, { from: to });
    await create(asia, "meanwhile", signed(application));
    await settle();

    await asia.call("FailBack", {});
    await settle();

    assert.deepEqual((await asia.call("FailBack", {})).problems, []);
    for (const name of ["db", "meanwhile"]) {
      assert.equal(europe.group.view.secret(name)?.placement?.home, to);
      await assertServed(europe, name);
    }
    assert.equal((await europe.call("ListRegions", {})).identityHome, to);
  });

  it("outlasts the replacement of the survivor too", async () => {
    const asia = await replace();
    const brazil = await replace(to, asia, fourth);
    await create(asia, "late");
    await settle();

    for (const name of ["db", "late"]) {
      await assertServed(brazil, name);
      assert.equal(await read(brazil, name, signed(application, to)), "ok");
    }
    assert.equal(lastingIn(brazil), from);
    await assertRefused(create(asia, "denied", signed(excluded, to)), "access_denied");
  });

  it("is retired in its other standby, which gets the survivor's new secrets", async () => {
    const asia = await fleet.add(third);
    await makeStandby(regions.america, asia);
    await fleet.introduce(europe, asia);
    await settle();

    await replace(from, europe, fourth);
    await create(europe, "late");
    await settle();

    assert.equal(asia.known(from), undefined);
    for (const name of ["db", "late"]) await assertServed(asia, name);
  });

  for (const moment of ["standby", "takeover"]) {
    it(`lets a survivor whose backup is from its time as ${moment} rejoin the region that replaced it`, async () => {
      if (moment === "takeover") {
        lost.push(from);
        await fleet.failOver(to, { from });
      }
      const backup = europe.keep();
      const asia = await replace();
      lost.push(to);
      await fleet.failOver(third, { from: to });

      const restored = await fleet.restore(europe, backup);
      lost = [from];
      await makeStandby(asia, restored);
      await asia.call("FailBack", {});
      await settle();

      await assertServed(restored, "db");
    });
  }

  it("is retired again in a survivor that is restored to an earlier time", async () => {
    await lose(from, europe);
    const backup = europe.keep();
    const asia = await fleet.add(third);
    await makeStandby(europe, asia);
    const restored = await fleet.restore(europe, backup);

    await makeStandby(restored, asia);
    await restored.call("CompareRegion", { region: third });
    await settle();

    for (const region of [restored, asia]) await assertServed(region, "db");
    assert.equal(restored.known(from), undefined);
  });

  it("is retired only once it is forgotten", async () => {
    await europe.call("FailOver", { from });

    await assertRefused(makeStandby(europe, await fleet.add(third)), "standby_impossible");
  });

  it("lends its name to no new region, until the operator has freed that name", async () => {
    const asia = await replace();
    const namesake = await fleet.rebuild(regions.america);
    assert.equal((await europe.call("ForgetRegion", { region: from })).isRetired, true);
    await assertRefused(fleet.introduce(europe, namesake), "region_retired");
    await assertRefused(fleet.introduce(namesake, asia), "region_retired");

    await europe.call("SetStandIn", { region: from, enabled: false });
    await settle();
    await assertRefused(asia.call("ForgetRegion", { region: from }), "identities_elsewhere");
    assert.equal(await read(asia, "db", excluded), "access_denied");
    await europe.call("ForgetRegion", { region: from });
    lost = [];
    await fleet.introduce(europe, namesake);
    await settle();

    assert.equal(namesake.group.view.secret("db"), undefined);
    for (const region of [europe, asia]) {
      assert.equal(await read(region, "db", application), "access_denied");
      assert.equal(await read(region, "db", excluded), "ok");
    }
  });

  it("has one stand-in for all regions, which the active one can disable and enable again", async () => {
    const asia = await replace();
    const set = async (region: RegionInProcess, verb: "enable" | "disable") => {
      await region.call("SetStandIn", { region: from, enabled: verb === "enable" });
      await settle();
      return (await asia.call("ListProtection", {})).standsInFor;
    };

    await assertRefused(set(asia, "disable"), "identities_elsewhere");
    assert.deepEqual(await set(europe, "disable"), [to]);
    assert.deepEqual(await set(europe, "enable"), [from, to]);
  });

  it("lets its ARN change a key only in the active region", async () => {
    const asia = await replace();
    const keyId = `arn:aws:kms:${from}:000000000000:key/${randomUUID()}`;
    const addressedIn = ({ parts, name }: RegionInProcess) =>
      regionOfKeyIn(parts.access.known, "ScheduleKeyDeletion", { keyId }, name);

    assert.equal(addressedIn(europe), from);
    assert.equal(addressedIn(asia), undefined);
  });

  it("is the region whose ARNs applications get, in every region and after every move", async () => {
    const { america } = regions;
    assert.deepEqual([america, europe].map(lastingIn), [from, from]);
    await america.call("SetStandIn", { region: to, enabled: true });
    await america.call("SwitchOver", { to });
    await settle();
    await europe.call("SwitchOver", { to: from });
    await settle();
    assert.deepEqual([america, europe].map(lastingIn), [from, from]);

    const asia = await replace();

    assert.deepEqual([europe, asia].map(lastingIn), [from, from]);
  });
});
