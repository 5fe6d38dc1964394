import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { characterCount, textOf, utf8, utf8Key, shortLivedBytes } from "../../src/base/bytes.ts";

describe("utf8 and textOf", () => {
  for (const text of ["", "abc", "\ufeff", "\ufeffabc", "\ufeff\ufeff{}", "é😀\u0000"]) {
    it(`give ${JSON.stringify(text)} back to the character`, () => {
      assert.equal(textOf(utf8(text)), text);
    });
  }

  it("give nothing for what is not UTF-8", () => {
    assert.equal(textOf(Uint8Array.of(0x61, 0xff)), undefined);
  });
});

describe("characterCount", () => {
  it("counts a surrogate pair as one character, and a lone surrogate too", () => {
    const texts = ["", "aé", "😀a😀", "\ud800a", "\udc00\ud800", "\ud800😀"];
    assert.deepEqual(texts.map(characterCount), [0, 2, 3, 2, 2, 2]);
  });
});

describe("utf8Key", () => {
  const last = "\u007f";
  for (const text of ["", "prod/db", last, "prod/\u0080", "é😀\u0000", "\ud800"]) {
    for (const length of [0, 127, 128, 129]) {
      it(`gives the bytes of utf8 for ${JSON.stringify(text)} after ${length} letters`, () => {
        const whole = "a".repeat(length) + text;

        assert.deepEqual(utf8Key(whole), utf8(whole));
      });
    }
  }
});

describe("shortLivedBytes", () => {
  it("gives zeros that nobody else has, of any length", () => {
    const lengths = [0, 1, 1_000, 16_384, 16_385, 70_000];
    for (const length of Array.from({ length: 20 }, () => lengths).flat()) {
      const bytes = shortLivedBytes(length);

      assert.deepEqual(bytes, new Uint8Array(length));
      bytes.fill(1);
    }
  });
});
