// `holdfast setup`: writes the project file from an application's folders.
import { lstatSync } from "node:fs";
import { resolve } from "node:path";
import { readFailure, TextError } from "../../base/text-file.ts";
import { writeWholeFile } from "../../base/whole-file.ts";
import type { HoldfastClient } from "../../client/client.ts";
import { byStage, isDevelopment, usualEnvironments } from "../../contract/environment/stages.ts";
import { folderNamed } from "../../contract/environment/variables.ts";
import { pagesOf } from "../../contract/pages.ts";
import { CommandFailure, UsageError } from "../core/errors.ts";
import type { Output } from "../core/output.ts";
import { isEnvironmentName } from "../run/plain-project.ts";
import { folderProjectText } from "../run/project-file.ts";
import { findProject, projectFileName } from "../run/project.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";

export async function setup(
  client: HoldfastClient,
  application: string,
  { force }: { readonly force?: true },
): Promise<Output> {
  const prefix = folderNamed(application);
  if (prefix === undefined) throw new UsageError("Expected an application's folder, such as shop");
  const file = resolve(projectFileName);
  const found = await environmentsIn(client, prefix);
  if (force === undefined && lstatSync(file, { throwIfNoEntry: false }) !== undefined) {
    return kept(file, prefix, found);
  }
  const names = found.length > 0 ? found : usualEnvironments;
  // Production must not become the default by accident.
  const Default = names.find(isDevelopment);
  try {
    const text = folderProjectText(
      names.map((name) => `${prefix}${name}/`),
      Default,
    );
    writeWholeFile(file, text, "everybody");
    const lines = [
      `Wrote ${projectFileName} for ${found.length > 0 ? "" : "the new application "}${prefix}, with ${names.join(", ")}.`,
      Default === undefined && names.length > 1
        ? "It has no default, so name an environment with -e."
        : `Commands use ${Default ?? names.join()} unless -e names another.`,
      ...(found.length > 0
        ? []
        : [
            `Next, run ${quotedCommand("import", ".env")} or ${quotedCommand("set", "NAME=VALUE")}.`,
          ]),
    ];
    const Environments = names;
    return { json: { File: file, Default, Environments }, text: lines.join("\n") };
  } catch (error) {
    const message = `Cannot write "${file}": ${readFailure(error)}`;
    if (error instanceof TextError) throw new UsageError(message);
    throw new CommandFailure("command_failed", message, "Check the folder.");
  }
}

/** The folders that the caller can see or request. */
async function environmentsIn(client: HoldfastClient, prefix: string): Promise<string[]> {
  const [folders, secrets] = [new Set<string>(), [] as unknown[]];
  for await (const page of pagesOf((nextToken) => client.listFolder({ prefix, nextToken }))) {
    for (const folder of [...page.folders, ...page.requestableFolders]) folders.add(folder);
    secrets.push(...page.secretList);
  }
  if (folders.size === 0 && secrets.length > 0 && /\/./.test(prefix)) {
    const parent = prefix.replace(/\/[^/]*\/$/, "");
    throw new UsageError(
      `${prefix} is an environment: name its application, ${quotedCommand("setup", parent)}`,
    );
  }
  return Array.from(folders, (folder) => folder.slice(prefix.length, -1))
    .filter(isEnvironmentName)
    .sort(byStage);
}

/** A file that is already set up for the application stays as it is. */
async function kept(file: string, prefix: string, found: readonly string[]): Promise<Output> {
  const { project } = (await findProject().catch(() => undefined)) ?? {};
  const folders = project?.version === 2 ? Object.values(project.environments).flat() : [];
  if (project?.version !== 2 || !folders.some((folder) => folder.startsWith(prefix))) {
    const message = `Cannot write "${file}": it exists`;
    throw new CommandFailure("file_exists", message, "Edit it, or use --force.");
  }
  const Environments = Object.keys(project.environments);
  const lacking = found
    .map((name) => `${prefix}${name}/`)
    .filter((each) => !folders.includes(each));
  const more =
    lacking.length > 0 ? ` It lacks ${lacking.join(", ")}: edit it, or use --force.` : "";
  return {
    json: { File: file, Default: project.default, Environments },
    text: `${projectFileName} is already set up, with ${Environments.join(", ")}.${more}`,
  };
}
