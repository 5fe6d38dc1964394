// One seed of each kind of run. long-core-simulation.slow.test.ts has many.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { CoreSimulation } from "./core-simulation.ts";

const events = 4000;

describe("a group of cores", () => {
  for (const nodes of [3, 5]) {
    it(`of ${String(nodes)} stays right through every fault, and recovers when they end`, () => {
      assert.ok(new CoreSimulation({ seed: 1, nodes, events }).run().committed > 0);
    });
  }

  for (const nodes of [1, 3]) {
    it(`of ${String(nodes)} stays right while its members change, and recovers`, () => {
      const { changes } = new CoreSimulation({ seed: 1, nodes, events, membership: "busy" }).run();

      assert.ok(changes > 0);
    });
  }

  it("repeats itself from its seed", () => {
    const once = new CoreSimulation({ seed: 7, nodes: 3, events }).run();
    const again = new CoreSimulation({ seed: 7, nodes: 3, events }).run();

    assert.deepEqual(again, once);
  });

  it("does something else from another seed", () => {
    const one = new CoreSimulation({ seed: 7, nodes: 3, events }).run();
    const other = new CoreSimulation({ seed: 8, nodes: 3, events }).run();

    assert.notEqual(other.hash, one.hash);
  });
});
