// `holdfast secret`: values, versions and deletion. Also `holdfast random-password`.
import { Option, type Command } from "commander";
import { textOf } from "../../base/bytes.ts";
import { oneLine, printErr } from "../../base/terminal.ts";
import type { ReplicaRegion } from "../../generated/public-contract.ts";
import {
  collect,
  collectTag,
  command,
  secretArgument,
  untagOption,
  wholeNumber,
  type KeyValue,
} from "../core/command.ts";
import { allPages } from "../core/connection.ts";
import { unlessDenied, UsageError } from "../core/errors.ts";
import { forceOption, readBytes, yesOption } from "../core/input.ts";
import { reply } from "../core/output.ts";
import { withoutFinalNewline } from "../core/typed-values.ts";
import { days } from "../core/time.ts";
import { commands as getCommands } from "./secret-get.ts";
import { editCommands } from "./secret-edit.ts";
import { historyCommands } from "./changes.ts";
import { searchCommands } from "./secret-search.ts";
import { collectReplica, settingsCommands, tokenOption } from "./secret-settings.ts";
import { readersCommand } from "./incidents.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { writeSecret, changeTagsAfter } from "./write-secret.ts";

interface WriteOptions {
  readonly valueFile?: string;
  readonly valueStdin?: true;
  readonly binary?: true;
  readonly value?: unknown;
  readonly description?: string;
  readonly kmsKey?: string;
  readonly type?: string;
  readonly token?: string;
  readonly stage?: readonly string[];
  readonly tag?: readonly KeyValue[];
  readonly untag?: readonly string[];
  readonly replica?: readonly ReplicaRegion[];
  readonly overwriteReplica?: true;
}

interface DeleteOptions {
  readonly window?: number;
  readonly permanently?: true;
}

/** It exists only to be rejected with the reason. */
const valueGuard = new Option("--value [text]").hideHelp();
const exposedValue =
  "Cannot take a value from the command line, because the process list and the shell history would show it";

const valueOptions = [
  new Option("--value-file <file>", "read the value from a file, byte for byte"),
  new Option(
    "--value-stdin",
    "read the value from standard input; a single line loses its newline",
  ),
  new Option("--binary", "store the value as SecretBinary"),
  valueGuard,
  tokenOption(),
];

export const commands = [
  command(
    "secret create",
    "create a secret",
    "prod/db --value-file db.json --tag team=payments",
    "printf s3cret | holdfast secret create prod/api-key --value-stdin",
  )
    .argument("<name>", "1 to 512 characters of A-Z a-z 0-9 / _ + = . @ - !")
    .addOptions(valueOptions)
    .option("--description <text>", "a description")
    .option("--kms-key <kms-key>", "the key that encrypts the value")
    .option("--tag <key=value>", "a tag; repeatable", collectTag)
    .option("--type <type>", "the type of a partner-managed secret")
    .option("--replica <region>", "a replica region, or region=key; repeatable", collectReplica)
    .option("--overwrite-replica", "replace a secret of the same name in a replica region")
    .addOption(yesOption)
    .call(async (client, name: string, options: WriteOptions, self: Command) => {
      const value = await readValue(options);
      const { description, kmsKey: kmsKeyId, tag: tags, type, token: clientRequestToken } = options;
      const { replica: addReplicaRegions, overwriteReplica: forceOverwriteReplicaSecret } = options;
      const request = { name, description, kmsKeyId, tags, type, clientRequestToken, ...value };
      const replicas = { addReplicaRegions, forceOverwriteReplicaSecret };
      const created = await writeSecret(client, "createSecret", { ...request, ...replicas }, self);
      if (value === undefined) {
        const cause = "Standard input is read only with --value-stdin";
        printErr(
          `The secret has no value yet: add one with ${quotedCommand("secret put")}. ${cause}.\n`,
        );
      }
      return reply("CreateSecretResponse", created);
    }),

  ...getCommands,
  ...editCommands,

  command("secret put", "store a value as a new version", "prod/db --value-file db.json")
    .argument(...secretArgument)
    .addOptions(valueOptions)
    .option("--stage <label>", "a staging label; AWSCURRENT by default; repeatable", collect)
    .addOption(yesOption)
    .call(async (client, secretId: string, options: WriteOptions, self: Command) => {
      const value = await readValue(options);
      if (value === undefined) {
        throw new UsageError("No value was given: use --value-file or --value-stdin");
      }
      const { stage: versionStages, token: clientRequestToken } = options;
      const request = { secretId, versionStages, clientRequestToken, ...value };
      return reply(
        "PutSecretValueResponse",
        await writeSecret(client, "putSecretValue", request, self),
      );
    }),

  command(
    "secret update",
    "change a secret's description, tags or key",
    "prod/db --tag team=payments --untag owner",
    "prod/db --kms-key alias/payments",
  )
    .argument(...secretArgument)
    .addOption(valueGuard)
    .option("--tag <key=value>", "a tag to add or replace; repeatable", collectTag)
    .option(...untagOption)
    .option("--description <text>", "the new description; an empty string removes it")
    .option(
      "--kms-key <kms-key>",
      "the key that encrypts the value; an empty string means the default",
    )
    .option("--type <type>", "the type of a partner-managed secret")
    .addOption(yesOption)
    .call(async (client, secretId: string, options: WriteOptions, self: Command) => {
      if (options.value !== undefined) {
        const put = quotedCommand("secret put", "SECRET", { valueFile: "FILE" });
        throw new UsageError(`${exposedValue}: use ${put}`);
      }
      const { description, kmsKey: kmsKeyId, type, tag: tags, untag: tagKeys } = options;
      const request = { secretId, description, kmsKeyId, type };
      const hasSettings = (description ?? kmsKeyId ?? type) !== undefined;
      if (!hasSettings && (tags ?? tagKeys) === undefined) {
        throw new UsageError("Nothing to change: use --description, --tag, --untag or --kms-key");
      }
      const updated = hasSettings ? await writeSecret(client, "updateSecret", request, self) : {};
      await changeTagsAfter(hasSettings ? "The secret's settings were" : undefined, async () => {
        if (tagKeys) await writeSecret(client, "untagResource", { secretId, tagKeys }, self);
        if (tags) await writeSecret(client, "tagResource", { secretId, tags }, self);
      });
      return reply("UpdateSecretResponse", updated);
    }),

  command("secret show", "show a secret's metadata, without its value", "prod/db")
    .argument(...secretArgument)
    .call(async (client, secretId: string) =>
      reply("DescribeSecretResponse", await client.describeSecret({ secretId })),
    ),

  ...searchCommands,

  command("secret versions", "list a secret's versions", "prod/db --all")
    .argument(...secretArgument)
    .option("--all", "include versions that have no staging label")
    .call(async (client, secretId: string, { all = false }: { all?: boolean }) => {
      const versions = await allPages("versions", (nextToken) =>
        client.listSecretVersionIds({ secretId, includeDeprecated: all, nextToken }),
      );
      return reply("ListSecretVersionIdsResponse", versions, {
        columns: ["Versions", "VersionId", "VersionStages", "CreatedDate", "LastAccessedDate"],
      });
    }),

  command(
    "secret move-label",
    "move, attach or remove a staging label",
    "prod/db AWSCURRENT --from NEW-VERSION-ID --to OLD-VERSION-ID",
  )
    .argument(...secretArgument)
    .argument("<label>", "the staging label, such as AWSCURRENT")
    .option("--from <version>", "the version to remove it from")
    .option("--to <version>", "the version to attach it to")
    .addOption(yesOption)
    .call(
      async (
        client,
        secretId: string,
        label: string,
        ...[{ from, to }, self]: [{ from?: string; to?: string }, Command]
      ) => {
        if ((from ?? to) === undefined) {
          throw new UsageError("No version was given: use --from, --to or both");
        }
        const request = {
          secretId,
          versionStage: label,
          removeFromVersionId: from,
          moveToVersionId: to,
        };
        return reply(
          "UpdateSecretVersionStageResponse",
          await writeSecret(client, "updateSecretVersionStage", request, self),
        );
      },
    ),

  command(
    "secret delete",
    "schedule a secret's deletion, with a recovery window",
    "prod/db --window 7",
  )
    .argument(...secretArgument)
    .option("--window <days>", "the recovery window, 7 to 30 days; 30 by default", days)
    .addOption(
      new Option("--permanently", "delete immediately, with no way to recover").conflicts("window"),
    )
    .addOption(forceOption)
    .addOption(yesOption)
    .call(async (client, secretId: string, options: DeleteOptions, self: Command) => {
      const { window: recoveryWindowInDays, permanently } = options;
      const request = { secretId, recoveryWindowInDays, forceDeleteWithoutRecovery: permanently };
      // As on AWS, a permanent deletion succeeds if there is no such secret.
      if (permanently && !(await unlessDenied(client.describeSecret({ secretId })))) {
        printErr(`You may not check that ${oneLine(secretId)} exists. It is deleted if it does.\n`);
      }
      return reply(
        "DeleteSecretResponse",
        await writeSecret(client, "deleteSecret", request, self),
      );
    }),

  command("secret restore", "cancel a secret's scheduled deletion", "prod/db")
    .argument(...secretArgument)
    .addOption(yesOption)
    .call(async (client, secretId: string, _options: object, self: Command) =>
      reply(
        "RestoreSecretResponse",
        await writeSecret(client, "restoreSecret", { secretId }, self),
      ),
    ),

  ...historyCommands,
  readersCommand,
  ...settingsCommands,

  command("random-password", "generate a random password; nothing is stored", "--length 24")
    .option("--length <count>", "1 to 4096 characters; 32 by default", wholeNumber)
    .option("--exclude-characters <characters>", "exclude these characters")
    .option("--exclude-numbers", "exclude 0-9")
    .option("--exclude-punctuation", "exclude punctuation")
    .option("--exclude-uppercase", "exclude A-Z")
    .option("--exclude-lowercase", "exclude a-z")
    .option("--include-space", "allow spaces")
    .option("--any-types", "do not require a character of every included type")
    .call(async (client, { length, anyTypes, ...rest }: { length?: number; anyTypes?: true }) => {
      const requireEachIncludedType = anyTypes === undefined ? undefined : false;
      const request = { ...rest, passwordLength: length, requireEachIncludedType };
      const message = await client.getRandomPassword(request);
      return reply("GetRandomPasswordResponse", message, message.randomPassword ?? "");
    }),
];

/** The value that the options name, if any. Throws `UsageError`. */
async function readValue({
  value,
  valueFile,
  valueStdin,
  binary,
}: WriteOptions): Promise<{ secretString: string } | { secretBinary: Uint8Array } | undefined> {
  if (value !== undefined) {
    throw new UsageError(`${exposedValue}: use --value-file or --value-stdin`);
  }
  if (valueFile !== undefined && valueStdin !== undefined) {
    throw new UsageError("Cannot read a value twice: use one of --value-file and --value-stdin");
  }
  if ((valueFile ?? valueStdin) === undefined) {
    if (binary === undefined) return undefined;
    throw new UsageError("There are no bytes to store: use --value-file or --value-stdin");
  }
  const bytes = await readBytes(valueFile ?? "-", { what: "the value", limitBytes: 65_536 });
  if (binary !== undefined) return { secretBinary: bytes };
  const text = textOf(bytes);
  if (text !== undefined) return { secretString: valueStdin ? withoutFinalNewline(text) : text };
  throw new UsageError("Cannot store the value as text: it is not UTF-8; use --binary for bytes");
}
