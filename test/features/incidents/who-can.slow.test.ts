import assert from "node:assert/strict";
import { describe, it } from "mocha";
import type { Principal } from "../../../src/core/access/principal.ts";
import type { SecretAccess } from "../../../src/generated/public-contract.ts";
import { policyText } from "../../core/access/example-policy.ts";
import { Chance } from "../../fuzz/chance.ts";
import {
  allowAll,
  iam,
  RandomPolicies,
  tagSets,
} from "../../core/services/authorization/search/random-policies.ts";
import { randomRegion } from "../../core/services/authorization/search/random-region.ts";
import {
  isDenied,
  providerKeys,
  trusting,
  type Call,
  type Region,
} from "../../core/services/authorization/search/region.ts";
import { addProvider, signOn, verified } from "../people/company.ts";
import { team } from "../grants/team.ts";
import { administrator, token } from "../../core/services/service-node.ts";

/** Undefined if a policy denies the administrator the list. */
async function accessTo(region: Region, secretId: string, action?: string) {
  const entries: SecretAccess[] = [];
  let nextToken: unknown;
  do {
    const request = { secretId, action, nextToken };
    const { response } = await region.call(administrator, { name: "ListSecretAccess", request });
    if (response === undefined) return undefined;
    entries.push(...(response["entries"] as SecretAccess[]));
    nextToken = response["nextToken"];
  } while (nextToken !== undefined);
  return entries;
}

/** The caller, and the sessions that it really gets in up to two steps with these fields. */
async function reachable(
  region: Region,
  caller: Principal,
  variants: readonly object[],
  steps = 2,
) {
  const found = [caller];
  for (const role of steps === 0 ? [] : ["role/own", "role/ops"]) {
    for (const fields of variants) {
      const request = { role, sessionName: "run", ...fields };
      const { response = {} } = await region.call(caller, { name: "AssumeRole", request });
      const session = region.signIn(response);
      if (session) found.push(...(await reachable(region, session, variants, steps - 1)));
    }
  }
  return found;
}

async function isAllowed(region: Region, callers: readonly Principal[], call: Call) {
  for (const each of callers) if (!isDenied(await region.trial(each, call))) return true;
  return false;
}

describe("ListSecretAccess", () => {
  it("agrees with the real calls under generated policies", async () => {
    const chance = new Chance(1, 0);
    const counts = { outright: 0, conditional: 0, unlisted: 0, onlyThroughRoles: 0 };
    const write = { secretString: "new", clientRequestToken: token(9) };
    const calls = ["db", "plain", "team/a"].flatMap((secretId): Call[] => [
      { name: "GetSecretValue", request: { secretId } },
      { name: "PutSecretValue", request: { secretId, ...write } },
    ]);
    const variants = [{}, { externalId: "external" }, ...tagSets.map((tags) => ({ tags }))];
    const compare = async (region: Region, principal: string) => {
      const caller = await region.tokenOf(principal);
      const plain = await reachable(region, caller, [{}]);
      const all = await reachable(region, caller, variants);
      for (const call of calls) {
        const entries = await accessTo(region, String(call.request["secretId"]), call.name);
        if (entries === undefined) continue;
        const own = entries.filter((each) => each.principal === principal);
        const failure = () => region.failure(principal, JSON.stringify([call, own]));
        if (own.length === 0) {
          if (await isAllowed(region, all, call)) throw failure();
          counts.unlisted += 1;
        } else if (own.some(({ conditions }) => conditions.length === 0)) {
          if (!(await isAllowed(region, plain, call))) throw failure();
          counts.outright += 1;
          counts.onlyThroughRoles += Number(own.every(({ through }) => through.length > 0));
        } else counts.conditional += 1;
      }
    };
    for (let round = 0; round < 40; round += 1) {
      const { region } = await randomRegion(chance, new RandomPolicies(chance));
      for (const each of ["user/caller", "user/starter", "user/other", "role/own"]) {
        await compare(region, each);
      }
    }

    assert.ok(Math.min(...Object.values(counts)) > 20, JSON.stringify(counts));
    assert.ok(counts.conditional < counts.outright / 2, JSON.stringify(counts));
  });

  it("gives the reason, the chain of roles and what it cannot decide", async () => {
    const { region, grant } = await team();
    await grant("group/developers", "read", "shop/prod/");
    const issuer = { issuer: "https://ci.invalid", audience: "a", keys: providerKeys };
    await region.must("PutIdentityProvider", { provider: "provider/ci", ...issuer });
    const federated = policyText({
      Effect: "Allow",
      Principal: { Federated: iam("oidc-provider/ci.invalid") },
      Action: "sts:AssumeRoleWithWebIdentity",
      Condition: { StringEquals: { "ci.invalid:sub": "main" } },
    });
    await region.must("CreatePrincipal", { principal: "role/ci", trustPolicy: federated });
    const trustPolicy = trusting(iam("role/ci"));
    await region.must("CreatePrincipal", { principal: "role/deploy", trustPolicy });
    await region.putPolicy("role/deploy", [allowAll]);
    const Condition = { NotIpAddress: { "aws:SourceIp": "10.0.0.0/8" } };
    await region.putPolicy("group/leads", [allowAll, { ...allowAll, Effect: "Deny", Condition }]);

    const lines = (await accessTo(region, "shop/prod/db"))?.map((each) =>
      [each.principal, ...each.through, ...each.reasons, ...each.conditions].join(" | "),
    );

    const deploys = "role/deploy | policy inline of role/deploy, statement 1";
    assert.deepEqual(lines, [
      `provider/ci | role/ci | ${deploys} | if ci.invalid:sub StringEquals "main"`,
      `role/ci | ${deploys}`,
      deploys,
      "user/dana | grant read shop/prod/ to group/developers",
      'user/lee | policy inline of group/leads, statement 1 | unless aws:SourceIp NotIpAddress "10.0.0.0/8"',
    ]);
  });

  it("lists the groups and people of single sign-on who reach a secret through a share", async () => {
    const { region, node, grant } = await team();
    await addProvider(node);
    const holders = ["company:group/staff", "company:person/kim@example.com"];
    for (const holder of holders) await grant(holder, "read", "shop/dev/");
    await signOn(node, verified("00u1", "max@example.com", "staff"));
    const listed = async () =>
      (await accessTo(region, "shop/prod/db"))?.map((each) => each.principal);
    assert.deepEqual(await listed(), []);

    await grant("readers/shop/dev/", "read", "shop/prod/");

    assert.deepEqual(await listed(), [...holders, "company:person/max@example.com"]);
  });

  it("lists those who may break the glass, unless they are disabled", async () => {
    const { region } = await team();
    const rule = { prefix: "shop/prod/", level: "read", breakGlass: ["user/dana", "user/lee"] };
    await region.must("PutApprovalRule", rule);

    await region.must("UpdatePrincipal", { principal: "user/lee", disabled: true });

    const entries = await accessTo(region, "shop/prod/db");
    assert.deepEqual(
      entries?.map(({ principal, conditions }) => [principal, ...conditions]),
      [["user/dana", "if they break the glass"]],
    );
  });

  it("says that it is partial if a principal is hidden from the caller", async () => {
    const { region, node, lee } = await team();
    const isPartial = async () =>
      (await node.call("ListSecretAccess", { secretId: "shop/prod/db" }, lee)).isPartial;
    await region.putPolicy("user/lee", [allowAll]);
    assert.equal(await isPartial(), false);

    const hidden = { ...allowAll, Effect: "Deny", Resource: iam("user/dana") };
    await region.putPolicy("user/lee", [allowAll, hidden]);

    assert.equal(await isPartial(), true);
  });
});
