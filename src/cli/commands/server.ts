// The commands that run a node in the foreground.
import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { Option, type Command } from "commander";
import type { LaunchEvent, LaunchOrder, NodeFlags } from "../../contract/local/launch-order.ts";
import type { NextSeal } from "../../contract/local/node-order.ts";
import { writeDurableFile } from "../../base/whole-file.ts";
import { printErr, printOut } from "../../base/terminal.ts";
import { wholeNumber } from "../argument-values.ts";
import { askNode } from "../ask-node.ts";
import { requireNode } from "../find-node.ts";
import { runServer } from "../run-server.ts";
import { addNodeFlags, advertiseFlag, flag, location, pathFlag } from "../server-flags.ts";
import { readyText, sealedText, sharesText } from "../server-text.ts";
import { UsageError } from "../usage-error.ts";
import { nextSeal, proofsFor, type NextOptions } from "./seal.ts";

type SealFlags = Pick<NextOptions, "shares" | "threshold" | "passphrase" | "passphraseFile">;
type Flags = NodeFlags & SealFlags & { readonly region?: string; readonly account?: string };
type ManagedOrder = Exclude<LaunchOrder, { kind: "run" }>;

const dataDirHelp = "where the node keeps its data, keys, certificates and configuration";

export function addServerCommands(server: Command): void {
  addDev(server);
  addInit(server);
  addJoin(server);
  addRestore(server);
  server
    .command("run")
    .description("run a node from a hand-written configuration")
    .addOption(pathFlag("--config <file>", "the node's configuration").makeOptionMandatory())
    .addHelpText("after", example("run --config /etc/holdfast/config.json"))
    .action(async ({ config }: { readonly config: string }) => {
      await runServer({ kind: "run", config }, async (event) => {
        if (event.kind === "notice") printErr(`${event.message}\n`);
      });
    });
}

function addDev(server: Command): void {
  const dev = server
    .command("dev")
    .description("run one persistent node on this machine, for development")
    .addOption(
      pathFlag("--data-dir <dir>", dataDirHelp).default(
        join(homedir(), ".holdfast", "dev"),
        "~/.holdfast/dev",
      ),
    )
    // Without its variable, which the admin.env of any region sets.
    .option("--region <name>", "the region's name; us-east-1 by default")
    .addOption(advertiseFlag());
  addNodeFlags(dev)
    .addHelpText("after", example("dev"))
    .action((flags: Flags) =>
      launch({ ...flags, kind: "dev", isUnsealedManually: isManual(flags) }, flags),
    );
}

function addInit(server: Command): void {
  const init = nodeCommand(server, "init")
    .description("create a region and run its first node")
    .addOption(
      flag("--region <name>", "the region's name, such as eu-west-1").makeOptionMandatory(),
    )
    .addOption(flag("--account <id>", "the 12-digit account ID in ARNs; 000000000000 by default"));
  addNodeFlags(init)
    .addOption(
      new Option("--passphrase", "seal with a passphrase, which is prompted for").conflicts(
        "shares",
      ),
    )
    .addOption(flag("--shares <count>", "seal with this many Shamir shares").argParser(wholeNumber))
    .addOption(
      flag("--threshold <count>", "how many shares unseal; a majority by default").argParser(
        wholeNumber,
      ),
    )
    .addHelpText(
      "after",
      example("init --data-dir /var/lib/holdfast --region eu-west-1 --advertise 10.0.0.11"),
    )
    .action(async (flags: Flags) => {
      if (flags.threshold !== undefined && flags.shares === undefined) {
        throw new UsageError("--threshold needs --shares");
      }
      await launch({ ...flags, kind: "init", isUnsealedManually: isManual(flags) }, flags);
    });
}

function addJoin(server: Command): void {
  addNodeFlags(nodeCommand(server, "join"))
    .description("join a region and run a further node")
    .argument("[token]", "the join token, or HOLDFAST_JOIN_TOKEN; only the first start needs it")
    .addHelpText(
      "after",
      example("join hfj_…@10.0.0.11:7403 --data-dir /var/lib/holdfast --advertise 10.0.0.12"),
    )
    .action((given: string | undefined, flags: Flags) =>
      launch({ ...flags, kind: "join", token: given ?? process.env["HOLDFAST_JOIN_TOKEN"] }, flags),
    );
}

function addRestore(server: Command): void {
  addNodeFlags(nodeCommand(server, "restore"))
    .description("restore a backup into an empty directory and run it as a region's first node")
    .argument("<backup>", "a file, an s3:// URL, or - for standard input", location)
    .addHelpText(
      "after",
      example(
        "restore eu-west-1.hfb --key-file unseal.key --data-dir /var/lib/holdfast --advertise 10.0.0.21",
      ),
    )
    .action((file: string, flags: Flags) => launch({ ...flags, kind: "restore", file }, flags));
}

function nodeCommand(server: Command, name: string): Command {
  return server
    .command(name)
    .addOption(pathFlag("--data-dir <dir>", dataDirHelp).makeOptionMandatory())
    .addOption(advertiseFlag().makeOptionMandatory());
}

function example(words: string): string {
  return `\nExample:\n  holdfast server ${words}`;
}

function isManual({ shares, passphrase, passphraseFile }: SealFlags): boolean {
  return (shares ?? passphrase ?? passphraseFile) !== undefined;
}

async function launch(order: ManagedOrder, flags: SealFlags): Promise<void> {
  const { dataDir } = order;
  if ((order.tlsCert === undefined) !== (order.tlsKey === undefined)) {
    throw new UsageError("--tls-cert and --tls-key go together");
  }
  // Before the node starts, so that a bad passphrase changes nothing and no log hides the prompt.
  const isNew =
    "isUnsealedManually" in order &&
    order.isUnsealedManually &&
    !existsSync(join(dataDir, "config.json"));
  let seal = isNew ? await nextSeal(flags) : undefined;
  await runServer(order, async (event: LaunchEvent) => {
    switch (event.kind) {
      case "needs_seal":
        await createSeal(dataDir, seal ?? (await nextSeal(flags)));
        seal = undefined;
        return;
      case "sealed":
        if (!(await unsealFrom(flags.passphraseFile, dataDir))) {
          printErr(sealedText(dataDir));
        }
        return;
      case "notice":
        printErr(`${event.message}\n`);
        return;
      case "ready":
        await printOut(readyText(event, order, process.stdout.isTTY ? "terminal" : "log"));
    }
  });
}

/** The shares are out before the seal is committed, so a crash in between loses nothing. */
async function createSeal(dataDir: string, next: NextSeal): Promise<void> {
  const node = requireNode({ dataDir });
  const { sealId, shares } = await askNode(node, { kind: "prepare_seal", proofs: [], next });
  if (next.kind === "shares") {
    // Anything but a terminal is probably a log, which must not hold them.
    const file = process.stdout.isTTY ? undefined : join(dataDir, "unseal-shares");
    if (file !== undefined) writeDurableFile(file, `${shares.join("\n")}\n`, "owner");
    await printOut(sharesText(shares, next.threshold, file));
  }
  await askNode(node, { kind: "confirm_seal", sealId });
}

/** The operator may remove the file after the first start, and unseal manually from then on. */
async function unsealFrom(file: string | undefined, dataDir: string): Promise<boolean> {
  if (file === undefined || !existsSync(file)) return false;
  const node = requireNode({ dataDir });
  let { seal } = await askNode(node, { kind: "status" });
  for await (const proof of proofsFor(seal, file)) {
    if (!seal.isOpen) ({ seal } = await askNode(node, { kind: "unlock", proof }));
  }
  return seal.isOpen;
}
