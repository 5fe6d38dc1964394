import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { criticalT, ratioInterval } from "../../scripts/benchmark/interval.ts";

function assertNear(actual: number, expected: number): void {
  assert.ok(Math.abs(actual / expected - 1) < 0.001, `${actual} is not near ${expected}`);
}

describe("the confidence interval of paired ratios", () => {
  it("uses the critical values of Student's t distribution", () => {
    assertNear(criticalT(0.95, 1), 12.706);
    assertNear(criticalT(0.95, 2), 4.303);
    assertNear(criticalT(0.95, 9), 2.262);
    assertNear(criticalT(0.99, 4), 4.604);
    assertNear(criticalT(0.99, 120), 2.617);
  });

  it("is the t interval of the logarithms", () => {
    // The logarithms have a mean of 0.2 and a standard deviation of 0.1.
    const { ratio, low, high } = ratioInterval([0.1, 0.2, 0.3].map(Math.exp), 0.95);
    const margin = (4.303 * 0.1) / Math.sqrt(3);

    assertNear(ratio, Math.exp(0.2));
    assertNear(low, Math.exp(0.2 - margin));
    assertNear(high, Math.exp(0.2 + margin));
  });

  it("is inverted when the builds change sides", () => {
    const ratios = [1.5, 0.9, 1.2, 2];
    const forward = ratioInterval(ratios, 0.95);
    const backward = ratioInterval(
      ratios.map((ratio) => 1 / ratio),
      0.95,
    );

    assertNear(backward.low, 1 / forward.high);
    assertNear(backward.high, 1 / forward.low);
  });

  it("is unbounded for a single pair", () => {
    assert.deepEqual(ratioInterval([1], 0.95), { ratio: 1, low: 0, high: Infinity });
  });
});
