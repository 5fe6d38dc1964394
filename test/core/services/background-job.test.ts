import assert from "node:assert/strict";
import { setImmediate as turn } from "node:timers/promises";
import { describe, it } from "mocha";
import { refuseCall } from "../../../src/contract/errors/errors.ts";
import {
  BackgroundJob,
  type JobConditions,
  type JobSpec,
} from "../../../src/core/services/background-job.ts";
import { SetClock } from "../../support/set-clock.ts";

function started(spec: Omit<JobSpec, "name">) {
  const timers = new Map<() => void, number>();
  const reported: unknown[] = [];
  const clock = new SetClock();
  const later = (ms: number, callback: () => void) => {
    timers.set(callback, ms);
    return () => void timers.delete(callback);
  };
  const job = new BackgroundJob(
    { later, clock, onJobError: (error) => reported.push(error) },
    { name: "test", ...spec },
  );
  const waits = (): number[] => [...timers.values()];
  const fire = async (): Promise<number[]> => {
    const due = [...timers.keys()];
    timers.clear();
    for (const callback of due) callback();
    await turn();
    return waits();
  };
  return { job, fire, waits, reported, clock };
}

function settle(error?: Error): Promise<number> {
  return error === undefined ? Promise.resolve(7) : Promise.reject(error);
}

describe("a background job", () => {
  it("starts no round after it is closed, also if one was in progress", async () => {
    let end: (ms: number) => void = () => undefined;
    const { job, fire, waits } = started({
      round: () => new Promise((resolve) => (end = resolve)),
    });
    await fire();

    const closing = job.close();
    end(5);
    await closing;

    assert.deepEqual(waits(), []);
  });

  it("backs off, keeps its last success and error, and reports only a bug", async () => {
    const outcomes = [
      refuseCall("no_leader", {}),
      new TypeError("hunter2"),
      refuseCall("no_leader", {}),
    ];
    const round = (): Promise<number> => {
      const error = outcomes.shift();
      return error === undefined ? Promise.resolve(7) : Promise.reject(error);
    };
    const { job, fire, reported } = started({ round, retryMs: 10, maxRetryMs: 30 });

    assert.deepEqual([await fire(), await fire()], [[10], [20]]);
    assert.deepEqual(
      [job.status.lastError, job.status.lastSuccessAt],
      ["internal_error", undefined],
    );
    assert.deepEqual([await fire(), await fire()], [[30], [7]]);
    assert.deepEqual(
      [job.status.lastError, typeof job.status.lastSuccessAt, reported.length],
      ["no_leader", "number", 1],
    );
  });

  it("counts a round as what it reports, and a sealed node's round as nothing", async () => {
    const rounds = [
      () => {
        job.setOutcome("idle");
      },
      () => {
        throw refuseCall("node_locked", {});
      },
      () => {
        job.setOutcome({ error: "backup_failed" });
      },
    ];
    const { job, fire } = started({ round: async () => (rounds.shift()?.(), 5) });

    await fire();
    await fire();
    assert.deepEqual(job.status, { name: "test" });

    await fire();
    assert.deepEqual(
      [job.status.lastError, job.status.lastSuccessAt],
      ["backup_failed", undefined],
    );

    await fire();
    assert.ok(job.status.lastSuccessAt);
  });

  it("is failing from an unexpected error until its next success", async () => {
    const errors = [new TypeError("hunter2")];
    const { job, fire } = started({ round: () => settle(errors.shift()) });

    await fire();
    assert.equal(job.trouble, "failing");

    await fire();
    assert.equal(job.trouble, undefined);
  });

  for (const [error, trouble] of [
    [refuseCall("ca_not_managed", {}), "failing"],
    [refuseCall("no_leader", {}), undefined],
  ] as const) {
    it(`is ${trouble ?? "not failing"} after five minutes of ${error.refusal.code}`, async () => {
      const { job, fire, clock } = started({ round: () => settle(error) });
      await fire();
      assert.equal(job.trouble, undefined);

      clock.advance(300_000);
      await fire();

      assert.equal(job.trouble, trouble);
    });
  }

  it("is failing while one task is, whatever its rounds and other tasks do", async () => {
    const { job, fire, reported } = started({ round: () => settle() });

    await job.guard("one", settle(new TypeError("hunter2")));
    await job.guard("other", settle());
    await fire();
    assert.equal(job.trouble, "failing");
    assert.equal(job.status.lastError, "internal_error");
    assert.equal(reported.length, 1);

    await job.guard("one", settle());
    assert.equal(job.trouble, undefined);
  });

  it("holds back only the failed task, for twice as long each time", async () => {
    const { job, clock } = started({ round: () => settle() });
    await job.guard("one", settle(new TypeError("hunter2")));
    await job.guard("one", settle(new TypeError("hunter2")));

    clock.advance(3_999);
    assert.equal(job.isBackingOff("one"), true);
    assert.equal(job.isBackingOff("other"), false);

    clock.advance(1);
    assert.equal(job.isBackingOff("one"), false);
  });

  it("forgets a failed task that is never tried again, such as that of a deleted sync", async () => {
    const { job, clock } = started({ round: () => settle() });
    await job.guard("one", settle(new TypeError("hunter2")));

    clock.advance(180_000);

    assert.equal(job.trouble, undefined);
  });

  it("runs soon after its node has become the leader and has its keys", async () => {
    const node = { kind: "follower", keyring: undefined as object | undefined };
    const services = {
      group: { leadership: () => node },
      keys: { keyring: () => node.keyring },
    } as unknown as JobConditions["services"];
    const { job, fire, waits } = started({
      conditions: { services, runsOn: "leader", needsKeys: true },
      round: () => Promise.resolve(7),
    });
    assert.deepEqual(await fire(), [60_000]);

    node.kind = "leader";
    job.poll();
    assert.deepEqual(waits(), [60_000]);
    node.keyring = {};
    job.poll();

    assert.deepEqual([waits(), await fire()], [[1_000], [7]]);
  });
});
