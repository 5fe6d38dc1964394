// Creates and unwraps a region's keys: the unseal key wraps the root key, which wraps the rest. The
// unseal key can be replaced without changing any other key, but only with the current one.
import { createHmac, hkdfSync } from "node:crypto";
import type { Entropy } from "../../base/entropy.ts";
import type { EpochMs } from "../../base/ids.ts";
import type { SealSource } from "../../contract/seal-source.ts";
import { utf8 } from "../../base/bytes.ts";
import { AuditSigner } from "./curve-keys.ts";
import {
  KeyringError,
  type KeyringFields,
  type KeyringHome,
  type KeyVersionFields,
  type RootSealFields,
} from "./keyring-fields.ts";
import { KeyMaterials, materialContext, rootKeyRef } from "./key-material.ts";
import { Keyring, keyRefFor, openKey } from "./keyring.ts";
import { OpenError } from "./open-error.ts";
import { purposes, contextOf, type Purpose } from "./purpose.ts";
import { seal } from "./sealed-blob.ts";
import { keyBytes, SecretKey } from "./secret-key.ts";
import { isSameSecret } from "../../base/same-secret.ts";

const firstVersion = 1;

export interface NewKeyring extends KeyringHome {
  /** The caller keeps ownership. */
  readonly unsealKey: SecretKey;
  /** How to obtain the unseal key at the next unseal. Absent: from a key file. */
  readonly source?: SealSource | undefined;
  /** The default key's ID. Absent: a new one. */
  readonly keyId?: string;
  readonly now: EpochMs;
  readonly entropy: Entropy;
}

/** Generates a region's initial keys and returns them wrapped, as plain data for the Raft log. */
export function createKeyring(options: NewKeyring): KeyringFields {
  const { now, entropy } = options;
  using rootKey = SecretKey.take(entropy.bytes(keyBytes));
  const sealId = entropy.uuid();
  const keyId = options.keyId ?? entropy.uuid();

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
  /** The caller keeps ownership. */
  readonly unsealKey: SecretKey;
  readonly record: KeyringFields;
  /** Randomness for the keyring's later encryptions. */
  readonly entropy: Entropy;
}

/** Throws `KeyringError`, which distinguishes a wrong unseal key from a damaged record. */
export function openKeyring(stored: StoredKeyring): Keyring {
  const { unsealKey, record } = stored;
  using rootKey = openRootKey(record, { home: stored, unsealKey });
  // On failure, wipe the keys unwrapped so far. On success, the keyring owns them.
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
      // Must be last, so that no later failure can leave its copy of the root key unwiped.
      materials: new KeyMaterials(rootKey, home, entropy),
    },
    entropy,
  );
}

const unsealKeyRef = "unseal";
const commitmentBytes = 32;

export interface NewRootSeal extends KeyringHome {
  readonly sealId: string;
  /** The caller keeps ownership. */
  readonly unsealKey: SecretKey;
  /** How to obtain the unseal key at the next unseal. Absent: from a key file. */
  readonly source?: SealSource | undefined;
  readonly entropy: Entropy;
}

function sealRootKey(rootKey: SecretKey, options: NewRootSeal): RootSealFields {
  const { sealId, unsealKey, source, entropy } = options;
  return {
    sealId,
    unsealCommitment: commitTo(unsealKey, sealId),
    sealedRootKey: seal(
      {
        key: unsealKey,
        keyRef: unsealKeyRef,
        context: homeContext(purposes.rootKey, options, [sealId]),
        plaintext: rootKey.reveal(),
      },
      entropy,
    ),
    ...(source === undefined ? {} : { source }),
  };
}

/** Throws `KeyringError`, which distinguishes a wrong unseal key from a damaged record. */
export function openRootKey(
  { sealId, unsealCommitment, sealedRootKey }: Omit<RootSealFields, "source">,
  { home, unsealKey }: { readonly home: KeyringHome; readonly unsealKey: SecretKey },
): SecretKey {
  if (unsealCommitment.length !== commitmentBytes) throw new KeyringError("damaged_record");
  // Checked before unwrapping: a wrong key is common and must not be reported as corruption.
  if (!isUnsealKeyOf({ sealId, unsealCommitment }, unsealKey)) {
    throw new KeyringError("wrong_unseal_key");
  }
  try {
    return openKey(unsealKey, homeContext(purposes.rootKey, home, [sealId]), sealedRootKey);
  } catch (cause) {
    if (cause instanceof OpenError) throw new KeyringError("damaged_record", { cause });
    throw cause;
  }
}

export function isUnsealKeyOf(
  { sealId, unsealCommitment }: Pick<RootSealFields, "sealId" | "unsealCommitment">,
  unsealKey: SecretKey,
): boolean {
  return isSameSecret(commitTo(unsealKey, sealId), unsealCommitment);
}

export interface ChangedSeal {
  readonly home: KeyringHome;
  readonly record: RootSealFields;
  /** The caller keeps ownership of both keys. */
  readonly currentKey: SecretKey;
  readonly nextKey: SecretKey;
  readonly source: SealSource | undefined;
  readonly entropy: Entropy;
}

/** Rewraps the root key under a new unseal key. Throws `KeyringError` as `openRootKey` does. */
export function resealRootKey(change: ChangedSeal): RootSealFields {
  const { home, record, currentKey, nextKey, source, entropy } = change;
  using rootKey = openRootKey(record, { home, unsealKey: currentKey });
  const sealId = entropy.uuid();
  return sealRootKey(rootKey, { ...home, sealId, unsealKey: nextKey, source, entropy });
}

/** An encryption context that binds a key to the region that generated it. */
function homeContext(
  purpose: Purpose,
  { clusterId, region }: KeyringHome,
  more: readonly string[] = [],
): Uint8Array {
  return contextOf(purpose, [clusterId, region, ...more]);
}

/** A check value that identifies a record's unseal key without decrypting anything. */
function commitTo(unsealKey: SecretKey, sealId: string): Uint8Array {
  const context = contextOf(purposes.unsealCommitment, []);
  const key = new Uint8Array(
    hkdfSync("sha256", unsealKey.reveal(), new Uint8Array(0), context, keyBytes),
  );
  const digest = createHmac("sha256", key).update(utf8(sealId)).digest();
  key.fill(0);
  return Uint8Array.from(digest);
}
