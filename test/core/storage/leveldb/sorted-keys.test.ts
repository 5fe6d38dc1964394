import assert from "node:assert/strict";
import * as fc from "fast-check";
import { describe, it } from "mocha";
import { SortedKeys } from "../../../../src/core/storage/leveldb/point-in-time-view.ts";

describe("SortedKeys", () => {
  it("give the keys of a range in order, however adding and looking take turns", async () => {
    const key = fc.string({ unit: fc.constantFrom("\0", "a", "b", "\xff"), maxLength: 5 });
    const turn = fc.record({ added: fc.array(key, { size: "medium" }), gte: key, lt: key });
    await fc.assert(
      fc.property(fc.array(turn, { maxLength: 30 }), (turns) => {
        const keys = new SortedKeys();
        const all = new Set<string>();
        for (const { added, gte, lt } of turns) {
          for (const each of added) {
            if (!all.has(each)) keys.add(each);
            all.add(each);
          }
          const expected = [...all].filter((each) => each >= gte && each < lt).sort();
          assert.deepEqual(keys.within({ gte, lt }), expected);
        }
      }),
      { seed: 1 },
    );
  });
});
