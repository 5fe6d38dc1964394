// The argument and the options that every command that reads a backup has.
import { Option, type Command } from "commander";
import type { UnsealChoice } from "../contract/local/offline-order.ts";
import { words } from "./server-flags.ts";

export const backupArgumentHelp =
  "a file, - or s3://bucket/key; a directory or s3://bucket/prefix/ means its newest backup";

export function withUnsealOptions(
  command: Command,
  configHelp = "a node's configuration, for its unseal sources and S3 settings",
): Command {
  return command
    .option(
      "--unseal-file <file>",
      "the key file, or a file with the passphrase or with shares, a line each; - is standard input",
    )
    .addOption(
      new Option("--root-key-file <file>", "the same as --unseal-file").conflicts("unsealFile"),
    )
    .addOption(
      new Option("--key-file <file>", "the same as --unseal-file").conflicts([
        "unsealFile",
        "rootKeyFile",
      ]),
    )
    .option("--unseal", "ask for the passphrase or the shares")
    .option("--key-program <command>", "the key program, with its arguments", words)
    .option("--config <file>", configHelp);
}

export function unsealChoiceOf(
  options: UnsealChoice & { readonly unsealFile?: string; readonly keyFile?: string },
): UnsealChoice {
  const {
    unsealFile,
    keyFile = unsealFile,
    rootKeyFile = keyFile,
    unseal,
    keyProgram,
    config,
  } = options;
  return { rootKeyFile, unseal, keyProgram, config };
}
