// `holdfast key`: the keys that encrypt secrets and the data of applications, with their aliases
// and policies.
import type { Command } from "commander";
import type { HoldfastClient } from "../../client/client.ts";
import {
  collectTag,
  command,
  group,
  untagOption,
  wholeNumber,
  type KeyValue,
} from "../core/command.ts";
import { allPages } from "../core/connection.ts";
import { UsageError } from "../core/errors.ts";
import { passHazards } from "../core/hazards.ts";
import {
  forceOption,
  policyOption,
  readPolicy,
  warnOfPolicy,
  yesOption,
  type PolicyOptions,
} from "../core/input.ts";
import { formatOf, printWarning, reply, type Output } from "../core/output.ts";
import { days } from "../core/time.ts";
import { commandLine, quotedCommand } from "../../contract/commands/remedy.ts";
import { dataCommands, keyArgument } from "./key-data.ts";
import {
  showCreatedKey,
  showKey,
  warnOfDeletion,
  warnOfRemainingDeletions,
  warnOfSilentRegions,
} from "./key-use.ts";
import { findAliasHazards } from "./used-keys.ts";
import { Writer } from "../changes/writer.ts";
import { changeTagsAfter } from "./write-secret.ts";

interface KeyOptions {
  readonly description?: string;
  readonly alias?: string;
  readonly tag?: readonly KeyValue[];
  readonly untag?: readonly string[];
  readonly file?: string;
}

interface RotateOptions {
  readonly destroyRetired?: true;
  readonly force?: true;
  readonly every?: number;
  readonly never?: true;
}

const example = "alias/payments";
const aliasArgument = ["<alias>", "the alias, such as alias/payments"] as const;

export const commands = [
  command(
    "key create",
    "create a key, for secrets or for the data of applications",
    `--alias ${example}`,
  )
    .option("--alias <name>", "an alias for the key")
    .option("--description <text>", "a description")
    .option("--tag <key=value>", "a tag; repeatable", collectTag)
    .option("--file <file>", "the key policy, in AWS's JSON policy language")
    .call(async (client, options: KeyOptions, self: Command) => {
      const { alias: aliasName, description, tag: tags, file } = options;
      const policy = file === undefined ? undefined : await readPolicy({ file });
      const { keyMetadata } = await client.createKey({ aliasName, description, tags, policy });
      await warnOfPolicy(client, "resource", policy);
      return showCreatedKey(client, keyMetadata ?? { aliases: [], versions: [], tags: [] }, self);
    }),

  command("key list", "list the region's keys, the default key first", "")
    .option("--limit <count>", "print one page of up to 1,000; all by default", wholeNumber)
    .option("--next-token <token>", "continue from a NextMarker")
    .call(async (client, { limit, nextToken: first }: { limit?: number; nextToken?: string }) => {
      const page = (marker = first) => client.listKeys({ limit, marker });
      const message = await (limit === undefined ? allPages("keys", page, "nextMarker") : page());
      return reply("ListKeysResponse", message, {
        columns: ["Keys", "KeyId", "KeyState", "Aliases", "Description"],
      });
    }),

  command("key show", "show a key, with its versions, last use, grants and regions", example)
    .argument(...keyArgument)
    .call((client, keyId: string, _options: object, self: Command) => showKey(client, keyId, self)),

  ...dataCommands,

  command("key update", "change a key's description and tags", `${example} --tag team=payments`)
    .argument(...keyArgument)
    .option("--description <text>", "a description")
    .option("--tag <key=value>", "a tag; repeatable", collectTag)
    .option(...untagOption)
    .addOption(yesOption)
    .call(async (client, keyId: string, options: KeyOptions, self: Command) => {
      const { description, tag: tags, untag: tagKeys } = options;
      if ((description ?? tags ?? tagKeys) === undefined) {
        throw new UsageError("Nothing to change: use --description, --tag or --untag");
      }
      if (description !== undefined) await client.updateKeyDescription({ keyId, description });
      const writer = new Writer(client, self);
      const earlier = description === undefined ? undefined : "The key's description was";
      await changeTagsAfter(earlier, async () => {
        if (tagKeys) await writer.send("untagKey", { keyId, tagKeys });
        if (tags) await writer.send("tagKey", { keyId, tags });
      });
      return describeKey(client, keyId);
    }),

  command("key enable", "enable a disabled key", example)
    .argument(...keyArgument)
    .call(async (client, keyId: string) =>
      reply("EnableKeyResponse", await client.enableKey({ keyId }), `${keyId} is enabled.`),
    ),

  command("key disable", "disable a key in all regions that share it", example)
    .argument(...keyArgument)
    .call(async (client, keyId: string, _options: object, self: Command) => {
      const message = await client.disableKey({ keyId });
      await warnOfSilentRegions(client, keyId, self);
      return reply("DisableKeyResponse", message, `${keyId} is disabled.`);
    }),

  command(
    "key rotate",
    "rotate a key now, or configure automatic rotation",
    example,
    `${example} --every 365`,
  )
    .argument(...keyArgument)
    .option("--destroy-retired", "destroy the old material for secrets once it encrypts nothing")
    .option("--force", "encrypt for applications at once, before every region has the version")
    .option("--every <days>", "instead, rotate automatically every 90 to 2,560 days", days)
    .option("--never", "instead, turn automatic rotation off")
    .call(rotateKey),

  command("key delete", "disable a key and destroy it after a waiting period", example)
    .argument(...keyArgument)
    .option("--window <days>", "the waiting period, 7 to 30 days; 30 by default", days)
    .addOption(forceOption)
    .call(async (client, keyId: string, { window }: { window?: number }, self: Command) => {
      const message = await new Writer(client, self).send("scheduleKeyDeletion", {
        keyId,
        pendingWindowInDays: window,
      });
      await warnOfDeletion(client, message.keyId ?? keyId, self);
      return reply("ScheduleKeyDeletionResponse", message);
    }),

  command("key restore", "cancel a key's deletion; the key stays disabled", example)
    .argument(...keyArgument)
    .call(async (client, keyId: string, _options: object, self: Command) => {
      const message = await client.cancelKeyDeletion({ keyId });
      await warnOfRemainingDeletions(client, message.keyId ?? keyId, self);
      const text = `Cancelled the deletion in this region. The key is disabled; run: ${commandLine("key enable", keyId)}`;
      return reply("CancelKeyDeletionResponse", message, text);
    }),

  group("key alias", "manage key aliases"),

  command("key alias create", "create an alias for a key", `${example} KEY-ID`)
    .argument("<name>", "the alias, such as alias/payments")
    .argument(...keyArgument)
    .call(
      async (client, aliasName: string, targetKeyId: string, ...[, self]: [object, Command]) => {
        const message = await new Writer(client, self).send("createAlias", {
          aliasName,
          targetKeyId,
        });
        return reply("CreateAliasResponse", message, `${aliasName} is an alias of ${targetKeyId}.`);
      },
    ),

  command(
    "key alias move",
    "point an alias at another key; nothing is re-encrypted",
    `${example} KEY-ID`,
  )
    .argument(...aliasArgument)
    .argument(...keyArgument)
    .addOptions([forceOption, yesOption])
    .call(
      async (client, aliasName: string, targetKeyId: string, ...[, self]: [object, Command]) => {
        await passHazards(await findAliasHazards(client, aliasName, targetKeyId), self);
        const message = await new Writer(client, self).send("updateAlias", {
          aliasName,
          targetKeyId,
        });
        return reply(
          "UpdateAliasResponse",
          message,
          `${aliasName} is now an alias of ${targetKeyId}.`,
        );
      },
    ),

  command("key alias delete", "delete an alias", example)
    .argument(...aliasArgument)
    .addOptions([forceOption, yesOption])
    .call(async (client, aliasName: string, _options: object, self: Command) => {
      await passHazards(await findAliasHazards(client, aliasName), self);
      const message = await new Writer(client, self).send("deleteAlias", { aliasName });
      return reply("DeleteAliasResponse", message, `Deleted ${aliasName}.`);
    }),

  group("key policy", "manage a key's policy"),

  command("key policy show", "print the key policy, byte for byte", example)
    .argument(...keyArgument)
    .call(async (client, keyId: string) => {
      const message = await client.getKeyPolicy({ keyId });
      return reply("GetKeyPolicyResponse", message, { raw: message.policy ?? "" });
    }),

  command("key policy put", "replace the key policy", `${example} --file policy.json`)
    .argument(...keyArgument)
    .addOption(policyOption)
    .call(async (client, keyId: string, options: PolicyOptions) => {
      const policy = await readPolicy(options);
      const message = await client.putKeyPolicy({ keyId, policy });
      await warnOfPolicy(client, "resource", policy);
      return reply("PutKeyPolicyResponse", message, `Replaced the policy of ${keyId}.`);
    }),
];

async function rotateKey(
  client: HoldfastClient,
  ...[keyId, options, self]: [string, RotateOptions, Command]
): Promise<Output> {
  const { every, never, destroyRetired, force } = options;
  if ([every, never, destroyRetired ?? force].filter((each) => each !== undefined).length > 1) {
    throw new UsageError("Use one of --destroy-retired, --every and --never; --force rotates now");
  }
  if (every !== undefined) {
    const message = await client.enableKeyRotation({ keyId, rotationPeriodInDays: every });
    return reply("EnableKeyRotationResponse", message, `${keyId} is rotated every ${every} days.`);
  }
  if (never !== undefined) {
    const message = await client.disableKeyRotation({ keyId });
    return reply("DisableKeyRotationResponse", message, `${keyId} is rotated only on demand.`);
  }
  const { awaitedRegions, ...message } = await client.rotateKeyOnDemand({
    keyId,
    destroyRetired,
    force,
  });
  if (message.onlySecrets === true) {
    const warning = `Only the material for secrets was rotated, because ${keyId} has reached its limit of versions for applications. Automatic rotation still adds versions for them.`;
    printWarning(warning, self);
    return reply("RotateKeyOnDemandResponse", message, { isFailure: true });
  }
  if (awaitedRegions.length === 0) return reply("RotateKeyOnDemandResponse", message);
  const output = reply("RotateKeyOnDemandResponse", { ...message, awaitedRegions });
  const text = `Applications encrypt with the new version once it has reached ${awaitedRegions.join(", ")}. ${quotedCommand("key show", keyId)} says when.`;
  return formatOf(self) === "table" ? { ...output, sections: [output, { text }] } : output;
}

async function describeKey(client: HoldfastClient, keyId: string): Promise<Output> {
  return reply("KeyMetadata", (await client.describeKey({ keyId })).keyMetadata ?? {});
}
