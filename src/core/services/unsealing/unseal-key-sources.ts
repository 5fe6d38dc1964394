// The sources from which a node fetches its unseal key automatically, so that it recovers from a
// power cycle without an operator: a file, or a program that calls a key management service.
import type { Entropy } from "../../../base/entropy.ts";
import type { ClusterId } from "../../../base/ids.ts";
import type { SealSource } from "../../../contract/seal-source.ts";
import { KeyCommandError, unwrapKey, wrapKey, type KeyCommand } from "../../crypto/key-command.ts";
import type { KeyringHome } from "../../crypto/keyring-fields.ts";
import { loadUnsealKeyFile, UnsealKeyFileError } from "../../crypto/unseal-key-file.ts";
import { keyBytes, SecretKey } from "../../crypto/secret-key.ts";

export interface UnsealKeySource {
  readonly kind: "key_file" | "command";
  /** The path of a key file. */
  readonly file?: string;
  /** The command line of a key program. */
  readonly program?: readonly string[];
  /** Fetches an existing seal's key, which the caller then owns. For errors: `isKeySourceError`. */
  readonly fetch: (source: SealSource | undefined, sealedIn?: ClusterId) => Promise<SecretKey>;
  /** Provides the key for a new seal. Throws the same errors as `fetch`. */
  readonly draw: () => Promise<SealingKey>;
}

export interface SealingKey {
  /** The caller owns it. */
  readonly unsealKey: SecretKey;
  /** How to obtain the key again. Absent: from a key file. */
  readonly source: SealSource | undefined;
}

/** Whether a key source failed. A retry may succeed: the file or the service may come back. */
export function isKeySourceError(error: unknown): error is Error {
  return error instanceof UnsealKeyFileError || error instanceof KeyCommandError;
}

/** Reads the file on every use, because it may be replaced while the node runs. */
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
    program: command.program,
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
      using generated = SecretKey.take(entropy.bytes(keyBytes));
      const wrappedKey = await wrapKey(command, home, generated);
      // Verify the round trip now: a key that cannot be unwrapped would be noticed too late.
      const unsealKey = await unwrapKey(command, home, wrappedKey);
      if (!unsealKey.isSameAs(generated)) {
        unsealKey[Symbol.dispose]();
        throw new KeyCommandError(
          `The key program "${command.program[0]}" did not return the key that it wrapped: check its unwrap step`,
        );
      }
      return { unsealKey, source: { kind: "command", wrappedKey } };
    },
  };
}
