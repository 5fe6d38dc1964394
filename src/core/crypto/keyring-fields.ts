// A region's wrapped keys. The replicated state declares the same shape in keys/keyring-record.ts,
// because folders of the same layer do not import each other.
import type { ClusterId, EpochMs } from "../../base/ids.ts";
import type { SealSource } from "../../contract/seal-source.ts";

export interface RootSealFields {
  readonly sealId: string;
  readonly unsealCommitment: Uint8Array;
  readonly sealedRootKey: Uint8Array;
  readonly source?: SealSource;
}

export interface KeyringFields extends RootSealFields {
  readonly sealedFingerprintKey: Uint8Array;
  readonly sealedPageTokenKey: Uint8Array;
  readonly defaultKey: {
    readonly keyId: string;
    readonly createdAt: EpochMs;
    readonly versions: readonly KeyVersionFields[];
  };
  /** The cluster ID in every encryption context, if it differs from the current cluster's. */
  readonly sealedIn?: ClusterId;
}

export interface KeyVersionFields {
  readonly version: number;
  readonly createdAt: EpochMs;
  readonly sealedMaterial: Uint8Array;
}

/** The first fields of an encryption context, so that no other region can decrypt the blob. */
export interface KeyringHome {
  readonly clusterId: ClusterId;
  readonly region: string;
}

export type KeyringFailure = "wrong_unseal_key" | "damaged_record";

/**
 * Unsealing failed. After `wrong_unseal_key` the record may be intact: retry with the right key.
 */
export class KeyringError extends Error {
  override readonly name = "KeyringError";
  readonly failure: KeyringFailure;

  constructor(failure: KeyringFailure, options?: ErrorOptions) {
    super(sentences[failure], options);
    this.failure = failure;
  }
}

const sentences: Readonly<Record<KeyringFailure, string>> = {
  wrong_unseal_key: "Cannot unseal: the unseal key is wrong. Use this region's current key",
  damaged_record: "Cannot unseal: the stored keyring is damaged. Restore the region from a backup",
};
