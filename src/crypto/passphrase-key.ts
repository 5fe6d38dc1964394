// The unseal key that a passphrase stands for. Its cost is stored beside the seal, where somebody
// may have changed it: it counts only within bounds, so that it can neither weaken the key of a new
// seal nor exhaust the node.
import { scrypt } from "node:crypto";
import { concat, utf8 } from "../base/bytes.ts";
import type { Entropy } from "../base/entropy.ts";
import type { SealSource } from "../contract/seal-source.ts";
import { contextOf, purposes } from "./purpose.ts";
import { KeyringError } from "./keyring-fields.ts";
import { keyBytes, SecretKey } from "./secret-key.ts";

type PassphraseSource = Extract<SealSource, { kind: "passphrase" }>;

/** Half a second and 128 MiB, for each try. */
const usualCostLog2 = 17;
const leastCostLog2 = 15;
const mostCostLog2 = 20;
const saltBytes = 16;
const blockSize = 8;

export function newPassphraseSource(
  entropy: Entropy,
  costLog2: number = usualCostLog2,
): PassphraseSource {
  return { kind: "passphrase", salt: entropy.bytes(saltBytes), costLog2 };
}

/**
 * Takes its time, and one of the few threads that the disk needs too: one call at a time.
 *
 * Throws `KeyringError` for parameters that no seal is made with.
 */
export async function passphraseKey(
  passphrase: string,
  { salt, costLog2 }: PassphraseSource,
): Promise<SecretKey> {
  const isUsual = costLog2 >= leastCostLog2 && costLog2 <= mostCostLog2;
  if (!isUsual || salt.length !== saltBytes) throw new KeyringError("damaged_record");
  // The same letters may be typed in more than one way.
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
