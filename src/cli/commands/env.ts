// The commands for the definitions of environments. The work is in ../environment, which loads only
// when one of them runs.
import { InvalidArgumentError, Option, type Command } from "commander";
import { durationMs } from "../../base/time-text.ts";
import { collect, command, lifetimeOption } from "../core/command.ts";
import {
  forceOption,
  noProtectOption,
  planOptions,
  proposeOptions,
  requireReason,
} from "../core/input.ts";
import type { DefineOptions } from "../environment/define.ts";

function durationOrOff(text: string): string {
  if (text === "off" || durationMs(text) > 0) return text;
  throw new InvalidArgumentError("Expected a duration such as 12h or 7d, or off.");
}

const environmentArgument = [
  "<environment>",
  "an environment of holdfast.yaml, or a folder such as shop/dev/",
] as const;

const additions = [
  new Option("--include <environment>", "inherit its variables; repeatable, and a later one wins"),
  new Option("--use <secret>", "let values refer to this secret elsewhere; repeatable"),
  new Option("--allow <variable>", "serve a guarded variable, such as NODE_OPTIONS; repeatable"),
].map((option) => option.argParser(collect));

const shareOption = new Option("--share", "share its sources with everyone who has a grant on it");

const likeOption = new Option(
  "--like <environment>",
  "copy its definition and its access, but no values",
).conflicts(["use", "allow", "share"]);

const batchOptions = [forceOption, ...planOptions];

export const commands = [
  command(
    "env list",
    "list the environments, what each inherits, and its last read",
    "",
    "shop/previews/",
  )
    .argument("[prefix]", "only below this folder; default: the project's application")
    .call(async (client, prefix: string | undefined, _options: object, self: Command) =>
      (await import("../environment/definitions.ts")).list(client, prefix, self),
    ),

  command("env show", "show a definition, and the environments that include it", "staging")
    .argument(...environmentArgument)
    .run(async (name: string, _options: object, self: Command) =>
      (await import("../environment/definitions.ts")).show(name, self),
    ),

  command("env create", "define an environment", "qa", "shop/previews/12/ --include shop/staging/")
    .argument(...environmentArgument)
    .addOptions([...additions, shareOption, likeOption, noProtectOption, ...batchOptions])
    .details(
      "If the environment exists, it only gets what its definition lacks. With --like, its\ndefinition stays as it is.",
    )
    .run(async (name: string, options: DefineOptions, self: Command) =>
      (await import("../environment/define.ts")).create(name, options, self),
    ),

  command(
    "env update",
    "change the definition of an environment",
    "prod --include shared/prod/ --share",
    "prod --require-review --for 7d",
  )
    .argument(...environmentArgument)
    .addOptions([...additions, shareOption])
    .option("--remove-include <environment>", "stop inheriting from it; repeatable", collect)
    .option("--remove-use <secret>", "undo a --use; repeatable", collect)
    .option("--remove-allow <variable>", "undo an --allow; repeatable", collect)
    .option(
      "--offline <duration>",
      "how long run may use an offline copy: up to 30d, or off",
      durationOrOff,
    )
    .option("--protect", "make the server reject every write that would stop it")
    .option("--no-protect", "end its protection")
    .option(
      "--require-review",
      "let only an approved proposal change it, or what it includes and uses",
    )
    .addOption(lifetimeOption("with --require-review: only for this long, as in a release freeze"))
    .option("--no-require-review", "end that; it stays protected")
    .addOptions([...proposeOptions, ...batchOptions])
    .hook("preAction", requireReason)
    .details("Including an environment also includes the folders that it includes at that time.")
    .run(async (name: string, options: DefineOptions, self: Command) =>
      (await import("../environment/define.ts")).update(name, options, self),
    ),

  command("env delete", "delete an environment with its own variables", "shop/previews/12/ --yes")
    .argument(...environmentArgument)
    .addOptions(batchOptions)
    .details("It can be restored for 30 days. Environments inside its folder stay.")
    .run(async (name: string, options: DefineOptions, self: Command) =>
      (await import("../environment/delete.ts")).remove(name, options, self),
    ),
];
