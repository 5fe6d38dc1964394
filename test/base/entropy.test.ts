import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { systemEntropy } from "../../src/base/entropy.ts";

describe("systemEntropy", () => {
  it("gives each caller bytes that nobody else has, of any number", () => {
    const drawn = Array.from({ length: 2_000 }, (_, at) => systemEntropy.bytes(16 + (at % 60)));
    const beginnings = drawn.map((bytes) => Buffer.from(bytes.subarray(0, 16)).toString("hex"));

    assert.equal(new Set(beginnings).size, drawn.length);
    assert.equal(new Set(drawn.map(({ buffer }) => buffer)).size, drawn.length);
    for (const [at, { length }] of drawn.entries()) assert.equal(length, 16 + (at % 60));
  });
});
