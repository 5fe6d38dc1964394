import { describe, it } from "mocha";
import assert from "node:assert/strict";
import { eventLoopDelay } from "../../../src/node/metrics.ts";
import { until } from "../../support/waiting.ts";

describe("the delay of the event loop", () => {
  it("is as long as something held it up, for every reader, until its window ends", async () => {
    let longestMs = 0;
    const figure = eventLoopDelay((ms) => (longestMs = Math.max(longestMs, ms)), 500);
    const worst = async (): Promise<number> => (await figure.read()).at(-1)?.[1] ?? Number.NaN;
    const end = performance.now() + 2_000;
    while (performance.now() < end);
    await until("the delay is sampled", () => longestMs >= 1_900);

    const [first, second] = [await worst(), await worst()];

    assert.ok(first >= 1.9, `${first} s`);
    assert.equal(second, first);
    await until("the delay has left the window", async () => (await worst()) < 1.9);
    figure.stop();
  });
});
