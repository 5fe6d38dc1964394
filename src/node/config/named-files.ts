// Finds the files that a node's configuration names.
import { existsSync, statSync } from "node:fs";
import { ConfigurationError } from "../../base/configuration-error.ts";
import { readConfiguration, type Configuration } from "./config.ts";

export function listKeyFiles({ unseal }: Configuration): string[] {
  return unseal.flatMap((source) => (source.kind === "key_file" ? source.file : []));
}

/** Returns the key file's present path, which `cluster move-keys` changes while the node runs. */
export function locateKeyFile({ file }: Configuration, path: string): string {
  if (existsSync(path) || isPipe(file)) return path;
  try {
    return listKeyFiles(readConfiguration(file))[0] ?? path;
  } catch (error) {
    if (error instanceof ConfigurationError) return path;
    throw error;
  }
}

/** A path that cannot be examined is no pipe, so that the attempt to read it reports the cause. */
export function isPipe(path: string): boolean {
  try {
    const stats = statSync(path);
    return !stats.isFile() && !stats.isDirectory();
  } catch {
    return false;
  }
}
