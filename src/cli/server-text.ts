// What `holdfast server` prints for the operator. Tokens and shares appear only on a terminal.
import { join } from "node:path";
import { shellQuoted, shellWord } from "../base/env-file.ts";
import type { LaunchOrder, ReadyEvent } from "../contract/local/launch-order.ts";
import { joinCommand } from "./join-text.ts";

type Order = Exclude<LaunchOrder, { kind: "run" }>;

export function readyText(ready: ReadyEvent, order: Order, output: "terminal" | "log"): string {
  const { nodeId, region, grpc, https, bootstrap, keyBesideData } = ready;
  const source = `. ${shellWord(join(order.dataDir, "admin.env"))}`;
  const paragraphs = [
    `Holdfast is ready: node ${nodeId} of region ${region}.\n  AWS API  https://${https}\n  gRPC     ${grpc}`,
  ];
  if (order.kind === "dev") paragraphs.push(thingsToTry(source));
  else if (bootstrap !== undefined) {
    paragraphs.push(`To act as the user "${bootstrap.user}", who may do everything:\n  ${source}`);
    paragraphs.push(joinInstructions(bootstrap.joinTokens, order, output));
    if (keyBesideData !== undefined) paragraphs.push(keyWarning(keyBesideData));
    if (order.kind === "restore") paragraphs.push(restoreNote);
  }
  return `\n${paragraphs.join("\n\n")}\n\n`;
}

function thingsToTry(source: string): string {
  return `In another terminal, load the credentials:
  ${source}

Then try:
  1. printf s3cret | holdfast secret create demo/password --value-stdin
  2. holdfast secret get demo/password
  3. aws secretsmanager get-secret-value --secret-id demo/password

Ctrl-C stops the node. Its data is kept.`;
}

function joinInstructions(
  tokens: readonly string[],
  order: Order,
  output: "terminal" | "log",
): string {
  const file = join(order.dataDir, "join-tokens");
  if (output === "log") {
    return `Two single-use join tokens, valid for 24 hours, are in ${file}. On each further machine:
  holdfast server join TOKEN --data-dir DIR --advertise HOST`;
  }
  const program = order.keyProgram?.map((word) => (/\s/.test(word) ? shellQuoted(word) : word));
  const flags = program === undefined ? [] : ["--key-program", program.join(" ")];
  const commands = tokens.map((token) => `  ${joinCommand(token, order.dataDir, flags)}`);
  return `Run one of these on each of two further machines, within 24 hours. --advertise is the
address at which the others reach that machine. The tokens are also in ${file}.

${commands.join("\n\n")}`;
}

function keyWarning(file: string): string {
  return `The unseal key is ${file}. Copy it to a safe place: no backup can be
restored without it. A key beside the data protects backups and copies of the data/ directory. It
does not protect against anyone who can read this whole directory, its disk or a snapshot of it.
For that, use --passphrase, --shares or --key-program ("holdfast rekey" changes the seal).`;
}

const restoreNote = `The region is as it was when the backup was taken, and it is on hold: it rotates and purges
nothing and contacts no other region until you run "holdfast cluster resume".`;

export function sealedText(dataDir: string): string {
  return `The node is sealed. Unseal it with: holdfast unseal --data-dir ${shellWord(dataDir)}\n`;
}

export function sharesText(
  shares: readonly string[],
  threshold: number,
  file: string | undefined,
): string {
  const where =
    file === undefined
      ? `They are shown only this once:\n\n${shares.map((share) => `  ${share}\n`).join("")}`
      : `They are in ${file}.\nHand them out and delete that file: until then it unseals the region.\n`;
  return `\nAny ${threshold} of ${shares.length} shares unseal a node. With fewer, every secret is lost.\n${where}\n`;
}
