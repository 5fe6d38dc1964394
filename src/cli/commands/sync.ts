// `holdfast sync`: the copies of environments that the server keeps current at other platforms.
import { Option, type Command } from "commander";
import { command } from "../core/command.ts";
import { environmentOption, forceOption, planOptions, yesOption } from "../core/input.ts";
import type { ChangeOptions } from "../syncs/change.ts";

const change = () => import("../syncs/change.ts");
const show = () => import("../syncs/show.ts");
const allowed = () => import("../syncs/allowed.ts");

const nameArgument = ["<name>", "the sync's name, such as actions"] as const;
const accountArgument = [
  "<destination>",
  "github, vercel or aws, or one account of it, such as github:acme",
] as const;

const urlOption = new Option("--url <url>", "another server, such as GitHub Enterprise");
const adoptOption = new Option("--adopt", "take over the names that exist at the destination");
const credentialOption = new Option(
  "--credential-file <file>",
  "the destination's token or access key; - is standard input",
);
const selectionOptions = [
  new Option("--only <variable...>", "copy only these variables"),
  new Option("--except <variable...>", "copy all but these variables"),
];

export const commands = [
  command(
    "sync create",
    "keep a copy of an environment current at GitHub, Vercel or AWS",
    "actions -e prod --to github:acme/shop/production",
    "web -e prod --to vercel:acme/shop/production",
    "lambda -e prod --to aws:us-east-1/shop/prod --credential-file key.csv",
  )
    .details(
      "You need the level own on the environment. It asks for the destination's credential, shows its\n" +
        "plan, and returns when the first copy has arrived.",
    )
    .argument(...nameArgument)
    .addOption(environmentOption)
    .requiredOption(
      "--to <destination>",
      "github:OWNER/REPOSITORY[/ENVIRONMENT], vercel:TEAM/PROJECT/TARGET or aws:REGION/SECRET",
    )
    .addOptions([
      credentialOption,
      ...selectionOptions,
      adoptOption,
      urlOption,
      forceOption,
      ...planOptions,
    ])
    .run(async (name: string, options: ChangeOptions & { to: string }, self: Command) =>
      (await change()).create(name, options, self),
    ),

  command("sync list", "list the syncs and their states", "", "-e prod")
    .addOption(environmentOption)
    .run(async (options: object, self: Command) => (await show()).list(options, self)),

  command("sync show", "show a sync's state, settings and copies", "actions -e prod")
    .argument(...nameArgument)
    .addOption(environmentOption)
    .run(async (name: string, options: object, self: Command) =>
      (await show()).showOne(name, options, self),
    ),

  command("sync run", "compare a sync with its destination now, and wait", "actions -e prod")
    .details("Exits with 1 unless the destination is then current.")
    .argument(...nameArgument)
    .addOption(environmentOption)
    .run(async (name: string, options: object, self: Command) =>
      (await change()).run(name, options, self),
    ),

  command(
    "sync update",
    "replace a sync's credential, or choose its variables",
    "actions -e prod",
    "actions -e prod --except PORT",
  )
    .details(
      "Without options, it asks for a new credential. A new choice replaces the earlier one.",
    )
    .argument(...nameArgument)
    .addOption(environmentOption)
    .addOptions([credentialOption, ...selectionOptions])
    .addOption(new Option("--all", "copy all variables").conflicts(["only", "except"]))
    .addOptions([adoptOption, forceOption, ...planOptions])
    .run(async (name: string, options: ChangeOptions, self: Command) =>
      (await change()).update(name, options, self),
    ),

  command("sync pause", "stop a sync until it is resumed", "actions -e prod")
    .argument(...nameArgument)
    .addOption(environmentOption)
    .run(async (name: string, options: object, self: Command) =>
      (await change()).pause(name, options, self),
    ),

  command("sync resume", "show the plan of a stopped sync, and continue", "actions -e prod")
    .argument(...nameArgument)
    .addOptions([environmentOption, adoptOption, forceOption, ...planOptions])
    .run(async (name: string, options: ChangeOptions, self: Command) =>
      (await change()).resume(name, options, self),
    ),

  command("sync delete", "delete a sync, and list the copies that it leaves", "actions -e prod")
    .argument(...nameArgument)
    .addOptions([environmentOption, yesOption])
    .run(async (name: string, options: ChangeOptions, self: Command) =>
      (await change()).remove(name, options, self),
    ),

  command(
    "sync allow",
    "let owners create syncs to a destination",
    "github:acme",
    "github --url https://github.example.com",
  )
    .details("An administrator runs this once. Until then, no value can leave through a sync.")
    .argument(...accountArgument)
    .addOption(urlOption)
    .option("--trust <file>", "the CA certificates of that server, in PEM")
    .call(async (client, destination: string, options: object) =>
      (await allowed()).allow(client, destination, options),
    ),

  command("sync disallow", "stop all syncs to a destination", "github:acme")
    .argument(...accountArgument)
    .addOption(urlOption)
    .call(async (client, destination: string, options: object, self: Command) =>
      (await allowed()).disallow(client, destination, options, self),
    ),
];
