// Copies an application with random access, and holds the result to the model in copy-model.ts.
import assert from "node:assert/strict";
import type { Principal } from "../../../../src/core/access/principal.ts";
import { Chance } from "../../../fuzz/chance.ts";
import { signOn, verified } from "../../people/company.ts";
import { heldRank, levels, mayGive, requestableRank } from "./copy-model.ts";
import type { Access, Grant, Member, Rule } from "./copy-model.ts";
import { copyWorld, type CopyWorld } from "./copy-world.ts";

const parts = ["", "staging/", "prod/", "previews/"];
const groups = ["group/developers", "group/leads"];
const pat = "company:person/pat@example.com";
const holders = [...groups, "company:group/staff", pat, "user/u0"];

type Actor = Member & { readonly caller: Principal };

async function drawMembers(world: CopyWorld, chance: Chance): Promise<Actor[]> {
  const members: Actor[] = [];
  for (const name of ["u0", "u1", "u2"]) {
    const who = `user/${name}`;
    const own = groups.filter(() => chance.once(2));
    const caller = await world.user(name, ...own);
    const deniedIn = chance.once(4) ? `api/${chance.pick(parts)}` : undefined;
    if (deniedIn !== undefined) await world.denyValues(who, deniedIn);
    members.push({ who, holders: [who, ...own], deniedIn, caller });
  }
  await world.grant("company:group/staff", "list", "none/");
  const caller = await signOn(world.node, verified("s-pat", "pat@example.com", "staff"));
  return [...members, { who: pat, holders: [pat, "company:group/staff"], caller }];
}

async function drawAccess({ admin }: CopyWorld, chance: Chance): Promise<void> {
  for (let count = 0; count < 6; count += 1) {
    await admin.putGrant({
      holder: chance.pick(holders),
      level: chance.pick(levels),
      prefix: `api/${chance.pick(parts)}`,
      durationSeconds: chance.once(5) ? 3_600 : undefined,
    });
  }
  const shares = [
    { holder: "readers/api/prod/", prefix: "shared/" },
    { holder: "readers/api/previews/", prefix: "api/staging/" },
  ];
  for (const share of shares.filter(() => !chance.once(3))) {
    await admin.putGrant({ ...share, level: chance.pick(["list", "read"] as const) });
  }
  for (const part of parts.filter(() => chance.once(2))) {
    await admin.putApprovalRule({
      prefix: `api/${part}`,
      level: chance.pick(["read", "write"] as const),
      requesters: [chance.pick([...holders, "*"])],
    });
  }
}

/** A copy has no temporary grant, so the model compares it with the permanent ones. */
async function storedAccess({ admin }: CopyWorld): Promise<Access> {
  const { grants } = await admin.listGrants({});
  const { rules } = await admin.listApprovalRules({});
  const permanent = grants.filter(({ expiresDate }) => expiresDate === undefined);
  return { grants: permanent as readonly Grant[], rules: rules as readonly Rule[] };
}

/** Returns the number of grants and rules that the copy made. */
export async function runCopyCase(number: number): Promise<number> {
  const chance = new Chance(1, number);
  const world = await copyWorld();
  const members = await drawMembers(world, chance);
  await drawAccess(world, chance);
  const giver = chance.once(2) ? undefined : { who: "user/giver", holders: ["user/giver"] };
  const client = world.as(giver && (await world.user("giver")));
  if (giver) {
    await world.grant(giver.who, chance.once(5) ? "read" : "manage", "api/");
    await world.grant(giver.who, chance.pick(["read", "manage"] as const), "shared/");
    await world.grant(giver.who, "write", "billing/");
    await world.grant(giver.who, "manage", `billing/${chance.pick(["", ...parts])}`);
  }
  const before = await storedAccess(world);

  await world.copy(client);

  const after = await storedAccess(world);
  for (const member of members) {
    for (const part of parts) {
      for (const rankOf of [heldRank, requestableRank]) {
        const had = rankOf(before, member, `api/${part}X`);
        const has = rankOf(after, member, `billing/${part}X`);
        assert.ok(has <= had, `case ${number}: ${member.who} gains ${rankOf.name} in ${part}`);
      }
    }
    const gainsSource = heldRank(after, member, "shared/X") > heldRank(before, member, "shared/X");
    assert.ok(!gainsSource, `case ${number}: ${member.who} gains the source`);
  }
  const known = new Set([...before.grants, ...before.rules].map((each) => identify(each)));
  const made = [...after.grants, ...after.rules].filter((each) => !known.has(identify(each)));
  for (const { prefix } of made) {
    assert.ok(!giver || mayGive(before, giver, prefix), `case ${number}: gave ${prefix}`);
  }
  const { length } = world.node.group.proposed;
  await world.copy(client);
  assert.equal(world.node.group.proposed.length, length, `case ${number}: a repetition wrote`);
  return made.length;
}

function identify(each: Grant | Rule): string {
  return `${"holder" in each ? each.holder : "rule"} ${each.level} ${each.prefix}`;
}
