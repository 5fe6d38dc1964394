// Opens the keys in a backup with whatever unsealed its region when it was taken: a key file, a
// passphrase, shares or a key program.
import { createReadStream, statSync } from "node:fs";
import { systemEntropy } from "../../base/entropy.ts";
import { HiddenPrompt } from "../../base/hidden-prompt.ts";
import { later } from "../../base/clock.ts";
import { decodeText, linesIn, TextError } from "../../base/text-file.ts";
import type { UnsealChoice } from "../../contract/local/offline-order.ts";
import type { SealSource } from "../../contract/seal-source.ts";
import { KeyCommandError, type KeyCommand } from "../../core/crypto/key-command.ts";
import { ShareError, type SharesSource } from "../../core/crypto/key-shares.ts";
import { KeyringError } from "../../core/crypto/keyring-fields.ts";
import type { Keyring } from "../../core/crypto/keyring.ts";
import { openKeyring } from "../../core/crypto/open-keyring.ts";
import { passphraseKey } from "../../core/crypto/passphrase-key.ts";
import { keyBytes, SecretKey } from "../../core/crypto/secret-key.ts";
import { decodeKey, loadUnsealKeyFile } from "../../core/crypto/unseal-key-file.ts";
import { ShareCollection } from "../../core/services/unsealing/share-collection.ts";
import { commandSource } from "../../core/services/unsealing/unseal-key-sources.ts";
import { ChunkReader } from "../../core/storage/backups/backup-reader.ts";
import { loadConfiguration } from "../config/config.ts";
import { isStandardInput, type CheckedBackup } from "./backup-details.ts";
import { OfflineRefusal } from "./report.ts";

/** One way to obtain the unseal key. */
interface KeyWay {
  /** For messages. */
  readonly name: string;
  readonly fetch: () => Promise<SecretKey>;
}

const maxKeyInputBytes = 16 * 1024;
export const keyProgramTimeoutMs = 15_000;

const needs = {
  key_file: "a key file: give --unseal-file FILE",
  passphrase: "a passphrase: give --unseal-file FILE, or --unseal to type it",
  shares: "shares: give --unseal-file FILE with one on each line, or --unseal to type them",
  command: "a key program: give --key-program COMMAND, or --config FILE",
} as const;

/** The `Root key` line of a report. Throws as `openBackupKeys`, unless no key was offered. */
export async function proveUnsealKey(backup: CheckedBackup, choice: UnsealChoice): Promise<string> {
  const isOffered = (choice.rootKeyFile ?? choice.keyProgram ?? choice.unseal) !== undefined;
  if (!isOffered && (backup.keyring === undefined || waysTo(backup, choice).length === 0)) {
    return `not checked: it is sealed with ${needs[kindOf(backup)]}`;
  }
  (await openBackupKeys(backup, choice))[Symbol.dispose]();
  return "opens every key";
}

/** Throws `OfflineRefusal`, `UnsealKeyFileError` and `ConfigurationError`. */
export async function openBackupKeys(
  backup: CheckedBackup,
  choice: UnsealChoice,
): Promise<Keyring> {
  const { keyring: record, header } = backup;
  if (record === undefined) {
    throw new OfflineRefusal("The backup holds no keys: its region had none yet, and no secrets");
  }
  const home = { clusterId: record.sealedIn ?? header.clusterId, region: header.region };
  let failure: unknown = new OfflineRefusal(`The backup is sealed with ${needs[kindOf(backup)]}`);
  for (const { name, fetch } of waysTo(backup, choice)) {
    try {
      using unsealKey = await fetch();
      return openKeyring({ ...home, unsealKey, record, entropy: systemEntropy });
    } catch (error) {
      failure = explained(error, name);
    }
  }
  throw failure;
}

function explained(cause: unknown, name: string): unknown {
  const refusal = (reason: string): OfflineRefusal =>
    new OfflineRefusal(`Cannot open the backup's keys with ${name}: ${reason}`, { cause });
  if (
    cause instanceof ShareError ||
    cause instanceof KeyCommandError ||
    cause instanceof TextError
  ) {
    return refusal(cause.message);
  }
  if (!(cause instanceof KeyringError)) return cause;
  return refusal(
    cause.failure === "wrong_unseal_key"
      ? "it is not the root key that encrypted the backup's keys"
      : "the key is correct, but the encrypted keys in the backup are damaged",
  );
}

function kindOf({ keyring }: CheckedBackup): keyof typeof needs {
  return keyring?.source?.kind ?? "key_file";
}

/** In the order they are tried. What the command line names replaces the configuration's. */
function waysTo({ keyring, header, location }: CheckedBackup, choice: UnsealChoice): KeyWay[] {
  if (isStandardInput(location) && readsStandardInput(choice)) {
    throw new OfflineRefusal("The backup and its key cannot both come from standard input");
  }
  const source = keyring?.source;
  if (source === undefined) {
    return keyFilesOf(choice).map((name) => ({ name, fetch: () => keyInFile(name) }));
  }
  if (source.kind !== "command") return waysByHand(source, choice);
  const deps = { home: header, entropy: systemEntropy };
  return keyProgramsOf(choice).map((command) => ({
    name: "the key program",
    fetch: () => commandSource(command, deps).fetch(source, keyring?.sealedIn),
  }));
}

function readsStandardInput({ rootKeyFile: file, unseal }: UnsealChoice): boolean {
  return file === undefined ? unseal === true : isStandardInput(file);
}

function keyFilesOf({ rootKeyFile, config }: UnsealChoice): readonly string[] {
  if (rootKeyFile !== undefined) return [rootKeyFile];
  const sources = config === undefined ? [] : loadConfiguration(config).unseal;
  return sources.flatMap((source) => (source.kind === "key_file" ? [source.file] : []));
}

function keyProgramsOf({ keyProgram, config }: UnsealChoice): readonly KeyCommand[] {
  if (keyProgram !== undefined) return [{ program: keyProgram, timeoutMs: keyProgramTimeoutMs }];
  const sources = config === undefined ? [] : loadConfiguration(config).unseal;
  return sources.filter((source) => source.kind === "command");
}

function waysByHand(
  source: Exclude<SealSource, { kind: "command" }>,
  { rootKeyFile: file, unseal }: UnsealChoice,
): KeyWay[] {
  if (file === undefined && unseal === undefined) return [];
  const fetch = async (): Promise<SecretKey> => {
    const question = source.kind === "shares" ? "Share: " : "Passphrase: ";
    const lines = file === undefined ? typedLines(question) : linesOfFile(file);
    if (source.kind === "shares") return keyFromShares(lines, source);
    for await (const passphrase of lines) return passphraseKey(passphrase, source);
    throw new OfflineRefusal(`The backup is sealed with ${needs.passphrase}`);
  };
  return [{ name: file ?? "the input from the terminal", fetch }];
}

async function keyFromShares(
  lines: AsyncIterable<string>,
  source: SharesSource,
): Promise<SecretKey> {
  using shares = new ShareCollection(later);
  for await (const line of lines) {
    const key = shares.add(line, source);
    if (key !== undefined) return key;
  }
  const { threshold, given } = shares.progress(source);
  throw new OfflineRefusal(`The backup needs ${threshold} shares, and ${given.length} were given`);
}

async function* typedLines(question: string): AsyncGenerator<string> {
  using prompt = new HiddenPrompt();
  for (let line = await prompt.ask(question); line !== ""; line = await prompt.ask(question)) {
    yield line;
  }
}

async function* linesOfFile(file: string): AsyncGenerator<string> {
  yield* linesIn(decodeText(await readKeyInput(file)));
}

/** A pipe has no mode to check, and is read once. */
async function keyInFile(file: string): Promise<SecretKey> {
  const isPipe = isStandardInput(file) || statSync(file, { throwIfNoEntry: false })?.isFIFO();
  if (isPipe !== true) return loadUnsealKeyFile(file);
  const [content, key] = [await readKeyInput(file), new Uint8Array(keyBytes)];
  const isKey = decodeKey(content, key);
  content.fill(0);
  if (isKey) return SecretKey.take(key);
  throw new OfflineRefusal(`${file} holds neither 32 raw bytes nor 64 hexadecimal digits`);
}

async function readKeyInput(file: string): Promise<Uint8Array> {
  await using input = new ChunkReader(
    isStandardInput(file) ? process.stdin : createReadStream(file),
  );
  const content = await input.read(maxKeyInputBytes + 1);
  if (content.length <= maxKeyInputBytes) return content;
  throw new OfflineRefusal(`${file} is longer than ${maxKeyInputBytes} bytes, so it is not a key`);
}
