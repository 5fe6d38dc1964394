import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { KeyProgramTest } from "../../../../src/core/services/unsealing/key-program-test.ts";
import { SetClock } from "../../../support/set-clock.ts";
import { SetTimers } from "../../../support/set-timers.ts";

describe("the test of a key program that has passed once", () => {
  async function passedTest() {
    const timers = new SetTimers();
    const test = new KeyProgramTest({ clock: new SetClock(), later: timers.later });
    assert.equal(await test.findProblem("seal", "daily", async () => undefined), undefined);
    return { test, timers };
  }

  it("runs again after a rekey", async () => {
    const { test } = await passedTest();

    const problem = await test.findProblem("next seal", "daily", async () => "denied");

    assert.match(String(problem?.message), /would stay sealed/);
  });

  it("says that it has not checked a program that now hangs", async () => {
    const { test, timers } = await passedTest();

    const problem = test.findProblem("seal", "fresh", () => new Promise(() => undefined));
    await timers.run(1);

    assert.match(String((await problem)?.message), /^Not checked/);
  });
});
