import assert from "node:assert/strict";
import { setImmediate as turn } from "node:timers/promises";
import { describe, it } from "mocha";
import { refuseCall } from "../../../src/contract/errors/errors.ts";
import {
  BackgroundJob,
  type JobConditions,
  type JobSpec,
} from "../../../src/core/services/background-job.ts";

function started(spec: Omit<JobSpec, "name">) {
  const timers = new Map<() => void, number>();
  const fatal: unknown[] = [];
  const later = (ms: number, callback: () => void) => {
    timers.set(callback, ms);
    return () => void timers.delete(callback);
  };
  const job = new BackgroundJob(
    { later, onFatal: (error) => fatal.push(error) },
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
  return { job, fire, waits, fatal };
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

  it("backs off, keeps its last success and error, and stops the node only for a bug", async () => {
    const outcomes = [
      refuseCall("no_leader", {}),
      new TypeError("hunter2"),
      refuseCall("no_leader", {}),
    ];
    const round = (): Promise<number> => {
      const error = outcomes.shift();
      return error === undefined ? Promise.resolve(7) : Promise.reject(error);
    };
    const { job, fire, fatal } = started({ round, retryMs: 10, maxRetryMs: 30 });

    assert.deepEqual([await fire(), await fire()], [[10], [20]]);
    assert.deepEqual(
      [job.status.lastError, job.status.lastSuccessAt],
      ["internal_error", undefined],
    );
    assert.deepEqual([await fire(), await fire()], [[30], [7]]);
    assert.deepEqual(
      [job.status.lastError, typeof job.status.lastSuccessAt, fatal.length],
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
