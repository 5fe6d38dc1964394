// How a person of single sign-on is found behind what they have set up, also from another region.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { ActivityCounter } from "../../../src/core/audit/activity.ts";
import { hasLeft } from "../../../src/core/services/access/credential-receivers.ts";
import { team } from "../grants/team.ts";
import { addProvider, signOn, verified } from "../people/company.ts";
import { allow } from "../replication/protected-fleet.ts";
import { standIns, SyncWorld, web } from "../syncs/sync-world.ts";

const address = "dana@example.com";

describe("a read of a service token", () => {
  const person = { issuer: "127.0.0.1/company", subject: "00u1", name: address };

  for (const [what, setUpBy, count] of [
    ["counts for the person whose subject it names", `${person.issuer}#00u1`, 1],
    ["counts for the person whose address it names", "Dana@example.com", 1],
    ["does not count for that subject of another provider", "127.0.0.1/partner#00u1", 0],
  ] as const) {
    it(what, () => {
      const counter = new ActivityCounter({ view: "exposure", person });
      const event = {
        eventTime: "2026-01-01T00:00:00.000Z",
        eventName: "GetSecretValue",
        userIdentity: { arn: "arn:aws:iam::000000000000:user/service-token-1", setUpBy },
        requestParameters: { secretId: "shop/prod/KEY" },
        additionalEventData: { versionId: "v1" },
      };
      assert.ok(counter.add(JSON.stringify(event)));
      assert.equal(counter.rows.length, count);
    });
  }
});

describe("a read that Holdfast itself makes", () => {
  for (const [personName, count] of [
    ["sync web of shop/prod/", 1],
    ["service token deploy of shop/prod/", 0],
  ] as const) {
    it(`gives ${count} readers if it is for the ${personName}`, () => {
      const counter = new ActivityCounter({ view: "reads", secretName: "shop/prod/KEY" });
      const arn = "arn:aws:iam::000000000000:user/service-token-1";
      const event = {
        eventTime: "2026-01-01T00:00:00.000Z",
        eventName: "GetSecretValue",
        userIdentity: { arn, personName, invokedBy: "secretsmanager.amazonaws.com" },
        requestParameters: { secretId: "shop/prod/KEY" },
        additionalEventData: { versionId: "v1" },
      };
      assert.ok(counter.add(JSON.stringify(event)));
      assert.equal(counter.rows.length, count);

      const whole = new ActivityCounter({ view: "reads", secretName: "shop/prod/" });
      const requestParameters = { name: "shop/prod/" };
      whole.add(JSON.stringify({ ...event, eventName: "GetEnvironment", requestParameters }));
      assert.equal(whole.rows.length, count);
    });
  }
});

describe("the creator of a sync", () => {
  it("has left only once they are offboarded, by subject and by address", async () => {
    const t = await team();
    await addProvider(t.node, "company");
    await t.grant("company:group/staff", "read", "shop/");
    const claims = [{ key: "groups", value: "staff" }];
    await t.node.call("BindIdentity", {
      provider: "provider/company",
      principal: "role/own",
      claims,
    });
    const { session } = await signOn(t.node, verified("00u1", address, "staff"));
    const names = [`${session?.person?.issuer}#00u1`, address];
    const haveLeft = () => Promise.all(names.map((name) => hasLeft(t.node.parts, { name })));
    assert.deepEqual(await haveLeft(), [false, false]);

    await t.node.call("Offboard", { who: `company:person/${address}` });

    assert.deepEqual(await haveLeft(), [true, true]);
  });

  it("has it paused by an offboarding in a region that does not run it", async () => {
    const world = await SyncWorld.open(standIns.github, { "shop/prod/A": "a1" });
    const { america, europe } = world.regions;
    const lead = await world.regions.user("lead", allow("holdfast:Status"));
    await america.call("PutGrant", { holder: "user/lead", level: "own", prefix: "shop/" });
    const { destination, credential } = world.standIn;
    await america.call("CreateSync", { ...web, destination, credential, url: world.url }, lead);
    await world.regions.settle();

    await europe.call("Offboard", { who: "user/lead", withoutSource: true });
    await world.regions.settle();

    assert.equal((await world.describe()).state, "paused");
  });
});
