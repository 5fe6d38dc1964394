import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { describe, it } from "mocha";
import { CallEnd } from "../../../src/base/call-end.ts";
import type { Later } from "../../../src/base/clock.ts";
import { Dispatcher } from "../../../src/core/services/dispatch/dispatcher.ts";
import { putSecretValue } from "../../../src/core/services/secrets/write-secret.ts";
import { StandbyWrites } from "../../../src/features/replication/misdirected-writes.ts";
import { testPipeline } from "../../support/test-pipeline.ts";
import { allow, outcomeOf, ProtectedFleet, to } from "./protected-fleet.ts";

/** Begins a switchover of the secrets under `prefix`. The writes go to the old primary. */
async function switchOver(later: Later, prefix?: string) {
  const regions = await ProtectedFleet.open();
  const { america, fleet } = regions;
  for (const name of ["app/db", "ordinary"]) await regions.create(name);
  await regions.create("app/explicit", { addReplicaRegions: [{ region: to }] });
  const principal = await regions.user("writer", allow("*"));
  await regions.protect({ standby: true, prefix: "app/" });
  await regions.protect({ prefix: "ordinary" });
  const dispatcher = new Dispatcher(america.parts, { PutSecretValue: putSecretValue });
  const pipeline = testPipeline({
    misdirected: new StandbyWrites({ services: america.parts, later }),
    authenticate: () => principal,
    call: dispatcher.call.bind(dispatcher),
  });
  await america.call("SwitchOver", { to, ...(prefix && { prefix }) });
  const write = async (secretId: string, leftMs = 10_000): Promise<string> => {
    const head = { operation: undefined, origin: {}, accessKeyId: undefined, deadline: undefined };
    const request = await pipeline
      .open({ ...head, duringMove: "wait" })
      .authenticate({ isPresent: true, token: "hft_any", certificate: undefined });
    const draft = { secretId, secretString: "new", clientRequestToken: randomUUID() };
    const time = { deadlineMs: fleet.clock.monotonicMs() + leftMs, signal: new CallEnd() };
    return outcomeOf(request.call("PutSecretValue", draft, time));
  };
  return { regions, write };
}

describe("a write in the wrong region", () => {
  it("waits for a retryable error only under a standby rule, and only around a move", async () => {
    const waits: number[] = [];
    const { regions, write } = await switchOver((ms, callback) => {
      waits.push(ms);
      callback();
      return () => undefined;
    });
    await regions.settle();

    assert.equal(await write("app/db"), "region_moving");
    assert.equal(await write("app/db", 1_000), "region_moving");
    assert.equal(await write("app/explicit"), "replica_read_only");
    assert.equal(await write("ordinary"), "replica_read_only");
    regions.fleet.clock.advance(30_000);
    assert.equal(await write("app/db"), "replica_read_only");
    assert.deepEqual(waits, [2_000, 500]);
  });

  it("is explained by the status for 30 seconds after the active region has changed", async () => {
    const regions = await ProtectedFleet.open();
    const writes = new StandbyWrites({
      services: regions.america.parts,
      later: () => () => undefined,
    });
    assert.equal(writes.hasJustMoved(), false);

    await regions.america.call("SwitchOver", { to });

    assert.equal(writes.hasJustMoved(), true);
    regions.fleet.clock.advance(30_000);
    assert.equal(writes.hasJustMoved(), false);
  });

  it("waits during a handover with at most 255 others, and is not applied", async () => {
    const timers: (() => void)[] = [];
    const { regions, write } = await switchOver((ms, callback) => {
      // The short pauses belong to the last write, which looks for a further handover.
      if (ms < 100) callback();
      else timers.push(callback);
      return () => undefined;
    }, "app/");

    const writes = Array.from({ length: 257 }, () => write("app/db"));

    assert.equal(await Promise.race(writes), "region_moving");
    assert.equal(timers.length, 256);
    await regions.settle();
    for (const callback of timers) callback();
    assert.deepEqual(new Set(await Promise.all(writes)), new Set(["region_moving"]));
    assert.equal(await regions.europe.value("app/db"), "app/db");
    assert.equal(await write("app/db"), "replica_read_only");
  });
});
