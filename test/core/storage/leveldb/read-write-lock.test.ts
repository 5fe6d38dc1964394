import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { ReadWriteLock } from "../../../../src/core/storage/leveldb/database.ts";

describe("Turns", () => {
  it("lets readers in together, a writer alone, and each in the order in which it came", async () => {
    const turns = new ReadWriteLock();
    const steps: string[] = [];
    const task = (name: string) => async (): Promise<void> => {
      steps.push(`${name} begins`);
      for (let tick = 0; tick < 5; tick += 1) await Promise.resolve();
      steps.push(`${name} ends`);
    };

    const all = [turns.read(task("r1")), turns.read(task("r2"))];
    assert.deepEqual(steps.splice(0), ["r1 begins", "r2 begins"]);
    all.push(turns.write(task("w1")), turns.read(task("r3")), turns.write(task("w2")));
    assert.deepEqual(steps, []);
    await Promise.all(all);

    const inTurn = ["w1", "r3", "w2"].flatMap((name) => [`${name} begins`, `${name} ends`]);
    assert.deepEqual(steps, ["r1 ends", "r2 ends", ...inTurn]);
  });

  it("goes on after one that failed", async () => {
    const turns = new ReadWriteLock();
    const failing = turns.write(() => Promise.reject(new Error("no")));
    const next = turns.read(() => Promise.resolve("read"));

    await assert.rejects(failing, /no/);
    assert.equal(await next, "read");
  });
});
