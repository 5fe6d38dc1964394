// `holdfast key encrypt`, `decrypt`, `grant` and `revoke`: using a key for one's own data.
import { Argument, Option, type Command } from "commander";
import { assert } from "../../base/assert.ts";
import { decodeText } from "../../base/text-file.ts";
import { keyGrantActions } from "../../contract/action-sets.ts";
import { encryptionLimits } from "../../contract/limits.ts";
import { command, keyValue, type KeyValue } from "../core/command.ts";
import { UsageError } from "../core/errors.ts";
import { inFile, readBytes } from "../core/input.ts";
import { printEachWarning, reply } from "../core/output.ts";

export const keyArgument = ["<kms-key>", "the key's ID, ARN or alias"] as const;
const holderArgument = [
  "<who>",
  "user/NAME, role/NAME, group/NAME, PROVIDER:person/ADDRESS or PROVIDER:group/NAME",
] as const;

interface ContextOptions {
  readonly context?: readonly KeyValue[];
}

const contextOption = new Option(
  "--context <name=value>",
  "a pair that decrypting needs too; it is not secret; repeatable",
).argParser((text, before: readonly KeyValue[] | undefined) => [
  ...(before ?? []),
  keyValue(text, "a pair as name=value, such as app=shop"),
]);

export const dataCommands = [
  command(
    "key encrypt",
    "encrypt up to 4,096 bytes from standard input, and print them in base64",
    "printf s3cret | holdfast key encrypt alias/shop --context app=shop",
  )
    .argument(...keyArgument)
    .addOption(contextOption)
    .call(async (client, keyId: string, options: ContextOptions) => {
      const encryptionContext = contextOf(options);
      const plaintext = await readPlaintext();
      const message = await client.encrypt({ keyId, plaintext, encryptionContext });
      const text = Buffer.from(message.ciphertextBlob ?? []).toString("base64");
      return reply("EncryptResponse", message, text);
    }),

  command(
    "key decrypt",
    "decrypt standard input, and print it byte for byte",
    "cat token.enc | holdfast key decrypt --context app=shop",
  )
    .argument("[kms-key]", "fail unless this is the ciphertext's key")
    .addOption(contextOption)
    .call(async (client, keyId: string | undefined, options: ContextOptions) => {
      const encryptionContext = contextOf(options);
      const ciphertextBlob = await readCiphertext();
      const message = await client.decrypt({ keyId, ciphertextBlob, encryptionContext });
      assert(message.plaintext !== undefined, "a successful Decrypt has a plaintext");
      return reply("DecryptResponse", message, { raw: message.plaintext });
    }),

  command(
    "key grant",
    "let someone encrypt, or also decrypt, their own data with a key",
    "alias/sops company:group/developers decrypt",
  )
    .details("It replaces the holder's grant on that key, and gives no access to any secret.")
    .argument(...keyArgument)
    .argument(...holderArgument)
    .addArgument(new Argument("<level>", "what they may do").choices([...keyGrantActions.keys()]))
    .call(async (client, ...given: [string, string, string, object, Command]) => {
      const [keyId, holder, level, , self] = given;
      const message = await client.putKeyGrant({ keyId, holder, level });
      printEachWarning(message.warnings, self);
      const isFailure = message.isBlocked === true;
      const allowed = level === "decrypt" ? "encrypt and decrypt" : "encrypt";
      const text = isFailure
        ? `The grant to ${holder} is stored, but has no effect yet.`
        : `${holder} may ${allowed} with ${keyId}.`;
      return reply("PutKeyGrantResponse", message, { text, isFailure });
    }),

  command("key revoke", "revoke a holder's grant on a key", "alias/sops company:group/developers")
    .argument(...keyArgument)
    .argument(...holderArgument)
    .call(async (client, ...[keyId, holder, , self]: [string, string, object, Command]) => {
      const message = await client.deleteKeyGrant({ keyId, holder });
      printEachWarning(message.warnings, self);
      // Each warning names access that the holder keeps.
      const isFailure = message.warnings.length > 0;
      const text = `Revoked the grant of ${holder} on ${keyId}${isFailure ? ", but not all of its access" : ""}.`;
      return reply("DeleteKeyGrantResponse", message, { text, isFailure });
    }),
];

function contextOf({ context = [] }: ContextOptions): Record<string, string> {
  if (new Set(context.map(({ key }) => key)).size < context.length) {
    throw new UsageError("A name of --context is given twice: give each name once");
  }
  return Object.fromEntries(context.map(({ key, value }) => [key, value]));
}

async function readPlaintext(): Promise<Uint8Array> {
  const advice = "For a larger file, use sops with this key";
  const input = { what: "the plaintext", limitBytes: encryptionLimits.plaintextBytes, advice };
  const plaintext = await readBytes("-", input);
  if (plaintext.length > 0) return plaintext;
  throw new UsageError("Standard input is empty: pipe in what is to be encrypted");
}

/**
 * Accepts base64, as `key encrypt` prints it and any editor saves it, and also the bytes
 * themselves.
 */
async function readCiphertext(): Promise<Uint8Array> {
  const input = { what: "the ciphertext", limitBytes: 4 * encryptionLimits.ciphertextBytes };
  const bytes = await readBytes("-", input);
  if (Buffer.from(bytes.subarray(0, 4)).toString("latin1") === "HFV1") return bytes;
  const text = inFile("-", input, () => decodeText(bytes)).replaceAll(/\s/g, "");
  if (/^[\w+/-]+={0,2}$/.test(text)) return Buffer.from(text, "base64");
  throw new UsageError(
    "Expected a ciphertext in base64 on standard input, as key encrypt prints it",
  );
}
