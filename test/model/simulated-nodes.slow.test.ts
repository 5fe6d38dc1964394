import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { compare } from "./compare.ts";
import { simulatedNodes } from "./simulated-nodes.ts";

describe("three simulated nodes whose leaders are killed, and the model", () => {
  for (const seed of [1, 2, 3, 4, 5]) {
    it(`answer 1,000 random calls alike, from seed ${seed}`, async () => {
      const { answered, refused } = await compare(seed, {
        open: simulatedNodes(seed),
        choices: { time: "real", kills: true },
        calls: 1_000,
        again: (from) =>
          `npm run campaign -- model --nodes simulated --calls 1000 --sequences 1 --seed ${from}`,
      });

      assert.ok(
        refused > 200 && answered - refused > 200,
        `${refused} of ${answered} were refused`,
      );
    });
  }
});
