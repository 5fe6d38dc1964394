import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { RefusedError } from "../../../src/contract/errors/errors.ts";
import {
  RotationError,
  type RotationFunction,
} from "../../../src/features/rotation/functions/rotation-function.ts";
import type { DraftOf } from "../../../src/contract/operations.ts";
import { assertRefused, token, type ServiceNode } from "../../core/services/service-node.ts";
import { points, RotatingNode, rotatingNode, ScriptedTarget } from "./scripted-rotation.ts";

const hour = 3_600_000;
const day = 24 * hour;

let target: ScriptedTarget;
let leader: RotatingNode;
let node: ServiceNode;
beforeEach(async () => {
  target = new ScriptedTarget();
  leader = await rotatingNode(target);
  ({ node } = leader);
});

describe("the schedule", () => {
  const rules = { scheduleExpression: "cron(0 8 * * ? *)", duration: "4h" };

  async function scheduled(more: Partial<DraftOf<"RotateSecret">> = {}): Promise<void> {
    await leader.rotate({ rotationRules: rules, ...more });
    await leader.settle();
    target.passed.length = 0;
  }

  it("begins a rotation in the first quarter of its window, and once", async () => {
    await scheduled();
    await leader.after(8 * hour - 1);
    assert.deepEqual(target.passed, []);

    for (let minute = 0; minute <= 60; minute += 1) await leader.after(60_000);

    assert.deepEqual(target.passed, points);
    await leader.assertInStep();
    const { nextRotationDate } = await node.call("DescribeSecret", { secretId: "db" });
    assert.equal(nextRotationDate, Date.UTC(2026, 0, 2, 11, 59, 59));
  });

  it("is previewed with the windows that it then has, and the preview saves nothing", async () => {
    const request = { secretId: "db", rotationRules: { scheduleExpression: "rate(6 hours)" } };
    const { windows = [] } = await node.call("PreviewRotation", {
      ...request,
      rotateImmediately: true,
    });
    assert.equal(windows.length, 5);
    assert.deepEqual((await node.call("PreviewRotation", { secretId: "db" })).windows, []);

    await scheduled(request);
    for (const { endDate = 0 } of windows) {
      const { nextRotationDate } = await node.call("DescribeSecret", { secretId: "db" });
      assert.equal(nextRotationDate, endDate - 1_000);
      await leader.after(endDate - hour / 2 - node.clock.now());
      await leader.after(60_000);
    }
  });

  it("is not previewed if RotateSecret would reject it", async () => {
    const rotationRules = { scheduleExpression: "rate(1 hours)" };
    await assertRefused(
      node.call("PreviewRotation", { secretId: "db", rotationRules }),
      "rotation_rules_invalid",
    );
  });

  it("makes up for three days of silence with one rotation", async () => {
    await scheduled();

    await leader.after(3 * day + 5 * hour);
    await leader.after(60_000);

    assert.deepEqual(target.passed, points);
  });

  it("tries in the next window what failed in this one, and shows the date that was missed", async () => {
    await scheduled();
    target.at = () => {
      throw new RotationError("misconfigured", "Nobody may.");
    };
    await leader.after(10 * hour);
    const missed = await node.call("DescribeSecret", { secretId: "db" });
    assert.equal(missed.nextRotationDate, Date.UTC(2026, 0, 1, 11, 59, 59));
    await leader.after(3 * hour);
    const counts = { due: 0, failed: 1, overdue: 1, oldestMs: hour };
    assert.deepEqual(leader.upkeep.counts, counts);
    target.at = () => undefined;
    target.passed.length = 0;

    await leader.after(day);

    assert.deepEqual(target.passed, points);
    await leader.assertInStep();
  });

  it("is overdue while a target that may have the value does not answer", async () => {
    await scheduled();
    let isSilent = false;
    target.at = (point) => {
      isSilent ||= point === "after set";
      if (isSilent) throw new RotationError("transport", "It does not answer.");
    };

    for (let look = 0; look < 26; look += 1) await leader.after(hour / 2);
    // Between two attempts.
    await leader.after(20_000);

    assert.equal(leader.run()?.state, "running");
    const counts = { due: 0, failed: 0, overdue: 1, oldestMs: hour + 20_000 };
    assert.deepEqual(leader.upkeep.counts, counts);
  });

  it("waits for its next window when a rotation in this one was given up", async () => {
    await scheduled();
    target.at = () => {
      throw new RotationError("transport", "Nobody answers.");
    };
    await leader.after(10 * hour);
    assert.equal(leader.run()?.state, "running");
    target.passed.length = 0;

    await node.call("AbandonRotation", { secretId: "db" });
    await leader.after(60_000);
    assert.deepEqual([leader.run()?.state, target.passed], ["abandoned", []]);
    target.at = () => undefined;

    await leader.after(day);

    assert.deepEqual(target.passed, points);
  });

  it("keeps its date when a rotation out of turn was given up", async () => {
    await scheduled({ rotationRules: { automaticallyAfterDays: 30 } });
    target.at = () => {
      throw new RotationError("transport", "Nobody answers.");
    };
    await leader.rotate();
    await leader.settle();
    const windowNow = () => node.group.view.secret("db")?.rotation?.window;
    const before = windowNow();

    await node.call("AbandonRotation", { secretId: "db" });

    assert.ok(before !== undefined);
    assert.deepEqual(windowNow(), before);
  });

  it("counts a value by hand as a rotation", async () => {
    await scheduled({ rotationRules: { automaticallyAfterDays: 2 } });
    await leader.after(day);
    await node.call("PutSecretValue", {
      secretId: "db",
      clientRequestToken: token(70),
      secretString: "by hand",
    });

    await leader.after(day + 12 * hour);
    assert.deepEqual(target.passed, []);
    await leader.after(day);

    assert.deepEqual(target.passed, points);
  });

  it("is followed without a rotation at once, if so told: the settings are tested on a copy", async () => {
    target.at = async (point) => {
      if (point === "before test") assert.equal(await leader.valueAt("AWSPENDING"), "first");
    };
    await leader.rotate({ rotationRules: rules, rotateImmediately: false });
    await leader.settle();

    assert.deepEqual(target.passed, ["before test", "after test"]);
    assert.deepEqual([leader.run()?.purpose, leader.run()?.state], ["test", "succeeded"]);
    await leader.assertInStep();
    const { versionIdsToStages } = await node.call("DescribeSecret", { secretId: "db" });
    assert.equal(versionIdsToStages?.size, 1);
    assert.equal(target.passwords.length, 1);
    const told = leader.events.map(({ name }) => name);
    assert.deepEqual(told, ["TestRotationStarted", "TestRotationSucceeded"]);
  });

  it("is tested anew with other settings when its test failed, and nothing is rotated", async () => {
    target.at = () => {
      throw new RotationError("misconfigured", "It does not log in.");
    };
    const wrong = { scheduleExpression: "rate(4 days)" };
    await leader.rotate({ rotationRules: wrong, rotateImmediately: false });
    await leader.settle();
    assert.equal(leader.run()?.state, "failed");
    await leader.assertInStep();

    target.at = () => undefined;
    await leader.rotate({ rotationRules: rules, rotateImmediately: false });
    await leader.settle();

    assert.deepEqual([leader.run()?.purpose, leader.run()?.state], ["test", "succeeded"]);
    assert.deepEqual(target.passwords, ["first"]);
    const shown = await node.call("DescribeSecret", { secretId: "db" });
    assert.deepEqual([shown.rotationRules, shown.versionIdsToStages?.size], [rules, 1]);
  });

  it("ends with CancelRotateSecret, and goes on with the next RotateSecret", async () => {
    await scheduled();
    await node.call("CancelRotateSecret", { secretId: "db" });
    await leader.after(3 * day);
    assert.deepEqual(target.passed, []);

    await leader.rotate({ rotationLambdaArn: undefined });
    await leader.settle();

    assert.deepEqual(target.passed, points);
  });

  it("waits while the secret is marked for deletion", async () => {
    await scheduled();
    await node.call("DeleteSecret", { secretId: "db" });
    await leader.after(2 * day);
    assert.deepEqual(target.passed, []);

    await node.call("RestoreSecret", { secretId: "db" });
    await leader.after(60_000);

    assert.deepEqual(target.passed, points);
  });

  it("has no more than eight rotations under way at a time", async () => {
    let most = 0;
    let now = 0;
    target.at = (point) => {
      if (point === "before create") most = Math.max(most, (now += 1));
      if (point === "after finish") now -= 1;
    };
    for (let each = 0; each < 30; each += 1) {
      const name = `secret-${each}`;
      const clientRequestToken = token(1_000 + each);
      await node.call("CreateSecret", { name, clientRequestToken, secretString: "first" });
      await leader.rotate({ secretId: name });
    }

    for (let look = 0; look < 60; look += 1) await leader.after(60_000);

    const states = Array.from({ length: 30 }, (_, each) => leader.run(`secret-${each}`)?.state);
    assert.deepEqual([...new Set(states)], ["succeeded"]);
    assert.ok(most > 1 && most <= 8, `${most} at a time`);
  });

  it("keeps room for others when one server answers nobody, however many wait for it", async () => {
    let silent = 0;
    const rotates: RotationFunction = {
      ...target.rotates,
      createSecret: async (call) => {
        const value = await call.secrets.getSecretValue(call.secretArn);
        if (value?.includes("silent") !== true) return target.rotates.createSecret(call);
        silent += 1;
        return new Promise(() => undefined);
      },
    };
    leader = new RotatingNode(node, target, () => rotates);
    for (let each = 0; each < 251; each += 1) {
      const secretId = each < 250 ? `secret-${each}` : "the-last";
      const secretString = JSON.stringify({ host: each < 250 ? "silent" : "db" });
      const clientRequestToken = token(1_000 + each);
      await node.call("CreateSecret", { name: secretId, clientRequestToken, secretString });
      await leader.rotate({ secretId });
    }

    await leader.settle();
    await leader.after(1_000);

    assert.deepEqual([silent, leader.run("the-last")?.state], [4, "succeeded"]);
  });

  for (const [what, hosts, most] of [
    ["on one host", ["dead", "dead", "dead", "dead"], 4],
    ["on a host each", ["dead", "gone", "lost", "late"], 7],
  ] as const) {
    it(`keeps room for others when four functions ${what} answer nobody`, async () => {
      let silent = 0;
      const hanging: RotationFunction = {
        ...target.rotates,
        createSecret: () => {
          silent += 1;
          return new Promise(() => undefined);
        },
      };
      leader = new RotatingNode(node, target, ({ builtin }) =>
        builtin === undefined ? hanging : target.rotates,
      );
      for (const [at, host] of hosts.entries()) {
        const url = `https://${host}.example.com/${at}`;
        const { arn } = await node.call("RegisterRotationFunction", { name: `f${at}`, url });
        for (let each = 0; each < 8; each += 1) {
          const secretId = `secret-${at}-${each}`;
          const clientRequestToken = token(1_000 + 10 * at + each);
          await node.call("CreateSecret", { name: secretId, clientRequestToken });
          await leader.rotate({ secretId, rotationLambdaArn: arn });
        }
      }
      await leader.settle();
      await leader.rotate();

      await leader.settle();

      assert.deepEqual([silent, leader.run()?.state], [most, "succeeded"]);
    });
  }

  it("misses no rotation that is asked for while it looks for others", async () => {
    const { view } = node.group;
    const indexed = view.indexed.bind(view);
    let askMeanwhile = async () => {
      await leader.rotate();
      leader.upkeep.poll();
    };
    view.indexed = async (range) => {
      const found = await indexed(range);
      const ask = range.index === "rotation" && range.limit === 17 ? askMeanwhile : undefined;
      if (ask !== undefined) askMeanwhile = async () => undefined;
      await ask?.();
      return found;
    };

    await leader.settle();

    assert.equal(leader.run()?.state, "succeeded");
  });

  it("does not stop at a region that takes nothing", async () => {
    await leader.rotate();
    const propose = node.group.propose.bind(node.group);
    node.group.propose = async () => {
      throw new RefusedError({ code: "low_space", facts: {} });
    };
    await leader.settle();
    assert.deepEqual([leader.fatal, target.passed], [[], []]);

    node.group.propose = propose;
    await leader.after(5_000);

    assert.equal(leader.run()?.state, "succeeded");
  });
});
