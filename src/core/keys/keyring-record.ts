// The region's keys as stored in the replicated state. All are wrapped, and none can be read
// without the unseal key, which is kept outside the store.
import type { ClusterId, EpochMs } from "../../base/ids.ts";
import type { SealSource } from "../../contract/seal-source.ts";

/** The root key, wrapped by an unseal key. Replacing the seal does not change the root key. */
export interface RootSeal {
  /** Identifies this wrapping of the root key, and is cryptographically bound to it. */
  readonly sealId: string;
  /** Distinguishes a wrong unseal key from a corrupt record before anything is decrypted. */
  readonly unsealCommitment: Uint8Array;
  readonly sealedRootKey: Uint8Array;
  /** Where the unseal key comes from. Absent means a key file. */
  readonly source?: SealSource;
}

/**
 * Written by the first leader that holds an unseal key.
 *
 * unseal key ─wraps─► root key ─wraps─► key material, fingerprint key, page token key.
 */
export interface KeyringRecord extends RootSeal {
  readonly sealedFingerprintKey: Uint8Array;
  readonly sealedPageTokenKey: Uint8Array;
  /** The region's default key, `alias/aws/secretsmanager`. */
  readonly defaultKey: KmsKeyRecord;
  /**
   * The cluster ID in all encryption contexts, old and new. Absent means the current cluster. Set
   * when a restore, or recovery from a surviving node, has created a new cluster.
   */
  readonly sealedIn?: ClusterId;
}

/** A KMS key's versions of key material. Only the newest encrypts; all can decrypt. */
export interface KmsKeyRecord {
  readonly keyId: string;
  readonly createdAt: EpochMs;
  readonly versions: readonly KmsKeyVersion[];
}

export interface KmsKeyVersion {
  /** 1 for the first; ascending. */
  readonly version: number;
  readonly createdAt: EpochMs;
  readonly sealedMaterial: Uint8Array;
}

/** AWS's alias for the default key, which encrypts secrets that specify no key. */
export const defaultKeyAlias = "alias/aws/secretsmanager";
