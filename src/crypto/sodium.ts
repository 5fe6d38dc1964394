// libsodium, where the optional package `sodium-native` could be installed. Nothing needs it: what
// it does is done without it too, to the same bytes, in more time.
import { createRequire } from "node:module";

type Boxing = [into: Uint8Array, from: Uint8Array, nonce: Uint8Array, key: Uint8Array];

/** What holdfast uses of the package, which comes without types. */
interface Sodium {
  readonly crypto_secretbox_easy: (...boxing: Boxing) => void;
  readonly crypto_secretbox_open_easy: (...boxing: Boxing) => boolean;
  readonly crypto_hash_sha256: (digest: Uint8Array, content: Uint8Array) => void;
}

/** Nothing where the package is not there, or was built for another machine. */
export const sodium: Sodium | undefined = installedSodium();

function installedSodium(): Sodium | undefined {
  try {
    return createRequire(import.meta.url)("sodium-native") as Sodium;
  } catch {
    // Whatever the reason is, the portable code does the same.
    return undefined;
  }
}
