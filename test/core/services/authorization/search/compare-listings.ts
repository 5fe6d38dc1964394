// Every listing of a caller who may list only its own secrets has exactly those that it may
// describe, and the same pages and token lengths as in a region that has no others.
import assert from "node:assert/strict";
import type { Principal } from "../../../../../src/core/access/principal.ts";
import { policyText } from "../../../access/example-policy.ts";
import { Chance } from "../../../../fuzz/chance.ts";
import { token } from "../../service-node.ts";
import { iam, regional, several, tagSets } from "./random-policies.ts";
import type { Order } from "./random-region.ts";
import { emptyRegion, type Call, type Fields, type Region } from "./region.ts";

const folders = ["", "a/", "a/b/", "a/b-c/", "ab/", "b/", "b/a/", "!/"];
const leaves = ["a", "b", "b-c", "db", "db-AbCdEf", "a-much-longer-name-than-any-other"];
const patterns = ["a/*", "a/b*", "a/b-*", "a/b-??????", "*/db-*", "b/a/db-??????", "!/*", "*"];
const Action = "secretsmanager:DescribeSecret";

async function drawRegion(chance: Chance) {
  const region = await emptyRegion(() => undefined);
  const caller = await region.tokenOf("user/caller");
  const statement = (Effect: string) => ({
    Effect,
    Action,
    [chance.once(6) ? "NotResource" : "Resource"]: regional(
      "secretsmanager",
      `secret:${chance.pick(patterns)}`,
    ),
    ...(chance.once(4) && { Condition: { StringEquals: { "aws:ResourceTag/team": "a" } } }),
  });
  await region.putPolicy("user/caller", [
    { Effect: "Allow", Action: "holdfast:ListPermittedSecrets", Resource: "*" },
    ...(chance.once(2) ? several(chance, 3, () => statement("Allow")) : []),
    ...(chance.once(3) ? [statement("Deny")] : []),
  ]);
  for (const prefix of several(chance, 2, () => chance.pick(folders.slice(1)))) {
    await region.must("PutGrant", { holder: "user/caller", level: "list", prefix });
  }
  const names = [...new Set(several(chance, 30, () => chance.pick(folders) + chance.pick(leaves)))];
  const resourcePolicy = policyText({
    Effect: "Allow",
    Action,
    Resource: "*",
    Principal: { AWS: iam("user/caller") },
  });
  for (const name of names) {
    await region.must("CreateSecret", {
      name,
      clientRequestToken: token(1),
      tags: chance.pick(tagSets),
    });
    if (chance.once(8)) await region.must("PutResourcePolicy", { secretId: name, resourcePolicy });
  }
  return { region, caller, names };
}

/** Each page's names, and the length of its token. */
async function pagesOf(region: Region, caller: Principal, { name, request }: Call) {
  const pages: { names: string[]; tokenLength: number | undefined }[] = [];
  let nextToken: string | undefined;
  do {
    const { response, refusal } = await region.call(caller, {
      name,
      request: { ...request, nextToken },
    });
    assert.ok(response, JSON.stringify(refusal));
    const listed = (response["secretList"] as Fields[]).map((each) => String(each["name"]));
    nextToken = response["nextToken"] as string | undefined;
    pages.push({
      names: [...((response["folders"] ?? []) as string[]), ...listed],
      tokenLength: nextToken?.length,
    });
  } while (nextToken !== undefined);
  return pages;
}

function childrenOf(names: readonly string[], prefix: string): string[] {
  const child = (name: string) => name.slice(0, name.indexOf("/", prefix.length) + 1) || name;
  return [...new Set(names.filter((name) => name.startsWith(prefix)).map(child))];
}

export async function compareListings({ seed, cases }: Order) {
  const counts = { shown: 0, hidden: 0 };
  for (let number = 0; number < cases; number += 1) {
    const chance = new Chance(seed, number);
    const { region, caller, names } = await drawRegion(chance);
    const own: string[] = [];
    for (const secretId of names) {
      const described = await region.call(caller, {
        name: "DescribeSecret",
        request: { secretId },
      });
      if (described.response) own.push(secretId);
    }
    const [maxResults, prefix] = [1 + chance.below(4), chance.pick(folders)];
    const sortBy = chance.pick(["name", "created-date", "last-changed-date"]);
    const listings: [Call, string[]][] = [
      [
        {
          name: "ListSecrets",
          request: { maxResults, sortBy, sortOrder: chance.pick(["asc", "desc"]) },
        },
        own,
      ],
      [
        { name: "ListFolder", request: { maxResults, ...(prefix && { prefix }) } },
        childrenOf(own, prefix),
      ],
    ];
    const before = [];
    for (const [call, expected] of listings) {
      const pages = await pagesOf(region, caller, call);
      const why = region.failure(
        `Seed ${seed}, region ${number}: ${JSON.stringify([call, pages])}`,
      );
      assert.deepEqual(pages.flatMap((page) => page.names).sort(), expected.toSorted(), why);
      before.push(pages);
    }
    for (const secretId of names.filter((name) => !own.includes(name))) {
      await region.must("DeleteSecret", { secretId, forceDeleteWithoutRecovery: true });
    }
    for (const [at, [call]] of listings.entries()) {
      assert.deepEqual(
        await pagesOf(region, caller, call),
        before[at],
        `Seed ${seed}, region ${number}`,
      );
    }
    counts.shown += own.length;
    counts.hidden += names.length - own.length;
  }
  return counts;
}
