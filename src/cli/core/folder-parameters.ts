// Says which parameters take a folder, and so also the short name of an environment. Every command
// loads this file, but loads ../run/short-names.ts only if a value may be such a name.
import type { CliCommand } from "./command.ts";
import { parametersOf, type Parameter } from "./parameters.ts";

/**
 * Says how a command reads a value that has no final slash.
 *
 * - `environment`: as `-e` does. The command resolves `prod` itself, but not `previews/12`.
 * - `folder`: as a folder, or as one secret.
 * - `prefix`: as the start of any name, so that `prod` also matches `products/KEY`.
 * - `holder`: as someone who gets a grant, which is a folder only in `readers/prod`.
 */
export type Reading = "environment" | "folder" | "prefix" | "holder";

export interface FolderParameter extends Parameter {
  readonly reading: Reading;
}

/** A placeholder has this reading in every command. */
const byPlaceholder: Readonly<Partial<Record<string, Reading>>> = {
  environment: "environment",
  left: "environment",
  right: "environment",
  location: "folder",
  prefix: "prefix",
  who: "holder",
};

/** These commands read a placeholder in their own way. A group's entry covers its commands. */
const byCommand: Readonly<Partial<Record<string, typeof byPlaceholder>>> = {
  access: { prefix: "folder" },
  "access can": { resource: "folder" },
  "access who-can": { secret: "folder" },
  "secret readers": { secret: "folder" },
  promote: { destination: "environment" },
  copy: { destination: "folder" },
  export: { prefix: "folder" },
  restore: { prefix: "folder" },
  run: { prefix: "folder" },
  // These prefixes concern names that the region need not have, so it cannot say what they mean.
  backup: { prefix: undefined },
  import: { prefix: undefined },
  region: { prefix: undefined },
};

/** Returns the part of a value that may be a short name. A final slash marks a full name. */
export function findShortName(reading: Reading, value: string): string | undefined {
  const name = reading === "holder" ? /^readers\/(.*)$/.exec(value)?.[1] : value;
  if (name === undefined || !/^[A-Za-z\d][\w.-]*(?:\/[\w+=.@-]+)*$/.test(name)) return undefined;
  return reading === "environment" && !name.includes("/") ? undefined : name;
}

/** Returns those of the command's arguments and options whose values may be short names. */
export function findFolderParameters(command: CliCommand): readonly FolderParameter[] {
  const [group = ""] = command.path.split(" ");
  const readings = { ...byPlaceholder, ...byCommand[group], ...byCommand[command.path] };
  return parametersOf(command).flatMap((parameter) => {
    const reading = readings[parameter.kind];
    if (reading === undefined) return [];
    const mayBeShort = parameter.values.some((each) => findShortName(reading, each) !== undefined);
    return mayBeShort ? [{ ...parameter, reading }] : [];
  });
}
