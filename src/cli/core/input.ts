// What a command reads besides its arguments: files, standard input, policies and confirmations.
import { reasonOption } from "./command.ts";
import { open } from "node:fs/promises";
import { Option, type Command } from "commander";
import { concat } from "../../base/bytes.ts";
import { oneLine, printErr, meansYes } from "../../base/terminal.ts";
import { decodeText, TextError } from "../../base/text-file.ts";
import type { HoldfastClient } from "../../client/client.ts";
import type { PolicyFinding } from "../../generated/public-contract.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { isCallError, UsageError } from "./errors.ts";
import { fileSettings, type ModeAndOwner, type FileSettings } from "../../base/file-settings.ts";
import { requirePlainFile } from "../../base/ciphertext.ts";
import { isStructured } from "./output.ts";
import { pauseProgress } from "../../base/progress.ts";

export interface Input {
  /** Its name in error messages, such as `the value`. */
  readonly what: string;
  readonly limitBytes: number;
  /** What to do with an input that exceeds the limit. */
  readonly advice?: string;
}

/** The exact bytes of a file, or of standard input for `-`. Throws `UsageError`. */
export async function readBytes(file: string, input: Input): Promise<Uint8Array> {
  if (file === "-" || file === "/dev/stdin") return readLimited(process.stdin, input);
  try {
    await using handle = await open(file);
    return await readLimited(handle.createReadStream(), input);
  } catch (error) {
    if (error instanceof UsageError) throw error;
    const code = error instanceof Error && "code" in error ? String(error.code) : "unreadable";
    throw new UsageError(`Cannot read ${input.what} from "${file}": ${code}`, { cause: error });
  }
}

async function readLimited(source: AsyncIterable<Uint8Array>, input: Input): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  let length = 0;
  for await (const bytes of source) {
    length += bytes.length;
    if (length > input.limitBytes) {
      const problem = `Cannot use ${input.what}: it is longer than ${input.limitBytes} bytes`;
      throw new UsageError(input.advice === undefined ? problem : `${problem}. ${input.advice}`);
    }
    chunks.push(bytes);
  }
  return concat(chunks);
}

/** A text file in any encoding that editors write (base/text-file.ts). Throws `UsageError`. */
export async function readText(file: string, input: Input): Promise<string> {
  const bytes = await readBytes(file, input);
  return inFile(file, input, () => {
    requirePlainFile(String.fromCharCode(...bytes.subarray(0, 100)));
    return decodeText(bytes);
  });
}

/** Turns a `TextError` of `parse` into a `UsageError` that names the file. */
export function inFile<Content>(file: string, { what }: Input, parse: () => Content): Content {
  try {
    return parse();
  } catch (error) {
    if (!(error instanceof TextError)) throw error;
    throw new UsageError(`Cannot use ${what}: ${error.message} (in "${file}")`, { cause: error });
  }
}

export interface PolicyOptions {
  readonly file?: string;
}

export const policyOption = new Option(
  "--file <file>",
  "the policy, in AWS's JSON policy language; - is standard input",
);

export async function readPolicy({ file }: PolicyOptions): Promise<string> {
  if (file === undefined) {
    throw new UsageError("Expected one policy: use --file FILE, or --file - for standard input");
  }
  // The server allows 20,480 characters, of up to four bytes each.
  return await readText(file, { what: "the policy", limitBytes: 4 * 20_480 });
}

/** After a put. The policy is in force either way, so a node that cannot lint is no failure. */
export async function warnOfPolicy(
  client: HoldfastClient,
  policyKind: "resource" | "session" | "trust",
  policyDocument: string | undefined,
): Promise<void> {
  if (policyDocument === undefined) return;
  try {
    printWarnings(await client.lintPolicy({ policyDocument, policyKind }));
  } catch (error) {
    if (!isCallError(error)) throw error;
  }
}

export function printWarnings({ findings }: { readonly findings: readonly PolicyFinding[] }): void {
  for (const { message = "" } of findings) printErr(`Warning: ${oneLine(message)}\n`);
}

export const modeAndOwner = [
  new Option("--mode <octal>", "the file's mode; needed if others than its owner may read it"),
  new Option("--owner <user:group>", "the file's owner or group, or both; default: as they are"),
];

/** Throws `UsageError`. */
export function fileSettingsOf(options: ModeAndOwner, file: string | undefined): FileSettings {
  if (file === undefined && (options.mode ?? options.owner) !== undefined) {
    throw new UsageError("--mode and --owner apply only to a file");
  }
  try {
    return fileSettings(options);
  } catch (error) {
    if (!(error instanceof TextError)) throw error;
    throw new UsageError(`Cannot write "${file ?? ""}": ${error.message}`);
  }
}

export const environmentOption = new Option(
  "-e, --environment <environment>",
  "an environment of holdfast.yaml, or a folder such as shop/dev/",
).argParser(soleEnvironment);

/** Commander's own error would quote the value, which in "-e NAME=VALUE" may be a secret. */
export function soleEnvironment(name: string, before: string | undefined): string {
  if (before === undefined) return name;
  throw new UsageError(
    `-e was given twice, but a command works on one environment. To combine two, run ${quotedCommand("env create", "NAME", { include: "OTHER" })}`,
  );
}

export interface PlanOptions {
  readonly dryRun?: true;
  readonly yes?: true;
}

const dryRunOption = new Option("--dry-run", "show the plan and change nothing");
export const yesOption = new Option("-y, --yes", "do not prompt for confirmation");
export const forceOption = new Option("--force", "go on in spite of hazards");
export const noProtectOption = new Option("--no-protect", "do not protect a new production");
export const planOptions = [dryRunOption, yesOption];

export interface ProposeOptions extends PlanOptions {
  readonly propose?: true;
  readonly reason?: string | undefined;
}

/** A command that has them also needs the hook `requireReason`. */
export const proposeOptions = [
  new Option("--propose", "change nothing until another person approves").conflicts("force"),
  reasonOption("why, with --propose or --override-protection"),
];

export function requireReason(self: Command): void {
  const { propose, reason, dryRun } = self.opts<ProposeOptions>();
  if (propose && !(reason ?? dryRun)) throw new UsageError("--propose needs --reason TEXT");
  if (propose || !reason || self.optsWithGlobals()["overrideProtection"]) return;
  throw new UsageError("--reason goes with --propose or --override-protection");
}

/** Shows the plan on standard error. Throws `UsageError` unless the operator agrees. */
export async function confirmPlan(plan: string, options: PlanOptions): Promise<void> {
  printErr(`${plan}\n`);
  await confirm(options, "yes");
}

/** Throws `UsageError` unless the operator types `expected`, or the options skip the prompt. */
export async function confirm(
  { yes, dryRun }: PlanOptions,
  expected: string,
  consequence?: string,
): Promise<void> {
  if (yes === true || dryRun === true) return;
  const question = `${consequence ?? ""} Type ${expected} to continue: `;
  const typed = await promptForLine(oneLine(question).trimStart());
  if (expected === "yes" ? meansYes(typed) : typed === expected) return;
  throw new UsageError(`Nothing was changed: type "${expected}" to confirm, or use --yes`);
}

/** Whether a person is there to respond, and has not asked to go without prompts. */
export function mayPrompt(self: Command): boolean {
  const { yes, dryRun } = self.optsWithGlobals<PlanOptions>();
  return process.stdin.isTTY && process.stderr.isTTY && !(yes ?? dryRun) && !isStructured(self);
}

/** Prompts for an offer, which the person can decline without ending the command. */
export async function agrees(question: string): Promise<boolean> {
  return meansYes(await promptForLine(`${oneLine(question)} [y/N] `));
}

/** Returns the line without the white space around it. It is empty if the input ends first. */
export async function promptForLine(question: string): Promise<string> {
  const { createInterface } = await import("node:readline");
  using _paused = pauseProgress();
  const lines = createInterface({ input: process.stdin, output: process.stderr });
  const typed = await new Promise<string>((resolve) => {
    // A pipe may end without a line.
    lines.once("line", resolve).once("close", () => {
      resolve("");
    });
    lines.question(question, resolve);
  });
  lines.close();
  return typed.trim();
}
