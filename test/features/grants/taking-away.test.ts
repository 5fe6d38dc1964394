import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import type { Principal } from "../../../src/core/access/principal.ts";
import { holderNamed } from "../../../src/core/services/authorization/grant-holders.ts";
import { changeRecords } from "../../../src/core/services/change-records.ts";
import { addGrant } from "../../../src/features/grants/folders.ts";
import { policyText } from "../../core/access/example-policy.ts";
import { iam } from "../../core/services/authorization/search/random-policies.ts";
import { trusting } from "../../core/services/authorization/search/region.ts";
import { addProvider, signOn, verified } from "../people/company.ts";
import { administrator, callerOf } from "../../core/services/service-node.ts";
import { team, type Team } from "./team.ts";
import { recordTables } from "../../../src/core/storage/codecs/record-tables.ts";

const prefix = "shop/prod/";
const reading = { Effect: "Allow", Action: "secretsmanager:GetSecretValue", Resource: "*" };

describe("taking access away", () => {
  let t: Team;

  /** Grants the folder, revokes it, and returns what is said to remain. */
  async function revoke(holder = "user/dana", by = administrator): Promise<readonly string[]> {
    await t.grant(holder, "read", prefix);
    return (await t.node.call("DeleteGrant", { holder, prefix }, by)).warnings ?? [];
  }
  const commandsOf = (warnings: readonly string[]) =>
    warnings.map((each) => /holdfast .*/.exec(each)?.[0]);
  const request = async (by: Principal, reason = "An outage") => {
    const wanted = { level: "read", prefix, durationSeconds: 600, reason } as const;
    return (await t.node.call("RequestAccess", wanted, by)).request?.id ?? "";
  };
  const approve = async (id: string, by: Principal) =>
    (await t.node.call("ApproveAccessRequest", { id }, by)).request;

  async function everyOtherWay(): Promise<void> {
    await t.grant("group/developers", "read", "shop/");
    await t.grant("user/dana", "list", "shop/prod/later/");
    await t.region.putPolicy("user/dana", [reading]);
    const resourcePolicy = policyText({ ...reading, Principal: { AWS: t.dana.arn } });
    await t.node.call("PutResourcePolicy", { secretId: "shop/prod/pci/card", resourcePolicy });
    await t.node.call("UpdatePrincipal", {
      principal: "role/own",
      trustPolicy: trusting(t.dana.arn),
    });
    await t.grant("role/own", "read", prefix);
  }

  beforeEach(async () => {
    t = await team();
  });

  it("says nothing if nothing remains", async () => {
    await t.grant("user/dana", "write", "shop/dev/");

    assert.deepEqual(await revoke(), []);
  });

  it("names each remaining way, with the command that closes it", async () => {
    await everyOtherWay();

    assert.deepEqual(commandsOf(await revoke()).sort(), [
      "holdfast access policy delete inline --of user/dana",
      "holdfast access revoke group/developers shop/",
      "holdfast access revoke user/dana shop/prod/later/",
      "holdfast access update role/own --trust FILE && holdfast access end-sessions role/own",
      "holdfast secret policy put shop/prod/pci/card --file FILE",
    ]);
  });

  it("names what a lower grant leaves beyond its level", async () => {
    await t.grant("user/dana", "manage", prefix);
    await t.grant("group/developers", "manage", prefix);

    const { warnings = [] } = await t.grant("user/dana", "write", prefix);

    assert.deepEqual(commandsOf(warnings).filter(Boolean), [
      `holdfast access revoke group/developers ${prefix}`,
    ]);
  });

  it("names what remains after leaving a group, or losing a policy", async () => {
    await t.grant("group/developers", "read", prefix);
    await t.grant("user/dana", "read", "shop/");
    const [holder, reportRemaining] = ["user/dana", true];
    const policy = { holder, policyName: "own" };

    const left = await t.node.call("RemoveFromGroup", {
      principal: holder,
      group: "group/developers",
      reportRemaining,
    });
    await t.node.call("PutPolicy", { ...policy, policyDocument: policyText(reading) });
    const deleted = await t.node.call("DeletePolicy", { ...policy, reportRemaining });

    for (const { warnings = [] } of [left, deleted]) {
      assert.deepEqual(commandsOf(warnings), ["holdfast access revoke user/dana shop/"]);
    }
  });

  it("names the outer grant that a grant on a subfolder does not lower", async () => {
    await t.grant("user/dana", "read", "shop/");
    const revoked = t.node.call("DeleteGrant", { holder: "user/dana", prefix });
    await assert.rejects(revoked, /no grant on .* access revoke user\/dana shop\/$/);

    const { warnings = [] } = await t.grant("user/dana", "list", prefix);

    assert.deepEqual(commandsOf(warnings), ["holdfast access revoke user/dana shop/"]);
  });

  it("names the members of a group who keep access of their own", async () => {
    await t.grant("group/developers", "read", prefix);
    await t.grant("user/dana", "read", "shop/");

    const { warnings = [] } = await t.node.call("DeleteGrant", {
      holder: "group/developers",
      prefix,
    });

    assert.deepEqual(commandsOf(warnings), ["holdfast access revoke user/dana shop/"]);
  });

  it("names approved access after the requester has left the group", async () => {
    await t.node.call("PutApprovalRule", {
      prefix,
      level: "read",
      approvers: ["user/lee"],
      requesters: ["group/developers"],
    });
    const id = await request(t.dana);
    await approve(id, t.lee);

    const { warnings = [] } = await t.node.call("RemoveFromGroup", {
      principal: "user/dana",
      group: "group/developers",
      reportRemaining: true,
    });

    assert.deepEqual(commandsOf(warnings), [`holdfast access end ${id}`]);
  });

  it("names a rule that an offboarding leaves without an approver", async () => {
    await t.node.call("PutApprovalRule", { prefix, level: "read", approvers: ["user/lee"] });

    const { remaining = [] } = await t.node.call("Offboard", { who: "user/lee" });

    assert.match(remaining[0]?.command ?? "", /approval set shop\/prod\/ .*--approvers WHO/);
  });

  it("takes an ARN for exactly its secret", async () => {
    const start = "arn:aws:secretsmanager:us-east-1:000000000000:secret:";
    await t.grant("user/dana", "read", `${start}shop/prod/db-backup`);

    await assert.rejects(
      t.grant("user/dana", "read", `${start.replace("000:", "111:")}shop/dev/db-AAAAAA`),
    );

    assert.deepEqual(await t.readable(t.dana), []);
  });

  it("lets a manager who may not force a deletion grant write, and not manage", async () => {
    const Condition = { Bool: { "secretsmanager:ForceDeleteWithoutRecovery": "true" } };
    await t.region.putPolicy("user/lee", [
      { Effect: "Deny", Action: "secretsmanager:DeleteSecret", Resource: "*", Condition },
    ]);
    await t.grant("user/lee", "manage", prefix);

    await t.grant("user/dana", "write", prefix, t.lee);

    await assert.rejects(t.grant("user/dana", "manage", prefix, t.lee));
  });

  it("names no way that a Deny closes", async () => {
    await t.grant("group/developers", "read", "shop/");
    await t.region.putPolicy("user/dana", [{ Effect: "Deny", Action: "*", Resource: "*" }]);

    assert.deepEqual(await revoke(), []);
  });

  it("tells a manager that a way remains, but not of policies and roles", async () => {
    await everyOtherWay();
    await t.grant("user/lee", "manage", prefix);

    const said = (await revoke("user/dana", t.lee)).join("\n");

    assert.match(said, /can still read shop\/prod\/db through a policy that you may not see/);
    assert.match(said, /through a role that you may not see/);
    assert.doesNotMatch(said, /inline|role\/own/);
  });

  it("reaches a person's approved request by their address, and names their group's grant", async () => {
    await addProvider(t.node);
    await t.node.call("PutApprovalRule", {
      prefix,
      level: "read",
      approvers: ["user/lee"],
      requesters: ["*"],
    });
    await t.grant("company:group/site reliability", "list", "*");
    const person = await signOn(t.node, verified("00u1", "o'neil@example.com", "site reliability"));
    await approve(await request(person), t.lee);
    const holder = "company:person/o'neil@example.com";
    assert.equal((await t.node.call("ListGrants", { holder })).grants?.[0]?.holder, holder);

    const { warnings = [] } = await t.node.call("DeleteGrant", { holder, prefix });

    assert.deepEqual(await t.readable(person), []);
    assert.deepEqual(commandsOf(warnings), [
      "holdfast access revoke 'company:group/site reliability' '*'",
    ]);
  });

  it("says that a rule remains, to a caller who may not see it", async () => {
    await t.grant("user/dana", "read", prefix);
    const parties = { approvers: ["user/lee"], requesters: ["*"], breakGlass: ["user/dana"] };
    await t.node.call("PutApprovalRule", { prefix, level: "read", ...parties });
    const clerk = await t.user("clerk");
    await t.region.putPolicy("user/clerk", [{ ...reading, Action: "holdfast:DeleteGrant" }]);

    const { warnings } = await t.node.call("DeleteGrant", { holder: "user/dana", prefix }, clerk);

    assert.match(warnings?.join() ?? "", /^user\/dana is named in, or set, an approval rule that/);
  });

  it("names another request after one has ended", async () => {
    await t.node.call("PutApprovalRule", {
      prefix,
      level: "read",
      approvers: ["user/lee"],
      requesters: ["*"],
    });
    const [first, second] = [await request(t.dana), await request(t.dana, "Another")];
    for (const id of [first, second]) await approve(id, t.lee);

    const { warnings = [] } = await t.node.call("EndAccessRequest", { id: first }, t.dana);

    assert.deepEqual(commandsOf(warnings), [`holdfast access end ${second}`]);
  });

  it("names what the holder granted and approved, also as a member of a group", async () => {
    await t.grant("group/leads", "manage", prefix);
    await t.grant("user/dana", "read", "shop/prod/pci/", t.lee);
    await t.node.call("PutApprovalRule", {
      prefix,
      level: "read",
      approvers: ["group/leads"],
      requesters: ["*"],
    });
    const id = await request(t.dana);
    await approve(id, t.lee);
    const given = (warnings: readonly string[]) =>
      commandsOf(warnings.filter((each) => each.includes(" gave ")));
    const granted = "holdfast access revoke user/dana shop/prod/pci/";

    assert.deepEqual(given(await revoke("user/lee")), [granted, `holdfast access end ${id}`]);
    const { warnings = [] } = await t.node.call("DeleteGrant", { holder: "group/leads", prefix });
    assert.deepEqual(given(warnings), [granted]);
  });

  it("names a policy that only overwrites or deletes, and a folder of a secret's name", async () => {
    for (const [Action, verb] of [
      ["UpdateSecret", /can still change/],
      ["DeleteSecret", /can still delete/],
    ] as const) {
      await t.region.putPolicy("user/dana", [{ ...reading, Action: `secretsmanager:${Action}` }]);
      assert.match((await revoke()).join(), verb);
    }
    await t.grant("user/lee", "read", "shop/prod/db");
    await t.grant("user/lee", "read", "shop/prod/db/");

    const revoked = await t.node.call("DeleteGrant", {
      holder: "user/lee",
      prefix: "shop/prod/db",
    });

    assert.deepEqual(commandsOf(revoked.warnings ?? []), [
      "holdfast access revoke user/lee shop/prod/db/",
    ]);
  });

  it("names a role that trusts the person's token, and none that trusts another's", async () => {
    await addProvider(t.node);
    await t.grant("company:group/staff", "list", "other/");
    await signOn(t.node, verified("00u1", "dana@example.com", "staff"));
    await t.grant("role/own", "read", prefix);
    const trust = (sub: string) => {
      const trustPolicy = policyText({
        Effect: "Allow",
        Action: "sts:AssumeRoleWithWebIdentity",
        Principal: { Federated: iam("oidc-provider/company.invalid") },
        Condition: { StringEquals: { "company.invalid:sub": sub, "company.invalid:aud": "a" } },
      });
      return t.node.call("UpdatePrincipal", { principal: "role/own", trustPolicy });
    };

    await trust("00u2");
    assert.deepEqual(await revoke("company:person/dana@example.com"), []);
    await trust("00u1");
    assert.match(
      (await revoke("company:person/dana@example.com")).join(),
      /through role\/own.*end-sessions role\/own/,
    );
  });

  it("names a rule to its approver, with a command that keeps its other terms", async () => {
    const parties = {
      approvers: ["group/leads"],
      requesters: ["user/dana"],
      breakGlass: ["group/developers", "role/own"],
    };
    await t.node.call("PutApprovalRule", {
      prefix,
      level: "read",
      required: 2,
      maxSeconds: 900,
      ...parties,
    });
    const wanted = {
      level: "read",
      prefix,
      durationSeconds: 60,
      reason: "x",
      breakGlass: true,
    } as const;
    const id = (await t.node.call("RequestAccess", wanted, t.dana)).request?.id ?? "";

    const { warnings = [] } = await t.node.call("EndAccessRequest", { id }, t.lee);

    assert.deepEqual(commandsOf(warnings), [
      "holdfast access approval set shop/prod/ --level read --required 2 --max 900s --approvers group/leads --requesters user/dana --break-glass role/own",
    ]);
    assert.match((await revoke("user/lee")).join(), /still lets user\/lee approve/);
  });

  it("names an approver's role, and asks for a replacement where the rule needs one", async () => {
    await t.node.call("UpdatePrincipal", {
      principal: "role/own",
      trustPolicy: trusting(t.dana.arn),
    });
    const approvers = ["role/own", "user/lee"];
    await t.node.call("PutApprovalRule", { prefix, level: "read", required: 2, approvers });

    assert.match(
      (await revoke()).join(),
      /--required 2 .* --approvers user\/lee --approvers WHO --requesters/,
    );
  });

  it("does not advise removing a policy that also denies", async () => {
    await t.region.putPolicy("user/dana", [
      { ...reading, Action: "secretsmanager:PutResourcePolicy" },
      { ...reading, Effect: "Deny" },
    ]);

    assert.match(
      (await revoke()).join(),
      /change the policy of .* holdfast access policy put \S+ --of user\/dana --file FILE$/,
    );
  });

  it("names a rule that a manager set for others", async () => {
    await t.grant("user/lee", "manage", prefix);
    await t.node.call(
      "PutApprovalRule",
      { prefix, level: "read", approvers: ["user/dana"] },
      t.lee,
    );

    assert.deepEqual(commandsOf(await revoke("user/lee")), [
      "holdfast access approval set shop/prod/ --level read --required 1 --max 28800s --approvers WHO --requesters WHO",
    ]);
  });

  it("ends what a manager granted to itself under 0.3.0", async () => {
    await t.grant("user/lee", "manage", "shop/");
    await changeRecords({ deps: t.node.parts, caller: callerOf(t.node.clock) }, (records) => {
      const own = {
        id: "1",
        level: "manage",
        prefix,
        grantedBy: "user/lee",
        createdAt: 1,
        isRequested: false,
      };
      addGrant(
        records,
        recordTables.grants,
        holderNamed(records, "user/lee") ?? assert.fail(),
        own,
      );
    });

    await t.node.call("DeleteGrant", { holder: "user/lee", prefix: "shop/" });

    assert.deepEqual(await t.readable(t.lee), []);
  });

  describe("from one who has approved a pending request", () => {
    let second: Principal;
    let first: Record<"user" | "person" | "role", Principal>;

    beforeEach(async () => {
      await addProvider(t.node);
      second = await t.user("sam", "group/leads");
      const approvers = ["group/leads", "company:group/leads", "role/own"];
      await t.node.call("PutApprovalRule", {
        prefix,
        level: "read",
        approvers,
        required: 2,
        requesters: ["*"],
      });
      first = {
        user: t.lee,
        person: await signOn(t.node, verified("00u1", "lee@example.com", "leads")),
        role: await t.region.session(),
      };
    });

    const changes: readonly [string, keyof typeof first, () => Promise<unknown>][] = [
      [
        "leaves the group",
        "user",
        () => t.node.call("RemoveFromGroup", { principal: "user/lee", group: "group/leads" }),
      ],
      ["is offboarded", "user", () => t.node.call("Offboard", { who: "user/lee" })],
      [
        "gets a Deny",
        "user",
        () => t.region.putPolicy("user/lee", [{ ...reading, Effect: "Deny" }]),
      ],
      ["is offboarded", "person", () => t.node.call("Offboard", { who: "company:person/00u1" })],
      [
        "signs in without the group",
        "person",
        async () => {
          t.node.clock.advance(1);
          await t.grant("company:group/staff", "list", "*");
          await signOn(t.node, verified("00u1", "lee@example.com", "staff"));
        },
      ],
      [
        "is rejected at a sign-in, without any group",
        "person",
        async () => {
          t.node.clock.advance(1);
          await assert.rejects(signOn(t.node, verified("00u1", "lee@example.com")));
        },
      ],
      [
        "may no longer assume it",
        "role",
        () =>
          t.node.call("UpdatePrincipal", {
            principal: "role/own",
            trustPolicy: trusting(t.dana.arn),
          }),
      ],
    ];

    for (const [what, kind, change] of changes) {
      it(`voids the approval of a ${kind} who ${what}`, async () => {
        const [before, after] = [await request(t.dana), await request(t.dana, "Another")];
        for (const id of [before, after]) await approve(id, first[kind]);
        assert.equal((await approve(before, second))?.state, "approved");

        await change();

        const { state, approvedBy } = (await approve(after, second)) ?? {};
        assert.deepEqual([state, approvedBy], ["pending", ["user/sam"]]);
      });
    }
  });
});
