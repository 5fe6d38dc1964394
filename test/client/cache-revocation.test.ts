// What a caller may no longer read does not come back from the cache, not even during an outage.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import {
  arnOf,
  failureOf,
  openCache,
  refused,
  settled,
  type CacheBench,
} from "./scripted-region.ts";

async function filledCache(): Promise<CacheBench> {
  const bench = openCache({ negativeTtlMs: 0 });
  for (const name of ["db", "mail"]) bench.region.put(name, "v1");
  for (const id of ["db", arnOf("db"), "mail"]) await bench.cache.get(id);
  return bench;
}

/** The IDs that still have a value once no node responds. */
async function servedInOutage({ cache, region }: CacheBench): Promise<string[]> {
  for (const name of ["db", "mail"]) region.set(name, refused("unreachable"));
  const ids = ["db", arnOf("db"), "mail"];
  const results = await Promise.allSettled(ids.map((id) => cache.get(id)));
  return ids.filter((_, at) => results[at]?.status === "fulfilled");
}

describe("SecretCache, after access ends", () => {
  for (const [code, left] of [
    ["access_denied", ["mail"]],
    ["unrecognized_client", []],
  ] as const) {
    it(`learns of ${code} within five seconds, and drops all that it affects`, async () => {
      using bench = await filledCache();
      bench.region.set("db", refused(code));
      bench.clock.advance(5_000);

      assert.equal((await failureOf(bench.cache.get("db"))).code, code);
      assert.deepEqual(await servedInOutage(bench), left);
    });
  }

  it("reads once in five seconds however often it is asked, and never while idle", async () => {
    using bench = await filledCache();
    bench.region.asked.length = 0;

    for (let tenths = 0; tenths < 100; tenths += 1) {
      bench.clock.advance(100);
      await Promise.all([bench.cache.get("db"), bench.cache.get("db")]);
    }

    assert.deepEqual(bench.region.asked, ["db", "db"]);
  });

  it("holds callers for a second if the region is slow, and obeys its late denial", async () => {
    using bench = await filledCache();
    bench.region.set("db", refused("access_denied"));
    bench.region.hold();
    bench.clock.advance(5_000);

    assert.equal((await bench.cache.get("db")).isStale, true);
    assert.equal((await bench.cache.get("db")).isStale, true);
    assert.deepEqual(bench.waits, [1_000]);
    bench.region.release();
    await settled();

    assert.deepEqual(await servedInOutage(bench), ["mail"]);
  });

  it("waits for a slow region if the value has changed, or is older than its TTL", async () => {
    using bench = await filledCache();
    bench.region.hold();
    bench.cache.invalidate("db");
    const changed = bench.cache.get("db");
    await settled();
    bench.clock.advance(5 * 60_000);
    const expired = bench.cache.get("mail");
    await settled();

    bench.region.release();

    assert.deepEqual([(await changed).isStale, (await expired).isStale], [false, false]);
  });

  it("drops everything when the watch is told that the token is revoked", async () => {
    using bench = await filledCache();

    bench.region.streams[0]?.write(refused("unrecognized_client"));
    await settled();

    assert.deepEqual(await servedInOutage(bench), []);
  });

  it("drops a secret that the watch reports deleted", async () => {
    using bench = await filledCache();
    bench.region.set("db", refused("unreachable"));

    bench.region.streams[0]?.write({
      event: { name: "db", arn: arnOf("db"), kind: "deletion_planned" },
    });
    await settled();

    assert.deepEqual(await servedInOutage(bench), ["mail"]);
  });

  it("does not serve a stale value because of an outage long ago", async () => {
    using bench = await filledCache();
    bench.clock.advance(5_000);
    await servedInOutage(bench);
    bench.region.set("db", refused("access_denied"));
    bench.clock.advance(10_001);

    assert.equal((await failureOf(bench.cache.get("db"))).code, "access_denied");
  });
});

describe("SecretCache.refresh", () => {
  it("does not settle for a read that began earlier", async () => {
    using bench = openCache();
    const { cache, region } = bench;
    region.put("db", "v1");
    region.hold();
    const earlier = cache.get("db");
    region.put("db", "v2");

    const refreshed = cache.refresh("db");
    region.release();

    assert.deepEqual([(await earlier).versionId, (await refreshed).versionId], ["v1", "v2"]);
  });

  it("fails during an outage, and leaves the value cached", async () => {
    using bench = await filledCache();
    bench.region.set("db", refused("unreachable"));

    assert.equal((await failureOf(bench.cache.refresh("db"))).code, "unreachable");
    assert.equal((await bench.cache.get("db")).isStale, false);
  });
});
