// What the removal of a replication rule would do to the environments in the other region.
import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import type { Principal } from "../../../src/core/access/principal.ts";
import { assertRefused } from "../../core/services/service-node.ts";
import { denyOn, times } from "../environments/shop.ts";
import { save } from "./orphan-steps.ts";
import { allow, outcomeOf, ProtectedFleet, to } from "./protected-fleet.ts";

let regions: ProtectedFleet;

function plan(prefix: string, by?: Principal) {
  return regions.america.call("PlanUnprotectRegion", { to, prefix }, by);
}

async function listStopped(prefix: string) {
  const { environments = [] } = await plan(prefix);
  return environments.map(({ name }) => name);
}

/** Returns what a program would get from the environment in the other region. */
async function readInEurope(secretId: string): Promise<string | undefined> {
  const reading = regions.europe.call("GetSecretValue", { secretId });
  return (await outcomeOf(reading)) === "ok" ? (await reading).secretString : undefined;
}

describe("the plan for removing a replication rule", () => {
  beforeEach(async () => {
    regions = await ProtectedFleet.open();
  });

  const folders = ["heir", "idle", "own", "relayed", "user"].map((each) => `app/${each}/`);
  for (const [prefix, stopped] of Object.entries({
    // The rule for app/own/ keeps the replicas of that folder.
    "app/": folders.filter((each) => each !== "app/own/"),
    "shared/": ["app/heir/", "app/own/"],
    // The included folder keeps a secret, and app/own/ overrides the one that goes.
    "common/A": ["app/heir/"],
    "keys/": ["app/relayed/", "app/user/", "mail/"],
    "mail/.": ["app/relayed/", "mail/"],
    "app/own/": [],
  })) {
    it(`names exactly the environments whose read changes without ${prefix}`, async () => {
      await save(regions, {
        "shared/HOST": "shared",
        "keys/MAIL": "key",
        "common/A": "a",
        "common/B": "b",
      });
      await save(regions, {
        "mail/.environment": '{"uses":["keys/MAIL"]}',
        "mail/URL": "{{holdfast:keys/MAIL}}",
      });
      await save(regions, {
        "app/heir/.environment": '{"include":["shared/","common/"]}',
        "app/own/.environment": '{"include":["shared/","common/"]}',
        "app/own/A": "own",
        "app/own/HOST": "own",
        "app/idle/.environment": '{"uses":["keys/MAIL"]}',
        "app/user/.environment": '{"uses":["keys/MAIL"]}',
        "app/user/URL": "{{holdfast:keys/MAIL}}",
        "app/relayed/.environment": '{"include":["mail/"]}',
        "local/.environment": '{"include":["shared/"]}',
      });
      for (const each of [
        "app/",
        "app/own/",
        "shared/",
        "keys/",
        "mail/.",
        "mail/URL",
        "common/A",
        "common/B",
      ]) {
        await regions.america.call("ProtectRegion", { to, prefix: each });
      }
      await regions.settle();
      const all = [...folders, "local/", "mail/"];
      const before = await Promise.all(all.map(readInEurope));

      assert.deepEqual(await listStopped(prefix), stopped);

      await regions.america.call("UnprotectRegion", { to, prefix });
      await regions.settle();
      const after = await Promise.all(all.map(readInEurope));
      assert.deepEqual(
        all.filter((_, at) => after[at] !== before[at]),
        stopped,
      );
    });
  }

  describe("with one rule", () => {
    beforeEach(async () => {
      await save(regions, { "app/.environment": "{}", "app/KEY": "text" });
      await regions.protect({ prefix: "app" });
    });

    const replicate = (secretId: string) =>
      regions.america.call("ReplicateSecretToRegions", {
        secretId,
        addReplicaRegions: [{ region: to }],
      });

    it("keeps the rule, and is empty for a rule that does not exist", async () => {
      assert.deepEqual(await listStopped("app"), ["app/"]);
      assert.deepEqual(await plan("app/"), {});
      assert.equal((await regions.america.call("ListProtection", {})).rules?.length, 1);
    });

    it("names an environment until all that it needs has explicit replicas", async () => {
      await replicate("app/.environment");
      assert.deepEqual(await listStopped("app"), ["app/"]);
      await replicate("app/KEY");
      assert.deepEqual(await listStopped("app"), []);
    });

    it("puts protected environments first, names 20, and counts the rest", async () => {
      const names = [...times(21, (at) => `app${at}/`), "appz/", "app-hidden/"];
      await save(regions, Object.fromEntries(names.map((each) => [`${each}.environment`, "{}"])));
      await regions.america.call("SetEnvironmentProtection", { name: "appz/", isProtected: true });
      await regions.settle();
      const operator = await regions.user("operator", allow("*"), denyOn("app-hidden/"));

      const { environments = [], ...counts } = await plan("app", operator);

      assert.deepEqual(environments.slice(0, 2), [
        { name: "appz/", isProtected: true },
        { name: "app/", isProtected: false },
      ]);
      assert.equal(environments.length, 20);
      assert.deepEqual(counts, { moreCount: 3, hiddenCount: 1 });
    });

    it("evaluates 200 environments, and names a further one whose source goes", async () => {
      const unused = '{"uses":["keys/MAIL"]}';
      const definitions = times(201, (at) => [`app${100 + at}/.environment`, unused] as const);
      await save(regions, { "keys/MAIL": "key", ...Object.fromEntries(definitions) });
      await regions.protect({ prefix: "keys/" });
      assert.deepEqual(await listStopped("keys/"), ["app300/"]);
    });

    it("needs the permission to remove the rule, and no other", async () => {
      const operator = await regions.user("operator", allow("holdfast:UnprotectRegion"));
      assert.deepEqual(await plan("app", operator), {
        environments: [],
        moreCount: 0,
        hiddenCount: 1,
      });
      const reader = await regions.user("reader", allow("holdfast:ListProtection"));
      await assertRefused(plan("app", reader), "access_denied");
    });

    it("does not keep the rule of a protected environment from being removed", async () => {
      await regions.america.call("SetEnvironmentProtection", { name: "app/", isProtected: true });
      await regions.america.call("UnprotectRegion", { to, prefix: "app" });
      await regions.settle();
      assert.deepEqual(await regions.replicas(), []);
    });
  });
});
