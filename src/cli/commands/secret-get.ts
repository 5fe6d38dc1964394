// `holdfast secret get`. Jobs run it most often, so it loads without the other secret commands.
import type { Command } from "commander";
import { closestWord } from "../../base/closest-word.ts";
import { compactJson, jsonFields, plainValue } from "../../base/json-object.ts";
import { valueInJson } from "../../base/json-value.ts";
import { lastLoginNotice } from "../../client/leased-login.ts";
import type { GetSecretValueResponse } from "../../generated/public-contract.ts";
import { command, secretArgument } from "../core/command.ts";
import { CommandFailure } from "../core/errors.ts";
import { isStructured, printWarning, reply, type Output } from "../core/output.ts";

export const commands = [
  command(
    "secret get",
    "read a secret's value",
    "prod/db --value-only",
    "prod/db --field password",
    "prod/db --stage AWSPREVIOUS",
  )
    .argument(...secretArgument)
    .option("--version-id <id>", "the version; the current one by default")
    .option("--stage <label>", "the version's staging label, such as AWSPREVIOUS")
    .option("--value-only", "print only the value, byte for byte")
    .option("--field <key>", "print only this key of a JSON value")
    .option("--resolve", "replace references to other secrets, such as {{holdfast:NAME#KEY}}")
    .call(
      async (
        client,
        secretId: string,
        options: {
          versionId?: string;
          stage?: string;
          valueOnly?: true;
          field?: string;
          resolve?: true;
        },
        self: Command,
      ) => {
        const { versionId, stage: versionStage, valueOnly } = options;
        const request = { secretId, versionId, versionStage };
        const found = options.resolve
          ? await (
              await import("../../client/resolver.ts")
            ).resolvedVersion(client, request, options.field)
          : await client.getSecretValue(request);
        const notice = lastLoginNotice(found);
        if (notice !== undefined) printWarning(notice, self);
        if (options.field !== undefined) return fieldOf(found, options.field, self);
        if (valueOnly === undefined) return reply("GetSecretValueResponse", found);
        return { raw: found.secretBinary ?? found.secretString ?? "" };
      },
    ),
];

/** One key of a JSON value. Only a terminal gets a final newline and escapes. */
function fieldOf(
  { name, secretString }: GetSecretValueResponse,
  key: string,
  self: Command,
): Output {
  const fields = jsonFields(secretString ?? "");
  if (fields === undefined) {
    const message = `The value of ${name ?? "the secret"} is not a JSON object`;
    throw new CommandFailure("not_json_object", message, "Use --value-only to print all of it.");
  }
  const json = fields.get(key);
  if (json === undefined) {
    const closest = closestWord(key, fields.keys());
    const hint = closest === undefined ? "Keys are top-level only." : `Did you mean "${closest}"?`;
    throw new CommandFailure(
      "field_not_found",
      `${name ?? "The secret"} has no key "${key}"`,
      hint,
    );
  }
  // JSON is YAML too.
  if (isStructured(self)) return { text: compactJson(json) };
  return process.stdout.isTTY ? { text: plainValue(json) } : { raw: valueInJson(json) };
}
