// The material of KMS keys that the region generated. It is unwrapped for one operation and then
// wiped, so that no unwrapped copy outlives the check, made on each use, that the key is usable.
import type { Entropy } from "../../base/entropy.ts";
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

/** The key reference in every blob that the root key wraps. */
export const rootKeyRef = "root#1";

export class KeyMaterials implements Disposable {
  readonly #rootKey: SecretKey;
  readonly #home: KeyringHome;
  readonly #entropy: Entropy;

  /** Copies the root key; the caller keeps ownership of the original. */
  constructor(rootKey: SecretKey, home: KeyringHome, entropy: Entropy) {
    this.#rootKey = SecretKey.take(Uint8Array.from(rootKey.reveal()));
    this.#home = home;
    this.#entropy = entropy;
  }

  /** Generates the material of a new key version, and returns it wrapped by the root key. */
  draw(keyId: string, version: number): SealedMaterial {
    using material = SecretKey.take(this.#entropy.bytes(keyBytes));
    const context = materialContext(this.#home, keyId, version);
    const sealing = { key: this.#rootKey, keyRef: rootKeyRef, context };
    const sealedMaterial = seal({ ...sealing, plaintext: material.reveal() }, this.#entropy);
    return { keyId, version, sealedMaterial };
  }

  /** The caller wipes the result. Throws `OpenError` if the key, version or region differs. */
  open({ keyId, version, sealedMaterial }: SealedMaterial): SecretKey {
    return openKey(this.#rootKey, materialContext(this.#home, keyId, version), sealedMaterial);
  }

  [Symbol.dispose](): void {
    this.#rootKey[Symbol.dispose]();
  }
}

/** The encryption context of one KMS key version's material. */
export function materialContext(
  { clusterId, region }: KeyringHome,
  keyId: string,
  version: number,
): Uint8Array {
  return contextOf(purposes.keyMaterial, [clusterId, region, keyId, String(version)]);
}
