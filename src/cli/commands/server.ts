// `holdfast server`: runs a node in the foreground. Tokens and shares appear only on a terminal;
// the single-use console link of `server dev` is the exception.
import { existsSync, readFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { Option, type Command } from "commander";
import { shellWord, variablesIn } from "../../base/env-file.ts";
import {
  chooseAdminDir,
  isUnsealedManually,
  usualKeyFile,
  type AutoOrder,
  type InitOrder,
  type LaunchEvent,
  type ManagedOrder,
  type NodeFlags,
  type ReadyEvent,
  type RestoreOrder,
} from "../../contract/local/launch-order.ts";
import type { NextSeal } from "../../contract/local/node-order.ts";
import { printErr, printOut } from "../../base/terminal.ts";
import { writeDurableFile } from "../../base/whole-file.ts";
import { optionsFromEnvironment } from "../../client/environment.ts";
import { consoleInvitation } from "../core/browser.ts";
import { command, wholeNumber } from "../core/command.ts";
import { connect } from "../core/connection.ts";
import { UsageError } from "../core/errors.ts";
import { mayPrompt } from "../core/input.ts";
import { isStructured, printLine } from "../core/output.ts";
import { callNode, requireNode } from "../local/operator-socket.ts";
import { runServer } from "../local/subprocess.ts";
import { nextSeal, proofsFor, type NextOptions } from "./seal.ts";
import {
  adminDirFlag,
  advertiseFlag,
  autoFlags,
  devFlag,
  flag,
  joinCommand,
  location,
  nodeFlags,
  otherSeals,
  pathFlag,
  readSwitches,
  replacesFlag,
  words,
} from "./server-flags.ts";
import { askForMissingFlags } from "./server-questions.ts";
import { commandLine, quotedCommand } from "../../contract/commands/remedy.ts";
import { laterKeysWarning, oldNodesWarning } from "../../contract/old-nodes-warning.ts";

type SealFlags = Pick<NextOptions, "shares" | "threshold" | "passphrase" | "passphraseFile"> & {
  readonly unsealFile?: string;
};
type Flags = NodeFlags & SealFlags & Pick<InitOrder, "region" | "account">;

const dataDirHelp = "where the node keeps its data, keys, certificates and configuration";

const requiredFlags = [
  pathFlag("--data-dir <dir>", dataDirHelp).makeOptionMandatory(),
  advertiseFlag().makeOptionMandatory(),
];

const regionFlags = [
  flag("--region <name>", "the region's name, such as eu-west-1").makeOptionMandatory(),
  flag("--account <id>", "the 12-digit account ID in ARNs; 000000000000 by default"),
];

export const commands = [
  command("server dev", "run one persistent node on this machine, for development", "")
    .addOption(
      pathFlag("--data-dir <dir>", dataDirHelp).default(
        join(homedir(), ".holdfast", "dev"),
        "~/.holdfast/dev",
      ),
    )
    // Without its variable, which the admin.env of any region sets.
    .option("--region <name>", "the region's name; us-east-1 by default")
    .addOptions([advertiseFlag(), ...nodeFlags()])
    .run((flags: Flags, self: Command) =>
      launch({ ...withSwitches(flags, self), kind: "dev" }, flags, self),
    ),

  command(
    "server init",
    "create a region and run its first node",
    `--data-dir /var/lib/holdfast --key-file ${usualKeyFile} --backup-to /mnt/backups --region eu-west-1 --advertise 10.0.0.11`,
  )
    .addOptions([
      ...requiredFlags,
      ...regionFlags,
      ...nodeFlags(),
      adminDirFlag(),
      replacesFlag(),
      new Option("--passphrase", "seal with a passphrase, which is prompted for").conflicts(
        "shares",
      ),
      flag("--shares <count>", "seal with this many Shamir shares").argParser(wholeNumber),
      flag("--threshold <count>", "how many shares unseal; a majority by default").argParser(
        wholeNumber,
      ),
    ])
    .run(async (flags: Flags, self: Command) => {
      const given = { ...withSwitches(flags, self), kind: "init" } as const;
      const mayAsk = !given.dev && !hasData(given) && mayPrompt(self);
      await launch(mayAsk ? await askForMissingFlags(given) : given, flags, self);
    }),

  command(
    "server join",
    "join a region and run another node",
    `hfj_…@10.0.0.11:7403 --data-dir /var/lib/holdfast --key-file ${usualKeyFile} --advertise 10.0.0.12`,
  )
    .argument("[token]", "the join token, or HOLDFAST_JOIN_TOKEN; only the first start needs it")
    .addOptions([...requiredFlags, ...nodeFlags()])
    .run((token: string | undefined, flags: Flags, self: Command) =>
      launch(
        {
          ...withSwitches(flags, self),
          kind: "join",
          token: token ?? process.env["HOLDFAST_JOIN_TOKEN"],
        },
        flags,
        self,
      ),
    ),

  command(
    "server auto",
    "run one of a list of members that form and repair a region automatically",
    `--data-dir /var/lib/holdfast --key-file ${usualKeyFile} --backup-to /mnt/backups --region eu-west-1 --advertise a --members a,b,c --cluster-secret-file secret`,
  )
    .addOptions([...requiredFlags, ...regionFlags, ...autoFlags(), ...nodeFlags()])
    .run((flags: Omit<AutoOrder, "kind"> & SealFlags, self: Command) =>
      launch({ ...withSwitches(flags, self), kind: "auto" }, flags, self),
    ),

  command(
    "server restore",
    "restore a backup into an empty directory and run it as a region's first node",
    `eu.hfb --unseal-file ${usualKeyFile} --backup-to /mnt/backups --data-dir /var/lib/holdfast --advertise 10.0.0.21`,
  )
    .argument("<backup>", "a file, an s3:// URL, or - for standard input", location)
    .addOptions([...requiredFlags, ...nodeFlags(), adminDirFlag()])
    .addOption(
      pathFlag(
        "--unseal-file <file>",
        "the backup's key file, or a file with its passphrase or shares",
      ),
    )
    .option(
      "--new-keys",
      "after a compromise: replace every key and the CA; --key-file, --key-program and --passphrase-file then name the new seal",
    )
    .option("--unseal-program <command>", "with --new-keys: the backup's key program", words)
    .option("--passphrase", "with --new-keys: seal with a passphrase, which is prompted for")
    .option("--shares <count>", "with --new-keys: seal with this many Shamir shares", wholeNumber)
    .option("--threshold <count>", "how many shares unseal; a majority by default", wholeNumber)
    .run((file: string, flags: Flags, self: Command) =>
      restore({ ...withSwitches(flags, self), kind: "restore", file }, self),
    ),

  command(
    "server run",
    "run a node from a configuration file",
    "--config /etc/holdfast/config.json",
  )
    .addOption(pathFlag("--config <file>", "the node's configuration").makeOptionMandatory())
    .addOption(devFlag())
    .run(({ config }: { config: string }, self: Command) =>
      runServer({ kind: "run", config, dev: readSwitches(self).dev }, async (event) => {
        if (event.kind === "notice") printErr(`${event.message}\n`);
      }),
    ),
];

function withSwitches<Given extends NodeFlags>(flags: Given, self: Command): Given {
  const switches = readSwitches(self);
  if (switches.noBackups && flags.backupTo !== undefined) {
    throw new UsageError("--no-backups cannot be used with --backup-to");
  }
  if (otherSeals.every((name) => flags[name] === undefined)) return { ...flags, ...switches };
  // The Compose file sets HOLDFAST_KEY_FILE for every region, so that yields to another seal.
  if (self.getOptionValueSource("keyFile") === "cli") {
    throw new UsageError(
      "--key-file cannot be used with --key-program, --passphrase, --passphrase-file or --shares",
    );
  }
  // The new seal is read from the command's own options too.
  self.setOptionValue("keyFile", undefined);
  return { ...flags, ...switches, keyFile: undefined };
}

function hasData({ dataDir }: NodeFlags): boolean {
  return existsSync(join(dataDir, "data", "db"));
}

async function restore(order: RestoreOrder & SealFlags, self: Command): Promise<void> {
  if (order.newKeys === true) return restoreWithNewKeys(order, self);
  if ((order.unsealProgram ?? order.passphrase ?? order.shares) !== undefined) {
    throw new UsageError("--unseal-program, --passphrase and --shares need --new-keys");
  }
  if (
    order.unsealFile !== undefined &&
    (order.keyFile ?? order.keyProgram ?? order.passphraseFile) !== undefined
  ) {
    throw new UsageError(
      "--unseal-file cannot be used with --key-file, --key-program or --passphrase-file, except with --new-keys",
    );
  }
  return launch(order, order, self);
}

async function restoreWithNewKeys(order: RestoreOrder, self: Command): Promise<void> {
  // The backup's key must not be offered to the new seal.
  const { unsealFile: _old, ...flags } = self.opts<SealFlags>();
  const manualSeal =
    !hasData(order) && isUnsealedManually(flags) ? await nextSeal(flags) : undefined;
  const shares = flags.shares !== undefined && { unsealFile: sharesFile(order) };
  return launch({ ...order, manualSeal }, { ...flags, ...shares }, self);
}

function sharesFile(order: ManagedOrder): string {
  return join(chooseAdminDir(order), "unseal-shares");
}

async function launch(order: ManagedOrder, flags: SealFlags, self: Command): Promise<void> {
  const { dataDir } = order;
  if (flags.threshold !== undefined && flags.shares === undefined) {
    throw new UsageError("--threshold needs --shares");
  }
  if ((order.tlsCert === undefined) !== (order.tlsKey === undefined)) {
    throw new UsageError("--tls-cert and --tls-key must be used together");
  }
  // Before the node starts, so that a bad passphrase changes nothing and no log hides the prompt.
  const isNew =
    order.kind !== "join" &&
    order.kind !== "restore" &&
    isUnsealedManually(order) &&
    !existsSync(join(dataDir, "config.json"));
  let seal = isNew ? await nextSeal(flags) : undefined;
  await runServer(order, async (event: LaunchEvent) => {
    switch (event.kind) {
      case "needs_seal":
        await createSeal(order, seal ?? (await nextSeal(flags)), self);
        seal = undefined;
        return;
      case "sealed":
        if (!(await unsealFrom(flags.unsealFile ?? flags.passphraseFile, dataDir))) {
          printErr(sealedText(dataDir));
        }
        return;
      case "notice":
        printErr(`${event.message}\n`);
        return;
      case "ready":
        await (isStructured(self)
          ? printLine({ json: readyJson(event) }, self)
          : printOut(await readyText(event, order, process.stdout.isTTY ? "terminal" : "log")));
    }
  });
}

/** Outputs the shares before the seal is committed, so a crash in between loses nothing. */
async function createSeal(order: ManagedOrder, next: NextSeal, self: Command): Promise<void> {
  const node = requireNode({ dataDir: order.dataDir });
  const { sealId, shares } = await callNode(node, { kind: "prepare_seal", proofs: [], next });
  if (next.kind === "shares") {
    // Anything but a terminal is probably a log, which must not hold them.
    const file = process.stdout.isTTY ? undefined : sharesFile(order);
    if (file !== undefined) writeDurableFile(file, `${shares.join("\n")}\n`, "owner");
    const json = file === undefined ? { Shares: shares } : { SharesFile: file };
    await (isStructured(self)
      ? printLine({ json }, self)
      : printOut(sharesText(shares, next.threshold, file)));
  }
  await callNode(node, { kind: "confirm_seal", sealId });
}

/** The operator may remove the file after the first start, and unseal manually from then on. */
async function unsealFrom(file: string | undefined, dataDir: string): Promise<boolean> {
  if (file === undefined || !existsSync(file)) return false;
  const node = requireNode({ dataDir });
  let { seal } = await callNode(node, { kind: "status" });
  for await (const proof of proofsFor(seal, file)) {
    if (!seal.isOpen) ({ seal } = await callNode(node, { kind: "unlock", proof }));
  }
  return seal.isOpen;
}

function readyJson({ nodeId, region, grpc, https }: ReadyEvent): Record<string, unknown> {
  return { Ready: true, NodeId: nodeId, Region: region, GrpcAddress: grpc, HttpsAddress: https };
}

async function readyText(
  ready: ReadyEvent,
  order: ManagedOrder,
  output: "terminal" | "log",
): Promise<string> {
  const { nodeId, region, grpc, https, bootstrap, keyFile } = ready;
  const source = `. ${shellWord(join(chooseAdminDir(order), "admin.env"))}`;
  const paragraphs = [
    `Holdfast is ready: node ${nodeId} of region ${region}.\n  AWS API  https://${https}\n  gRPC     ${grpc}`,
  ];
  if (order.kind === "dev") {
    paragraphs.push(...(await invitation(order.dataDir)), thingsToTry(source));
  } else if (bootstrap !== undefined) {
    const how = order.kind === "auto" ? credentialsCommand : source;
    paragraphs.push(`To act as the user "${bootstrap.user}", who may do everything:\n  ${how}`);
    if (order.kind !== "auto") paragraphs.push(joinInstructions(ready, order, output));
    if (keyFile !== undefined) paragraphs.push(keyNote(keyFile));
    if ("file" in order || "restoreFrom" in order) paragraphs.push(restoreNote);
    if ("newKeys" in order) paragraphs.push(newKeysNote(order));
  }
  return `\n${paragraphs.join("\n\n")}\n\n`;
}

const credentialsCommand = commandLine("cluster credentials", "HOST", {
  clusterSecretFile: "FILE",
  to: "DIR",
});

/** The console link message. Empty on failure, as when admin.env is gone or its token revoked. */
async function invitation(dataDir: string): Promise<readonly string[]> {
  try {
    const variables = variablesIn(readFileSync(join(dataDir, "admin.env"), "utf8"));
    using client = await connect(optionsFromEnvironment(variables));
    return [await consoleInvitation(client, variables["HOLDFAST_CA_FILE"])];
  } catch {
    return [];
  }
}

function thingsToTry(source: string): string {
  return `In another terminal, load the credentials:
  ${source}

Then try:
  1. printf s3cret | ${commandLine("secret create", "demo/password", { valueStdin: true })}
  2. ${commandLine("secret get", "demo/password")}
  3. aws secretsmanager get-secret-value --secret-id demo/password

Ctrl-C stops the node. Its data is kept.`;
}

function joinInstructions(
  { bootstrap, keyFile: ownKey }: ReadyEvent,
  order: ManagedOrder,
  output: "terminal" | "log",
): string {
  // A node that joins with --dev stores the key in its data directory, so it needs no --key-file.
  const keyFile = order.dev ? order.keyFile : ownKey;
  const file = join(chooseAdminDir(order), "join-tokens");
  const toCommand = (token: string): string => `  ${joinCommand(token, { ...order, keyFile })}`;
  if (output === "log") {
    return `Two single-use join tokens, valid for 24 hours, are in ${file}. On each further machine:
${toCommand("TOKEN")}`;
  }
  const commands = (bootstrap?.joinTokens ?? []).map(toCommand);
  const sites =
    order.site === undefined ? "" : "\nAdd --site with the name of that machine's site.";
  return `Run one of these on each of two further machines, within 24 hours. --advertise is the
address at which the others reach that machine. The tokens are also in ${file}.${sites}

${commands.join("\n\n")}`;
}

function keyNote(file: string): string {
  return `The unseal key is ${file}. Keep a copy on another machine, apart from the backups:
no backup can be restored without it.`;
}

const restoreNote = `The region is as it was when the backup was taken, and it is on hold: it rotates and purges
nothing and contacts no other region until you run ${quotedCommand("cluster resume")}.
${laterKeysWarning}

${oldNodesWarning}`;

function newKeysNote(order: ManagedOrder): string {
  const file = sharesFile(order);
  const shares = `\nThe new shares are in ${file}.\nHand them out and delete that file: until then it unseals the region.`;
  return `Every key was replaced. Sessions have ended, access keys are disabled, and other regions are
unlinked. Clients need the new CA, ${join(order.dataDir, "tls", "ca.pem")}.
The old keys still open old copies: ${quotedCommand("cluster exposed")} lists what you must change.${existsSync(file) ? shares : ""}`;
}

function sealedText(dataDir: string): string {
  return `The node is sealed. Unseal it with: ${commandLine("unseal", { dataDir })}\n`;
}

function sharesText(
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
