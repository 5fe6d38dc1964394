// The commands on what seals a region's keys. They speak to one node, on the socket that only its
// operator can open: keys go over no port.
import { resolve } from "node:path";
import type { Command } from "commander";
import type { KeyProof, NextSeal, SealState } from "../../contract/local/node-order.ts";
import { printOut } from "../../base/terminal.ts";
import { decodeText } from "../../base/text-file.ts";
import { AnsweredNo } from "../answered-no.ts";
import { wholeNumber } from "../argument-values.ts";
import { askNode } from "../ask-node.ts";
import { SecretAsker } from "../ask-secret.ts";
import { requireNode, withNodeOptions, type FoundNode, type NodeOptions } from "../find-node.ts";
import { inFile, readGivenFile } from "../given-file.ts";
import type { GlobalOptions } from "../run-command.ts";
import { printSeal } from "../seal-text.ts";
import { UsageError } from "../usage-error.ts";

export function addSealCommands(program: Command): void {
  addInit(program);
  addUnseal(program);
  addSeal(program);
  addRekey(program);
}

interface UnsealOptions extends NodeOptions {
  readonly file?: string;
}

const fileHelp = "a key file, or a passphrase or shares, a line each; - is standard input";

function addUnseal(program: Command): void {
  withNodeOptions(program.command("unseal"))
    .description("open the region's keys on one node: with a passphrase, shares, or by itself")
    .option("--file <file>", fileHelp)
    .action(async (options: UnsealOptions, command: Command) => {
      const node = requireNode(options);
      let { seal } = await askNode(node, { kind: "status" });
      for await (const proof of proofsFor(seal, options.file)) {
        if (seal.isOpen) break;
        ({ seal } = await askNode(node, { kind: "unlock", proof }));
      }
      printSeal(seal, command.optsWithGlobals<GlobalOptions>().output);
      // Others may bring the shares that are missing; anything else was all there is.
      if (!seal.isOpen && seal.shares === undefined) throw new AnsweredNo("It stays sealed");
    });
}

function addSeal(program: Command): void {
  withNodeOptions(program.command("seal"))
    .description("drop the region's keys from the memory of one node: it answers no more reads")
    .action(async (options: NodeOptions, command: Command) => {
      const { seal } = await askNode(requireNode(options), { kind: "lock" });
      printSeal(seal, command.optsWithGlobals<GlobalOptions>().output);
    });
}

export interface NextOptions extends UnsealOptions {
  readonly shares?: number;
  readonly threshold?: number;
  readonly passphrase?: true;
  readonly passphraseFile?: string;
  readonly keyFile?: string;
  readonly keyProgram?: true;
  readonly yes?: true;
}

function withNextOptions(command: Command): Command {
  return withNodeOptions(command)
    .option("--shares <count>", "split the new key among so many people", wholeNumber)
    .option("--threshold <count>", "of whom so many have to come together", wholeNumber)
    .option("--passphrase", "or derive it from a passphrase, which is asked for")
    .option("--passphrase-file <file>", "or which a file holds")
    .option("--key-file <file>", "or take it from a file that the node can read")
    .option("--key-program", "or have the program wrap it that the node's configuration names")
    .option("--yes", "do not ask whether what opens the new seal is kept");
}

function addInit(program: Command): void {
  withNextOptions(program.command("init"))
    .description("make a new region's keys, and show once what opens them")
    .action(async (options: NextOptions, command: Command) => {
      const node = requireNode(options);
      const { seal } = await askNode(node, { kind: "status" });
      if (seal.kind !== undefined) {
        throw new UsageError('The region has its keys already: "holdfast rekey" seals them anew');
      }
      await changeSeal(node, { proofs: [], options, command });
    });
}

function addRekey(program: Command): void {
  withNextOptions(program.command("rekey"))
    .description(
      "put the region's root key under a new seal: what opened the old one no longer does",
    )
    .option("--file <file>", `what opens the old seal: ${fileHelp}`)
    .action(async (options: NextOptions, command: Command) => {
      const node = requireNode(options);
      const { seal } = await askNode(node, { kind: "status" });
      if (seal.kind === undefined) {
        throw new UsageError('The region has no keys yet: "holdfast init" makes them');
      }
      const proofs: KeyProof[] = [];
      const isOfShares = seal.shares !== undefined;
      // Those that were given to unlock the node do not count for this.
      const none = { ...seal, shares: seal.shares && { ...seal.shares, given: [] } };
      for await (const proof of proofsFor(none, options.file)) {
        proofs.push(proof);
        if (!isOfShares || proofs.length === seal.shares.threshold) break;
      }
      await changeSeal(node, { proofs, options, command });
    });
}

interface SealOrder {
  readonly proofs: readonly KeyProof[];
  readonly options: NextOptions;
  readonly command: Command;
}

/** What opens the new seal is shown before the seal stands: nothing can be lost in between. */
async function changeSeal(node: FoundNode, { proofs, options, command }: SealOrder): Promise<void> {
  const { output } = command.optsWithGlobals<GlobalOptions>();
  const next = await nextSeal(options);
  const { sealId, shares } = await askNode(node, { kind: "prepare_seal", proofs, next });
  if (shares.length > 0 && output === "json") {
    void printOut(`${JSON.stringify({ SealId: sealId, Shares: shares })}\n`);
  } else if (shares.length > 0) {
    void printOut(`${shares.join("\n")}\n`);
  }
  if (options.yes === undefined) {
    using asker = new SecretAsker();
    const what = shares.length > 0 ? "Each share is shown only here." : "The old seal goes.";
    const isKept = await asker.confirm(
      `${what} Without what opens the new seal, every secret is lost. Is it kept? (yes) `,
    );
    if (!isKept) throw new UsageError("Nothing was changed: expected yes, or --yes");
  }
  const { seal } = await askNode(node, { kind: "confirm_seal", sealId });
  if (output === "table" || shares.length === 0) printSeal(seal, output);
}

export async function nextSeal(options: NextOptions): Promise<NextSeal> {
  const { shares, threshold, passphrase, passphraseFile, keyFile, keyProgram } = options;
  const ways = [shares, passphrase, passphraseFile, keyFile, keyProgram];
  if (ways.filter((way) => way !== undefined).length !== 1) {
    throw new UsageError(
      "Expected one of --shares, --passphrase, --passphrase-file, --key-file and --key-program",
    );
  }
  if (shares !== undefined) {
    const needed = threshold ?? Math.floor(shares / 2) + 1;
    if (shares < 2 || shares > 20 || needed < 2 || needed > shares) {
      throw new UsageError("Expected 2 to 20 shares, and a threshold from 2 to their number");
    }
    return { kind: "shares", count: shares, threshold: needed };
  }
  if (keyFile !== undefined) return { kind: "key_file", file: resolve(keyFile) };
  if (keyProgram !== undefined) return { kind: "command" };
  return { kind: "passphrase", passphrase: await newPassphrase(passphraseFile) };
}

async function newPassphrase(file: string | undefined): Promise<string> {
  const [line, second] = file === undefined ? [await askTwice()] : await linesOf(file);
  if (second !== undefined) {
    throw new UsageError(
      `"${file ?? ""}" has several lines, and a passphrase is one: nothing was changed`,
    );
  }
  if (line !== undefined && line.length >= 12) return line;
  throw new UsageError("Expected a passphrase of 12 characters or more: nothing was changed");
}

async function askTwice(): Promise<string> {
  using asker = new SecretAsker();
  const typed = await asker.ask("New passphrase: ");
  if ((await asker.ask("Once more: ")) === typed) return typed;
  throw new UsageError("The two are not the same: nothing was changed");
}

/** What opens the seal that is there, one after the other, as long as more is wanted. */
export async function* proofsFor(
  seal: SealState,
  file: string | undefined,
): AsyncGenerator<KeyProof> {
  if (seal.kind === "passphrase" || seal.kind === "shares") {
    const { kind } = seal;
    for await (const line of file === undefined ? typedFor(seal) : await linesOf(file)) {
      yield kind === "shares" ? { kind: "share", share: line } : { kind, passphrase: line };
    }
  } else if (file !== undefined) yield { kind: "key_file", file: resolve(file) };
  else yield { kind: "own_source" };
}

async function* typedFor({ shares }: SealState): AsyncGenerator<string> {
  using asker = new SecretAsker();
  if (shares === undefined) {
    yield await asker.ask("Passphrase: ");
    return;
  }
  for (let given = shares.given.length; given < shares.threshold; given += 1) {
    yield await asker.ask(`Share (${given + 1} of ${shares.threshold}): `);
  }
}

async function linesOf(file: string): Promise<readonly string[]> {
  const given = { what: "the key", limitBytes: 16 * 1024 };
  const bytes = await readGivenFile(file, given);
  const lines = inFile(file, given, () => decodeText(bytes))
    .split("\n")
    .map((line) => line.trim());
  return lines.filter((line) => line !== "");
}
