import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { describe, it } from "mocha";
import { systemEntropy } from "../../../src/base/entropy.ts";
import { mintAccessKey, mintToken, readToken } from "../../../src/core/crypto/credential-text.ts";

describe("mintToken", () => {
  it("makes a token that says its id, its secret's digest and its own checksum", () => {
    const { token, id, secretSha256 } = mintToken(systemEntropy);

    const [, named, secret = ""] = /^hft_(\w{22})_(\w{43})_\w{6}$/.exec(token) ?? [];
    assert.equal(named, id);
    assert.deepEqual(Buffer.from(secretSha256), createHash("sha256").update(secret).digest());
    assert.deepEqual(readToken(token), { id, secretSha256 });
  });

  it("keeps its length whatever is drawn", () => {
    for (const byte of [0, 1, 255]) {
      const { token } = mintToken({ bytes: (count) => new Uint8Array(count).fill(byte) });
      assert.equal(token.length, 77);
      assert.ok(readToken(token));
    }
  });
});

describe("readToken", () => {
  it("reads nothing else", () => {
    const { token } = mintToken(systemEntropy);
    for (const text of ["", "hft_", token.slice(1), `${token} `, `${token}\n`, `${token}a`]) {
      assert.equal(readToken(text), undefined, text);
    }
  });
});

describe("mintAccessKey", () => {
  it("makes keys in the form that configuration files take", () => {
    const { accessKeyId, secretAccessKey } = mintAccessKey(systemEntropy);

    assert.match(accessKeyId, /^HFKA[A-Z2-7]{16}$/);
    assert.match(secretAccessKey, /^[A-Za-z0-9+/]{40}$/);
  });
});
