// The commands for the keys that secrets are sealed under: make them, name them, stop and rotate
// them.
import type { Command } from "commander";
import type { KeyMetadata, Tag } from "../../generated/public-contract.ts";
import { allPages } from "../all-pages.ts";
import { collectTag, wholeNumber } from "../argument-values.ts";
import {
  givenPolicy,
  warnOfPolicy,
  withPolicyOptions,
  type PolicyOptions,
} from "../given-policy.ts";
import { runCommand, type GlobalOptions, type Output } from "../run-command.ts";
import { UsageError } from "../usage-error.ts";
import { addAliasCommands } from "./key-alias.ts";

const keyArgument = ["<key>", "its id, its ARN, or an alias such as alias/payments"] as const;

export function addKeyCommands(key: Command): void {
  addCreate(key);
  addList(key);
  addDescribe(key);
  addUpdate(key);
  addAliasCommands(key.command("alias").description("give keys names, and move them"));
  addSwitches(key);
  addRotate(key);
  addScheduleDeletion(key);
  addPolicy(key.command("policy").description("see and change who may use a key"));
}

interface CreateOptions {
  readonly description?: string;
  readonly alias?: string;
  readonly tag?: readonly Tag[];
  readonly policyFile?: string;
}

function addCreate(key: Command): void {
  key
    .command("create")
    .description("make a key; secrets are given it with --kms-key")
    .option("--alias <name>", "a name for it, such as alias/payments")
    .option("--description <text>", "what it is for")
    .option("--tag <key=value>", "a tag; may be given several times", collectTag)
    .option("--policy-file <file>", "who may use it, a document in JSON")
    .action(async (options: CreateOptions, command: Command) => {
      const { alias: aliasName, description, tag: tags, policyFile } = options;
      const policy = policyFile === undefined ? undefined : await givenPolicy({ policyFile });
      await runCommand(command, async (client) => {
        const request = { aliasName, description, tags, policy };
        const { keyMetadata } = await client.keys.createKey(request);
        await warnOfPolicy(client, "resource", policy);
        return shown(keyMetadata);
      });
    });
}

function addList(key: Command): void {
  key
    .command("list")
    .description("list the keys of the region, its default key first")
    .option("--limit <count>", "at most so many, up to 1,000; all unless given", wholeNumber)
    .option("--marker <marker>", "go on where a list ended")
    .action(
      async (options: { readonly limit?: number; readonly marker?: string }, command: Command) => {
        await runCommand(command, async (client) => ({
          kind: "message",
          name: "ListKeysResponse",
          message: await (options.limit === undefined
            ? allPages({ items: "keys", next: "nextMarker" }, (marker = options.marker) =>
                client.keys.listKeys({ marker }),
              )
            : client.keys.listKeys(options)),
          columns: { list: "Keys", members: ["KeyId", "KeyState", "Aliases", "Description"] },
        }));
      },
    );
}

function addDescribe(key: Command): void {
  key
    .command("describe")
    .description("tell all about a key but its material")
    .argument(...keyArgument)
    .action(async (keyId: string, _options: object, command: Command) => {
      await runCommand(command, async (client) =>
        shown((await client.keys.describeKey({ keyId })).keyMetadata),
      );
    });
}

interface UpdateOptions {
  readonly description?: string;
  readonly tag?: readonly Tag[];
  readonly untag?: readonly string[];
}

function addUpdate(key: Command): void {
  key
    .command("update")
    .description("change the description and the tags of a key")
    .argument(...keyArgument)
    .option("--description <text>", "what it is for")
    .option("--tag <key=value>", "put a tag on it; may be given several times", collectTag)
    .option("--untag <key...>", "take tags off it")
    .action(async (keyId: string, options: UpdateOptions, command: Command) => {
      const { description, tag: tags, untag: tagKeys } = options;
      if (description === undefined && tags === undefined && tagKeys === undefined) {
        throw new UsageError("Nothing to change: use --description, --tag or --untag");
      }
      await runCommand(command, async (client) => {
        if (description !== undefined) {
          await client.keys.updateKeyDescription({ keyId, description });
        }
        if (tagKeys !== undefined) await client.keys.untagKey({ keyId, tagKeys });
        if (tags !== undefined) await client.keys.tagKey({ keyId, tags });
        return shown((await client.keys.describeKey({ keyId })).keyMetadata);
      });
    });
}

function addSwitches(key: Command): void {
  key
    .command("enable")
    .description("let a key seal and open again")
    .argument(...keyArgument)
    .action(async (keyId: string, _options: object, command: Command) => {
      await runCommand(command, async (client) => {
        const message = await client.keys.enableKey({ keyId });
        return told("EnableKeyResponse", message, `${keyId} is enabled.`);
      });
    });
  key
    .command("disable")
    .description("stop a key: no node seals or opens anything with it until it is enabled")
    .argument(...keyArgument)
    .action(async (keyId: string, _options: object, command: Command) => {
      await runCommand(command, async (client) => {
        const message = await client.keys.disableKey({ keyId });
        return told("DisableKeyResponse", message, `${keyId} is disabled.`);
      });
    });
  key
    .command("cancel-deletion")
    .description("keep a key that is to be deleted; it is disabled then")
    .argument(...keyArgument)
    .action(async (keyId: string, _options: object, command: Command) => {
      await runCommand(command, async (client) => {
        const message = await client.keys.cancelKeyDeletion({ keyId });
        const text = `${keyId} stays, and is disabled: holdfast key enable ${keyId}`;
        return told("CancelKeyDeletionResponse", message, text);
      });
    });
}

interface RotateOptions {
  readonly destroyRetired?: true;
  readonly every?: number;
  readonly never?: true;
}

function addRotate(key: Command): void {
  key
    .command("rotate")
    .description("give a key new material now, or say how often that happens by itself")
    .argument(...keyArgument)
    .option("--destroy-retired", "destroy what it had before, once nothing is sealed under that")
    .option("--every <days>", "not now, but every 90 to 2,560 days", wholeNumber)
    .option("--never", "not now, and not by itself any more")
    .action(async (keyId: string, options: RotateOptions, command: Command) => {
      if (Object.keys(options).length > 1) {
        throw new UsageError("Use one of --destroy-retired, --every and --never");
      }
      const { every: rotationPeriodInDays, never, destroyRetired } = options;
      await runCommand(command, async (client) => {
        if (rotationPeriodInDays !== undefined) {
          const message = await client.keys.enableKeyRotation({ keyId, rotationPeriodInDays });
          const text = `${keyId} is rotated every ${rotationPeriodInDays} days.`;
          return told("EnableKeyRotationResponse", message, text);
        }
        if (never !== undefined) {
          const message = await client.keys.disableKeyRotation({ keyId });
          const text = `${keyId} is rotated only when somebody asks.`;
          return told("DisableKeyRotationResponse", message, text);
        }
        const message = await client.keys.rotateKeyOnDemand({ keyId, destroyRetired });
        return { kind: "message", name: "RotateKeyOnDemandResponse", message };
      });
    });
}

function addScheduleDeletion(key: Command): void {
  key
    .command("schedule-deletion")
    .description("stop a key, and destroy it when the window is over")
    .argument(...keyArgument)
    .option("--window <days>", "7 to 30 days; 30 unless given", wholeNumber)
    .option("--force", "also when secrets are sealed under it: their values are lost then")
    .action(
      async (
        keyId: string,
        { window: pendingWindowInDays, force }: { readonly window?: number; readonly force?: true },
        command: Command,
      ) => {
        await runCommand(command, async (client) => ({
          kind: "message",
          name: "ScheduleKeyDeletionResponse",
          message: await client.keys.scheduleKeyDeletion({ keyId, pendingWindowInDays, force }),
        }));
      },
    );
}

function addPolicy(policy: Command): void {
  policy
    .command("get")
    .description("print the policy, to the byte")
    .argument(...keyArgument)
    .action(async (keyId: string, _options: object, command: Command) => {
      await runCommand(command, async (client) => {
        const message = await client.keys.getKeyPolicy({ keyId });
        return command.optsWithGlobals<GlobalOptions>().output === "json"
          ? { kind: "message", name: "GetKeyPolicyResponse", message }
          : { kind: "raw", bytes: message.policy ?? "" };
      });
    });
  withPolicyOptions(policy.command("put").description("replace the policy"))
    .argument(...keyArgument)
    .action(async (keyId: string, options: PolicyOptions, command: Command) => {
      const text = await givenPolicy(options);
      await runCommand(command, async (client) => {
        const message = await client.keys.putKeyPolicy({ keyId, policy: text });
        await warnOfPolicy(client, "resource", text);
        return told("PutKeyPolicyResponse", message, `${keyId} has the policy.`);
      });
    });
}

function shown(message: KeyMetadata | undefined): Output {
  return { kind: "message", name: "KeyMetadata", message: message ?? {} };
}

function told(name: string, message: object, sentence: string): Output {
  return { kind: "message", name, message, text: `${sentence}\n` };
}
