import assert from "node:assert/strict";
import * as fc from "fast-check";
import { describe, it } from "mocha";
import { byteText } from "../../../../src/base/bytes.ts";
import {
  keyBytes,
  keyText,
  textInKey,
  u64AtEnd,
  u64Text,
} from "../../../../src/core/storage/codecs/keys.ts";

describe("keys as text", () => {
  it("are their bytes, and sort as LevelDB sorts those", async () => {
    const key = fc.uint8Array({ maxLength: 4 });
    await fc.assert(
      fc.property(key, key, (one, other) => {
        assert.deepEqual(keyBytes(keyText(other), one), Buffer.concat([one, other]));
        assert.equal(keyText(one) < keyText(other), Buffer.compare(one, other) < 0);
      }),
      { seed: 1 },
    );
  });

  it("hold any safe number in eight bytes, the highest first", async () => {
    await fc.assert(
      fc.property(fc.maxSafeNat(), (number) => {
        assert.equal(Buffer.from(keyBytes(u64Text(number))).readBigUInt64BE(), BigInt(number));
        assert.equal(u64AtEnd(`o${u64Text(number)}`), number);
      }),
      { seed: 1 },
    );
  });

  it("give back any text that is in them, and none for bytes that are not UTF-8", async () => {
    await fc.assert(
      fc.property(fc.string({ unit: "binary" }), (text) => textInKey(byteText(text)) === text),
      { seed: 1 },
    );
    assert.equal(textInKey("a\xff"), undefined);
  });
});
