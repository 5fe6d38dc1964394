// What the cache of environments holds, and the order in which uncached reads are admitted.
import assert from "node:assert/strict";
import { setImmediate as nextTurn } from "node:timers/promises";
import { serialize, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { afterEach, beforeEach, describe, it } from "mocha";
import { CallEnd } from "../../../src/base/call-end.ts";
import { dayMs } from "../../../src/core/secrets/limits.ts";
import type { Caller } from "../../../src/core/services/authorization/caller.ts";
import { requireKeyring } from "../../../src/core/services/deps.ts";
import { Admission, admissionLimits } from "../../../src/features/environments/admission.ts";
import { maxCacheBytes, type ReadCache } from "../../../src/features/environments/read-cache.ts";
import { callOn } from "../../core/services/access/known-user.ts";
import { administrator, assertRefused, callerOf } from "../../core/services/service-node.ts";
import { SetClock } from "../../support/set-clock.ts";
import { until } from "../../support/waiting.ts";
import { outcomeOf } from "../replication/protected-fleet.ts";
import { duringListing, openShop, put, times, type Shop } from "./shop.ts";

describe("the cache of environments", () => {
  let shop: Shop;
  let cache: ReadCache;
  const read = (caller = callerOf(shop.clock)) =>
    shop.dispatcher.call("GetSecretValue", caller, { secretId: "dev/" });
  beforeEach(async () => {
    shop = await openShop();
    ({ cache } = shop.parts.environmentReads);
  });

  it("holds no value in clear", async () => {
    const [set, held] = [cache.set.bind(cache), [] as Buffer[]];
    cache.set = (call, key, validity, content) => {
      held.push(serialize([key, { ...content, snapshot: { ...content.snapshot, contains: 0 } }]));
      set(call, key, validity, content);
    };
    assert.match((await read()).secretString ?? "", /hunter2/);
    await shop.call("GetEnvironment", { name: "dev/", view: "sources" });
    assert.ok(Buffer.concat(held).includes("dev/KEY"));
    assert.ok(!Buffer.concat(held).includes("hunter2"));
  });

  it("does not retain the call that filled it", async () => {
    const caller = new WeakRef(callerOf(shop.clock));
    await read(caller.deref());
    setFlagsFromString("--expose-gc");
    // V8's background compiler can hold an object for a while, so one collection may not be enough.
    await until("the call is collected", () => {
      runInNewContext("gc()");
      return caller.deref() === undefined;
    });
  });

  it("evicts old entries at its limit, and rejects an oversized one", () => {
    const call = { ...callOn(shop), keyring: requireKeyring(shop.keys) };
    const validity = { mark: shop.group.view.changes.mark(), sources: [] };
    for (const [at, share] of [...times(40, () => 32), 1].entries()) {
      cache.set(call, String(at), validity, { encrypted: new Uint8Array(maxCacheBytes / share) });
      assert.ok(cache.bytes <= maxCacheBytes);
    }
    assert.deepEqual(
      ["0", "39", "40"].filter((key) => cache.get(call, key)),
      ["39"],
    );
  });

  it("is wiped when the node is sealed, and not refilled by a read in progress", async () => {
    await read();
    assert.ok(cache.bytes > 0);
    duringListing(shop.group.view, async () => {
      shop.keys.lock();
    });
    await assertRefused(shop.call("GetEnvironment", { folders: ["shared/"] }), "node_locked");
    assert.equal(cache.bytes, 0);
  });

  it("keeps the sources' access dates current", async () => {
    await read();
    shop.clock.advance(dayMs);
    await read();
    const { lastAccessedDate } = await shop.call("DescribeSecret", { secretId: "dev/KEY" });
    assert.equal(lastAccessedDate, shop.clock.now());
  });

  it("notices a write between the capture of the secrets and the end of the snapshot", async () => {
    const { view } = shop.group;
    const namesByOrder = view.namesByOrder.bind(view);
    duringListing(view, () => shop.store(put("other/NEW")));
    view.namesByOrder = async (range) => {
      await shop.store(put("dev/KEY", "later"));
      return namesByOrder(range);
    };
    await read();
    assert.match((await read()).secretString ?? "", /later/);
  });

  it("is not used while the index is rebuilt", async () => {
    await read();
    shop.group.view.isIndexComplete = () => false;
    await assertRefused(read(), "index_rebuilding");
  });

  it("serves the reads that waited for their turn", async () => {
    await Promise.all(times(20, () => read()));
    assert.equal(cache.misses, admissionLimits.running);
  });

  it("does not give a read the result of an earlier one that is in progress", async () => {
    duringListing(shop.group.view, async () => {
      await shop.store(put("dev/NEW"));
      assert.match((await read()).secretString ?? "", /NEW/);
    });
    await read();
  });
});

describe("the admission of uncached reads", () => {
  const clock = new SetClock();
  let admission: Admission;
  let started: string[];
  /** Each function ends one of the reads that fill the slots. */
  let ends: (() => void)[];
  const enter = (arn: string, more?: Partial<Caller>, bytes = 0) => {
    const caller = { ...callerOf(clock, { ...administrator, arn }), ...more };
    return outcomeOf(admission.run(caller, bytes, async () => started.push(arn)));
  };
  beforeEach(() => {
    [admission, started, ends] = [new Admission(clock), [], []];
    const hold = () => new Promise<void>((resolve) => void ends.push(resolve));
    times(admissionLimits.running, () => void admission.run(callerOf(clock), 0, hold));
  });
  afterEach(async () => {
    for (const end of ends) end();
    await nextTurn();
    assert.deepEqual([admission.running, admission.waiting], [0, 0]);
  });

  it("takes principals in turn", async () => {
    const all = ["a", "a", "a", "b", "b", "c"].map((each) => enter(each));
    assert.equal(admission.waiting, 6);
    ends[0]?.();
    await Promise.all(all);
    assert.equal(started.join(""), "abcaba");
  });

  it("drops callers who have gone, and continues after a read that fails", async () => {
    const signal = new CallEnd();
    const gone = enter("gone", { signal });
    signal.abort();
    assert.equal(admission.waiting, 0);
    const failing = admission.run(callerOf(clock), 0, () => Promise.reject(new Error("broken")));
    const all = [gone, enter("gone", { signal }), enter("late", { deadlineMs: 0 }), enter("next")];
    ends[0]?.();
    await assert.rejects(failing, /broken/);
    assert.deepEqual(await Promise.all(all), ["timed_out", "timed_out", "timed_out", "ok"]);
    assert.deepEqual(started, ["next"]);
  });

  it("rejects the excess of one principal and of all, until the queue has room", async () => {
    const half = admissionLimits.queueBytes / 2 - admissionLimits.bytesPerRead;
    const all = [enter("a", {}, half), enter("a"), enter("b", {}, half), enter("c")];
    ends[0]?.();
    assert.deepEqual(await Promise.all(all), ["ok", "overloaded", "ok", "overloaded"]);
    assert.deepEqual(await Promise.all([enter("a"), enter("a", {}, half)]), ["ok", "ok"]);
  });
});
