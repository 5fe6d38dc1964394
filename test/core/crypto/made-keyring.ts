// A keyring of a made-up region, the same each time, and what it is made of.
import { clusterId, epochMs } from "../../../src/base/ids.ts";
import type { Keyring } from "../../../src/core/crypto/keyring.ts";
import { createKeyring, openKeyring } from "../../../src/core/crypto/open-keyring.ts";
import { SecretKey } from "../../../src/core/crypto/secret-key.ts";
import { numberedEntropy } from "../../support/numbered-entropy.ts";

export const home = { clusterId: clusterId("cluster-1"), region: "us-east-1" };

export function keyring(): Keyring {
  return openKeyring({
    ...home,
    ...opening(),
    record: createKeyring({ ...home, ...creation() }),
  });
}

export function unseal(): SecretKey {
  return SecretKey.take(new Uint8Array(32).fill(9));
}

export function creation(seed = "creation") {
  return { unsealKey: unseal(), now: epochMs(1_000), entropy: numberedEntropy(seed) };
}

export function opening() {
  return { unsealKey: unseal(), entropy: numberedEntropy("opening") };
}

export function flipped(bytes: Uint8Array): Uint8Array {
  const altered = Uint8Array.from(bytes);
  altered[altered.length - 1] = (altered.at(-1) ?? 0) ^ 1;
  return altered;
}
