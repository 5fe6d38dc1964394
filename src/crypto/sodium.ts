// libsodium, on the platforms for which the build ships `sodium-native` (scripts/bundle.mjs). It is
// optional: the portable code produces the same bytes, more slowly.
import { createRequire } from "node:module";
import { join } from "node:path";
import { packageFolder } from "../base/package-folder.ts";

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
    const folder = join(packageFolder(), "dist/bundled/sodium-native");
    return createRequire(import.meta.url)(folder) as Sodium;
  } catch {
    // Whatever the reason is, the portable code does the same.
    return undefined;
  }
}
