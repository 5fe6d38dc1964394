// How the cache, and the source behind templates and `run --watch`, follow a leased secret.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import type { CacheOptions } from "../../src/client/cache-settings.ts";
import { HoldfastClient } from "../../src/client/client.ts";
import { SeenVersions } from "../../src/client/steady-source.ts";
import { refuseCall } from "../../src/contract/errors/errors.ts";
import { leaseVersionId } from "../../src/contract/leases.ts";
import { serveRegion, token } from "../support/grpc-region.ts";
import { arnOf, openCache, refused, settled } from "./scripted-region.ts";

const minuteMs = 60_000;
const dayMs = 1_440 * minuteMs;

/** Both readers hold the login of period 0. The period and the grace are a minute each. */
async function openReaders(turn: number, options: CacheOptions = {}) {
  const bench = openCache(options, turn);
  const { cache, region, clock } = bench;
  const start = clock.now();
  const warnings: string[] = [];
  const entropy = { below: (limit: number) => turn * limit };
  const versions = new SeenVersions((text) => void warnings.push(text), { clock, entropy });
  const steady = () => versions.steady(region).getSecretValue({ secretId: "db" });
  const read = async () => [(await cache.get("db")).secretString, (await steady()).secretString];
  const publish = async (period: number, counter: number, secretString: string) => {
    const createdDate = start + period * minuteMs;
    const expiresAt = createdDate + 2 * minuteMs;
    const versionId = leaseVersionId({ hash: "abcdefg", counter, expiresAt });
    const version = { versionId, createdDate, secretString, versionStages: [] };
    region.set("db", { arn: arnOf("db"), name: "db", ...version });
    region.streams[0]?.changed("db");
    await settled();
  };
  await publish(0, 0, "old");
  await read();
  return { ...bench, versions, warnings, steady, read, publish };
}

describe("readers of a leased secret", () => {
  for (const turn of [0.25, 0.75]) {
    const delayMs = turn * 20_000;
    it(`move to a new period's login after ${delayMs} ms, if they draw ${turn}`, async () => {
      using bench = await openReaders(turn);
      bench.clock.advance(minuteMs);
      await bench.publish(1, 0, "new");
      bench.clock.advance(delayMs - 1);
      assert.deepEqual(await bench.read(), ["old", "old"]);
      assert.equal(bench.versions.pauseMs(dayMs), 1);
      bench.clock.advance(1);
      assert.deepEqual(await bench.read(), ["new", "new"]);
    });
  }

  for (const [when, counter, leapMs] of [
    ["after a revocation", 1, 0],
    ["with a clock that is behind", 0, -dayMs],
    ["with a clock that is ahead", 0, dayMs],
  ] as const) {
    it(`move immediately ${when}`, async () => {
      using bench = await openReaders(0.75);
      bench.clock.advance(minuteMs);
      bench.clock.leap(leapMs);
      await bench.publish(1, counter, "new");
      assert.deepEqual(await bench.read(), ["new", "new"]);
    });
  }

  it("move immediately after an authentication failure", async () => {
    using bench = await openReaders(0.75);
    bench.clock.advance(minuteMs);
    await bench.publish(1, 0, "new");
    await bench.cache.withFreshOnAuthFailure(
      "db",
      ({ secretString }) => {
        assert.equal(secretString, "new");
      },
      () => true,
    );
  });

  it("move in time without a watch, whatever the TTL or the interval", async () => {
    using bench = await openReaders(0, { watch: "off", ttlMs: dayMs });
    assert.equal(bench.versions.pauseMs(dayMs), minuteMs);
    bench.clock.advance(minuteMs);
    await bench.publish(1, 0, "new");
    assert.deepEqual(await bench.read(), ["new", "new"]);
  });

  for (const code of [
    "unreachable",
    "lease_unavailable",
    "lease_elsewhere",
    "lease_limit",
  ] as const) {
    it(`keep a login through ${code} until it expires, and recover`, async () => {
      using bench = await openReaders(0.75);
      bench.region.set("db", refused(code));
      bench.clock.advance(2 * minuteMs - 1);
      assert.equal((await bench.cache.get("db")).isStale, true);
      await assert.rejects(bench.steady(), { code });
      assert.equal(bench.warnings.length, 0);

      bench.clock.advance(1);
      await assert.rejects(bench.cache.get("db"), { code });
      await assert.rejects(bench.steady(), { code });
      await assert.rejects(bench.steady(), { code });
      assert.match(bench.warnings.join("\n"), /^The login from db expired at 2026-01-01T00:02.*$/);

      await bench.publish(2, 0, "new");
      assert.deepEqual(await bench.read(), ["new", "new"]);
    });
  }

  it("follow the expiry of a login that ends with its grant, and say when that is", async () => {
    using bench = await openReaders(0.75);
    const expiresAt = new Date(bench.clock.now() + 20_000).toJSON();
    await bench.publish(0, 1, JSON.stringify({ expiresAt }));
    await bench.read();
    await bench.read();
    assert.equal(bench.versions.pauseMs(dayMs), 10_000);

    bench.region.set("db", refused("unreachable"));
    bench.clock.advance(20_000);

    await assert.rejects(bench.cache.get("db"), { code: "unreachable" });
    await assert.rejects(bench.steady());
    assert.deepEqual(bench.warnings, [
      `The login from db expires at ${expiresAt}, when your access ends.`,
      `The login from db expired at ${expiresAt}, and no new one can be read.`,
    ]);
  });

  it("drop a login when their access is revoked, and say so", async () => {
    using bench = await openReaders(0.75);
    bench.region.set("db", refused("access_denied"));
    bench.clock.advance(minuteMs);

    await assert.rejects(bench.cache.get("db"), { code: "access_denied" });
    await assert.rejects(bench.steady());
    assert.match(bench.warnings.join(), /^The login from db may have been revoked/);
  });

  it("try three times to get a leased login", async () => {
    let attempts = 0;
    await using region = await serveRegion(() => {
      attempts += 1;
      return Promise.reject(refuseCall("lease_unavailable", { reason: "the leader has changed" }));
    });
    using client = new HoldfastClient({ endpoints: [region.endpoint], ca: region.ca, token });

    await assert.rejects(client.getSecretValue({ secretId: "db" }), { code: "lease_unavailable" });
    assert.equal(attempts, 3);
  });

  it("drop a login that expired while the machine was suspended", async () => {
    using bench = await openReaders(0.75);
    bench.region.set("db", refused("unreachable"));
    bench.clock.leap(dayMs);
    await assert.rejects(bench.cache.get("db"), { code: "unreachable" });
  });
});
