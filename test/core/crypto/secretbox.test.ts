import { randomBytes } from "node:crypto";
import { describe, it } from "mocha";
import assert from "node:assert/strict";
import {
  boxOverheadBytes,
  nativeSecretbox,
  nonceBytes,
  portableSecretbox,
  secretbox,
  type Secretbox,
} from "../../../src/core/crypto/sealed-blob.ts";

const key = Uint8Array.from(randomBytes(32));
const nonce = Uint8Array.from(randomBytes(nonceBytes));

function seal(maker: Secretbox, plaintext: Uint8Array): Uint8Array {
  const box = new Uint8Array(plaintext.length + boxOverheadBytes);
  maker.seal(box, plaintext, nonce, key);
  return box;
}

function open(maker: Secretbox, box: Uint8Array, under: Uint8Array = key): Uint8Array | undefined {
  const plaintext = new Uint8Array(Math.max(box.length - boxOverheadBytes, 0));
  if (maker.open(plaintext, box, nonce, under)) return plaintext;
  assert.deepEqual(plaintext, new Uint8Array(plaintext.length), "nothing of it was opened");
  return undefined;
}

describe("the two makers of secretboxes", () => {
  const native = nativeSecretbox();

  it("are both there, and the faster one is used", () => {
    assert.ok(native !== undefined, "sodium-native is an optional package, and not installed");
    assert.notEqual(secretbox, portableSecretbox);
  });

  it("make the same boxes, and open each other's", () => {
    assert.ok(native !== undefined);
    for (const length of [0, 1, 15, 16, 17, 63, 64, 65, 1_024, 66_560]) {
      const plaintext = Uint8Array.from(randomBytes(length));
      const box = seal(native, plaintext);
      assert.deepEqual(box, seal(portableSecretbox, plaintext));
      // As it lies in a blob: in the middle of other bytes.
      const around = Buffer.concat([randomBytes(7), box, randomBytes(9)]);
      const inside = around.subarray(7, 7 + box.length);
      for (const one of [native, portableSecretbox]) {
        assert.deepEqual(open(one, inside), plaintext);
      }
    }
  });

  it("open nothing that was changed, cut or sealed with another key", () => {
    assert.ok(native !== undefined);
    for (const one of [native, portableSecretbox]) {
      const box = seal(portableSecretbox, randomBytes(40));
      for (const at of box.keys()) {
        const changed = Uint8Array.from(box, (byte, index) => (index === at ? byte ^ 1 : byte));
        assert.equal(open(one, changed), undefined);
        assert.equal(open(one, box.subarray(0, at)), undefined);
      }
      assert.equal(open(one, box, randomBytes(32)), undefined);
    }
  });
});
