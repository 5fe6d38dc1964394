// `server restore --new-keys`: opens the backup's keys and generates the new ones. The new unseal
// key is durable before any data depends on it.
import { existsSync, mkdirSync, rmSync } from "node:fs";
import { assert } from "../../base/assert.ts";
import { systemClock } from "../../base/clock.ts";
import { ConfigurationError } from "../../base/configuration-error.ts";
import { systemEntropy as entropy } from "../../base/entropy.ts";
import { writeDurableFile } from "../../base/whole-file.ts";
import type { RestoreOrder } from "../../contract/local/launch-order.ts";
import type { NextSeal } from "../../contract/local/node-order.ts";
import { splitKey } from "../../core/crypto/key-shares.ts";
import type { KeyringHome } from "../../core/crypto/keyring-fields.ts";
import { createKeyring, isUnsealKeyOf, openKeyring } from "../../core/crypto/open-keyring.ts";
import { newPassphraseSource, passphraseKey } from "../../core/crypto/passphrase-key.ts";
import { keyBytes, SecretKey } from "../../core/crypto/secret-key.ts";
import type { KeyringRecord } from "../../core/keys/keyring-record.ts";
import {
  commandSource,
  keyFileSource,
  type SealingKey,
} from "../../core/services/unsealing/unseal-key-sources.ts";
import { adminFiles, createKeyFile, type NodeDirectory } from "../config/node-directory.ts";
import { keyProgramTimeoutMs, openBackupKeys } from "../offline/backup-keys.ts";
import type { OpenConverter } from "../offline/restore-backup.ts";
import { rowsUnderNewKeys } from "./convert-rows.ts";
import { ReEncryption } from "./re-encryption.ts";
import { tablesOf } from "../../core/feature/feature.ts";
import { features } from "../features.ts";

export function newKeysFor(order: RestoreOrder, directory: NodeDirectory): OpenConverter {
  if ([directory.tls, directory.audit].some((path) => existsSync(path))) {
    throw new ConfigurationError(
      `${directory.root} holds the files of an earlier node: with --new-keys, choose an empty --data-dir`,
    );
  }
  return async (home, backup) => {
    const from = await openBackupKeys(backup, {
      rootKeyFile: order.unsealFile,
      keyProgram: order.unsealProgram ?? order.keyProgram,
      ...(process.stdin.isTTY && { unseal: true }),
    });
    const old = backup.keyring;
    assert(old !== undefined, "the backup's keys were opened");
    // Shares of an interrupted attempt unseal nothing.
    if (existsSync(directory.bootstrapping)) {
      rmSync(adminFiles(order).unsealShares, { force: true });
    }
    const seal = await newSeal(order, directory, home, old);
    using unsealKey = seal.unsealKey;
    requireNew(old, unsealKey);
    const { keyId, createdAt: now } = old.defaultKey;
    const keyring = createKeyring({ ...home, ...seal, keyId, now, entropy });
    const to = openKeyring({ ...home, unsealKey, record: keyring, entropy });
    const keys = new ReEncryption(from, to);
    return {
      convert: (rows, again) =>
        rowsUnderNewKeys(rows, again, {
          keys,
          keyring,
          at: systemClock.now(),
          tables: tablesOf(features),
        }),
      [Symbol.dispose]: () => {
        from[Symbol.dispose]();
        to[Symbol.dispose]();
      },
    };
  };
}

async function newSeal(
  order: RestoreOrder,
  directory: NodeDirectory,
  home: KeyringHome,
  old: KeyringRecord,
): Promise<SealingKey> {
  const { keyFile, keyProgram: program, manualSeal } = order;
  if (manualSeal !== undefined) return newManualSeal(manualSeal, order, old);
  if (program !== undefined) {
    return commandSource({ program, timeoutMs: keyProgramTimeoutMs }, { home, entropy }).draw();
  }
  // The default, a key beside the data, would be weaker than the seal that the region had.
  if (keyFile === undefined && old.source !== undefined) {
    throw new ConfigurationError(
      "Choose the new seal: run this again with --shares, --passphrase, --passphrase-file, --key-program or --key-file",
    );
  }
  const path = keyFile ?? directory.unsealKey;
  createKeyFile(path);
  return keyFileSource(path).draw();
}

async function newManualSeal(
  next: NextSeal,
  order: RestoreOrder,
  old: KeyringRecord,
): Promise<SealingKey> {
  if (next.kind === "shares") {
    const unsealKey = SecretKey.take(entropy.bytes(keyBytes));
    const { shares, source } = splitKey(unsealKey, next, entropy);
    const { root, unsealShares } = adminFiles(order);
    mkdirSync(root, { recursive: true, mode: 0o700 });
    writeDurableFile(unsealShares, `${shares.join("\n")}\n`, "owner");
    return { unsealKey, source };
  }
  assert(next.kind === "passphrase", "a manual seal is shares or a passphrase");
  if (old.source?.kind === "passphrase") {
    using withOldSalt = await passphraseKey(next.passphrase, old.source);
    requireNew(old, withOldSalt);
  }
  const source = newPassphraseSource(entropy);
  return { unsealKey: await passphraseKey(next.passphrase, source), source };
}

function requireNew(old: KeyringRecord, unsealKey: SecretKey): void {
  if (!isUnsealKeyOf(old, unsealKey)) return;
  throw new ConfigurationError(
    "The new unseal key is the backup's own: choose another passphrase, or a --key-file that does not exist yet",
  );
}
