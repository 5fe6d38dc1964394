// The commands for backups: make one, prove it, and bring a region back from it.
import type { Command } from "commander";
import type { UnsealChoice } from "../../contract/local/offline-order.ts";
import { printErr } from "../../base/terminal.ts";
import { awsJson } from "../aws-json.ts";
import { isStandardOutput, saveBackup } from "../backup-download.ts";
import { backupArgumentHelp, unsealChoiceOf, withUnsealOptions } from "../backup-options.ts";
import { runCommand, type GlobalOptions } from "../run-command.ts";
import { runOffline } from "../run-offline.ts";
import { memberTable } from "../tables.ts";
import { addBackupSecretCommands } from "./backup-secrets.ts";

export function addBackupCommands(backup: Command): void {
  addCreate(backup);
  addVerify(backup);
  addRestore(backup);
  addBackupSecretCommands(backup);
}

function addCreate(backup: Command): void {
  backup
    .command("create")
    .description("write a backup of the whole region, while the region goes on")
    .argument("<file>", "a new file, a pipe, or - for standard output")
    .option("--force", "replace the file if it is there")
    .action(async (file: string, { force }: { readonly force?: true }, command: Command) => {
      await runCommand(command, async (client) => {
        const existing = force === true ? "replaced" : "kept";
        const message = await saveBackup(client.createBackup(), { file, existing });
        if (!isStandardOutput(file)) return { kind: "message", name: "BackupSummary", message };
        const json = awsJson("BackupSummary", message);
        const isJson = command.optsWithGlobals<GlobalOptions>().output === "json";
        printErr(isJson ? `${JSON.stringify(json, undefined, 2)}\n` : memberTable(json));
        return { kind: "raw", bytes: "" };
      });
    });
}

interface VerifyOptions extends UnsealChoice {
  readonly scratch?: string;
}

function addVerify(backup: Command): void {
  withUnsealOptions(backup.command("verify"))
    .description("prove a backup by restoring it into scratch data, and a key by opening its keys")
    .argument("<file>", backupArgumentHelp)
    .option("--scratch <folder>", "where the scratch data is put, about as large as the backup")
    .action(async (file: string, options: VerifyOptions, command: Command) => {
      const order = { file, scratchFolder: options.scratch, ...unsealChoiceOf(options) };
      await runOffline(command, { kind: "verify_backup", ...order });
    });
}

interface RestoreOptions extends UnsealChoice {
  readonly dataDir?: string;
  readonly nodeId?: string;
  readonly clusterId?: string;
}

function addRestore(backup: Command): void {
  const configHelp = "the new node's configuration, in place of the three options that follow";
  withUnsealOptions(backup.command("restore"), configHelp)
    .description("make the data of the first node of a new cluster from a backup")
    .argument("<file>", backupArgumentHelp)
    .option("--data-dir <folder>", "where the data goes: not there yet, or empty")
    .option("--node-id <id>", "the node whose data it becomes")
    .option("--cluster-id <id>", "the new cluster; minted unless given")
    .action(async (file: string, options: RestoreOptions, command: Command) => {
      const { dataDir, nodeId, clusterId } = options;
      const order = { file, dataDir, nodeId, clusterId, ...unsealChoiceOf(options) };
      await runOffline(command, { kind: "restore_backup", ...order });
    });
}
