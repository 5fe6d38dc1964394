import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import {
  RotationError,
  type RotationFunction,
} from "../../../src/features/rotation/functions/rotation-function.ts";
import { maxRefusedValues } from "../../../src/features/rotation/run-outcome.ts";
import {
  assertRefused,
  serviceNode,
  token,
  type ServiceNode,
} from "../../core/services/service-node.ts";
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

describe("a rotation", () => {
  it("goes through the four steps, and moves the labels in one change", async () => {
    const versionId = await leader.rotate({ rotationRules: { automaticallyAfterDays: 10 } });
    await leader.settle();

    assert.deepEqual(target.passed, points);
    assert.equal(leader.run()?.state, "succeeded");
    await leader.assertInStep();
    assert.equal(await leader.valueAt("AWSPREVIOUS"), "first");
    const shown = await node.call("DescribeSecret", { secretId: "db" });
    assert.deepEqual(Object.fromEntries(shown.versionIdsToStages ?? []), {
      [versionId]: ["AWSCURRENT"],
      [token(1)]: ["AWSPREVIOUS"],
    });
    assert.equal(shown.rotationEnabled, true);
    assert.equal(shown.lastRotatedDate, node.clock.now());
    assert.equal(shown.nextRotationDate, Date.UTC(2026, 0, 11, 23, 59, 59));
    assert.deepEqual(shown.rotationRules, { automaticallyAfterDays: 10 });
    assert.deepEqual(
      leader.events.map(({ name, attempt }) => [name, attempt]),
      [
        ["RotationStarted", 1],
        ["RotationSucceeded", 1],
      ],
    );
  });

  it("reads and writes values on record, as anybody else does", async () => {
    await leader.rotate();
    await leader.settle();

    const { operations } = node.parts.trail;
    const told = new Set(operations.map(([name, { principal }]) => `${name} by ${principal.kind}`));
    assert.deepEqual([...told], ["GetSecretValue by node", "PutSecretValue by node"]);
  });

  it("shows its version as pending before the function is called", async () => {
    const versionId = await leader.rotate();

    const { versionIdsToStages } = await node.call("DescribeSecret", { secretId: "db" });

    assert.deepEqual(versionIdsToStages?.get(versionId), ["AWSPENDING"]);
    const reading = node.call("GetSecretValue", { secretId: "db", versionId });
    await assertRefused(reading, "version_not_found");
  });

  for (const point of points) {
    it(`goes on under a new leader when the old one dies ${point}`, async () => {
      let death: () => void = () => undefined;
      const died = new Promise<void>((resolve) => (death = resolve));
      target.at = (reached) => {
        if (reached !== point) return undefined;
        target.at = () => undefined;
        death();
        return new Promise(() => undefined);
      };
      await leader.rotate();
      const settled = leader.settle();
      await died;
      await settled;
      leader.depose();

      const heir = new RotatingNode(await serviceNode({ peer: node, seed: "heir" }), target);
      await heir.after(1_000);

      assert.equal(leader.run()?.state, "succeeded");
      assert.equal(await valueAtHeir(heir), target.password);
      // A redo sets the very value that was stored before: one new password, however often told.
      assert.deepEqual([...new Set(target.passwords)], ["first", "password-1"]);
      assert.deepEqual(heir.fatal, []);
    });
  }

  it("has one winner when two nodes take themselves for the leader", async () => {
    const other = new RotatingNode(await serviceNode({ peer: node, seed: "other" }), target);
    await leader.rotate();

    await Promise.all([leader.settle(), other.settle()]);
    await leader.after(hour / 2);

    assert.equal(leader.run()?.state, "succeeded");
    assert.deepEqual([...new Set(target.passwords)], ["first", "password-1"]);
    await leader.assertInStep();
  });

  it("leaves the target alone once it has been overtaken", async () => {
    target.at = async (point) => {
      if (point !== "before set") return;
      target.at = () => undefined;
      await node.call("CancelRotateSecret", { secretId: "db" });
    };
    await leader.rotate();
    await leader.settle();

    assert.deepEqual(target.passwords, ["first"]);
    assert.equal(leader.run()?.state, "cancelled");
    const told = leader.events.map(({ name }) => name);
    assert.deepEqual(told, ["RotationStarted"]);
    assert.equal(node.parts.trail.of("RotationAbandoned").length, 1);
  });
});

async function valueAtHeir({ node: heir }: RotatingNode): Promise<string | undefined> {
  return (await heir.call("GetSecretValue", { secretId: "db" })).secretString;
}

describe("a rotation that fails", () => {
  const refuse = (failure: "transport" | "refused" | "misconfigured") => {
    target.at = (point) => {
      if (point === "before set") throw new RotationError(failure, `It was ${failure}.`);
    };
  };

  it("tries the same value again when the target was not reached", async () => {
    refuse("transport");
    const versionId = await leader.rotate();
    await leader.settle();
    assert.deepEqual(
      [leader.run()?.state, leader.run()?.problem],
      ["running", "It was transport."],
    );
    assert.equal(await leader.valueAt("AWSCURRENT"), "first");

    target.at = () => undefined;
    await leader.after(2_000);

    assert.deepEqual(
      [leader.run()?.state, leader.run()?.attempt, leader.run()?.versionId],
      ["succeeded", 2, versionId],
    );
    assert.deepEqual(target.passwords, ["first", "password-1"]);
  });

  it("tries another value when the target refused one", async () => {
    refuse("refused");
    const versionId = await leader.rotate();
    await leader.settle();

    target.at = () => undefined;
    await leader.after(2_000);

    assert.equal(leader.run()?.state, "succeeded");
    assert.notEqual(leader.run()?.versionId, versionId);
    assert.deepEqual(target.passwords, ["first", "password-2"]);
    await leader.assertInStep();
  });

  for (const [failure, attempts] of [
    // The waits between them are drawn: so many fit into the hour.
    ["transport", [8, 9]],
    ["refused", [maxRefusedValues]],
    ["misconfigured", [1]],
  ] as const) {
    it(`ends, and says why, after ${attempts.join(" or ")} times ${failure}`, async () => {
      refuse(failure);
      await leader.rotate();
      await leader.settle();
      for (let look = 0; look < 70; look += 1) await leader.after(60_000);

      assert.equal(leader.run()?.state, "failed");
      assert.ok(
        attempts.includes(leader.run()?.attempt as never),
        `${leader.run()?.attempt ?? 0} attempts`,
      );
      assert.equal(leader.run()?.problem, `It was ${failure}.`);
      assert.equal(await leader.valueAt("AWSCURRENT"), "first");
      assert.deepEqual(target.passwords, ["first"]);
    });
  }

  /** The target is told, and answers nobody for five hours. */
  async function fallSilent(): Promise<void> {
    let isSilent = false;
    target.at = (point) => {
      isSilent ||= point === "after set";
      if (isSilent) throw new RotationError("transport", "It does not answer.");
    };
    await leader.rotate();
    await leader.settle();
    for (let look = 0; look < 30; look += 1) await leader.after(hour / 6);
    target.at = () => undefined;
  }

  it("goes on after its hour until it knows that a silent target took the value", async () => {
    await fallSilent();
    assert.deepEqual([leader.run()?.state, target.password], ["running", "password-1"]);
    assert.equal(await leader.valueAt("AWSCURRENT"), "first");

    await leader.after(hour / 6);

    assert.equal(leader.run()?.state, "succeeded");
    await leader.assertInStep();
  });

  it("ends after its hour where a silent target did not take the value, and changes nothing", async () => {
    await fallSilent();
    target.passwords.pop();

    await leader.after(hour / 6);

    assert.equal(leader.run()?.state, "failed");
    assert.match(leader.run()?.problem ?? "", /still has the old value/);
    assert.deepEqual(target.passwords, ["first"]);
  });

  it("changes such a target late when somebody asks for it", async () => {
    await fallSilent();
    target.passwords.pop();

    await assertRefused(leader.rotate(), "rotation_unfinished");
    await leader.settle();

    assert.equal(leader.run()?.state, "succeeded");
    await leader.assertInStep();
  });

  it("writes down that it told its target", async () => {
    await fallSilent();

    assert.equal(leader.run()?.state, "running");
  });

  /** Each leader dies in the attempt it has begun, and the next looks when another is due. */
  async function loseLeaders(count: number): Promise<void> {
    target.at = () => new Promise(() => undefined);
    for (let death = 1; death <= count; death += 1) {
      await leader.settle();
      if (leader.run()?.state !== "running") return;
      leader.depose();
      leader = new RotatingNode(await serviceNode({ peer: node, seed: `heir ${death}` }), target);
      node.clock.advance(Math.max(0, (leader.run()?.at ?? 0) - node.clock.now()));
    }
  }

  it("has its whole hour, however many leaders died on the way", async () => {
    await leader.rotate();
    await loseLeaders(6);
    refuse("transport");
    await leader.settle();
    assert.deepEqual([leader.run()?.state, leader.run()?.attempt], ["running", 7]);

    target.at = () => undefined;
    await leader.after(hour);

    assert.equal(leader.run()?.state, "succeeded");
  });

  it("ends after its hour when every leader dies in it, and says where", async () => {
    await leader.rotate();
    await loseLeaders(12);

    const { rotation, timelines } = await leader.node.call("DescribeRotation", { secretId: "db" });
    assert.ok(rotation?.attempts !== undefined);
    assert.equal(rotation.state, "failed");
    assert.match(rotation.problem ?? "", /its node stopped/);
    assert.ok(rotation.attempts >= 8 && rotation.attempts <= 10, `${rotation.attempts} attempts`);
    const last = timelines?.[0]?.moments?.at(-1);
    assert.deepEqual([last?.outcome, last?.step], ["failed", "create"]);
    assert.equal(leader.events.at(-1)?.name, "RotationFailed");
  });

  it("is tried again in time when a fast clock has stamped a command a month ahead", async () => {
    node.clock.leap(30 * day);
    await node.call("TagResource", { secretId: "db", tags: [{ key: "a", value: "b" }] });
    node.clock.leap(-30 * day);
    refuse("transport");
    await leader.rotate();
    await leader.settle();
    assert.equal(leader.run()?.state, "running");

    target.at = () => undefined;
    await leader.after(2_000);

    assert.deepEqual([leader.run()?.state, leader.run()?.attempt], ["succeeded", 2]);
  });

  it("keeps the text of an unforeseen error to the log", async () => {
    target.at = () => {
      throw new Error("password-1");
    };
    await leader.rotate();
    await leader.settle();

    assert.equal(
      leader.run()?.problem,
      "The rotation function failed with an internal error. See the leader's log.",
    );
    assert.equal(leader.internal.length, 1);
    assert.ok(!JSON.stringify(leader.events).includes("password-1"));
  });

  it("is tried again by RotateSecret, which keeps its own settings for another time", async () => {
    refuse("misconfigured");
    const versionId = await leader.rotate({ rotationRules: { automaticallyAfterDays: 10 } });
    await leader.settle();
    target.at = () => undefined;

    const again = leader.rotate({ rotationRules: { automaticallyAfterDays: 99 } });
    await assertRefused(again, "rotation_unfinished");
    await leader.settle();

    assert.deepEqual([leader.run()?.state, leader.run()?.versionId], ["succeeded", versionId]);
    const { rotationRules } = await node.call("DescribeSecret", { secretId: "db" });
    assert.deepEqual(rotationRules, { automaticallyAfterDays: 10 });
  });

  it("leaves its version to the function of the next one, once it was given up", async () => {
    const seen: ReadonlyMap<string, readonly string[]>[] = [];
    const looking: RotationFunction = {
      ...target.rotates,
      testSecret: async ({ secrets }) => {
        seen.push(await secrets.describeVersions());
        throw new RotationError("misconfigured", "It was set, and not proved.");
      },
    };
    leader = new RotatingNode(node, target, () => looking);
    const first = await leader.rotate();
    await leader.settle();
    await node.call("AbandonRotation", { secretId: "db" });

    const second = await leader.rotate();
    await leader.settle();

    assert.deepEqual(
      [...(seen[1] ?? [])],
      [
        [second, ["AWSPENDING"]],
        [first, []],
        [token(1), ["AWSCURRENT"]],
      ],
    );
  });

  it("ends when the secret has no value to begin from, and says so", async () => {
    await node.call("CreateSecret", { name: "empty", clientRequestToken: token(50) });
    await leader.rotate({ secretId: "empty" });
    await leader.settle();

    assert.equal(leader.run("empty")?.state, "failed");
    assert.match(leader.run("empty")?.problem ?? "", /Put its first value/);
  });
});
