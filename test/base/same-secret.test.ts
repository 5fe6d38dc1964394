import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { isSameSecret } from "../../src/base/same-secret.ts";

describe("isSameSecret", () => {
  const secret = Uint8Array.from({ length: 32 }, (_, place) => place);

  it("is true of the same bytes, wherever they are", () => {
    assert.ok(isSameSecret(secret, Buffer.from(secret)));
    assert.ok(isSameSecret(new Uint8Array(), new Uint8Array()));
  });

  it("is false when a single bit is another, whichever", () => {
    for (let bit = 0; bit < secret.length * 8; bit += 1) {
      const other = Uint8Array.from(secret);
      other[bit >> 3] = (other[bit >> 3] ?? 0) ^ (1 << (bit & 7));

      assert.equal(isSameSecret(secret, other), false, String(bit));
    }
  });

  it("is false for the beginning of it, and for more than it", () => {
    assert.equal(isSameSecret(secret.subarray(1), secret), false);
    assert.equal(isSameSecret(Buffer.concat([secret, secret]), secret), false);
  });
});
