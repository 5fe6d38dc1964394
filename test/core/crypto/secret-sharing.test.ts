import assert from "node:assert/strict";
import * as fc from "fast-check";
import { describe, it } from "mocha";
import { combine, split } from "shamir-secret-sharing";
import { systemEntropy } from "../../../src/base/entropy.ts";
import {
  inverse,
  joinSecret,
  product,
  splitSecret,
} from "../../../src/core/crypto/secret-sharing.ts";

describe("the field of 256 elements", () => {
  it("multiplies as the standard of AES says", () => {
    // FIPS 197, 4.2 and 4.2.1.
    const rows = [
      [0x57, 0x83, 0xc1],
      [0x57, 0x13, 0xfe],
      [0x57, 0x02, 0xae],
      [0x57, 0x10, 0x07],
      [0x53, 0xca, 0x01],
    ] as const;
    for (const [one, other, expected] of rows) {
      assert.equal(product(one, other), expected);
      assert.equal(product(other, one), expected);
    }
  });

  it("has an inverse of every element but 0", () => {
    for (let element = 1; element < 256; element += 1) {
      assert.equal(product(element, inverse(element)), 1, `${element}`);
    }
  });
});

const splits = fc
  .record({
    secret: fc.uint8Array({ minLength: 1, maxLength: 40 }),
    count: fc.integer({ min: 2, max: 20 }),
    threshold: fc.integer({ min: 2, max: 20 }),
    order: fc.iterator(fc.nat(), { minLength: Infinity }),
  })
  .filter(({ count, threshold }) => threshold <= count);

describe("a secret that was split", () => {
  it("is joined from enough points in any order, and by another program too", async () => {
    await fc.assert(
      fc.property(splits, async ({ secret, count, threshold, order }) => {
        const points = splitSecret(secret, { count, threshold }, systemEntropy);
        const some = inAnyOrder(points, order).slice(0, threshold);

        assert.deepEqual(joinSecret(some), secret);
        assert.deepEqual(joinSecret(points), secret);
        const theirs = some.map(({ x, y }) => Uint8Array.of(...y, x));
        assert.deepEqual(await combine(theirs), secret);
      }),
      { seed: 1, numRuns: 100 },
    );
  });

  it("is joined when another program has split it", async () => {
    await fc.assert(
      fc.property(splits, async ({ secret, count, threshold, order }) => {
        const theirs = await split(secret, count, threshold);
        const points = theirs.map((share) => ({ x: share.at(-1) ?? 0, y: share.slice(0, -1) }));

        assert.deepEqual(joinSecret(inAnyOrder(points, order).slice(0, threshold)), secret);
      }),
      { seed: 1, numRuns: 100 },
    );
  });

  it("may be any other as far as one point too few can tell", () => {
    const secret = Uint8Array.of(42);
    const points = splitSecret(secret, { count: 3, threshold: 3 }, systemEntropy).slice(0, 2);

    // For every value of the byte there is one third point that gives it.
    const joined = Array.from({ length: 256 }, (_, value) =>
      joinSecret([...points, { x: 3, y: Uint8Array.of(value) }]).at(0),
    );

    assert.equal(new Set(joined).size, 256);
  });

  it("is not joined from one point twice", () => {
    const [point] = splitSecret(Uint8Array.of(1), { count: 2, threshold: 2 }, systemEntropy);
    assert.ok(point);
    assert.throws(() => joinSecret([point, point]), /each place once/);
  });
});

function inAnyOrder<Item>(items: readonly Item[], order: Iterable<number>): readonly Item[] {
  const left = [...items];
  const taken: Item[] = [];
  for (const draw of order) {
    taken.push(...left.splice(draw % left.length, 1));
    if (left.length === 0) return taken;
  }
  return taken;
}
