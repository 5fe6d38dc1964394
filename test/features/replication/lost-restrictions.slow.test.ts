// A change of a secret that takes access away survives a failover or a restore that loses it.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { beforeEach, describe, it } from "mocha";
import type { Principal } from "../../../src/core/access/principal.ts";
import { policyText } from "../../core/access/example-policy.ts";
import { allow, deny, from, outcomeOf, ProtectedFleet } from "./protected-fleet.ts";
import type { RegionInProcess } from "./region-in-process.ts";
import { stateFrom } from "../../support/kept-state.ts";
import { replicationTables } from "../../../src/features/replication/tables.ts";
import { deliverAlone } from "../../../src/features/replication/sending/deliver-batch.ts";

const secretId = "app/db";
const read = "secretsmanager:GetSecretValue";
const tagIs = (key: string, value: string) => ({
  StringEquals: { [`aws:ResourceTag/${key}`]: value },
});
let regions: ProtectedFleet;
let users: Record<string, Principal>;

type Change = (region: RegionInProcess) => Promise<unknown>;

const putPolicy =
  (...statements: readonly (readonly [object, string])[]): Change =>
  (region) => {
    const all = statements.map(([each, user]) => ({
      ...each,
      Principal: { AWS: users[user]?.arn },
    }));
    return region.call("PutResourcePolicy", { secretId, resourcePolicy: policyText(...all) });
  };
const tag =
  (key: string, value: string): Change =>
  (region) =>
    region.call("TagResource", { secretId, tags: [{ key, value }] });
const untag: Change = (region) => region.call("UntagResource", { secretId, tagKeys: ["team"] });
const schedule: Change = (region) => region.call("DeleteSecret", { secretId });
const purge: Change = (region) =>
  region.call("DeleteSecret", { secretId, forceDeleteWithoutRecovery: true });
const write: Change = (region) =>
  region.call("PutSecretValue", {
    secretId,
    secretString: "new",
    clientRequestToken: randomUUID(),
  });
const recreate: Change = async (region) => {
  await purge(region);
  await regions.create(secretId);
};
const nothing: Change = () => Promise.resolve();

function tick(): void {
  regions.fleet.clock.advance(1_000);
}

/** Each loses a change, and lets the region that wins make another before they meet again. */
const disasters: Record<string, (lost: Change, meanwhile?: Change) => Promise<void>> = {
  async "a failover"(lost, meanwhile = nothing) {
    await lost(regions.america);
    await regions.europe.call("FailOver", {});
    tick();
    await meanwhile(regions.europe);
    await regions.settle();
    await regions.failBack();
    await regions.settle();
  },
  async "a restore"(lost, meanwhile = nothing) {
    const backup = regions.america.keep();
    tick();
    await lost(regions.america);
    await regions.settle();
    tick();
    await regions.fleet.restore(regions.america, backup);
    tick();
    await meanwhile(regions.america);
    await regions.relink();
    await regions.compare();
  },
};

async function readers(): Promise<readonly string[]> {
  const found: string[][] = [];
  for (const region of regions.fleet.regions) {
    const outcomes = await Promise.all(
      Object.values(users).map((user) =>
        outcomeOf(region.call("GetSecretValue", { secretId }, user)),
      ),
    );
    found.push(Object.keys(users).filter((_, at) => outcomes[at] === "ok"));
  }
  assert.deepEqual(found[0], found[1], "the regions differ");
  return found[0] ?? [];
}

async function findings(): Promise<string> {
  const reports = await Promise.all(
    regions.fleet.regions.map((each) => each.call("CheckHealth", {})),
  );
  return reports
    .flatMap((report) => report.findings ?? [])
    .flatMap(({ secret, message, remedy }) => (secret === secretId ? [message, remedy] : []))
    .join(" ");
}

describe("a change of a secret that takes access away", () => {
  beforeEach(async () => {
    regions = await ProtectedFleet.open();
    await regions.protect();
    await regions.europe.call("SetStandIn", { region: from, enabled: true });
    users = {
      named: await regions.user("named", allow("secretsmanager:GetRandomPassword")),
      other: await regions.user("other", allow("secretsmanager:GetRandomPassword")),
      shop: await regions.user("shop", allow(read, "*", tagIs("team", "shop"))),
      bank: await regions.user("bank", allow(read, "*", tagIs("team", "bank"))),
      all: await regions.user("all", allow(read), deny(read, "*", tagIs("class", "private"))),
    };
    await regions.create(secretId, { tags: [{ key: "team", value: "shop" }] });
    await putPolicy([allow(read), "named"])(regions.america);
    await regions.settle();
    tick();
    assert.deepEqual(await readers(), ["named", "shop", "all"]);
  });

  const cases: readonly (readonly [string, Change, readonly string[], Change?])[] = [
    [
      "a deleted policy",
      (each) => each.call("DeleteResourcePolicy", { secretId }),
      ["shop", "all"],
    ],
    ["a new Deny", putPolicy([allow(read), "named"], [deny(read), "all"]), ["named", "shop"]],
    ["only that part of a policy", putPolicy([allow(read), "other"]), ["shop", "all"]],
    [
      "a Deny beside another policy",
      putPolicy([allow(read), "named"], [deny(read), "all"]),
      ["named"],
      putPolicy([allow(read), "named"], [deny(read), "shop"]),
    ],
    ["a removed tag", untag, ["named", "all"]],
    ["a tag that a Deny tests", tag("class", "private"), ["named", "shop"]],
    ["only that part of a tag's change", tag("team", "bank"), ["named", "all"]],
    ["no tag that was set again later", untag, ["named", "bank", "all"], tag("team", "bank")],
    ["the settings of a secret that replaced it", recreate, ["all"]],
    ["a scheduled deletion", schedule, []],
    ["a permanent deletion", purge, []],
    ["no deletion if a client has written since", schedule, ["named", "shop", "all"], write],
  ];
  for (const [disaster, strike] of Object.entries(disasters)) {
    describe(`after ${disaster}`, () => {
      for (const [what, lost, expected, meanwhile] of cases) {
        it(`keeps ${what}`, async () => {
          await strike(lost, meanwhile);

          assert.deepEqual(await readers(), expected);
        });
      }

      it("names a repeated deletion, which can be undone for good", async () => {
        await strike(schedule);

        assert.match(await findings(), /was repeated.*holdfast secret restore app\/db/);
        await regions.america.call("RestoreSecret", { secretId });
        await regions.compare();
        assert.deepEqual(await readers(), ["named", "shop", "all"]);
      });

      it("names a deletion that it has not repeated", async () => {
        await strike(schedule, write);

        assert.match(await findings(), /undone the deletion.*holdfast secret delete app\/db/);
      });

      it("names the part that gave access, and nothing once all is in force", async () => {
        await strike(putPolicy([allow(read), "other"]));

        assert.match(await findings(), /holdfast secret policy put app\/db/);
        await putPolicy([allow(read), "other"])(regions.america);
        await regions.settle();
        assert.equal(await findings(), "");
        assert.deepEqual(await readers(), ["other", "shop", "all"]);
      });

      it("says that it has merged two policies, and does not advise putting the lost one", async () => {
        await strike(putPolicy([deny(read), "all"]), putPolicy([deny(read), "shop"]));

        assert.match(
          await findings(),
          /only what both versions allow.*put the policy that you want/,
        );
      });

      it("does not advise undoing a later change if only a value was lost", async () => {
        await strike(write, async (region) => {
          await untag(region);
          await region.call("DeleteResourcePolicy", { secretId });
        });

        assert.equal(await findings(), "");
      });

      it("does not remove a tag that hides another which differs in case", async () => {
        await tag("Team", "bank")(regions.america);
        await regions.settle();
        tick();

        await strike(untag);

        assert.deepEqual(await readers(), ["named", "all"]);
      });

      it("does not let in a principal that was created again under an allowed name", async () => {
        await putPolicy([allow(read), "named"], [allow(read), "other"])(regions.america);
        await regions.america.call("DeletePrincipal", { principal: "user/named" });
        users["named"] = await regions.user("named", allow("secretsmanager:GetRandomPassword"));
        await regions.settle();
        tick();

        await strike(putPolicy([allow(read), "named"]));

        assert.deepEqual(await readers(), ["shop", "all"]);
      });

      it("leaves a wider policy alone if only a value was lost", async () => {
        await strike(write, putPolicy([allow(read), "named"], [allow(read), "other"]));

        assert.deepEqual(await readers(), ["named", "other", "shop", "all"]);
      });
    });
  }

  it("is accepted only from a region that holds the secret", async () => {
    const asia = await regions.fleet.add("ap-south-1");
    await regions.fleet.introduce(regions.america, asia);
    const { arn = "", placement } = regions.america.group.view.secret(secretId) ?? {};
    const about = { name: secretId, suffix: arn.slice(-6), family: placement?.family ?? "" };
    const lost = { ...about, tags: [], deletedAt: regions.fleet.clock.now(), recoveryMs: 0 };
    const send = async (region: RegionInProcess) => {
      const restrictions = [replicationTables.lostRestriction.encode(lost)];
      await deliverAlone(await region.pushParts(), region.known(from) ?? assert.fail(), {
        restrictions,
      });
      return outcomeOf(regions.america.call("GetSecretValue", { secretId }));
    };

    assert.equal(await send(asia), "ok");
    assert.equal(await send(regions.europe), "secret_deleted");
  });

  it("survives an older copy of the disk, whose region has issued the same marks again", async () => {
    const disk = regions.america.keep();
    tick();
    await untag(regions.america);
    await regions.settle();
    await regions.fleet.lead(
      regions.america,
      stateFrom(disk, regions.america.group.view.configuration(), disk.keptAt, []),
    );
    tick();

    await write(regions.america);
    await regions.settle();

    assert.deepEqual(await readers(), ["named", "all"]);
  });
});

describe("the record of a permanent deletion", () => {
  const purged = async (region: RegionInProcess) =>
    (await region.call("ListPurgedSecrets", {})).purgedSecrets?.map(({ name }) => name);

  beforeEach(async () => {
    regions = await ProtectedFleet.open();
    await regions.protect({ prefix: "app/" });
    await regions.create(secretId);
  });

  it("reaches a region that never received the secret", async () => {
    await regions.america.applyRules(regions.europe.name);
    await purge(regions.america);
    await regions.settle();

    assert.deepEqual(await purged(regions.europe), [secretId]);
  });

  it("returns to a rebuilt region, without those of the survivor's own secrets", async () => {
    const own = { name: "own", secretString: "x", clientRequestToken: randomUUID() };
    await regions.europe.call("CreateSecret", own);
    await regions.europe.call("DeleteSecret", {
      secretId: "own",
      forceDeleteWithoutRecovery: true,
    });
    await regions.settle();
    await purge(regions.america);
    await regions.settle();
    await regions.europe.call("FailOver", {});
    await regions.fleet.rebuild(regions.america);
    await regions.relink();
    await regions.america.call("FollowIdentities", { region: regions.europe.name });
    await regions.settle();

    await regions.failBack();
    await regions.compare();

    assert.deepEqual(await purged(regions.america), [secretId]);
  });
});
