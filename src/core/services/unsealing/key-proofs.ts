// Derives the unseal key from an operator's proof: a passphrase, shares, the path of a key file, or
// the node's own key source.
import type { Clock } from "../../../base/clock.ts";
import type { KeyProof } from "../../../contract/local/node-order.ts";
import type { SealSource } from "../../../contract/seal-source.ts";
import { ShareError, type SharesSource } from "../../crypto/key-shares.ts";
import { KeyringError } from "../../crypto/keyring-fields.ts";
import { passphraseKey } from "../../crypto/passphrase-key.ts";
import type { SecretKey } from "../../crypto/secret-key.ts";
import { loadUnsealKeyFile } from "../../crypto/unseal-key-file.ts";
import type { KeyringRecord } from "../../keys/keyring-record.ts";
import type { ShareCollection } from "./share-collection.ts";
import { isKeySourceError, type UnsealKeySource } from "./unseal-key-sources.ts";

export interface ProofDeps {
  readonly sources: readonly UnsealKeySource[];
  readonly shares: ShareCollection;
  readonly wrongTries: WrongTries;
}

const wanted = {
  passphrase: "a passphrase",
  shares: "key shares",
  key_file: "a key file",
  command: "the node's key program",
} as const;

/**
 * Returns the key, which the caller owns and must still verify; undefined while more shares are
 * needed. Throws `OperatorRefusal`.
 */
export async function keyFromProof(
  { source, sealedIn }: KeyringRecord,
  proof: KeyProof,
  deps: ProofDeps,
): Promise<SecretKey | undefined> {
  deps.wrongTries.requireFew();
  const bring = ways[proof.kind] as Way<KeyProof>;
  const brought = bring(proof, source, deps, sealedIn);
  if (brought === undefined) {
    const kind = source?.kind ?? "key_file";
    throw new OperatorRefusal(
      `The region's keys are sealed with ${wanted[kind]}: unseal with that instead`,
    );
  }
  try {
    return await brought;
  } catch (cause) {
    const isForeseen = isKeySourceError(cause) || cause instanceof KeyringError;
    if (isForeseen) throw new OperatorRefusal(cause.message, { cause });
    throw cause;
  }
}

/** Undefined if this kind of proof does not match the kind of seal. */
type Way<Proof> = (
  proof: Proof,
  source: SealSource | undefined,
  deps: ProofDeps,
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
  { shares, wrongTries }: ProofDeps,
): Promise<SecretKey | undefined> {
  try {
    return shares.add(share, source);
  } catch (cause) {
    if (!(cause instanceof ShareError)) throw cause;
    wrongTries.note();
    throw new OperatorRefusal(cause.message, { cause });
  }
}

// Wrong keys of any kind are limited to a few per minute.

const minuteMs = 60_000;
const perMinute = 5;

export class WrongTries {
  readonly #clock: Pick<Clock, "monotonicMs">;
  #atMs: readonly number[] = [];

  constructor(clock: Pick<Clock, "monotonicMs">) {
    this.#clock = clock;
  }

  note(): void {
    this.#atMs = [...this.#atMs, this.#clock.monotonicMs()];
  }

  /** Throws `OperatorRefusal` if the limit was reached within the last minute. */
  requireFew(): void {
    const sinceMs = this.#clock.monotonicMs() - minuteMs;
    this.#atMs = this.#atMs.filter((atMs) => atMs > sinceMs);
    const [first] = this.#atMs;
    if (first === undefined || this.#atMs.length < perMinute) return;
    const seconds = Math.ceil((first - sinceMs) / 1_000);
    throw new OperatorRefusal(`Too many wrong keys were tried: wait ${seconds} seconds`);
  }
}

/** An error for the node's operator. The message contains none of their input. */
export class OperatorRefusal extends Error {
  override readonly name = "OperatorRefusal";
}
