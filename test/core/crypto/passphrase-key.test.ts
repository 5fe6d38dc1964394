import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { hex } from "../../../src/base/bytes.ts";
import { KeyringError } from "../../../src/core/crypto/keyring-fields.ts";
import { newPassphraseSource, passphraseKey } from "../../../src/core/crypto/passphrase-key.ts";

const source = { kind: "passphrase", salt: new Uint8Array(16).fill(7), costLog2: 15 } as const;

describe("passphraseKey", () => {
  it("is the same key for the same passphrase, salt and cost, for ever", async () => {
    using key = await passphraseKey("correct horse battery", source);

    assert.equal(hex(key.reveal()), golden);
  });

  it("takes letters for the same however they were typed", async () => {
    using composed = await passphraseKey("caf\u00e9 at the corner", source);
    using decomposed = await passphraseKey("cafe\u0301 at the corner", source);

    assert.ok(composed.isSameAs(decomposed));
  });

  it("refuses parameters that somebody made too cheap, too dear, or shorter", async () => {
    for (const tampered of [
      { ...source, costLog2: 14 },
      { ...source, costLog2: 21 },
      { ...source, costLog2: 0 },
      { ...source, salt: new Uint8Array(0) },
    ]) {
      await assert.rejects(passphraseKey("correct horse battery", tampered), KeyringError);
    }
  });

  it("has half a second's cost and a salt of its own for a new seal", () => {
    const entropy = { bytes: (count: number) => new Uint8Array(count).fill(3) };

    const made = newPassphraseSource({ ...entropy, below: () => 0, uuid: () => "" });

    assert.deepEqual(made, { kind: "passphrase", salt: new Uint8Array(16).fill(3), costLog2: 17 });
  });
});

/** Written down when the derivation was made: never changed. */
const golden = "32d0fe05ebcf200bf91b455ed5d9497388590f23f5c6219f5dbf5e8dae41c3b7";
