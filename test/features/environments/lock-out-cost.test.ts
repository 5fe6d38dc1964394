// How the work of the search for lock-outs grows with a company, and whom it must not pass over.
import assert from "node:assert/strict";

import { policyText } from "../../core/access/example-policy.ts";
import { addUser } from "../../core/services/access/known-user.ts";
import { allow } from "../replication/protected-fleet.ts";
import { define, denyOn, openShop, put, times, type Shop } from "./shop.ts";

const grant = (shop: Shop, holder: string, prefix: string, level = "read") =>
  shop.call("PutGrant", { holder, level, prefix });

/** Each application has a protected environment, a user of its own, and a user who reads all. */
async function openCompany(applications: number): Promise<Shop> {
  const shop = await openShop();
  await shop.call("CreateGroup", { group: "group/operators" });
  for (const app of times(applications, (at) => `app${at}`)) {
    const name = `${app}/prod/`;
    await shop.store(put(`${name}KEY`), define(name, { include: ["shared/"] }));
    await shop.call("SetEnvironmentProtection", { name, isProtected: true });
    await grant(shop, `readers/${name}`, "shared/");
    await grant(shop, "group/operators", name);
    await addUser(shop, app);
    await grant(shop, `user/${app}`, name);
    await addUser(shop, `${app}-operator`);
    await shop.call("AddToGroup", { group: "group/operators", principal: `user/${app}-operator` });
  }
  return shop;
}

/** Counts the access decisions about secrets in a dry run and a write. Each asks for its policy. */
async function countDecisions(applications: number, name: string): Promise<number> {
  const shop = await openCompany(applications);
  const { known } = shop.parts.access;
  const resourcePolicy = known.resourcePolicy.bind(known);
  let count = 0;
  known.resourcePolicy = (...args) => {
    count += 1;
    return resourcePolicy(...args);
  };
  await shop.batch({ changes: [put(name)], dryRun: true, withEffect: true });
  await shop.batch({ changes: [put(name)], rejectBreaks: true });
  return count;
}

describe("the search for lock-outs", () => {
  it("makes as many decisions for a new variable among 12 applications as among 3", async () => {
    const name = "app0/prod/NEW";
    assert.equal(await countDecisions(12, name), await countDecisions(3, name));
  });

  it("makes decisions in proportion to the applications for a new shared variable", async () => {
    const name = "shared/NEW";
    assert.ok((await countDecisions(12, name)) <= 4 * (await countDecisions(3, name)));
  });

  const readingAll = (arn: string) => policyText({ ...allow("*"), Principal: { AWS: arn } });
  const cases: Record<string, (shop: Shop, arn: string) => Promise<unknown>> = {
    "a Deny in their own policy": (shop) =>
      shop.call("PutPolicy", {
        holder: "user/ann",
        policyName: "own",
        policyDocument: policyText(denyOn("dev/NEW")),
      }),
    "a grant of each present secret, and one to list the folder": async (shop) => {
      await grant(shop, "user/ann", "dev/", "list");
      await grant(shop, "user/ann", "dev/KEY");
    },
    "access through resource policies alone": async (shop, arn) => {
      await shop.call("DeleteGrant", { holder: "user/ann", prefix: "dev/" });
      for (const secretId of ["dev/KEY", "dev/.environment"]) {
        await shop.call("PutResourcePolicy", { secretId, resourcePolicy: readingAll(arn) });
      }
    },
  };
  for (const [what, setUp] of Object.entries(cases)) {
    it(`finds a reader with ${what}`, async () => {
      const shop = await openShop();
      const { principal } = await addUser(shop, "ann");
      await grant(shop, "user/ann", "dev/");
      await grant(shop, "user/ann", "shared/");
      await setUp(shop, principal.arn);
      await shop.call("SetEnvironmentProtection", { name: "dev/", isProtected: true });
      await assert.rejects(shop.store(put("dev/NEW")), /user\/ann could not read/);
    });
  }

  it("finds a reader whom the new secret's own policy denies", async () => {
    const shop = await openCompany(1);
    const { arn } = await shop.user();
    const Principal = { AWS: arn.replace(/user\/.*/, "user/app0") };
    const resourcePolicy = policyText({ ...denyOn(""), Principal });
    await shop.store({ name: "app0/prod/NEW", action: "create", resourcePolicy });
    await assert.rejects(shop.store(put("app0/prod/NEW")), /user\/app0 could not read/);
  });
});
