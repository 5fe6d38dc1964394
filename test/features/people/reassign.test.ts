import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { activityFilterOf, parseWho } from "../../../src/core/services/prediction/who.ts";
import { policyText } from "../../core/access/example-policy.ts";
import { team, type Team } from "../grants/team.ts";
import { assertRefused } from "../../core/services/service-node.ts";
import { addProvider, outcomeOf, signOn, verified } from "./company.ts";

const address = "dana@example.com";
const dana = `company:person/${address}`;
const development = ["shop/dev/db"];

describe("an address", () => {
  let t: Team;

  const signIn = (sub: string, email = address, more: object = {}) => {
    t.node.clock.advance(1_000);
    return signOn(t.node, { ...verified(sub, email, "developers"), ...more });
  };
  const reads = async (...args: Parameters<typeof signIn>) => t.readable(await signIn(...args));
  const people = async (who?: string) => (await t.node.call("ListPeople", { who })).people ?? [];

  beforeEach(async () => {
    t = await team();
    await addProvider(t.node);
    await t.grant("company:group/developers", "read", "shop/dev/");
  });

  beforeEach(() => t.grant(dana, "read", "shop/prod/"));

  it("that passes to another subject only when it is reassigned", async () => {
    const first = await signIn("first");
    await t.grant(dana, "read", "shop/dev2/");
    assert.deepEqual(await reads("second"), development);
    assert.equal(await outcomeOf(signIn("third", address, { groups: [] })), "address_taken");
    assert.deepEqual(
      (await people(dana)).map((each) => each.addressState),
      ["verified", "taken", "taken"],
    );

    const { warnings } = await t.node.call("ReassignAddress", { who: dana, subject: "second" });

    assert.deepEqual(
      warnings?.map((each) => each.replace(/.* with company:person\/first.*: /, "")),
      [
        "holdfast access grant company:person/second read shop/dev2/",
        "holdfast access grant company:person/second read shop/prod/",
      ],
    );
    assert.deepEqual(await reads("second"), development);
    assert.deepEqual(await t.readable(first), []);
  });

  it("whose new owner does not inherit the audit records of a leaver", async () => {
    await signIn("first");
    await t.node.call("Offboard", { who: dana });
    await t.node.call("ReassignAddress", { who: dana, subject: "second" });
    await signIn("second");

    const call = { deps: t.node.parts };
    const { person } = activityFilterOf(call, parseWho(call, dana));

    assert.deepEqual([person?.subject, person?.name], ["second", "second"]);
  });

  it("whose rules and bindings stay with the former owner, and are listed", async () => {
    const folder = { prefix: "shop/prod/pci/", level: "read" } as const;
    await t.node.call("PutApprovalRule", { ...folder, approvers: [dana], breakGlass: [dana] });
    const claims = [{ key: "email", value: address }];
    await t.node.call("BindIdentity", {
      provider: "provider/company",
      principal: "role/own",
      claims,
    });
    await signIn("first");

    const { warnings = [] } = await t.node.call("ReassignAddress", { who: dana, subject: "new" });

    const newcomer = await signIn("new");
    const urgent = { ...folder, durationSeconds: 60, reason: "An outage", breakGlass: true };
    await assertRefused(t.node.call("RequestAccess", urgent, newcomer), "access_request_denied");
    assert.equal(newcomer.session?.role.id, "role/sso-company");
    assert.match(
      warnings.join(),
      /approval set shop\/prod\/pci\/ .*--break-glass company:person\/new/,
    );
    assert.match(warnings.join(), /provider bind company role\/own --claim sub=new/);
  });

  it("that its person gets back with all their rights, after a new client ID", async () => {
    await signIn("first");
    await t.grant(dana, "read", "shop/dev2/");
    const before = await reads("first");
    t.node.clock.advance(1_000);
    await addProvider(t.node, "company", { audience: "another" });
    assert.equal(await outcomeOf(signIn("second", address, { groups: [] })), "address_taken");
    const formers = async () => (await people()).flatMap((each) => each.formerSubject ?? []);
    assert.deepEqual(await formers(), ["first"]);

    await t.node.call("ReassignAddress", { who: dana, subject: "second", samePerson: true });

    assert.deepEqual(await reads("second", address, { email_verified: false }), development);
    assert.deepEqual(await reads("second"), before);
    assert.deepEqual(await formers(), []);
  });

  it("whose reassignment offers to repeat a grant on the same terms", async () => {
    await signIn("first");
    await t.grant(dana, "read", "shop/dev/db", undefined, 600);

    const { warnings = [] } = await t.node.call("ReassignAddress", { who: dana, subject: "new" });

    assert.match(warnings.join(), /person\/new read arn:\S+:shop\/dev\/db-\w{6} --for 600s/);
  });

  it("that a new colleague gets from a leaver, who stays offboarded", async () => {
    await signIn("leaver");
    await t.node.call("Offboard", { who: dana });
    assert.equal(await outcomeOf(signIn("new")), "offboarded");

    await t.node.call("ReassignAddress", { who: dana, subject: "new" });

    assert.deepEqual(await reads("new"), development);
    assert.equal(await outcomeOf(signIn("leaver")), "offboarded");
  });

  it("that a manager cannot reassign, nor an administrator within a boundary", async () => {
    await t.grant("user/lee", "manage", "*");
    const all = policyText({ Effect: "Allow", Action: "*", Resource: "*" });
    await t.node.call("CreatePolicy", { policyName: "all", policyDocument: all });
    await t.node.call("AttachPolicy", { holder: "user/dana", policyName: "all" });
    await t.node.call("UpdatePrincipal", { principal: "user/dana", permissionsBoundary: "all" });
    const request = { who: dana, subject: "mine" };

    await assertRefused(t.node.call("ReassignAddress", request, t.lee), "access_denied");
    await assertRefused(t.node.call("ReassignAddress", request, t.dana), "beyond_boundary");
  });
});
