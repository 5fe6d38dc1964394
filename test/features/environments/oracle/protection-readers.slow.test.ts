import assert from "node:assert/strict";
import { seeds } from "./generator.ts";
import { compareReaders } from "./protection/readers.ts";

const seedCount = 150;

describe("the readers of many random environments", () => {
  const counts = new Set<number>();

  for (const seed of seeds(seedCount)) {
    it(`are the same for who-can, the guard and the real read (seed ${seed})`, async () => {
      counts.add(await compareReaders(seed));
    });
  }

  it("have been none, one, and more than a rejection names", function () {
    if (seeds(seedCount).length < seedCount) this.skip();
    assert.deepEqual(
      [0, 1, 4].filter((count) => !counts.has(count)),
      [],
    );
  });
});
