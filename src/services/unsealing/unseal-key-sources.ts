// Where a node fetches the unseal key by itself, so that it comes back from a power cycle without
// anybody's hands: a file, or a program that asks a key management service.
import type { Entropy } from "../../base/entropy.ts";
import type { ClusterId } from "../../base/ids.ts";
import type { SealSource } from "../../contract/seal-source.ts";
import { KeyCommandError, unwrapKey, wrapKey, type KeyCommand } from "../../crypto/key-command.ts";
import type { KeyringHome } from "../../crypto/keyring-fields.ts";
import { loadUnsealKeyFile, UnsealKeyFileError } from "../../crypto/unseal-key-file.ts";
import { keyBytes, SecretKey } from "../../crypto/secret-key.ts";

export interface UnsealKeySource {
  readonly kind: "key_file" | "command";
  /** The path of a key file. */
  readonly file?: string;
  /** The key of a seal of this kind; the caller's from then on. Throws `isKeySourceError`s. */
  readonly fetch: (source: SealSource | undefined, sealedIn?: ClusterId) => Promise<SecretKey>;
  /** A key for a new seal. Throws the same. */
  readonly draw: () => Promise<SealingKey>;
}

export interface SealingKey {
  /** The caller's from then on. */
  readonly unsealKey: SecretKey;
  /** How it is had again. Absent: from a key file. */
  readonly source: SealSource | undefined;
}

/** Whether it may be otherwise in a while: a file that comes back, a service that answers again. */
export function isKeySourceError(error: unknown): error is Error {
  return error instanceof UnsealKeyFileError || error instanceof KeyCommandError;
}

/** Read anew each time: a file may take the place of another while the node runs. */
export function keyFileSource(path: string): UnsealKeySource {
  return {
    kind: "key_file",
    file: path,
    fetch: async () => loadUnsealKeyFile(path),
    draw: async () => ({ unsealKey: loadUnsealKeyFile(path), source: undefined }),
  };
}

export function commandSource(
  command: KeyCommand,
  { home, entropy }: { readonly home: KeyringHome; readonly entropy: Entropy },
): UnsealKeySource {
  return {
    kind: "command",
    fetch: async (source, sealedIn) => {
      const wrappedKey = source?.kind === "command" ? source.wrappedKey : new Uint8Array();
      try {
        return await unwrapKey(command, home, wrappedKey);
      } catch (error) {
        // A program may have bound the key to the cluster that this one was restored from.
        if (sealedIn === undefined) throw error;
        return unwrapKey(command, { ...home, clusterId: sealedIn }, wrappedKey);
      }
    },
    draw: async () => {
      using drawn = SecretKey.take(entropy.bytes(keyBytes));
      const wrappedKey = await wrapKey(command, home, drawn);
      // What cannot be had back must not seal anything; a wrong answer would be found too late.
      const unsealKey = await unwrapKey(command, home, wrappedKey);
      if (!unsealKey.isSameAs(drawn)) {
        unsealKey[Symbol.dispose]();
        throw new KeyCommandError(
          `The key program "${command.program[0]}" did not return the key that it wrapped: check its unwrap step`,
        );
      }
      return { unsealKey, source: { kind: "command", wrappedKey } };
    },
  };
}
