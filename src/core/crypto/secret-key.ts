// A 32-byte key that cannot be printed by accident, and is wiped on disposal.
import { inspect } from "node:util";
import { assert } from "../../base/assert.ts";
import { isSameSecret } from "../../base/same-secret.ts";

export const keyBytes = 32;

const redacted = "[key]";

/** The owner must dispose of the key. Callers must not retain the result of `reveal`. */
export class SecretKey implements Disposable {
  readonly #bytes: Uint8Array;
  #isWiped = false;

  private constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  /** Takes ownership of `bytes`, which are wiped with the key. */
  static take(bytes: Uint8Array): SecretKey {
    assert(bytes.length === keyBytes, "a key has 32 bytes");
    return new SecretKey(bytes);
  }

  reveal(): Uint8Array {
    // A wiped key is all zeros, so an attacker could decrypt anything encrypted with it.
    assert(!this.#isWiped, "a wiped key is not used");
    return this.#bytes;
  }

  /** Compares in constant time. */
  isSameAs(other: SecretKey): boolean {
    return isSameSecret(this.reveal(), other.reveal());
  }

  toString(): string {
    return redacted;
  }

  toJSON(): string {
    return redacted;
  }

  [inspect.custom](): string {
    return redacted;
  }

  [Symbol.dispose](): void {
    this.#isWiped = true;
    this.#bytes.fill(0);
  }
}
