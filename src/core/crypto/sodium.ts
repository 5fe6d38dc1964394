// libsodium, on the platforms for which the build ships `sodium-native` (scripts/bundle.mjs). It is
// optional: the portable code produces the same bytes, more slowly.
import { createRequire } from "node:module";
import { join } from "node:path";
import { packageFolder } from "../../base/package-folder.ts";

type Boxing = [into: Uint8Array, from: Uint8Array, nonce: Uint8Array, key: Uint8Array];

/** What holdfast uses of the package, which comes without types. */
interface Sodium {
  readonly crypto_secretbox_easy: (...boxing: Boxing) => void;
  readonly crypto_secretbox_open_easy: (...boxing: Boxing) => boolean;
}

/** Undefined if the package is missing or was built for another platform. */
export const sodium: Sodium | undefined = installedSodium();

function installedSodium(): Sodium | undefined {
  try {
    // The sources run without a build, which is what copies the package.
    const isSource = import.meta.url.endsWith(".ts");
    const name = isSource ? "sodium-native" : join(packageFolder(), "dist/bundled/sodium-native");
    return createRequire(import.meta.url)(name) as Sodium;
  } catch {
    // On any load failure, fall back to the portable code, which gives the same results.
    return undefined;
  }
}
