// Two identity providers each have a person with the same address.
import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import type { Principal } from "../../../src/core/access/principal.ts";
import { allowAll, iam } from "../../core/services/authorization/search/random-policies.ts";
import { trusting } from "../../core/services/authorization/search/region.ts";
import { team, type Team } from "../grants/team.ts";
import { addProvider, outcomeOf, presentToken, signOn, verified } from "../people/company.ts";

const address = "dana@example.com";
const who = `company:person/${address}`;
const claims = verified("00u1", address, "staff");

describe("offboarding a person of single sign-on", () => {
  let t: Team;
  let leaver: Principal, namesake: Principal;

  const bind = (principal: string, key: string, value: string, provider = "provider/company") =>
    t.node.call("BindIdentity", { provider, principal, claims: [{ key, value }] });

  async function join(name: string): Promise<Principal> {
    await addProvider(t.node, name);
    await bind("role/own", "groups", "staff", `provider/${name}`);
    return signOn(t.node, claims, name);
  }

  beforeEach(async () => {
    t = await team();
    await t.grant("role/own", "read", "shop/dev/");
    [leaver, namesake] = [await join("company"), await join("partner")];
  });

  it("ends their sessions, which a reinstatement does not revive", async () => {
    await t.node.call("CreatePrincipal", {
      principal: "role/app",
      trustPolicy: trusting(iam("role/own")),
    });
    const request = { role: "role/app", sessionName: "work" };
    const sessions = [leaver, namesake].map((each) => t.node.call("AssumeRole", request, each));
    const tokens = await Promise.all(sessions);
    const areValid = () => tokens.map((each) => t.region.signIn(each) !== undefined);
    assert.deepEqual(areValid(), [true, true]);

    await t.node.call("Offboard", { who });
    await t.node.call("Reinstate", { who });

    assert.deepEqual(areValid(), [false, true]);
    assert.deepEqual(await t.readable(await signOn(t.node, claims)), ["shop/dev/db"]);
  });

  it("ends their requests, and not their namesake's", async () => {
    const folder = { prefix: "shop/prod/", level: "read" } as const;
    await t.node.call("PutApprovalRule", { ...folder, approvers: ["user/lee"], requesters: ["*"] });
    const wanted = { ...folder, durationSeconds: 60, reason: "An outage" };
    const ids = [];
    for (const each of [leaver, namesake]) {
      ids.push((await t.node.call("RequestAccess", wanted, each)).request?.id ?? "");
    }

    await t.node.call("Offboard", { who });

    const described = ids.map((id) => t.node.call("DescribeAccessRequest", { id }));
    const states = (await Promise.all(described)).map(({ request }) => request?.state);
    assert.deepEqual(states, ["ended", "pending"]);
  });

  it("names the webhooks that they created, and not their namesake's", async () => {
    await t.region.putPolicy("role/own", [allowAll]);
    const url = "https://hooks.invalid/";
    await t.node.call("CreateWebhook", { name: "leavers", url }, leaver);
    await t.node.call("CreateWebhook", { name: "namesakes", url }, namesake);

    const { remaining } = await t.node.call("Offboard", { who });

    const [name, command] = ["leavers to https://hooks.invalid", "holdfast webhook delete leavers"];
    assert.deepEqual(remaining?.slice(1), [{ kind: "webhook", name, command }]);
  });

  it("names the grants that they made", async () => {
    await t.grant(who, "manage", "shop/");
    await t.grant("user/lee", "read", "shop/prod/", leaver);

    const { remaining = [] } = await t.node.call("Offboard", { who });

    assert.deepEqual(
      remaining.map(({ command }) => command),
      [
        "holdfast access offboard partner:person/dana@example.com",
        "holdfast access revoke user/lee shop/prod/",
      ],
    );
  });

  it("says that they made a grant, also to a caller who may not list it", async () => {
    await t.grant(who, "manage", "shop/");
    await t.grant("user/dana", "read", "shop/prod/", leaver);
    await t.region.putPolicy("user/lee", [
      { Effect: "Allow", Action: "holdfast:Offboard", Resource: "*" },
    ]);

    const { remaining = [] } = await t.node.call("Offboard", { who }, t.lee);

    assert.equal(remaining.at(-1)?.name, "a grant that you may not see");
  });

  it("finds them by an address that they only claim, and leaves a similar one alone", async () => {
    const unverified = { ...verified("s1", "o'neil@example.com", "staff"), email_verified: false };
    const other = verified("s2", "o-neil@example.com", "staff");
    const sessions = [await signOn(t.node, unverified), await signOn(t.node, other)];

    const { isKnown } = await t.node.call("Offboard", { who: "company:person/o'neil@example.com" });

    assert.equal(isKnown, true);
    assert.deepEqual(await Promise.all(sessions.map(t.readable)), [[], ["shop/dev/db"]]);
    const renamed = { ...unverified, email: "new@example.com" };
    assert.equal(await outcomeOf(signOn(t.node, renamed)), "offboarded");
    assert.equal(await outcomeOf(signOn(t.node, other)), "admitted");
  });

  it("leaves the owner of an address alone when one who claims it is offboarded", async () => {
    await t.grant(who, "read", "shop/prod/pci/");
    await signOn(t.node, { ...claims, sub: "impostor", email_verified: false });

    await t.node.call("Offboard", { who: "company:person/impostor" });

    assert.deepEqual(await t.readable(leaver), ["shop/dev/db", "shop/prod/pci/card"]);
  });

  it("rejects the provider's tokens with their address, whatever the subject", async () => {
    const token = { ...claims, sub: "of another application" };
    assert.ok(await presentToken(t.node, token));

    await t.node.call("Offboard", { who: "company:person/00u1" });

    assert.equal(await presentToken(t.node, { ...token, sub: "of a third" }), undefined);
  });

  it("says that the user whom they sign in as still has credentials, and the reverse", async () => {
    await bind("user/dana", "sub", "bound");
    await t.grant("company:group/ops", "read", "shop/prod/");
    await signOn(t.node, verified("bound", "d@example.com", "ops"));
    const left = async (name: string, { dryRun } = { dryRun: false }) => {
      const { remaining = [] } = await t.node.call("Offboard", { who: name, dryRun });
      return remaining.map(({ command, givesAccess }) => [command, givesAccess]);
    };

    assert.deepEqual(await left("company:person/bound", { dryRun: true }), [
      ["holdfast access offboard user/dana", true],
    ]);
    assert.deepEqual(await left("user/dana"), [
      ["holdfast access offboard company:person/d@example.com", true],
    ]);
    assert.deepEqual(await left("company:person/bound"), []);
  });
});
