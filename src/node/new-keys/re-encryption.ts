// Moves values from the old keys to the new ones. Key IDs and version numbers stay, so that key
// ARNs, policies and rewraps in progress remain valid.
import { Plaintext } from "../../base/plaintext.ts";
import type { SealedMaterial } from "../../core/crypto/key-material.ts";
import { keyRefFor, type Keyring } from "../../core/crypto/keyring.ts";
import { keyRefOf } from "../../core/crypto/sealed-blob.ts";
import type { Key } from "../../generated/record-types.ts";
import { keyIdOf } from "../../core/secrets/data-keys.ts";
import type { NewVersion, SealedValue } from "../../core/secrets/secret.ts";
import { sealVersion, type VersionHome } from "../../core/services/secrets/request-value.ts";

export class ReEncryption {
  readonly from: Keyring;
  readonly to: Keyring;
  readonly #materials = new Map<string, Readonly<Record<"from" | "to", SealedMaterial>>>();
  readonly #destroyed = new Set<string>();

  constructor(from: Keyring, to: Keyring) {
    this.from = from;
    this.to = to;
  }

  /** Gives each version new material. Call it before `value` for anything under this key. */
  key(key: Key): Key {
    if (key.state === "Destroyed") this.#destroyed.add(key.id);
    const versions = key.versions.map((old) => {
      const to = this.to.drawMaterial(key.id, old.version);
      this.#materials.set(keyRefFor(key.id, old.version), { from: { ...old, keyId: key.id }, to });
      return { ...old, sealedMaterial: to.sealedMaterial };
    });
    return { ...key, versions };
  }

  /** Encrypts under a new data key, even if the KMS key is disabled. Throws `OpenError`. */
  value(
    { name, arn, versionId }: Omit<VersionHome, "under">,
    sealed: SealedValue,
    inspect?: (value: Plaintext) => void,
  ): NewVersion {
    const { kind } = sealed;
    const keyRef = keyRefOf(sealed.sealedDataKey);
    const keyId = keyIdOf(keyRef);
    if (this.#destroyed.has(keyId)) {
      // The value is unreadable on purpose, but an older copy of the key would open it. Erase it.
      const under = this.to.drawMaterial(keyId, Number(keyRef.slice(keyId.length + 1)));
      const plaintext = Plaintext.take(new Uint8Array());
      return sealVersion(this.to, { name, arn, versionId, under }, { kind, plaintext });
    }
    const material = this.#materials.get(keyRef);
    using plaintext = this.from.openValueOnce({ arn, versionId, kind }, sealed, material?.from);
    inspect?.(plaintext);
    return sealVersion(this.to, { name, arn, versionId, under: material?.to }, { kind, plaintext });
  }
}
