// Derives the unseal key from a passphrase. The scrypt cost is stored with the wrapped root key,
// where an attacker could change it. It is accepted only within bounds, so that it can neither
// weaken a new unseal key nor exhaust the node's resources.
import { scrypt } from "node:crypto";
import { concat, utf8 } from "../../base/bytes.ts";
import type { Entropy } from "../../base/entropy.ts";
import type { SealSource } from "../../contract/seal-source.ts";
import { contextOf, purposes } from "./purpose.ts";
import { KeyringError } from "./keyring-fields.ts";
import { keyBytes, SecretKey } from "./secret-key.ts";

type PassphraseSource = Extract<SealSource, { kind: "passphrase" }>;

/** Each attempt takes half a second and 128 MiB. */
const usualCostLog2 = 17;
const leastCostLog2 = 15;
const maxCostLog2 = 20;
const saltBytes = 16;
const blockSize = 8;

export function newPassphraseSource(
  entropy: Entropy,
  costLog2: number = usualCostLog2,
): PassphraseSource {
  return { kind: "passphrase", salt: entropy.bytes(saltBytes), costLog2 };
}

/**
 * Slow, and occupies one of the few thread pool threads that disk I/O also needs, so callers must
 * not run it concurrently.
 *
 * Throws `KeyringError` if the cost or the salt's length is out of bounds.
 */
export async function passphraseKey(
  passphrase: string,
  { salt, costLog2 }: PassphraseSource,
): Promise<SecretKey> {
  const isUsual = costLog2 >= leastCostLog2 && costLog2 <= maxCostLog2;
  if (!isUsual || salt.length !== saltBytes) throw new KeyringError("damaged_record");
  // The same characters can have more than one Unicode representation.
  const typed = utf8(passphrase.normalize("NFKC"));
  const N = 2 ** costLog2;
  const options = { N, r: blockSize, p: 1, maxmem: 128 * blockSize * (N + 4) };
  try {
    return await new Promise((resolve, reject) => {
      const labelled = concat([contextOf(purposes.passphrase, []), salt]);
      scrypt(typed, labelled, keyBytes, options, (error, key) => {
        if (error === null) resolve(SecretKey.take(key));
        else reject(error);
      });
    });
  } finally {
    typed.fill(0);
  }
}
