import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { admitPerson } from "../../../src/features/sign-in/admit-person.ts";
import { epochMs } from "../../../src/base/ids.ts";
import { refuseCall } from "../../../src/contract/errors/errors.ts";
import { holderNamed } from "../../../src/core/services/authorization/grant-holders.ts";
import { changeRecords } from "../../../src/core/services/change-records.ts";
import { addGrant } from "../../../src/features/grants/folders.ts";
import { policyText } from "../../core/access/example-policy.ts";
import { team, type Team } from "../grants/team.ts";
import { assertRefused, callerOf } from "../../core/services/service-node.ts";
import { addProvider, admissionOn, outcomeOf, presentToken, signOn, verified } from "./company.ts";
import { recordTables } from "../../../src/core/storage/codecs/record-tables.ts";

const address = "dana@example.com";
const dana = `company:person/${address}`;
const [development, production] = [["shop/dev/db"], ["shop/prod/db", "shop/prod/pci/card"]];
const everything = [...development, ...production];

describe("a person", () => {
  let t: Team;

  const signIn = (sub: string, email = address, more: object = {}) => {
    t.node.clock.advance(1_000);
    return signOn(t.node, { ...verified(sub, email, "developers"), ...more });
  };
  const reads = async (...args: Parameters<typeof signIn>) => t.readable(await signIn(...args));
  const people = async (who?: string) => (await t.node.call("ListPeople", { who })).people ?? [];
  const warningsOf = async (holder: string) =>
    (await t.grant(holder, "read", "shop/prod/")).warnings?.join(" ") ?? "";

  beforeEach(async () => {
    t = await team();
    await addProvider(t.node);
    await t.grant("company:group/developers", "read", "shop/dev/");
  });

  it("is recorded at a sign-in, and listed with their groups and access", async () => {
    await signIn("00u1", "Dana@Example.com", { name: "Dana Miller" });

    const [{ grants = [], ...person } = {}] = await people();

    assert.deepEqual(person, {
      who: dana,
      subject: "00u1",
      address,
      addressState: "verified",
      name: "Dana Miller",
      groups: ["company:group/developers"],
      lastSignInDate: t.node.clock.now(),
      principal: "role/sso-company",
      isOffboarded: false,
      formerSubject: undefined,
    });
    assert.deepEqual(
      grants.map(({ holder, prefix }) => [holder, prefix]),
      [["company:group/developers", "shop/dev/"]],
    );
  });

  it("learns their own groups and grants, and nobody else's", async () => {
    const session = await signIn("00u1");
    await t.grant(dana, "list", "shop/prod/");
    await t.grant("user/lee", "write", "shop/");
    await t.grant("readers/shop/dev/", "read", "common/");
    const lapsing = { holder: dana, level: "read", prefix: "old/", durationSeconds: 60 } as const;
    await t.node.call("PutGrant", lapsing);
    t.node.clock.advance(61_000);

    const { access } = await t.node.call("WhoAmI", { includeAccess: true }, session);

    assert.equal(access?.holder, dana);
    assert.deepEqual(access.groups, ["company:group/developers"]);
    assert.deepEqual(
      access.grants?.map(({ level, prefix, group, sharedWith }) => [
        level,
        prefix,
        group ?? sharedWith,
      ]),
      [
        ["read", "common/", "shop/dev/"],
        ["read", "shop/dev/", "company:group/developers"],
        ["list", "shop/prod/", undefined],
      ],
    );
    assert.equal(access.sessionEndDate, session.session?.expiresAt);
  });

  it("may end their own sessions by address, and nobody else's", async () => {
    await signIn("00u2", "lee@example.com");
    const session = await signIn("00u1");
    const end = (subject: string) =>
      t.node.call("EndSessions", { principal: "provider/company", subject }, session);

    await assertRefused(end("lee@example.com"), "access_denied");
    assert.deepEqual(await end(address), {});
  });

  it("has the groups of their latest sign-in in every session", async () => {
    await t.grant("company:group/leads", "read", "shop/prod/");
    const earlier = await signIn("00u1");

    await signIn("00u1", address, { groups: ["leads"] });

    assert.deepEqual(await t.readable(earlier), production);
  });

  it("loses their earlier sessions with a group that is bound to a role", async () => {
    await t.grant("role/own", "read", "shop/prod/");
    const claims = [{ key: "groups", value: "admins" }];
    await t.node.call("BindIdentity", {
      provider: "provider/company",
      principal: "role/own",
      claims,
    });
    const earlier = await signIn("00u1", address, { groups: ["admins", "other"] });
    await signIn("00u1", address, { groups: ["admins"] });
    assert.deepEqual(await t.readable(earlier), production);

    const later = await signIn("00u1");

    assert.deepEqual([await t.readable(earlier), await t.readable(later)], [[], development]);
  });

  it("is not approved for a request that they could no longer make", async () => {
    const folder = { prefix: "shop/prod/", level: "read" } as const;
    const parties = { approvers: ["user/lee"], requesters: ["company:group/ops"] };
    await t.node.call("PutApprovalRule", { ...folder, ...parties });
    const member = await signIn("00u1", address, { groups: ["ops"] });
    const wanted = { ...folder, durationSeconds: 60, reason: "An outage" };
    const id = (await t.node.call("RequestAccess", wanted, member)).request?.id ?? "";

    await signIn("00u1");

    await assertRefused(
      t.node.call("ApproveAccessRequest", { id }, t.lee),
      "access_request_denied",
      { cause: "requester" },
    );
  });

  it("is not approved after their sign-in was rejected", async () => {
    const folder = { prefix: "shop/prod/", level: "read" } as const;
    await t.node.call("PutApprovalRule", { ...folder, approvers: ["user/lee"], requesters: ["*"] });
    const wanted = { ...folder, durationSeconds: 60, reason: "An outage" };
    const id = (await t.node.call("RequestAccess", wanted, await signIn("00u1"))).request?.id ?? "";
    const approval = () => t.node.call("ApproveAccessRequest", { id }, t.lee);

    await outcomeOf(signIn("00u1", address, { groups: [] }));

    await assertRefused(approval(), "access_request_denied", { cause: "requester" });
    await signIn("00u1");
    assert.equal((await approval()).request?.state, "approved");
  });

  it("is reported at their offboarding if another provider has their address", async () => {
    await addProvider(t.node, "partner");
    await t.grant("partner:group/guests", "read", "shop/dev/");
    await signIn("00u1");
    await signOn(t.node, verified("p1", address, "guests"), "partner");
    const left = async (who: string) =>
      (await t.node.call("Offboard", { who })).remaining?.map((each) => [
        each.command,
        each.givesAccess,
      ]);

    assert.deepEqual(await left(dana), [
      [`holdfast access offboard partner:person/${address}`, true],
    ]);
    assert.deepEqual(await left(`partner:person/${address}`), []);
    await addProvider(t.node, "third");
    await t.grant(`third:person/${address}`, "read", "shop/dev/");
    assert.deepEqual(await left(dana), [
      [`holdfast access offboard third:person/${address}`, true],
    ]);
  });

  it("is found by address or subject in any case, but not with other punctuation", async () => {
    await signIn("00uAb", "o'neil@example.com");
    await signIn("00uab", "o-neil@example.com");
    const found = async (name: string) =>
      (await people(`company:person/${name}`)).map(({ subject }) => subject);

    assert.deepEqual(await found("O'Neil@example.com"), ["00uAb"]);
    assert.deepEqual(await found("00uab"), ["00uab"]);
    assert.deepEqual(await found("00UAB"), ["00uAb", "00uab"]);
    assert.deepEqual(await found("oneil@example.com"), []);
  });

  it("gets no session name that is another person's address", async () => {
    await signIn("s1", "o-neil@example.com");

    assert.match((await signIn("s2", "o'neil@example.com")).arn, /sso-company\/s2$/);
  });

  it("is listed to a manager with the grants on its folder only, and not to a reader", async () => {
    await signIn("00u1");
    await t.grant(dana, "read", "shop/prod/");
    await t.grant("user/lee", "manage", "shop/prod/");
    await t.grant("user/dana", "write", "shop/");

    const { people: [seen] = [] } = await t.node.call("ListPeople", {}, t.lee);

    assert.deepEqual(
      seen?.grants?.map(({ prefix }) => prefix),
      ["shop/prod/"],
    );
    await assertRefused(t.node.call("ListPeople", {}, t.dana), "access_denied");
  });

  it("keeps a grant when their address changes, and it is shown under the new one", async () => {
    await signIn("00u1");
    await t.grant(dana, "read", "shop/prod/");

    assert.deepEqual(await reads("00u1", "d.smith@example.com"), everything);
    const { grants = [] } = await t.node.call("ListGrants", { prefix: "shop/prod/" });
    assert.deepEqual(
      grants.map(({ holder }) => holder),
      ["company:person/d.smith@example.com"],
    );
    assert.match(await warningsOf(dana), /is a former address of company:person\/d\.smith@/);
  });

  it("keeps the grants that 0.3.0 stored by address and by subject, and loses both by either name", async () => {
    await changeRecords({ deps: t.node.parts, caller: callerOf(t.node.clock) }, (records) => {
      for (const [id, name] of [dana, "company:person/00u1"].entries()) {
        const grant = {
          id: `${id}`,
          level: "read",
          prefix: "shop/prod/",
          grantedBy: "",
          createdAt: 1,
        };
        const holder = holderNamed(records, name) ?? assert.fail(name);
        addGrant(records, recordTables.grants, holder, { ...grant, isRequested: false });
      }
    });
    const session = await signIn("00u1");
    assert.deepEqual(await t.readable(session), everything);
    assert.equal((await t.node.call("ListGrants", { holder: dana })).grants?.length, 2);

    await t.node.call("DeleteGrant", { holder: "company:person/00u1", prefix: "shop/prod/" });

    assert.deepEqual(await t.readable(session), development);
  });

  it("has the groups of their record when a cookie cannot hold them", async () => {
    const groups = Array.from({ length: 200 }, (_, at) => `${at}`.padStart(36, "0"));
    const session = await signIn("00u1", address, { groups: ["developers", ...groups] });
    await t.grant(`company:group/${groups.at(-1)}`, "read", "shop/prod/");

    assert.ok(JSON.stringify(session).length < 1_000);
    assert.deepEqual(await t.readable(session), everything);
    await signIn("00u1");
    assert.deepEqual(await t.readable(session), development);
  });

  it("signs in without a leader, and is recorded later", async () => {
    const { known, sightings } = t.node.parts.access;
    const deps = {
      ...admissionOn(t.node),
      record: () => Promise.reject(refuseCall("no_leader", {})),
    };
    const claims = new Map(Object.entries({ sub: ["00u1"], groups: ["developers"] }));
    const provider = known.identityProvider("company") ?? assert.fail();
    const identity = { provider, claims, expiresAt: epochMs(t.node.clock.now() + 1_000) };

    assert.deepEqual(
      await t.readable(await admitPerson(deps, identity, { nameClaim: "email" })),
      development,
    );
    assert.deepEqual(await people(), []);
    await admissionOn(t.node).record(sightings.batch() ?? assert.fail());
    assert.deepEqual(
      (await people()).map(({ who }) => who),
      ["company:person/00u1"],
    );
  });

  describe("has an address", () => {
    beforeEach(() => t.grant(dana, "read", "shop/prod/"));

    it("only if the provider vouches for it, or is trusted", async () => {
      const unmarked = { email_verified: undefined };
      assert.deepEqual(await reads("a", address, { email_verified: false }), development);
      assert.deepEqual(await reads("b", address, { xms_edov: false }), development);
      assert.deepEqual(await reads("c", address, unmarked), development);
      assert.match(await warningsOf(dana), /names nobody yet: .* the provider has not verified it/);

      await addProvider(t.node, "company", { trustAddresses: true });
      await addProvider(t.node);
      assert.deepEqual(await reads("a", address, { email_verified: false }), development);
      assert.deepEqual(await reads("c", address, unmarked), everything);
    });

    it("no longer, also in a session, once the provider's trust is ended", async () => {
      const trust = (change: { trustAddresses: boolean }) =>
        t.node.call("UpdateIdentityProvider", { provider: "provider/company", ...change });
      const changedAt = () => t.node.parts.access.known.identityProvider("company")?.changedAt;
      const unmarked = { email_verified: undefined };
      const before = changedAt();

      await trust({ trustAddresses: true });
      assert.deepEqual([await reads("a", address, unmarked), changedAt()], [everything, before]);
      await trust({ trustAddresses: false });

      assert.notEqual(changedAt(), before);
      assert.deepEqual(await reads("a", address, unmarked), development);
    });

    it("whose early grant stays theirs through any number of later addresses", async () => {
      await signIn("first");
      for (let at = 0; at < 12; at += 1) await signIn("first", `dana${at}@example.com`);

      assert.deepEqual(await reads("first", "last@example.com", { groups: [] }), production);
      assert.deepEqual(await reads("second"), development);
    });

    it("from the moment that the node has seen their token", async () => {
      const { known, sightings } = t.node.parts.access;
      const first = { issuer: "company.invalid", subject: "first", name: address };
      sightings.noteToken(first, "role/own");

      assert.deepEqual(await reads("second"), development);
      sightings.settle(sightings.batch() ?? assert.fail());
      assert.equal(known.unrecordedOwners.size, 0);
    });

    it("that is not shared with an account that has it as its subject", async () => {
      await signIn("first");
      await signIn("lee@example.com", "other@example.com");
      await t.grant("company:person/lee@example.com", "read", "shop/prod/");

      assert.equal(await outcomeOf(signIn(address, "x@example.com")), "address_taken");
      assert.deepEqual(await reads("second", "lee@example.com"), development);
      assert.deepEqual(await reads("Lee@Example.com", "other@example.com"), everything);
      assert.equal((await people("company:person/other@example.com")).length, 1);
    });

    it("that offboards nobody by mistake once a colleague has reused it", async () => {
      await signIn("first");
      await signIn("first", "dana.smith@example.com");
      await signIn("second");

      await assertRefused(t.node.call("Offboard", { who: dana }), "validation_failed");
      const { aliases } = await t.node.call("Offboard", { who: "company:person/first" });

      assert.deepEqual(aliases, ["company:person/dana.smith@example.com"]);
    });

    it("that matches a binding only if it names them", async () => {
      const claims = [{ key: "email", value: address }];
      await t.node.call("BindIdentity", {
        provider: "provider/company",
        principal: "role/own",
        claims,
      });

      assert.equal(
        await presentToken(t.node, { sub: "a", email: address, email_verified: false }),
        undefined,
      );
      assert.ok(await presentToken(t.node, verified("b", address)));
      assert.equal(await presentToken(t.node, verified("c", address)), undefined);
      assert.deepEqual(
        (await people()).map(({ who, principal }) => [who, principal]),
        [[dana, "role/own"]],
      );
    });
  });

  describe("whose name matches nobody", () => {
    beforeEach(() => signIn("00u1"));

    it("is granted with a warning and a near match", async () => {
      assert.equal(
        await warningsOf("company:person/dnaa@example.com"),
        `Nobody has signed in as company:person/dnaa@example.com. Did you mean ${dana}?`,
      );
      assert.match(
        await warningsOf("company:group/develpers"),
        /Nobody in .* Did you mean company:group\/developers\?/,
      );
      assert.equal(await warningsOf(dana), "");
      assert.doesNotMatch(await warningsOf("company:person/dirk@example.com"), /Did you mean/);
      assert.match(await warningsOf("company:person/dana@exmaple.com"), /Did you mean/);
      assert.deepEqual(await reads("00u2", "dnaa@example.com"), everything);
    });

    it("is blocked, and their sessions are ended, with a message", async () => {
      const [principal, subject] = ["provider/company", "dnaa@example.com"];

      const ended = await t.node.call("EndSessions", { principal, subject });
      const blocked = await t.node.call("Offboard", { who: `company:person/${subject}` });

      assert.match(ended.unmatched ?? "", /^Nobody has signed in as/);
      assert.deepEqual([blocked.isKnown, blocked.unmatched], [false, ended.unmatched]);
      assert.equal(
        await outcomeOf(signIn("00u2", subject, { email_verified: false })),
        "offboarded",
      );
      assert.deepEqual(await t.node.call("EndSessions", { principal, subject: address }), {});
    });
  });

  it("is simulated with their groups, and so is a group", async () => {
    await signIn("00u1");
    await t.grant("group/leads", "read", "shop/prod/");
    const may = async (principal: string, resource: string) => {
      const query = { principal, action: "secretsmanager:GetSecretValue", resource };
      return (await t.node.call("TestAccess", query)).allowed;
    };

    for (const who of [dana, "company:person/00u1", "company:group/developers"]) {
      assert.deepEqual(
        [await may(who, "shop/dev/db"), await may(who, "shop/prod/db")],
        [true, false],
        who,
      );
    }
    assert.deepEqual(
      [await may("group/leads", "shop/dev/db"), await may("group/leads", "shop/prod/db")],
      [false, true],
    );
    await t.node.call("Offboard", { who: dana });
    assert.equal(await may(dana, "shop/dev/db"), false);
  });

  it("is named by address in who-can, also for a policy that names their session", async () => {
    const { arn } = await signIn("00u1");
    const statement = { Effect: "Allow", Action: "secretsmanager:GetSecretValue", Resource: "*" };
    const resourcePolicy = policyText({ ...statement, Principal: { AWS: arn } });
    await t.node.call("PutResourcePolicy", { secretId: "shop/prod/db", resourcePolicy });
    const listed = async (secretId: string) =>
      (await t.node.call("ListSecretAccess", { secretId })).entries?.map((each) => each.principal);

    assert.deepEqual(await listed("shop/dev/db"), ["company:group/developers", dana]);
    assert.deepEqual(await listed("shop/prod/db"), [dana, "provider/company"]);
  });
});
