// What `doctor` and the moves between regions report about each environment.
import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { checkEnvironments } from "../../../src/contract/health/environments.ts";
import { producedKinds } from "../../../src/contract/secret-kinds.ts";
import type { Principal } from "../../../src/core/access/principal.ts";
import { owningServiceTag } from "../../../src/core/secrets/owning-service.ts";
import type { RequestSubject } from "../../../src/core/services/authorization/caller.ts";
import type { ListEnvironmentsResponse } from "../../../src/generated/public-contract.ts";
import { callerOf } from "../../core/services/service-node.ts";
import {
  define,
  denyOn,
  duringListing,
  openShop,
  put,
  times,
  unreadable,
  type Shop,
} from "./shop.ts";

describe("the health check of environments", () => {
  let shop: Shop;
  beforeEach(async () => {
    shop = await openShop();
  });

  async function check({
    by,
    untilMs,
  }: { by?: Principal; untilMs?: number } = {}): Promise<string> {
    const subject: RequestSubject = {};
    const caller = { ...callerOf(shop.clock, by), subject };
    const findings = await checkEnvironments(
      (request) =>
        shop.dispatcher.call(
          "ListEnvironments",
          caller,
          request,
        ) as Promise<ListEnvironmentsResponse>,
      untilMs,
    );
    assert.equal(subject.reads, undefined);
    return findings.map(({ status, message }) => `${status}: ${message}`).join("\n");
  }

  it("names no key or reference, and only what the caller may describe", async () => {
    await shop.store(put("dev/db", '{"key":"{{holdfast:./GONE}}"}'));
    assert.equal(
      await check(),
      "error: dev/ cannot be read in this region: dev/db does not resolve.",
    );
    assert.equal(await check({ by: await shop.user(unreadable("dev/")) }), await check());
    assert.match(
      await check({ by: await shop.user(denyOn("dev/db")) }),
      /: a secret that you may not/,
    );
    assert.equal(await check({ by: await shop.user(denyOn("dev/")) }), "");
  });

  it("follows no reference into an unreadable value, and says so", async () => {
    await shop.store(
      put("keys/MAIL", "{{holdfast:keys/GONE}}"),
      put("dev/A", "{{holdfast:keys/MAIL}}"),
    );
    assert.match(await check(), /^error/);
    assert.match(await check({ by: await shop.user(unreadable("keys/")) }), /^ok.*not followed/);
  });

  it("accepts a reference to a leased secret", async () => {
    const [value = ""] = producedKinds.keys();
    const { view } = shop.group;
    const stored = view.secret("keys/MAIL") ?? assert.fail();
    const record = { ...stored, tags: [{ key: owningServiceTag, value }] };
    view.absorb([{ row: "secret", name: record.name, record }]);
    await shop.store(put("dev/A", "{{holdfast:keys/MAIL}}"));
    assert.match(await check(), /^ok.*: 1\.$/);
  });

  it("only warns of an environment that the command line can still deliver", async () => {
    await shop.store(put("outside/KEY"));
    await shop.store(put("dev/NODE_OPTIONS"), put("dev/A", "{{holdfast:outside/KEY}}"));
    assert.match(await check(), /^warning: dev\/ cannot be read through the APIs.*NODE_OPTIONS/);

    await shop.store(put("dev/B", "{{holdfast:./GONE}}"));
    assert.match(await check(), /^error: dev\/ cannot be read in this region/);
  });

  it("tells only a reader whether an undeclared reference has a target", async () => {
    const by = await shop.user(unreadable("outside/"));
    await shop.store(put("dev/A", "{{holdfast:outside/KEY}}"));
    const withheld = await check({ by });
    assert.match(withheld, /^warning/);
    assert.match(await check(), /^error/);

    await shop.store(put("outside/KEY"));
    assert.equal(await check({ by }), withheld);
    assert.match(await check(), /^warning/);

    await shop.call("DeleteSecret", { secretId: "outside/KEY" });
    assert.equal(await check({ by }), withheld);
    assert.match(await check(), /^error/);
  });

  it("says what its bounds left out", async () => {
    await shop.store(
      define("prod/"),
      ...times(7, (at) => put(`prod/V${at}`, "{{holdfast:./GONE}}")),
    );
    const slowly = (untilMs: number) => {
      duringListing(shop.group.view, () =>
        Promise.resolve().then(() => {
          shop.clock.advance(600);
        }),
      );
      return check({ untilMs });
    };
    assert.match(await slowly(Infinity), /V4 does not resolve; and 2 more/);
    assert.match(await slowly(0), /^ok.*\nwarning.*after dev\/ were not checked/);
  });
});
