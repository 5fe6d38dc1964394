// The root key under an unseal key. The seal can be replaced by another without the root key, or
// anything below it, changing; nobody can do that without the unseal key of the seal that is there.
import { createHmac, hkdfSync } from "node:crypto";
import { utf8 } from "../base/bytes.ts";
import type { Entropy } from "../base/entropy.ts";
import type { SealSource } from "../contract/seal-source.ts";
import { contextOf } from "./context.ts";
import { KeyringError, type KeyringHome, type RootSealFields } from "./keyring-fields.ts";
import { openKey } from "./keyring.ts";
import { OpenError } from "./open-error.ts";
import { purposes, type Purpose } from "./purpose.ts";
import { isSameSecret } from "./same-secret.ts";
import { seal } from "./sealed-blob.ts";
import { keyBytes, type SecretKey } from "./secret-key.ts";

const unsealKeyRef = "unseal";
const commitmentBytes = 32;

export interface NewRootSeal extends KeyringHome {
  readonly sealId: string;
  /** Stays the caller's. */
  readonly unsealKey: SecretKey;
  /** How the unseal key is had again. Absent: from a key file. */
  readonly source?: SealSource | undefined;
  readonly entropy: Entropy;
}

export function sealRootKey(rootKey: SecretKey, options: NewRootSeal): RootSealFields {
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

/** Throws `KeyringError`: a wrong unseal key is told apart from a damaged record. */
export function openRootKey(
  { sealId, unsealCommitment, sealedRootKey }: Omit<RootSealFields, "source">,
  { home, unsealKey }: { readonly home: KeyringHome; readonly unsealKey: SecretKey },
): SecretKey {
  if (unsealCommitment.length !== commitmentBytes) throw new KeyringError("damaged_record");
  // Checked before anything is opened: a wrong key is common and must not look like damage.
  if (!isSameSecret(commitTo(unsealKey, sealId), unsealCommitment)) {
    throw new KeyringError("wrong_unseal_key");
  }
  try {
    return openKey(unsealKey, homeContext(purposes.rootKey, home, [sealId]), sealedRootKey);
  } catch (cause) {
    if (cause instanceof OpenError) throw new KeyringError("damaged_record", { cause });
    throw cause;
  }
}

export interface ChangedSeal {
  readonly home: KeyringHome;
  readonly record: RootSealFields;
  /** Both keys stay the caller's. */
  readonly currentKey: SecretKey;
  readonly nextKey: SecretKey;
  readonly source: SealSource | undefined;
  readonly entropy: Entropy;
}

/** The same root key under another unseal key. Throws `KeyringError` as `openRootKey`. */
export function resealRootKey(change: ChangedSeal): RootSealFields {
  const { home, record, currentKey, nextKey, source, entropy } = change;
  using rootKey = openRootKey(record, { home, unsealKey: currentKey });
  const sealId = entropy.uuid();
  return sealRootKey(rootKey, { ...home, sealId, unsealKey: nextKey, source, entropy });
}

/** What binds a key to the region it was made in. */
export function homeContext(
  purpose: Purpose,
  { clusterId, region }: KeyringHome,
  more: readonly string[] = [],
): Uint8Array {
  return contextOf(purpose, [clusterId, region, ...more]);
}

/** Proves which unseal key a record was sealed with, without opening anything. */
function commitTo(unsealKey: SecretKey, sealId: string): Uint8Array {
  const context = contextOf(purposes.unsealCommitment, []);
  const key = new Uint8Array(
    hkdfSync("sha256", unsealKey.reveal(), new Uint8Array(0), context, keyBytes),
  );
  const digest = createHmac("sha256", key).update(utf8(sealId)).digest();
  key.fill(0);
  return Uint8Array.from(digest);
}
