// Encrypts what a node caches in memory, under a random key that is never stored. Unlike a stored
// blob, a box needs no derived key, because it never leaves the process.
import type { Entropy } from "../../base/entropy.ts";
import { Plaintext } from "../../base/plaintext.ts";
import { boxOverheadBytes, nonceBytes, secretbox } from "./sealed-blob.ts";
import { keyBytes, SecretKey } from "./secret-key.ts";
import { assert } from "../../base/assert.ts";

export class CacheCipher implements Disposable {
  readonly #entropy: Entropy;
  readonly #key: SecretKey;

  constructor(entropy: Entropy) {
    this.#entropy = entropy;
    this.#key = SecretKey.take(entropy.bytes(keyBytes));
  }

  encrypt(plaintext: Plaintext): Uint8Array {
    const [bytes, nonce] = [plaintext.reveal(), this.#entropy.bytes(nonceBytes)];
    const blob = new Uint8Array(nonceBytes + boxOverheadBytes + bytes.length);
    blob.set(nonce);
    secretbox.seal(blob.subarray(nonceBytes), bytes, nonce, this.#key.reveal());
    return blob;
  }

  decrypt(blob: Uint8Array): Plaintext {
    const [nonce, box] = [blob.subarray(0, nonceBytes), blob.subarray(nonceBytes)];
    const bytes = new Uint8Array(box.length - boxOverheadBytes);
    const isAuthentic = secretbox.open(bytes, box, nonce, this.#key.reveal());
    assert(isAuthentic, "a cached entry is encrypted under the cache's key");
    return Plaintext.take(bytes);
  }

  [Symbol.dispose](): void {
    this.#key[Symbol.dispose]();
  }
}
