// The material of KMS keys that a region made for itself. It is opened when it is used and wiped
// right after: whether a key may be used is asked each time, and nothing outlives the answer.
import type { Entropy } from "../base/entropy.ts";
import { contextOf, purposes } from "./purpose.ts";
import type { KeyringHome } from "./keyring-fields.ts";
import { openKey } from "./keyring.ts";
import { seal } from "./sealed-blob.ts";
import { keyBytes, SecretKey } from "./secret-key.ts";

/** One version of a KMS key, as it is stored. */
export interface SealedMaterial {
  readonly keyId: string;
  readonly version: number;
  readonly sealedMaterial: Uint8Array;
}

/** Names the root key in what it seals. */
export const rootKeyRef = "root#1";

export class KeyMaterials implements Disposable {
  readonly #rootKey: SecretKey;
  readonly #home: KeyringHome;
  readonly #entropy: Entropy;

  /** Copies the root key, which stays the caller's. */
  constructor(rootKey: SecretKey, home: KeyringHome, entropy: Entropy) {
    this.#rootKey = SecretKey.take(Uint8Array.from(rootKey.reveal()));
    this.#home = home;
    this.#entropy = entropy;
  }

  /** Draws the material of a new version, and gives it back sealed. */
  draw(keyId: string, version: number): SealedMaterial {
    using material = SecretKey.take(this.#entropy.bytes(keyBytes));
    const context = materialContext(this.#home, keyId, version);
    const sealing = { key: this.#rootKey, keyRef: rootKeyRef, context };
    const sealedMaterial = seal({ ...sealing, plaintext: material.reveal() }, this.#entropy);
    return { keyId, version, sealedMaterial };
  }

  /** The caller wipes it. Throws `OpenError` for material of another key, version or region. */
  open({ keyId, version, sealedMaterial }: SealedMaterial): SecretKey {
    return openKey(this.#rootKey, materialContext(this.#home, keyId, version), sealedMaterial);
  }

  [Symbol.dispose](): void {
    this.#rootKey[Symbol.dispose]();
  }
}

/** What the material of one version of a KMS key is bound to. */
export function materialContext(
  { clusterId, region }: KeyringHome,
  keyId: string,
  version: number,
): Uint8Array {
  return contextOf(purposes.keyMaterial, [clusterId, region, keyId, String(version)]);
}
