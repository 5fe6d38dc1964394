// Encrypts what a node caches in memory, under a random key that is never stored.
import type { Entropy } from "../../base/entropy.ts";
import { Plaintext } from "../../base/plaintext.ts";
import { open, seal } from "./sealed-blob.ts";
import { keyBytes, SecretKey } from "./secret-key.ts";

const context = new Uint8Array();

export class CacheCipher implements Disposable {
  readonly #entropy: Entropy;
  readonly #key: SecretKey;

  constructor(entropy: Entropy) {
    this.#entropy = entropy;
    this.#key = SecretKey.take(entropy.bytes(keyBytes));
  }

  /** The result is a copy, because a small blob would keep a whole pooled buffer alive. */
  encrypt(plaintext: Plaintext): Uint8Array {
    const sealing = { key: this.#key, keyRef: "cache", context, plaintext: plaintext.reveal() };
    return new Uint8Array(seal(sealing, this.#entropy));
  }

  decrypt(blob: Uint8Array): Plaintext {
    return Plaintext.take(open(this.#key, context, blob));
  }

  [Symbol.dispose](): void {
    this.#key[Symbol.dispose]();
  }
}
