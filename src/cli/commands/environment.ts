// The commands that treat a folder as an environment. `run`, `import`, `export` and `diff` do that
// too. The work is in ../environment, which loads only when one of them runs.
import { Option, type Command } from "commander";
import { command } from "../core/command.ts";
import { clientOptionsOf, connect } from "../core/connection.ts";
import { UsageError } from "../core/errors.ts";
import {
  forceOption,
  environmentOption,
  noProtectOption,
  planOptions,
  proposeOptions,
  requireReason,
  yesOption,
  type PlanOptions,
} from "../core/input.ts";
import type { Output } from "../core/output.ts";
import { atOption, expiry, pastTime, time, timeExamples } from "../core/time.ts";
import type { HistoryOptions } from "../environment/history.ts";
import type { RenameOptions } from "../environment/rename.ts";
import type { UndoOptions } from "../environment/undo.ts";
import type { EnvironmentOptions } from "../environment/session.ts";
import type { SetupOptions } from "../environment/setup.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";

export const commands = [
  command("setup", "define an application's environments, and write holdfast.yaml", "shop")
    .argument("<application>", "the folder that holds the environments' folders")
    .option("--like <application>", "copy its environments and their access, but no values")
    .addOption(forceOption)
    .addOptions([noProtectOption, ...planOptions])
    .details(
      "A new application gets dev, staging and a protected prod.\nA file of version 2 is converted, after a plan that names each value which changes.",
    )
    .call(async (client, application: string, options: SetupOptions, self: Command) =>
      (await import("../environment/setup.ts")).setup(client, application, options, self),
    ),

  command(
    "retire",
    "remove an application or an environment, with all access to it",
    "shop",
    "shop/staging/ --dry-run",
  )
    .argument("<folder>", "the application, or the full folder of one environment")
    .option("--purge", "permanently delete the secrets of a retired folder, to free their names")
    .addOptions([forceOption, ...planOptions])
    .details(
      "It needs own on the folder. An administrator can restore the secrets for 30 days.\nA protected environment needs --override-protection.\nExits with 1 if something remains that you cannot remove.",
    )
    .call(async (client, folder: string, options: PlanOptions, self: Command) =>
      (await import("../environment/retire.ts")).retireFolder(client, folder, options, self),
    ),

  command(
    "list",
    "list the variables, their origins and the values of settings",
    "",
    "-e prod",
    "-e prod --at 2d",
  )
    .option("--show-values", "print every value as a program would get it, secrets included")
    .addOptions([environmentOption, atOption("the environment as it was")])
    .run(async ({ at, ...options }: EnvironmentOptions & { at?: number }, self: Command) =>
      at === undefined
        ? (await import("../environment/show.ts")).list(options, self)
        : (await import("../environment/past.ts")).listAt({ ...options, at }, self),
    ),

  command("get", "print the value that a program would get", "DATABASE_URL", "-e prod API_KEY")
    .argument("<variable>", "its name")
    .addOption(environmentOption)
    .run(async (name: string, options: EnvironmentOptions, self: Command) =>
      (await import("../environment/show.ts")).get(name, options, self),
    ),

  command(
    "set",
    "set variables, all or none",
    "LOG_LEVEL=debug PORT=3000",
    "-e prod STRIPE_KEY",
    'SESSION_KEY --generate --note "Signs cookies" --expires 90d',
    "STRIPE_KEY --keep-value --expires 2030-12-31",
    '-e prod MAPS_KEY --propose --reason "Maps go live"',
    "cat key.pem | holdfast set SIGNING_KEY",
  )
    .argument("<name=value...>", "a name without = takes its value from a prompt or a pipe")
    .option("--plain", "mark them as settings, which are shown in lists and are not masked")
    .option("--generate", "give each name without = a random value of 64 hexadecimal digits")
    .addOptions([
      new Option("--note <text>", "describe them; an empty note removes it").conflicts("propose"),
      new Option("--expires <time>", "when to replace them, such as 2030-12-31, 90d or never")
        .argParser((text) => (text === "never" ? "" : expiry(text)))
        .conflicts("propose"),
      new Option(
        "--keep-value",
        "change only the note, the expiry date or the mark of --plain",
      ).conflicts(["generate", "existing"]),
      new Option(
        "--existing <action>",
        "for a variable that exists; default: overwrite, but skip with --generate",
      ).choices(["skip", "overwrite"]),
    ])
    .addOptions([environmentOption, forceOption, ...proposeOptions, ...planOptions])
    .hook("preAction", requireReason)
    .details(
      "A value may refer to another variable as {{holdfast:./NAME}}.\nA value from a pipe loses its one final newline, unless it is an OpenSSH key.",
    )
    .hook("preAction", () => {
      // Overwrites the arguments in the process list.
      process.title = "holdfast set";
    })
    .run(async (assignments: readonly string[], options: EnvironmentOptions, self: Command) =>
      (await import("../environment/set.ts")).set(assignments, options, self),
    ),

  command("unset", "remove variables, all or none", "OLD_FLAG")
    .argument("<variable...>", "their names")
    .addOptions([environmentOption, forceOption, ...proposeOptions, ...planOptions])
    .hook("preAction", requireReason)
    .details(
      `A variable's secret can be restored for 30 days, with ${quotedCommand("secret restore")}.`,
    )
    .run(async (names: readonly string[], options: EnvironmentOptions, self: Command) =>
      (await import("../environment/set.ts")).unset(names, options, self),
    ),

  command(
    "rename",
    "rename a variable, and update the references to it",
    "DB_HOST PGHOST --all",
    "DB_HOST PGHOST -e staging",
  )
    .argument("<variable>", "its present name")
    .argument("<name>", "its new name")
    .addOption(
      new Option(
        "--all",
        "in the application's environments, previews and shared folders",
      ).conflicts("environment"),
    )
    .addOptions([environmentOption, forceOption, ...proposeOptions, ...planOptions])
    .hook("preAction", requireReason)
    .details(
      "It reads the values of those environments, to find the references.\nA protected environment needs --override-protection.",
    )
    .run(async (from: string, to: string, options: RenameOptions, self: Command) =>
      (await import("../environment/rename.ts")).renameVariable({ from, to }, options, self),
    ),

  command(
    "history",
    "show the changes that reached an environment, or who changed one variable",
    "-e prod --since 7d",
    "-e prod --since 2026-01-01 --until 2026-04-01 --csv",
    "DATABASE_URL",
  )
    .argument("[variable]", "only this variable")
    .addOption(environmentOption)
    .option("--since <time>", `all changes from a time, ${timeExamples}`, pastTime)
    .option("--until <time>", "only the changes before a time", time)
    .option("--csv", "print CSV")
    .details("Exits with 1 if changes may be missing, because you may not see or read a source.")
    .run(async (name: string | undefined, options: HistoryOptions, self: Command) =>
      (await import("../environment/history.ts")).showHistory(name, options, self),
    ),

  command(
    "undo",
    "undo one change from a history",
    "9b1e07a3 -e prod",
    "9b1e07a3 API_KEY -e prod",
    "4d42dc66 --secret billing/db",
  )
    .argument("<change>", "its ID in the history")
    .argument("[variable...]", "only these variables of that change")
    .addOption(environmentOption)
    .addOption(
      new Option("--secret <secret>", "a secret, instead of an environment").conflicts(
        "environment",
      ),
    )
    .addOptions([forceOption, ...proposeOptions, ...planOptions])
    .hook("preAction", requireReason)
    .details(
      "It changes only the folder that -e names, so an inherited change needs its own folder.",
    )
    .run(undo),

  command("edit", "edit the environment as a .env file, in $VISUAL or $EDITOR", "", "-e staging")
    .addOptions([environmentOption, forceOption, ...proposeOptions, yesOption])
    .hook("preAction", requireReason)
    .details("Changes that cannot be saved are kept, and the next edit begins with them.")
    .run(async (options: EnvironmentOptions, self: Command) =>
      (await import("../environment/edit.ts")).edit(options, self),
    ),

  command(
    "promote",
    "copy variables to another environment, after a plan",
    "dev staging",
    "staging prod FEATURE_FLAGS TIMEOUT",
  )
    .argument("<environment>", "where to copy from: an environment of holdfast.yaml, or a folder")
    .argument("<destination>", "another one")
    .argument("[variable...]", "the variables; default: those that the destination lacks")
    .addOptions([forceOption, ...proposeOptions, ...planOptions])
    .hook("preAction", requireReason)
    .run(async (...[from, to, names, options, self]: [string, string, string[], object, Command]) =>
      (await import("../environment/promote.ts")).promote([from, to], names, options, self),
    ),
];

async function undo(
  change: string,
  variables: readonly string[],
  { secret, ...options }: UndoOptions & { readonly secret?: string },
  self: Command,
): Promise<Output> {
  if (!/^[\da-f]{8}$/.test(change)) {
    const history = quotedCommand("history", { environment: options.environment });
    throw new UsageError(`Invalid change: expected an ID from ${history}`);
  }
  if (secret === undefined) {
    return (await import("../environment/undo.ts")).undo(change, variables, options, self);
  }
  if (variables.length > 0) {
    throw new UsageError("--secret undoes a whole secret: name no variable");
  }
  using client = await connect({ ...clientOptionsOf(self), otherRegions: [] });
  const { undoOfSecret } = await import("../changes/undo.ts");
  return await undoOfSecret(client, change, { ...options, secret }, self);
}
