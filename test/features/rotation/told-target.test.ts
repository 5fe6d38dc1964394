// Rotations that break off when their target may have the new value, or that others end.
import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { refuseCall } from "../../../src/contract/errors/errors.ts";
import { RotationError } from "../../../src/features/rotation/functions/rotation-function.ts";
import { token } from "../../core/services/service-node.ts";
import { rotatingNode, ScriptedTarget, type RotatingNode } from "./scripted-rotation.ts";

let target: ScriptedTarget;
let leader: RotatingNode;
beforeEach(async () => {
  target = new ScriptedTarget();
  leader = await rotatingNode(target);
});

describe("a rotation whose target was told", () => {
  it("goes on when the audit trail has taken nothing for a while", async () => {
    const { trail } = leader.node.parts;
    const recorded = trail.recorded.bind(trail);
    target.at = (point) => {
      if (point !== "after set") return;
      trail.recorded = () => Promise.reject(refuseCall("audit_unavailable", {}));
    };
    await leader.rotate();
    await leader.settle();
    assert.deepEqual([leader.run()?.state, target.password], ["running", "password-1"]);

    trail.recorded = recorded;
    target.at = () => undefined;
    await leader.after(2_000);

    assert.equal(leader.run()?.state, "succeeded");
    await leader.assertInStep();
  });

  const expire = () => {
    throw new RotationError("misconfigured", "Its certificate has expired.");
  };

  it("goes on after an error that lasted until a person mended it", async () => {
    target.at = (point) => {
      if (point === "after set") target.at = expire;
    };
    await leader.rotate();
    await leader.settle();
    for (let look = 0; look < 12; look += 1) await leader.after(600_000);
    assert.deepEqual([leader.run()?.state, target.password], ["running", "password-1"]);

    target.at = () => undefined;
    await leader.after(600_000);

    assert.equal(leader.run()?.state, "succeeded");
    await leader.assertInStep();
  });

  it("ends after such an error once the target says that it kept its value", async () => {
    target.at = (point) => {
      if (point !== "after set") return;
      target.at = () => undefined;
      target.passwords.pop();
      expire();
    };
    await leader.rotate();
    await leader.settle();
    await leader.after(2_000);

    assert.equal(leader.run()?.state, "failed");
    assert.match(leader.run()?.problem ?? "", /still has the old value.*certificate has expired/);
    assert.deepEqual(target.passwords, ["first"]);
  });
});

async function failRotation(): Promise<void> {
  target.at = () => {
    throw new RotationError("misconfigured", "A right is missing.");
  };
  await leader.rotate();
  await leader.settle();
  assert.equal(leader.run()?.state, "failed");
}

describe("the timeline of a rotation that a value by hand has ended", () => {
  it("still says so when the next rotation has begun", async () => {
    const { node } = leader;
    const secretId = "db";
    await failRotation();
    await node.call("PutSecretValue", {
      secretId,
      clientRequestToken: token(8),
      secretString: "x",
    });
    const [ended] = (await node.call("DescribeRotation", { secretId })).timelines ?? [];
    await leader.after(1_000);

    await node.call("RotateSecret", { secretId, clientRequestToken: token(9) });

    const { timelines } = await node.call("DescribeRotation", { secretId });
    assert.equal(ended?.moments?.at(-1)?.outcome, "abandoned");
    assert.deepEqual(timelines?.[1], ended);
  });
});

describe("the audit trail", () => {
  it("hears of a rotation that a value by hand has ended while it waited", async () => {
    target.at = () => {
      throw new RotationError("transport", "It does not answer.");
    };
    const versionId = await leader.rotate();
    await leader.settle();

    await leader.node.call("PutSecretValue", {
      secretId: "db",
      clientRequestToken: token(9),
      secretString: "by hand",
    });

    const told = leader.node.parts.trail.of("RotationAbandoned");
    assert.deepEqual(
      told.map(([, fields]) => [fields?.["versionId"], fields?.["attempt"]]),
      [[versionId, 1]],
    );
  });

  it("hears of a rotation that is given up after it has failed", async () => {
    await failRotation();

    await leader.node.call("AbandonRotation", { secretId: "db" });

    assert.equal(leader.node.parts.trail.of("RotationAbandoned").length, 1);
  });

  it("hears once of a rotation that succeeded, also when the answer to that was lost", async () => {
    const { group } = leader.node;
    const propose = group.propose.bind(group);
    target.at = (point) => {
      if (point !== "before finish") return;
      group.propose = async (command) => {
        group.propose = propose;
        await propose(command);
        throw refuseCall("outcome_unknown", { reason: "leadership_lost" });
      };
    };
    await leader.rotate();

    await leader.settle();

    const told = leader.events.map(({ name }) => name);
    assert.deepEqual(told, ["RotationStarted", "RotationSucceeded"]);
  });
});
