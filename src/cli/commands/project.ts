// `holdfast project`: the file that names a project's secrets for `holdfast run`.
import { writeFileSync } from "node:fs";
import { resolve } from "node:path";
import type { Command } from "commander";
import { readFailure, TextError } from "../../base/text-file.ts";
import { writeWholeFile } from "../../base/whole-file.ts";
import { command } from "../core/command.ts";
import { CommandFailure, UsageError } from "../core/errors.ts";
import { printWarning, type Output } from "../core/output.ts";
import type { ListingProject } from "../run/project-file.ts";
import { commandLine, quotedCommand } from "../../contract/commands/remedy.ts";

interface InitOptions {
  readonly upcase?: true;
  readonly force?: true;
}

export const commands = [
  command(
    "project init",
    "write a holdfast.yaml of version 1",
    "shop/dev/ shop/staging/",
    "dev=shop/dev/app dev=shared/dev/ ci=shop/ci/app",
  )
    .replacedBy(commandLine("setup", "APPLICATION"))
    .argument("<source...>", "[ENVIRONMENT=]NAME; a prefix if it ends with / or *")
    .option("--upcase", "convert the names of the variables to upper case")
    .option("--force", "replace an existing file")
    .details(
      "By default an environment is named after the last part of NAME. The first one is the default.",
    )
    .run(init),
];

async function init(
  sources: readonly string[],
  { upcase, force }: InitOptions,
  self: Command,
): Promise<Output> {
  const { projectFileName } = await import("../core/found-file.ts");
  const { parseProject, projectText } = await import("../run/project-file.ts");
  const file = resolve(projectFileName);
  try {
    const text = projectText(sources, upcase);
    const { default: Default, environments } = parseProject(text) as ListingProject;
    if (force === true) writeWholeFile(file, text, "everybody");
    else writeFileSync(file, text, { flag: "wx" });
    for (const source of sources.filter((each) => !/[/*]$|=/.test(each))) {
      const advice = `For a folder, write ${source}/ with its slash, or use ${quotedCommand("setup")}.`;
      printWarning(`${source} is taken as one secret. ${advice}`, self);
    }
    const Environments = Object.keys(environments);
    return {
      json: { File: file, Default, Environments },
      text: `Wrote ${projectFileName} with ${Environments.join(", ")}. ${quotedCommand("run", "COMMAND")} uses ${Default}.`,
    };
  } catch (error) {
    const reason = readFailure(error);
    const failed = `Cannot write "${file}"`;
    if (error instanceof TextError) throw new UsageError(`${failed}: ${reason}`);
    throw reason === "EEXIST"
      ? new CommandFailure("file_exists", `${failed}: it exists`, "Edit it, or use --force.")
      : new CommandFailure("command_failed", `${failed}: ${reason}`, "Check the folder.");
  }
}
