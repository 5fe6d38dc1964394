// The unseal key from what somebody shows of it: a passphrase, shares, the path of a key file, or
// nothing, when the node can fetch it by itself.
import type { KeyProof } from "../../contract/local/node-order.ts";
import type { SealSource } from "../../contract/seal-source.ts";
import { KeyringError } from "../../crypto/keyring-fields.ts";
import { ShareError, type SharesSource } from "../../crypto/key-shares.ts";
import { passphraseKey } from "../../crypto/passphrase-key.ts";
import { loadUnsealKeyFile } from "../../crypto/unseal-key-file.ts";
import type { SecretKey } from "../../crypto/secret-key.ts";
import type { KeyringRecord } from "../../keys/keyring-record.ts";
import { isKeySourceError, type UnsealKeySource } from "./unseal-key-sources.ts";
import { OperatorRefusal } from "./operator-refusal.ts";
import type { ShareCollection } from "./share-collection.ts";
import type { WrongTries } from "./wrong-tries.ts";

export interface ProofParts {
  readonly sources: readonly UnsealKeySource[];
  readonly shares: ShareCollection;
  readonly wrongTries: WrongTries;
}

const wanted = {
  passphrase: "a passphrase",
  shares: "shares of a key",
  key_file: "a key file",
  command: "the key program of the node",
} as const;

/**
 * The key, which is the caller's; nothing while more shares are needed. It may still be a wrong
 * one. Throws `OperatorRefusal`.
 */
export async function keyFromProof(
  { source, sealedIn }: KeyringRecord,
  proof: KeyProof,
  parts: ProofParts,
): Promise<SecretKey | undefined> {
  parts.wrongTries.requireFew();
  const bring = ways[proof.kind] as Way<KeyProof>;
  const brought = bring(proof, source, parts, sealedIn);
  if (brought === undefined) {
    const kind = source?.kind ?? "key_file";
    throw new OperatorRefusal(`The region's keys are sealed with ${wanted[kind]}: bring that`);
  }
  try {
    return await brought;
  } catch (cause) {
    const isForeseen = isKeySourceError(cause) || cause instanceof KeyringError;
    if (isForeseen) throw new OperatorRefusal(cause.message, { cause });
    throw cause;
  }
}

/** Nothing when such a proof does not go with such a seal. */
type Way<Proof> = (
  proof: Proof,
  source: SealSource | undefined,
  parts: ProofParts,
  sealedIn: KeyringRecord["sealedIn"],
) => Promise<SecretKey | undefined> | undefined;

const ways: {
  readonly [Kind in KeyProof["kind"]]: Way<Extract<KeyProof, { kind: Kind }>>;
} = {
  passphrase: ({ passphrase }, source) =>
    source?.kind === "passphrase" ? passphraseKey(passphrase, source) : undefined,
  share: ({ share }, source, parts) =>
    source?.kind === "shares" ? addShare(share, source, parts) : undefined,
  key_file: ({ file }, source) => (source === undefined ? fileKey(file) : undefined),
  own_source: (_proof, source, { sources }, sealedIn) =>
    sources.find(({ kind }) => kind === (source?.kind ?? "key_file"))?.fetch(source, sealedIn),
};

async function fileKey(file: string): Promise<SecretKey> {
  return loadUnsealKeyFile(file);
}

async function addShare(
  share: string,
  source: SharesSource,
  { shares, wrongTries }: ProofParts,
): Promise<SecretKey | undefined> {
  try {
    return shares.add(share, source);
  } catch (cause) {
    if (!(cause instanceof ShareError)) throw cause;
    wrongTries.note();
    throw new OperatorRefusal(cause.message, { cause });
  }
}
