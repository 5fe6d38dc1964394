// Making a region's keys and opening them: unseal key, root key, and what the root key seals.
import type { Entropy } from "../base/entropy.ts";
import type { EpochMs } from "../base/ids.ts";
import type { SealSource } from "../contract/seal-source.ts";
import { AuditSigner } from "./audit-signer.ts";
import {
  KeyringError,
  type KeyringFields,
  type KeyringHome,
  type KeyVersionFields,
} from "./keyring-fields.ts";
import { KeyMaterials, materialContext, rootKeyRef } from "./key-material.ts";
import { Keyring, keyRefFor, openKey } from "./keyring.ts";
import { OpenError } from "./open-error.ts";
import { purposes } from "./purpose.ts";
import { homeContext, openRootKey, sealRootKey } from "./root-seal.ts";
import { seal } from "./sealed-blob.ts";
import { keyBytes, SecretKey } from "./secret-key.ts";

const firstVersion = 1;

export interface NewKeyring extends KeyringHome {
  /** Stays the caller's. */
  readonly unsealKey: SecretKey;
  /** How the unseal key is had again. Absent: from a key file. */
  readonly source?: SealSource | undefined;
  readonly now: EpochMs;
  readonly entropy: Entropy;
}

/** Draws every key a region begins with, and gives them back sealed: plain data for the log. */
export function createKeyring(options: NewKeyring): KeyringFields {
  const { now, entropy } = options;
  using rootKey = SecretKey.take(entropy.bytes(keyBytes));
  const sealId = entropy.uuid();
  const keyId = entropy.uuid();

  const sealFresh = (context: Uint8Array): Uint8Array => {
    using key = SecretKey.take(entropy.bytes(keyBytes));
    const plaintext = key.reveal();
    return seal({ key: rootKey, keyRef: rootKeyRef, context, plaintext }, entropy);
  };
  return {
    ...sealRootKey(rootKey, { ...options, sealId }),
    sealedFingerprintKey: sealFresh(homeContext(purposes.fingerprintKey, options)),
    sealedPageTokenKey: sealFresh(homeContext(purposes.pageTokenKey, options)),
    defaultKey: {
      keyId,
      createdAt: now,
      versions: [
        {
          version: firstVersion,
          createdAt: now,
          sealedMaterial: sealFresh(materialContext(options, keyId, firstVersion)),
        },
      ],
    },
  };
}

export interface StoredKeyring extends KeyringHome {
  /** Stays the caller's. */
  readonly unsealKey: SecretKey;
  readonly record: KeyringFields;
  /** For what the keyring will seal. */
  readonly entropy: Entropy;
}

/** Throws `KeyringError`: a wrong unseal key is told apart from a damaged record. */
export function openKeyring(stored: StoredKeyring): Keyring {
  const { unsealKey, record } = stored;
  using rootKey = openRootKey(record, { home: stored, unsealKey });
  // A key that opened before another failed is wiped; one that was handed to the keyring is not.
  const opened: SecretKey[] = [];
  try {
    return openAll(stored, rootKey, opened);
  } catch (cause) {
    for (const key of opened) key[Symbol.dispose]();
    if (cause instanceof OpenError) throw new KeyringError("damaged_record", { cause });
    throw cause;
  }
}

function openAll(stored: StoredKeyring, rootKey: SecretKey, opened: SecretKey[]): Keyring {
  const { record, entropy } = stored;
  const { keyId, versions } = record.defaultKey;
  if (versions.length === 0) throw new OpenError("malformed");

  const keep = (context: Uint8Array, blob: Uint8Array): SecretKey => {
    const key = openKey(rootKey, context, blob);
    opened.push(key);
    return key;
  };
  const openVersion = ({ version, sealedMaterial }: KeyVersionFields): [string, SecretKey] => [
    keyRefFor(keyId, version),
    keep(materialContext(stored, keyId, version), sealedMaterial),
  ];
  const home = { clusterId: stored.clusterId, region: stored.region };
  return new Keyring(
    home,
    {
      defaultKeyId: keyId,
      material: new Map(versions.map(openVersion)),
      fingerprintKey: keep(
        homeContext(purposes.fingerprintKey, stored),
        record.sealedFingerprintKey,
      ),
      pageTokenKey: keep(homeContext(purposes.pageTokenKey, stored), record.sealedPageTokenKey),
      auditSigner: new AuditSigner(rootKey),
      // Last of all: nothing can fail any more that would leave a copy of the root key behind.
      materials: new KeyMaterials(rootKey, home, entropy),
    },
    entropy,
  );
}
