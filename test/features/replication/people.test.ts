import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { RegionUnreachable } from "../../../src/features/replication/region-wire.ts";
import { allOf } from "../../../src/core/services/all-records.ts";
import { addProvider, outcomeOf, signOn, verified } from "../people/company.ts";
import { assertRefused } from "../../core/services/service-node.ts";
import { from, ProtectedFleet } from "./protected-fleet.ts";
import { recordTables } from "../../../src/core/storage/codecs/record-tables.ts";
import { RegionInProcess } from "./region-in-process.ts";

const address = "dana@example.com";
const dana = `company:person/${address}`;

describe("people in two regions", () => {
  let two: ProtectedFleet;

  const signIn = (region: RegionInProcess, sub: string, email = `${sub}@example.com`) => {
    two.fleet.clock.advance(1_000);
    return signOn(region, verified(sub, email, "staff"));
  };
  const namesIn = async (region: RegionInProcess) =>
    ((await region.call("ListPeople", {})).people ?? [])
      .map(({ who }) => who?.replace(/.*\//, ""))
      .sort();

  async function whileCutOff(work: () => Promise<unknown>): Promise<void> {
    const { network } = two.fleet;
    two.fleet.network = () => Promise.reject(new RegionUnreachable("it is away"));
    await work();
    two.fleet.network = network;
    await two.settle();
  }

  /** Both have these people, and nothing is left to send. */
  async function assertEverywhere(names: readonly string[]): Promise<void> {
    await two.settle();
    assert.deepEqual([await namesIn(two.america), await namesIn(two.europe)], [names, names]);
    const follower = two.fleet.regions.find(({ name, group }) => {
      const home = group.view.record({ table: "identity-home", id: "own" })?.content;
      return home && recordTables.identityHome.decode(home).region !== name;
    });
    assert.deepEqual(
      await allOf(follower?.group.view ?? assert.fail(), recordTables.personUnsent),
      [],
    );
  }

  beforeEach(async () => {
    two = await ProtectedFleet.open();
    await addProvider(two.america);
    await two.america.call("PutGrant", {
      holder: "company:group/staff",
      level: "list",
      prefix: "*",
    });
    await two.settle();
  });

  it("are known in both, wherever they sign in", async () => {
    await signIn(two.america, "a");
    await signIn(two.europe, "b");

    await assertEverywhere(["a@example.com", "b@example.com"]);
  });

  it("sign in while cut off, and an address then belongs to the earlier one", async () => {
    await whileCutOff(async () => {
      await signIn(two.europe, "earlier", address);
      await signIn(two.america, "later", address);
    });

    await assertEverywhere([address, "later"]);
    const health = async () => JSON.stringify(await two.america.call("CheckHealth", {}));
    assert.match(await health(), /1 address\(es\) named two accounts/);
    await two.america.call("ReassignAddress", { who: dana, subject: "later" });
    assert.doesNotMatch(await health(), /named two accounts/);
    await assertEverywhere([address, "earlier"]);
  });

  it("are offboarded at the source by an address that only the follower has seen", async () => {
    await signIn(two.europe, "00u1", address);
    await two.settle();

    await two.america.call("Offboard", { who: dana });
    await two.settle();

    assert.equal(await outcomeOf(signIn(two.europe, "00u1", "renamed@example.com")), "offboarded");
  });

  it("survive a failover, also those that the former source had not sent", async () => {
    await whileCutOff(async () => {
      await signIn(two.america, "a");
      await two.europe.call("FailOver", { from });
      await signIn(two.europe, "b");
    });

    await assertEverywhere(["a@example.com", "b@example.com"]);
    await two.failBack();
    await assertEverywhere(["a@example.com", "b@example.com"]);
  });

  it("keep a grant from before their first sign-in, if a failover loses a wider one", async () => {
    const grant = (level: "read" | "write") =>
      two.america.call("PutGrant", { holder: dana, level, prefix: "app/" });
    await grant("read");
    await two.settle();

    await whileCutOff(async () => {
      await signIn(two.america, "00u1", address);
      await grant("write");
      await two.america.call("PutGrant", {
        holder: "company:group/new",
        level: "read",
        prefix: "*",
      });
      await two.europe.call("FailOver", { from });
    });

    const { replacedIdentities = [] } = await two.america.call("ListRegions", {});
    assert.deepEqual(replacedIdentities.toSorted(), [
      "grants of company:group/new",
      `grants of ${dana}`,
    ]);
    const { grants = [] } = await two.europe.call("ListGrants", { holder: dana });
    assert.deepEqual(
      grants.map(({ level }) => level),
      ["read"],
    );
  });

  it("stay without access if the survivor offboarded them by a name that it did not know", async () => {
    await two.america.call("PutGrant", { holder: dana, level: "read", prefix: "app/" });
    const session = await signIn(two.europe, "00u1", address);
    await two.settle();
    const who = "company:person/renamed@example.com";

    await whileCutOff(async () => {
      await signIn(two.america, "00u1", "renamed@example.com");
      await two.europe.call("FailOver", { from });
      await two.europe.call("Offboard", { who });
    });
    await assertEverywhere(["renamed@example.com"]);

    await assertRefused(two.europe.call("ListSecrets", {}, session), "unrecognized_client");
    await two.europe.call("Reinstate", { who });
    await assertRefused(two.europe.call("ListSecrets", {}, session), "unrecognized_client");
    assert.deepEqual((await two.europe.call("ListGrants", { holder: who })).grants, []);
  });

  it("stay offboarded by the survivor, whatever reinstatement it has missed", async () => {
    await signIn(two.america, "00u1", address);
    await two.america.call("Offboard", { who: dana });
    await two.settle();

    await whileCutOff(async () => {
      await two.america.call("Reinstate", { who: dana });
      await two.europe.call("FailOver", { from });
      await two.europe.call("Offboard", { who: dana });
    });

    assert.equal(await outcomeOf(signIn(two.america, "00u1", address)), "offboarded");
  });

  it("do not get back break-glass access from a region that missed their offboarding", async () => {
    const rule = { prefix: "app/", level: "read" } as const;
    const parties = { approvers: ["company:group/leads"], breakGlass: [dana] };
    await two.america.call("PutApprovalRule", { ...rule, ...parties });
    await signIn(two.america, "00u1", address);
    await two.settle();
    const reads = async () => {
      const checks = [{ action: "secretsmanager:GetSecretValue", resource: "app/db" }];
      const caller = await signIn(two.europe, "00u1", address);
      return (await two.europe.call("CheckPermissions", { checks }, caller)).allowed;
    };

    await whileCutOff(async () => {
      await two.america.call("Offboard", { who: dana });
      const wanted = { ...rule, durationSeconds: 600, reason: "An outage", breakGlass: true };
      await two.europe.call("RequestAccess", wanted, await signIn(two.europe, "00u1", address));
      assert.deepEqual(await reads(), [true]);
    });
    await two.america.call("Reinstate", { who: dana });
    await two.settle();

    assert.deepEqual(await reads(), [false]);
  });

  it("return to a source that is restored from an earlier backup", async () => {
    const backup = two.america.keep();
    await signIn(two.america, "a");
    await two.settle();

    await two.fleet.restore(two.america, backup);
    await two.relink();

    await assertEverywhere(["a@example.com"]);
  });
});
