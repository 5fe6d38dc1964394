import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createHmac, hkdfSync, randomBytes } from "node:crypto";
import { describe, it } from "mocha";
import { hkdfSha256, hmacSha256 } from "../../../src/core/crypto/keyed-hash.ts";

/** Around the block of SHA-256, and around what is hashed in one go. */
const lengths = [0, 1, 31, 32, 55, 56, 63, 64, 65, 500, 4_031, 4_032, 4_033, 70_000];

describe("hmacSha256", () => {
  it("is what Node makes of it, however long the key and the text are", () => {
    for (const keyLength of [0, 1, 32, 63, 64, 65, 200]) {
      const key = randomBytes(keyLength);
      for (const length of lengths) {
        const text = randomBytes(length);
        const cut = Math.floor(length / 3);

        const digest = hmacSha256(key, [text.subarray(0, cut), text.subarray(cut)]);

        const expected = createHmac("sha256", key).update(text).digest();
        assert.deepEqual(Buffer.from(digest), expected, `${keyLength}, ${length}`);
      }
    }
  });

  it("gives bytes of their own, which the next one does not touch", () => {
    const [key, text] = [randomBytes(32), randomBytes(100)];
    const digest = hmacSha256(key, [text]);
    const before = Uint8Array.from(digest);

    hmacSha256(randomBytes(32), [randomBytes(100)]);

    assert.deepEqual(digest, before);
    assert.equal(digest.buffer.byteLength, digest.length);
  });
});

describe("hkdfSha256", () => {
  it("is the same without libsodium", () => {
    const folder = new URL("../../../src/core/crypto", import.meta.url).href;
    const program = `
      import { sodium } from "${folder}/sodium.js";
      import { hkdfSha256 } from "${folder}/keyed-hash.js";
      const derived = hkdfSha256(...["key", "salt", "context"].map((text) => Buffer.from(text)));
      console.log(typeof sodium, derived.join());`;

    const said = execFileSync(process.execPath, [
      "--no-addons",
      "--input-type=module",
      "-e",
      program,
    ]);

    const expected = new Uint8Array(hkdfSync("sha256", "key", "salt", "context", 64));
    assert.equal(said.toString(), `undefined ${expected.join()}\n`);
  });

  it("is what Node makes of it", () => {
    for (const length of lengths.filter((each) => each <= 1_024)) {
      const [key, salt, context] = [randomBytes(32), randomBytes(32), randomBytes(length)];

      const derived = hkdfSha256(key, salt, context);

      assert.deepEqual(
        Buffer.from(derived),
        Buffer.from(hkdfSync("sha256", key, salt, context, 64)),
      );
    }
  });
});
