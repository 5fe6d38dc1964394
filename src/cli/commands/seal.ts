// `holdfast cluster init`, `unseal`, `seal`, `rekey` and `status`. They use one node's operator
// socket, so keys never cross the network.
import { resolve } from "node:path";
import { Option, type Command } from "commander";
import { HiddenPrompt } from "../../base/hidden-prompt.ts";
import { linesIn } from "../../base/text-file.ts";
import { isProblem, withoutRepeats } from "../../contract/health/finding.ts";
import { surveyFrom } from "../../contract/health/status-checks.ts";
import type { KeyProof, NextSeal, SealKind, SealState } from "../../contract/local/node-order.ts";
import { command, wholeNumber } from "../core/command.ts";
import { clientOptionsOf, connect } from "../core/connection.ts";
import { UsageError } from "../core/errors.ts";
import { confirm, readText, yesOption } from "../core/input.ts";
import {
  formatOf,
  isStructured,
  print,
  printLine,
  printWarning,
  reply,
  type Output,
} from "../core/output.ts";
import {
  callNode,
  findNode,
  nodeOptions,
  requireNode,
  type FoundNode,
  type NodeOptions,
} from "../local/operator-socket.ts";
import { checkRegion, findingLines, findingsJson, oldServerFindings } from "./doctor-region.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";

export interface NextOptions extends NodeOptions {
  readonly file?: string;
  readonly shares?: number;
  readonly threshold?: number;
  readonly passphrase?: true;
  readonly passphraseFile?: string;
  readonly keyFile?: string;
  readonly keyProgram?: true;
  readonly yes?: true;
}

const example = "--data-dir /var/lib/holdfast";
const fileHelp = "a key file, or a file with the passphrase or one share per line; - is stdin";
const nextOptions = [
  ...nodeOptions,
  new Option("--shares <count>", "split the new key into Shamir shares").argParser(wholeNumber),
  new Option("--threshold <count>", "shares needed; a majority by default").argParser(wholeNumber),
  new Option("--passphrase", "or derive the key from a passphrase, which is prompted for"),
  new Option("--passphrase-file <file>", "or derive it from the passphrase in this file"),
  new Option("--key-file <file>", "or use this key file, which the node must be able to read"),
  new Option("--key-program", "or wrap it with the key program in the node's configuration"),
  yesOption,
];

export const commands = [
  command("status", "show the cluster's members and findings, or one node's seal", "", example)
    .addOptions(nodeOptions)
    .option("--verbose", "also show addresses, clocks, jobs and the state of the log")
    .run(async (options: NodeOptions & { verbose?: true }, self: Command) => {
      const node = findNode(options);
      if (node !== undefined) return sealOutput((await callNode(node, { kind: "status" })).seal);
      return regionStatus(options, self);
    }),

  command("unseal", "unseal a node with a passphrase, shares or its configured key", example)
    .addOptions(nodeOptions)
    .option("--file <file>", fileHelp)
    .run(async (options: NextOptions) => {
      const node = requireNode(options);
      let { seal } = await callNode(node, { kind: "status" });
      for await (const proof of proofsFor(seal, options.file)) {
        if (seal.isOpen) break;
        ({ seal } = await callNode(node, { kind: "unlock", proof }));
      }
      // Missing shares are no failure: other operators may supply them.
      return { ...sealOutput(seal), isFailure: !seal.isOpen && seal.shares === undefined };
    }),

  command("seal", "erase the keys from a node's memory; it stops serving requests", example)
    .addOptions(nodeOptions)
    .run(async (options: NodeOptions) => {
      const { seal } = await callNode(requireNode(options), { kind: "lock" });
      return sealOutput(seal);
    }),

  command("rekey", "replace the unseal key, passphrase or shares", `${example} --passphrase`)
    .addOptions(nextOptions)
    .option("--file <file>", `the current key: ${fileHelp}`)
    .run(async (options: NextOptions, self: Command) => {
      const node = requireNode(options);
      const { seal } = await callNode(node, { kind: "status" });
      if (seal.kind === undefined) {
        throw new UsageError(
          `The region is not initialized: run ${quotedCommand("cluster init")} first`,
        );
      }
      const proofs: KeyProof[] = [];
      // Shares that were supplied to unseal the node do not count here.
      const none = { ...seal, shares: seal.shares && { ...seal.shares, given: [] } };
      for await (const proof of proofsFor(none, options.file)) {
        proofs.push(proof);
        if (proofs.length === (seal.shares?.threshold ?? 1)) break;
      }
      return changeSeal(node, proofs, options, self);
    }),
];

export const initCommand = command(
  "cluster init",
  "generate and seal the root key of a region with a hand-written configuration",
  `${example} --shares 5`,
)
  .addOptions(nextOptions)
  .run(async (options: NextOptions, self: Command) => {
    const node = requireNode(options);
    const { seal } = await callNode(node, { kind: "status" });
    if (seal.kind === undefined) return changeSeal(node, [], options, self);
    throw new UsageError(
      `The region is already initialized: ${quotedCommand("rekey")} changes its seal`,
    );
  });

/** Findings do not change the exit code: that is what `doctor` is for. */
async function regionStatus({ verbose }: { verbose?: true }, self: Command): Promise<Output> {
  const isBrief = formatOf(self) === "table" && verbose === undefined;
  const options = clientOptionsOf(self);
  using client = await connect(options);
  const status = await client.clusterStatus();
  const survey = surveyFrom(status, Date.now());
  const findings = await checkRegion(options, survey).catch(oldServerFindings);
  const state = ["NodeId", "Standing", "Reachable", "Sealed", "Version", "FeatureLevel"];
  const details = isBrief ? [] : ["PeerAddress", "GrpcAddress", "HttpsAddress", "ClockSkewMs"];
  const { region, nodeId, leader, members, hold, standby, backup } = status;
  const shown = isBrief ? { region, nodeId, leader, members, hold, standby, backup } : status;
  const output = reply("StatusResponse", shown, { columns: ["Members", ...state, ...details] });
  const relevant = findings.filter((finding) => finding.status !== "ok");
  if (isStructured(self)) return { json: { ...output.json, Findings: findingsJson(relevant) } };
  await print(output, self);
  const skipped = new Set(relevant.filter((each) => !isProblem(each)).map(({ check }) => check));
  const note = `Not checked: ${[...skipped].join(", ")}. ${quotedCommand("doctor")} says why.`;
  const text =
    findingLines(withoutRepeats(relevant).filter(isProblem)) + (skipped.size > 0 ? note : "");
  // Scripts split the lines of the text format.
  await print({ text }, self, formatOf(self) === "text" ? "stderr" : "stdout");
  return { text: "" };
}

const sealedWith: Readonly<Record<SealKind, string>> = {
  key_file: "a key file",
  passphrase: "a passphrase",
  shares: "shares",
  command: "a key program",
};

function sealOutput(seal: SealState): Output {
  const { shares } = seal;
  const fields = {
    NodeId: seal.nodeId,
    Region: seal.region,
    Leader: seal.leader,
    Sealed: !seal.isOpen,
    Reason: seal.reason,
    SealedWith: seal.kind && sealedWith[seal.kind],
    SealId: seal.sealId,
    ShareSet: shares?.setId,
    SharesNeeded: shares && `${shares.threshold} of ${shares.count}`,
    SharesGiven: shares && !seal.isOpen ? shares.given.length : undefined,
  };
  return {
    json: Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined)),
  };
}

/** New shares are shown before the seal is committed, so a crash in between loses nothing. */
async function changeSeal(
  node: FoundNode,
  proofs: readonly KeyProof[],
  options: NextOptions,
  self: Command,
): Promise<Output> {
  const next = await nextSeal(options);
  const { sealId, shares } = await callNode(node, { kind: "prepare_seal", proofs, next });
  const isJsonLine = shares.length > 0 && isStructured(self);
  if (isJsonLine) await printLine({ json: { SealId: sealId, Shares: shares } }, self);
  else await print({ text: shares.join("\n") }, self);
  const what =
    shares.length > 0 ? "The shares are shown only once." : "The new seal replaces any old one.";
  await confirm(
    options,
    "yes",
    `${what} Store the new key safely: without it, every secret is lost.`,
  );
  const { seal, restartProblem } = await callNode(node, { kind: "confirm_seal", sealId });
  if (restartProblem !== undefined) {
    printWarning(`${restartProblem.message} ${restartProblem.remedy ?? ""}`, self);
  }
  return isJsonLine ? { text: "" } : sealOutput(seal);
}

class SecretPrompt extends HiddenPrompt {
  override async ask(question: string): Promise<string> {
    const typed = await super.ask(question);
    if (typed !== "") return typed;
    throw new UsageError("Nothing was entered, and nothing was changed");
  }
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
  const [line, second] = file === undefined ? [await promptTwice()] : await linesOf(file);
  if (second !== undefined) {
    throw new UsageError(
      `"${file ?? ""}" has several lines, and a passphrase is one: nothing was changed`,
    );
  }
  if (line !== undefined && line.length >= 12) return line;
  throw new UsageError("Expected a passphrase of 12 characters or more: nothing was changed");
}

async function promptTwice(): Promise<string> {
  using prompt = new SecretPrompt();
  const typed = await prompt.ask("New passphrase: ");
  if ((await prompt.ask("Repeat the passphrase: ")) === typed) return typed;
  throw new UsageError("The passphrases do not match: nothing was changed");
}

/** The key material for the current seal. Prompts only while the caller asks for more. */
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
  using prompt = new SecretPrompt();
  if (shares === undefined) {
    yield await prompt.ask("Passphrase: ");
    return;
  }
  for (let given = shares.given.length; given < shares.threshold; given += 1) {
    yield await prompt.ask(`Share (${given + 1} of ${shares.threshold}): `);
  }
}

async function linesOf(file: string): Promise<readonly string[]> {
  return linesIn(await readText(file, { what: "the key", limitBytes: 16 * 1024 }));
}
