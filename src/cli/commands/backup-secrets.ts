// The commands for single secrets in a backup: list them, print one, put one back.
import type { Command } from "commander";
import type { BackedUpSecret, UnsealChoice } from "../../contract/local/offline-order.ts";
import { oneLine, printable, printErr } from "../../base/terminal.ts";
import type { HoldfastClient } from "../../client/client.ts";
import { backupArgumentHelp, unsealChoiceOf, withUnsealOptions } from "../backup-options.ts";
import { confirmPlan, withPlanOptions, type PlanOptions } from "../confirm-plan.ts";
import { planRestore, valueOf, type RestoreChoices } from "../restore-secret.ts";
import { print, runCommand, type GlobalOptions, type Output } from "../run-command.ts";
import { askOffline, runOffline } from "../run-offline.ts";
import { UsageError } from "../usage-error.ts";

export function addBackupSecretCommands(backup: Command): void {
  addList(backup);
  addExtract(backup);
  addRestoreSecret(backup);
}

function addList(backup: Command): void {
  withUnsealOptions(backup.command("list"))
    .description("list the secrets in a backup, offline; needs no key")
    .argument("<file>", backupArgumentHelp)
    .option("--prefix <prefix>", "only secrets whose names begin with this")
    .action(async (file: string, options: UnsealChoice & { prefix?: string }, command: Command) => {
      const { prefix } = options;
      await runOffline(command, { kind: "list_backup", file, prefix, ...unsealChoiceOf(options) });
    });
}

interface ExtractOptions extends UnsealChoice {
  readonly versionId?: string;
  readonly stage?: string;
  readonly valueOnly?: true;
}

function addExtract(backup: Command): void {
  withUnsealOptions(backup.command("extract"))
    .description("print one secret's value from a backup, offline")
    .argument("<file>", backupArgumentHelp)
    .argument("<id>", "name or ARN")
    .option("--version-id <id>", "the version; the current one by default")
    .option("--stage <label>", "the label of the version, such as AWSPREVIOUS")
    .option("--value-only", "print the value and nothing else, to the byte")
    .action(async (file: string, secretId: string, options: ExtractOptions, command: Command) => {
      const version = { versionId: options.versionId, stage: options.stage };
      const order = { file, secretId, version, ...unsealChoiceOf(options) };
      const secret = await askOffline({ kind: "extract_secret", ...order });
      await print(extracted(secret, options), command.optsWithGlobals<GlobalOptions>());
    });
}

/** In the form of `secret get`. */
function extracted({ arn, name, versions }: BackedUpSecret, options: ExtractOptions): Output {
  const [version] = versions;
  if (version === undefined) throw new UsageError("The secret has no value in this backup");
  const value = valueOf(version);
  if (options.valueOnly === true) {
    return {
      kind: "raw",
      bytes: "secretString" in value ? value.secretString : value.secretBinary,
    };
  }
  const { versionId, stages: versionStages, createdAt: createdDate } = version;
  const message = { arn, name, versionId, versionStages, createdDate, ...value };
  return { kind: "message", name: "GetSecretValueResponse", message };
}

type RestoreOptions = UnsealChoice & PlanOptions & RestoreChoices;

function addRestoreSecret(backup: Command): void {
  withPlanOptions(withUnsealOptions(backup.command("restore-secret")))
    .description("put one secret from a backup into the running region, after showing a plan")
    .argument("<file>", backupArgumentHelp)
    .argument("<id>", "name or ARN")
    .option("--kms-key <id>", "for a secret that is gone: use this key instead of its old one")
    .option("--no-policy", "for a secret that is gone: leave out its resource policy")
    .action(async (file: string, secretId: string, options: RestoreOptions, command: Command) => {
      const order = { file, secretId, version: "labelled", ...unsealChoiceOf(options) } as const;
      const { output } = command.optsWithGlobals<GlobalOptions>();
      const restore = async (client: HoldfastClient): Promise<Output> => {
        const secret = await askOffline({ kind: "extract_secret", ...order });
        const { text, json } = await restoreSecret(client, secret, options);
        const bytes = output === "json" ? JSON.stringify(json, undefined, 2) : text;
        return { kind: "raw", bytes: `${printable(bytes)}\n` };
      };
      // Another region may have a different secret of the same name.
      await runCommand(command, restore, { otherRegions: [] });
    });
}

async function restoreSecret(
  client: HoldfastClient,
  secret: BackedUpSecret,
  options: RestoreOptions,
): Promise<{ readonly text: string; readonly json: object }> {
  const { steps, notes } = await planRestore(client, secret, options);
  const { name, arn, backup } = secret;
  const descriptions = steps.map(({ description }) => description);
  const json = { ARN: arn, Name: name, Steps: descriptions, Notes: notes, Restored: false };
  if (steps.length === 0) {
    return { text: `Nothing to do: the backup has no other current version of ${name}.`, json };
  }
  const text = [
    `Restore ${arn}`,
    `from ${backup.location}, taken at ${new Date(backup.createdAt).toISOString()}:`,
    ...descriptions.map((description, index) => `  ${index + 1}. ${description}`),
    ...notes,
  ]
    .map(oneLine)
    .join("\n");
  if (options.dryRun === true) return { text, json };
  await confirmPlan(text, options);
  for (const [index, { run }] of steps.entries()) {
    await run().catch((error: unknown) => {
      const done = index === 0 ? "nothing was changed" : "the steps before it are done";
      printErr(`Step ${index + 1} failed; ${done}.\n`);
      throw error;
    });
  }
  return { text: `Restored ${arn}.`, json: { ...json, Restored: true } };
}
