// Which writes to a rotated login postpone its next rotation.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { samePasswordPrefix } from "../../../src/contract/same-password.ts";
import { dayMs } from "../../../src/core/secrets/limits.ts";
import { startDevNode } from "../../cli/dev-node.ts";
import { token, type ServiceNode } from "../../core/services/service-node.ts";
import { MovableClock } from "../../support/movable-clock.ts";
import { copy, minuteMs, scheduled, secretId } from "./scheduled-login.ts";
import { loginWith } from "./stored-login.ts";

/** Writes the login with another list of addresses, and the same password. */
async function rewrite(node: ServiceNode, prefix: string): Promise<void> {
  const clientRequestToken = node.parts.entropy.uuid();
  const secretString = loginWith({ sameServer: [], dbname: "shop" });
  const versions = [{ secretString, versionId: prefix + clientRequestToken }];
  const changes = [{ name: secretId, action: "update", versions }];
  await node.call("ChangeSecrets", { changes, clientRequestToken });
}

async function datesOf(node: ServiceNode) {
  const { rotation = {} } = await node.call("DescribeRotation", { secretId });
  const { dueDate, nextRotationDate, overdue } = rotation;
  return { dueDate, nextRotationDate, overdue };
}

function scheduleEvery(node: ServiceNode, automaticallyAfterDays: number, id: number) {
  const request = { secretId, clientRequestToken: token(id), rotateImmediately: false };
  return node.call("RotateSecret", { ...request, rotationRules: { automaticallyAfterDays } });
}

describe("a write to a rotated login", () => {
  it("by a set-up leaves an overdue rotation overdue", async () => {
    const { node, leader } = await scheduled(copy);
    await leader.after(3 * dayMs);
    const before = await datesOf(node);
    assert.equal(before.overdue, true);

    await rewrite(node, samePasswordPrefix);

    assert.deepEqual(await datesOf(node), before);
  });

  it("by another client counts as a rotation, even with the same password", async () => {
    const { node, leader } = await scheduled(copy);
    await leader.after(3 * dayMs);

    await rewrite(node, "");

    const { overdue, dueDate } = await datesOf(node);
    assert.equal(overdue, undefined);
    assert.ok(Number(dueDate) > node.clock.now());
  });

  it("by a set-up lets an overdue rotation start without waiting for the next hourly pass", async () => {
    const { node, leader, hasRotated } = await scheduled(copy);
    await leader.after(3 * dayMs);
    await node.call("DeleteSecret", { secretId: "job/URL" });

    await rewrite(node, samePasswordPrefix);
    await leader.after(minuteMs);

    assert.equal(hasRotated(), true);
  });

  for (const count of [1, 2]) {
    it(`by ${count} set-ups is not the date from which a new schedule counts`, async () => {
      const { node, leader } = await scheduled({});
      await scheduleEvery(node, 30, 50);
      await leader.after(10 * dayMs);
      const before = await datesOf(node);

      for (let at = 0; at < count; at += 1) await rewrite(node, samePasswordPrefix);
      await scheduleEvery(node, 30, 51);
      await leader.settle();

      assert.deepEqual(await datesOf(node), before);
    });
  }

  it("by a set-up keeps the date of a manual write before it for a new schedule", async () => {
    const { node, leader } = await scheduled({});
    await scheduleEvery(node, 30, 50);
    await leader.after(10 * dayMs);
    await rewrite(node, "");
    await leader.after(10 * dayMs);
    const before = await datesOf(node);

    await rewrite(node, samePasswordPrefix);
    await scheduleEvery(node, 30, 51);
    await leader.settle();

    assert.deepEqual(await datesOf(node), before);
  });

  it("by a set-up keeps the date on a whole node", async () => {
    const clock = new MovableClock();
    await using node = await startDevNode({ clock });
    const { client } = node;
    await client.createSecret({ name: secretId, secretString: loginWith() });
    const rotationRules = { automaticallyAfterDays: 30 };
    const schedule = {
      rotationLambdaArn: "random-value",
      rotationRules,
      rotateImmediately: false,
    };
    await client.rotateSecret({ secretId, ...schedule });
    const dueBy = async () => Number((await client.describeSecret({ secretId })).nextRotationDate);
    const before = await dueBy();
    clock.advance(10 * dayMs);

    const clientRequestToken = samePasswordPrefix + token(1);
    await client.putSecretValue({ secretId, clientRequestToken, secretString: loginWith() });

    assert.equal(await dueBy(), before);
  });
});
