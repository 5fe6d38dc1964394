// What `doctor` and the moves between regions report about each environment.
import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { secretNameIn } from "../../../src/base/arn.ts";
import {
  checkEnvironments,
  checkUndefinedFolders,
} from "../../../src/contract/health/environments.ts";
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

  /** Has the names of the secrets that the last check has recorded as read. */
  let read: string[];

  async function check({
    by,
    untilMs,
    run = checkEnvironments,
  }: { by?: Principal; untilMs?: number; run?: typeof checkEnvironments } = {}): Promise<string> {
    const subject: RequestSubject = {};
    const caller = { ...callerOf(shop.clock, by), subject };
    const findings = await run(
      (request) =>
        shop.dispatcher.call(
          "ListEnvironments",
          caller,
          request,
        ) as Promise<ListEnvironmentsResponse>,
      untilMs,
    );
    read = (subject.reads ?? []).map(({ arn }) => secretNameIn(arn));
    const lines = findings.map(({ status, message, remedy }) => {
      const command = /"holdfast env .*"/.exec(remedy ?? "") ?? [];
      return [`${status}:`, message, ...command].join(" ");
    });
    assert.equal(read.length > 0, lines.join().includes(" refers to "));
    return lines.join("\n");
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

  it("only warns of a guarded name, which a project file may allow", async () => {
    await shop.store(put("dev/NODE_OPTIONS"));
    assert.match(await check(), /^warning: dev\/ cannot be read through the APIs.*NODE_OPTIONS/);

    await shop.store(put("dev/B", "{{holdfast:./GONE}}"));
    assert.match(await check(), /^error: dev\/ cannot be read in this region/);
  });

  it("names each undeclared reference to a caller who may read it", async () => {
    await shop.store(
      put("dev/A", "{{holdfast:out/ONE}}{{holdfast:keys/MAIL}}{{holdfast:out/TWO#k}}"),
    );
    const stopped = "error: dev/ cannot be read in this region: dev/A does not resolve.";
    assert.deepEqual((await check()).split("\n"), [
      stopped,
      'error: dev/A refers to out/ONE, which dev/ has not declared. "holdfast env update dev/ --use out/ONE"',
      'error: dev/A refers to out/TWO, which dev/ has not declared. "holdfast env update dev/ --use out/TWO"',
    ]);
    assert.deepEqual(read, ["dev/A"]);
    assert.equal(await check({ by: await shop.user(unreadable("dev/A")) }), stopped);
  });

  it("finds them in folders without a definition, in the values that the caller may read", async () => {
    await shop.store(
      put("plain/A", "{{holdfast:./B}}{{holdfast:keys/MAIL}}"),
      put("plain/B", "{{holdfast:plain/C}}"),
      put("dev/A", "{{holdfast:keys/MAIL}}"),
    );
    const run = checkUndefinedFolders;
    assert.equal(
      await check({ run }),
      'warning: plain/A refers to keys/MAIL, which no definition allows. "holdfast env create plain/ --use keys/MAIL"',
    );
    assert.deepEqual(read, ["plain/A"]);
    assert.equal(await check({ run, by: await shop.user(unreadable("plain/A")) }), "");
  });

  it("advises one command for all references of such a folder, also into a subfolder", async () => {
    await shop.store(
      put("plain/A", "{{holdfast:keys/MAIL}}"),
      put("plain/B", "{{holdfast:./x/C}}"),
    );

    const lines = (await check({ run: checkUndefinedFolders })).split("\n");

    assert.equal(lines.length, 2);
    for (const line of lines) {
      assert.match(line, /create plain\/ --use keys\/MAIL --use plain\/x\/C"/);
    }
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
