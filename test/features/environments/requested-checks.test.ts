// What the server checks in any environment, if a write requests it.
import assert from "node:assert/strict";

import { findHazards } from "../../../src/features/environments/shared/effect-hazards.ts";
import type { SecretChange } from "../../../src/generated/public-contract.ts";
import {
  define,
  denyOn,
  duringListing,
  openShop,
  put,
  unreadable,
  type Shop,
  times,
} from "./shop.ts";
import { assertRefused } from "../../core/services/service-node.ts";
import { addUser } from "../../core/services/access/known-user.ts";
import { deny } from "../replication/protected-fleet.ts";
import type { Principal } from "../../../src/core/access/principal.ts";
import { randomUUID } from "node:crypto";
import type { RefusedError } from "../../../src/contract/errors/errors.ts";

const remove = (name: string): SecretChange => ({ name, action: "delete" });
const usual = { include: ["shared/"], uses: ["keys/MAIL"] };

describe("an environment that is not protected", () => {
  let shop: Shop;

  beforeEach(async () => {
    shop = await openShop();
    await shop.store(put("shared/DB", '{"user":"app"}'), put("dev/URL", "{{holdfast:./DB#user}}"));
  });

  it("rejects a break only if the write requests the check", async () => {
    await assertRefused(
      shop.call("DeleteSecret", { secretId: "shared/DB", rejectBreaks: true }),
      "environments_broken",
    );
    await shop.call("DeleteSecret", { secretId: "shared/DB" });
  });

  describe("with a reader who lacks a used secret", () => {
    const write = { secretId: "dev/KEY", secretString: "{{holdfast:keys/MAIL}}" };
    const send = (options: object, by?: Principal) =>
      shop.call("PutSecretValue", { ...write, ...options, clientRequestToken: randomUUID() }, by);

    beforeEach(async () => {
      await addUser(shop, "ann");
      for (const prefix of ["dev/", "shared/"]) {
        await shop.call("PutGrant", { holder: "user/ann", level: "read", prefix });
      }
    });

    it("rejects the lock-out only if the write requests the check", async () => {
      await assert.rejects(
        send({ rejectBreaks: true }),
        /In dev\/: user\/ann could not read keys\/MAIL/,
      );
      await send({});
    });

    it("accepts the write once the secret is shared", async () => {
      await shop.call("PutGrant", { holder: "readers/dev/", level: "read", prefix: "keys/" });
      await assert.doesNotReject(send({ rejectBreaks: true }));
    });

    it("neither names nor counts the reader for a writer who may not see them", async () => {
      const writer = await shop.user(deny("holdfast:ListSecretAccess"));
      await assert.rejects(
        send({ rejectBreaks: true }, writer),
        /In dev\/: some of its readers could not read/,
      );
    });
  });

  it("is checked without a definition if the write lists its folders", async () => {
    await shop.store(put("base/HOST"), put("job/URL", "{{holdfast:./HOST}}"));
    const request = { changes: [remove("base/HOST")], rejectBreaks: true };
    const plainEnvironments = [{ folders: ["base/", "job/"] }];

    await assertRefused(shop.batch({ ...request, plainEnvironments }), "environments_broken");
    await shop.batch(request);
  });

  it("is checked for a writer who may neither see it nor read the new value", async () => {
    const writer = await shop.user(denyOn("dev/"), unreadable(""));
    const changes = [put("shared/DB", "{}")];
    await assert.rejects(
      shop.batch({ changes, checkEnvironments: true }, writer),
      /resolve\. 1 environment that you may not see would stop working\.$/,
    );
    const { effect } = await shop.batch({ changes, dryRun: true, withEffect: true }, writer);
    assert.equal(effect?.hiddenBreaks, 1);
    assert.deepEqual(effect.environments, []);
  });

  it("does not quote a reference from an unreadable value that a readable one leads to", async () => {
    await shop.store(put("dev/OUTER", "{{holdfast:./URL}}"));
    const writer = await shop.user(unreadable("dev/URL"));
    const { effect } = await shop.batch(
      { changes: [remove("shared/DB")], dryRun: true, withEffect: true },
      writer,
    );
    assert.deepEqual(effect?.environments?.[0]?.problems, [
      "dev/OUTER would not resolve",
      "dev/URL would not resolve",
    ]);
  });

  it("rejects what stops only run under rejectBreaks, but not under checkEnvironments", async () => {
    await shop.store(define("dev/", { ...usual, allow: ["NODE_OPTIONS"] }));
    const changes = [put("dev/NODE_OPTIONS")];
    await assertRefused(shop.batch({ changes, rejectBreaks: true }), "environments_broken");
    await shop.batch({ changes, checkEnvironments: true });
  });

  describe("beyond 200 others", () => {
    const last = "zoo/apps/qa/";
    const assertBroken = (change: SecretChange) =>
      assert.rejects(shop.batch({ changes: [change], rejectBreaks: true }), /In zoo\/apps\/qa\//);

    beforeEach(async () => {
      await shop.store(put("base/LOGIN", '{"user":"app"}'), put("lib/JSON", '{"user":"app"}'));
      await shop.store(put("lib/TEXT"));
      await shop.store(
        ...times(200, (at) => define(`app${at}/`, { include: ["lib/"] })),
        define(last, { include: ["base/", "lib/"] }),
        put(`${last}USERS`, "{{holdfast:./LOGIN#user}}{{holdfast:./JSON#user}}"),
      );
    });

    it("has none of its values decrypted for a plain write", async () => {
      const { view } = shop.group;
      const value = view.sealedValue.bind(view);
      view.sealedValue = (name, id) =>
        name.startsWith(last) ? assert.fail(name) : value(name, id);
      const changes = [put("lib/TEXT", "new"), put("lib/NEW")];
      const { effect } = await shop.batch({ changes, dryRun: true, withEffect: true });
      assert.equal(effect?.uncheckedEnvironments, 0);
    });

    it("is checked if plain text replaces a JSON object", () => assertBroken(put("lib/JSON")));

    it("is checked if a new variable overrides another", () => assertBroken(put("lib/LOGIN")));
  });

  it("makes a requested check fail if the time did not suffice for it", async () => {
    await shop.store(define("qa/", { include: ["shared/"] }));
    const slowly = (options: object) => {
      duringListing(shop.group.view, async () => {
        shop.clock.advance(3_000);
      });
      return shop.batch({ changes: [put("shared/HOST")], ...options });
    };
    await assert.rejects(slowly({ rejectBreaks: true }), /not be checked before the deadline/);
    const { effect } = await slowly({ dryRun: true, withEffect: true });
    const lateEnvironments = Number(effect?.lateEnvironments);
    assert.match(
      String(findHazards({ environments: [], lateEnvironments })[0]?.message),
      /before the deadline/,
    );
  });

  it("cannot be protected while a value refers to a secret that it does not declare", async () => {
    await shop.store(put("keys/SMS"), put("dev/SMS", "{{holdfast:keys/SMS}}"));
    await assertRefused(
      shop.call("SetEnvironmentProtection", { name: "dev/", isProtected: true }),
      "protection_incomplete",
    );
  });
});

describe("a protected environment", () => {
  let shop: Shop;
  const protect = (name: string) =>
    shop.call("SetEnvironmentProtection", { name, isProtected: true });

  beforeEach(async () => {
    shop = await openShop();
    await shop.store(put("dev/URL"));
    await protect("dev/");
  });

  it("is not named as the word to type if the write stops a second one", async () => {
    await shop.store(define("qa/", { include: ["shared/"] }));
    await protect("qa/");
    await assert.rejects(
      shop.store(remove("shared/HOST")),
      ({ refusal }: RefusedError) =>
        refusal.code === "environment_protected" && !("environment" in refusal.facts),
    );
  });

  it("gives the author of a proposal no advice to override", async () => {
    const proposal = { folder: "dev/", reason: "Try", clientRequestToken: randomUUID() };
    const changes = [put("dev/URL", "{{holdfast:./MISSING}}", { action: "update" })];
    await assertRefused(
      shop.call("CreateProposal", { ...proposal, changes }),
      "environments_broken",
    );
  });

  it("stays protected after a dry run", async () => {
    await shop.call("SetEnvironmentProtection", { name: "dev/", isProtected: false, dryRun: true });
    await assertRefused(shop.store(remove("dev/KEY")), "environment_protected");
  });
});
