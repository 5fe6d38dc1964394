// The command line as a whole: its commands, its options, and how it ends.
import { Command, Option } from "commander";
import { packageVersion } from "../base/package-folder.ts";
import { printErr, printOut } from "../base/terminal.ts";
import { addAuditCommands } from "./commands/audit.ts";
import { addAccessCommands } from "./commands/access.ts";
import { addBackupCommands } from "./commands/backup.ts";
import { addAtRestCommands } from "./commands/cluster-at-rest.ts";
import { addClusterCommands } from "./commands/cluster.ts";
import { addDoctor } from "./commands/doctor.ts";
import { addKeyCommands } from "./commands/key.ts";
import { addRandomPassword } from "./commands/random-password.ts";
import { addBatchGet } from "./commands/secret-batch.ts";
import { addCatalogueCommands } from "./commands/secret-catalogue.ts";
import { addRegionCommands } from "./commands/region.ts";
import { addList } from "./commands/secret-list.ts";
import { addPolicyCommands } from "./commands/secret-policy.ts";
import { addReplicationCommands } from "./commands/secret-replication.ts";
import { addRotationCommands } from "./commands/secret-rotation.ts";
import { addWatchCommand } from "./commands/secret-watch.ts";
import { addValueCommands } from "./commands/secret-values.ts";
import { addSealCommands } from "./commands/seal.ts";
import { addServerCommands } from "./commands/server.ts";
import { addRotationOrders } from "./commands/rotation.ts";
import { addStatus } from "./commands/status.ts";
import { exitCodes, reportFailure, usageSentence } from "./failure-report.ts";

const environmentHelp = `
Environment:
  HOLDFAST_ENDPOINT   host:port of one or more nodes, with commas between
  HOLDFAST_TOKEN      an access token, hft_... or hfs_...
  HOLDFAST_CA_FILE    the authorities to trust, in PEM

Exit codes: 0 done, 1 refused or not wholly done, 2 mistyped, 3 cannot reach a node`;

/** Runs one command line and says what the process ends with. */
export async function runProgram(args: readonly string[]): Promise<number> {
  let current: Command | undefined;
  const program = buildProgram((command) => {
    current = command;
  });
  try {
    await program.parseAsync(args, { from: "user" });
    return exitCodes.success;
  } catch (error) {
    const { sentence, exitCode } = reportFailure(error, current ?? program);
    if (sentence !== "") printErr(`${sentence}\n`);
    return exitCode;
  }
}

export function buildProgram(onAction: (command: Command) => void): Command {
  const program = new Command("holdfast")
    .description("keep secrets in a region of holdfast")
    .version(packageVersion())
    .addOption(
      new Option("--output <form>", "how to print answers")
        .choices(["table", "json"])
        .default("table"),
    )
    .option("--endpoint <host:port>", "in place of HOLDFAST_ENDPOINT")
    .option("--token-file <file>", "a file with the token, in place of HOLDFAST_TOKEN")
    .option("--ca-file <file>", "in place of HOLDFAST_CA_FILE")
    .addHelpText("after", environmentHelp)
    .hook("preAction", (_program, command) => {
      onAction(command);
    });

  const secret = program.command("secret").description("make, read, change and delete secrets");
  const key = program.command("key").description("make, rotate and end the keys of secrets");
  const cluster = program.command("cluster").description("see and change who is in the region");
  const rotation = program.command("rotation").description("see how secrets are rotated");
  const region = program.command("region").description("see the other regions, fail over and back");
  const backup = program.command("backup").description("make, prove and restore backups");
  addAuditCommands(program.command("audit").description("check and search audit trails"));
  addValueCommands(secret);
  addBatchGet(secret);
  addList(secret);
  addCatalogueCommands(secret);
  addPolicyCommands(secret.command("policy").description("see and change who may use a secret"));
  addRotationCommands(secret);
  addReplicationCommands(secret);
  addWatchCommand(secret);
  addRotationOrders(rotation);
  addKeyCommands(key);
  addClusterCommands(cluster);
  addAtRestCommands(cluster);
  addRegionCommands(region);
  addBackupCommands(backup);
  addAccessCommands(program.command("access").description("see and change who may do what"));
  addRandomPassword(program);
  addStatus(program);
  addDoctor(program);
  addServerCommands(program.command("server").description("run a node"));
  addSealCommands(program);
  withOurErrors(program);
  return program;
}

/** Commander's settings do not reach commands that exist already: each is told. */
function withOurErrors(command: Command): void {
  for (const inner of command.commands) withOurErrors(inner);
  command.exitOverride().configureOutput({
    writeOut: (text) => void printOut(text),
    writeErr: printErr,
    outputError: (text, write) => {
      write(usageSentence(text, command));
    },
  });
}
