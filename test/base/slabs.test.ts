import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { shortLivedBytes, slabAllocator, utf8 } from "../../src/base/bytes.ts";
import { Plaintext, valueBytes, valueUtf8 } from "../../src/base/plaintext.ts";

describe("pieces of slabs", () => {
  it("are zeros, and no byte is given twice", () => {
    const allocate = slabAllocator();
    const pieces = Array.from({ length: 250 }, (_, at) => {
      const piece = allocate((at * at * 7) % 20_000);
      assert.ok(piece.every((byte) => byte === 0));
      return piece.fill(at + 1);
    });

    for (const [at, piece] of pieces.entries()) assert.ok(piece.every((byte) => byte === at + 1));
  });

  it("keep values in the clear apart from all else, and hold nothing of one that was wiped", () => {
    const text = "Grüße, 世界 🔑";
    const value = Plaintext.take(valueUtf8(text));
    const slab = Buffer.from(value.reveal().buffer);

    assert.deepEqual(value.reveal(), utf8(text));
    assert.notEqual(valueBytes(8).buffer, shortLivedBytes(8).buffer);
    assert.ok(slab.includes(text));
    value[Symbol.dispose]();
    assert.ok(!slab.includes(text));
  });
});
