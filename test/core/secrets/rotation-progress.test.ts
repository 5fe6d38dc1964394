import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { epochMs } from "../../../src/base/ids.ts";
import { rotationDueAt, type SecretRotation } from "../../../src/core/secrets/rotation.ts";
import {
  attempted,
  begun,
  cancelled,
  configured,
  failed,
  postponed,
  stepped,
  succeeded,
} from "../../../src/core/secrets/rotation-progress.ts";
import { storedSecretArn } from "../../../src/base/arn.ts";
import { daysLater, secretIn } from "./example-secret.ts";
import { rotationIn } from "./example-rotation.ts";

const day = 86_400_000;
const now = daysLater(3);
const wish = {
  functionArn: "arn:function",
  rules: { automaticallyAfterDays: 10 },
  partner: undefined,
  principal: new Uint8Array(),
};

function endOfDay(days: number): number {
  return (Math.floor(daysLater(days) / day) + 1) * day;
}

function runOf(rotation: SecretRotation) {
  assert.ok(rotation.run !== undefined);
  return rotation.run;
}

describe("a rotation", () => {
  it("is due so many days after the last value, when it is configured", () => {
    const rotation = configured(secretIn("v1[C]"), wish, now);

    assert.equal(rotation.dueBy, endOfDay(10));
    assert.ok(rotation.isEnabled);
  });

  it("keeps what a change does not name", () => {
    const before = configured(secretIn("v1[C]"), wish, now);
    const secret = secretIn("v1[C]", { rotation: cancelled(before, now) });

    const again = configured(secret, { ...wish, rules: undefined }, now);

    assert.deepEqual(again.rules, wish.rules);
    assert.equal(again.dueBy, before.dueBy);
  });

  it("has no date without rules, nor once it is cancelled", () => {
    const withoutRules = configured(secretIn("v1[C]"), { ...wish, rules: undefined }, now);
    const off = cancelled(configured(secretIn("v1[C]"), wish, now), now);

    assert.equal(withoutRules.dueBy, undefined);
    assert.deepEqual([off.dueBy, off.window, off.isEnabled], [undefined, undefined, false]);
    assert.deepEqual([off.rules, off.functionArn], [wish.rules, "arn:function"]);
  });

  it("goes through attempts and steps, and promises the next date when it succeeds", () => {
    const configuration = configured(secretIn("v1[C]"), wish, now);
    const start = { versionId: "v2", purpose: "rotation", now } as const;

    const first = begun(configuration, start);
    const tried = attempted(first, runOf(first), "a");
    const set = stepped(tried, runOf(tried), "test");
    const problem = {
      problem: "no answer",
      at: daysLater(3.5),
      until: daysLater(4),
      versionId: "v2",
    };
    const waiting = postponed(set, runOf(set), problem);
    const again = attempted(waiting, runOf(waiting), "b");
    const done = succeeded(again, runOf(again), daysLater(3.6));

    assert.deepEqual(
      [first, tried, set, again].map(({ run }) => [run?.attempt, run?.step]),
      [
        [0, "create"],
        [1, "create"],
        [1, "test"],
        [2, "create"],
      ],
    );
    assert.equal(waiting.run?.refusedValues, 0);
    assert.deepEqual([done.run?.state, done.rotatedAt], ["succeeded", daysLater(3.6)]);
    assert.equal(done.dueBy, endOfDay(13.6));
  });

  it("counts the values that were refused", () => {
    const running = rotationIn("running");
    const problem = { problem: "too short", at: now, until: now, versionId: "v3" };

    const { run } = postponed(running, runOf(running), problem);

    assert.deepEqual([run?.versionId, run?.refusedValues], ["v3", 1]);
  });

  it("keeps the date that it missed, and has another window", () => {
    const running = { ...rotationIn("running"), dueBy: daysLater(1) };

    const after = failed(running, runOf(running), { problem: "no answer", now });

    assert.equal(after.dueBy, daysLater(1));
    assert.equal(after.window?.opensAt, endOfDay(3));
    assert.equal(after.run?.problem, "no answer");
  });

  it("that only tested the settings changes no date", () => {
    const testing = rotationIn("running", "test");

    const passed = succeeded(testing, runOf(testing), now);
    const broken = failed(testing, runOf(testing), { problem: "no", now });

    assert.deepEqual([passed.rotatedAt, passed.dueBy], [undefined, testing.dueBy]);
    assert.deepEqual([broken.window, broken.dueBy], [undefined, testing.dueBy]);
  });
});

describe("rotationDueAt", () => {
  const window = { opensAt: daysLater(20), closesAt: daysLater(21) };

  it("is when the run goes on, while there is one", () => {
    const secret = secretIn("v1[C]", { rotation: { ...rotationIn("running"), window } });
    assert.equal(rotationDueAt(secret), daysLater(5));
  });

  it("is nothing without a window, or when rotation is off", () => {
    const off = { ...rotationIn("succeeded"), window, isEnabled: false };
    for (const rotation of [rotationIn("succeeded"), off]) {
      assert.equal(rotationDueAt(secretIn("v1[C]", { rotation })), undefined);
    }
    assert.equal(rotationDueAt(secretIn("v1[C]")), undefined);
  });

  it("spreads a thousand secrets over the first quarter of their window, each at its own time", () => {
    const rotation = { ...rotationIn(undefined), window };
    const moments = Array.from({ length: 1_000 }, (_, place) => {
      const arn = storedSecretArn(`arn:aws:secretsmanager:us-east-1:000000000000:secret:s${place}`);
      const secret = secretIn("v1[C]", { arn, rotation });
      assert.equal(rotationDueAt(secret), rotationDueAt(secret));
      return (rotationDueAt(secret) ?? epochMs(0)) - window.opensAt;
    });

    assert.ok(moments.every((moment) => moment >= 0 && moment < day / 4));
    const hours = Array.from(
      { length: 6 },
      (_, hour) => moments.filter((moment) => Math.floor(moment / 3_600_000) === hour).length,
    );
    for (const count of hours) assert.ok(count > 100 && count < 240, `${count} in one hour`);
  });
});
