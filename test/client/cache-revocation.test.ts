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
  const bench = openCache({ revalidateMs: 5_000, negativeTtlMs: 0 });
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
    it(`learns of ${code} within revalidateMs, and drops all that it affects`, async () => {
      using bench = await filledCache();
      bench.region.set("db", refused(code));
      bench.clock.advance(5_000);

      assert.equal((await failureOf(bench.cache.get("db"))).code, code);
      assert.deepEqual(await servedInOutage(bench), left);
    });
  }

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
