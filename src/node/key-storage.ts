// Finds the keys and credentials that a copy of a node's data directory would reveal.
import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { commandLine } from "../contract/commands/remedy.ts";
import { errorOf, type Problem } from "../contract/health/finding.ts";
import { isDev, usualKeyFolder } from "../contract/local/launch-order.ts";
import type { Configuration } from "./config/config.ts";
import { listKeyFiles } from "./config/named-files.ts";
import { isInside, nodeDirectory } from "./config/node-directory.ts";
import type { NodeContext } from "./node-context.ts";

/** With `holdfast server init`, this is the folder of config.json, which has the store in it. */
function findRoot({ file, dataDir, tls }: Configuration): string {
  return tls.peer.managed === true ? dirname(file) : dataDir;
}

/** After a rekey, an `unseal.key` that the configuration no longer names still opens backups. */
export function listExposedFiles(configuration: Configuration): string[] {
  const root = findRoot(configuration);
  const { unsealKey, unsealShares, adminEnv } = nodeDirectory(root);
  const files = new Set([...listKeyFiles(configuration), unsealKey, unsealShares, adminEnv]);
  return [...files].filter((path) => existsSync(path) && isInside(path, root));
}

export function checkKeyStorage({
  configuration,
  env = {},
  passphraseFile,
}: Pick<NodeContext, "configuration" | "env" | "passphraseFile">): Problem[] {
  const dataDir = findRoot(configuration);
  const describe = (files: string): string =>
    `A copy of its data directory would reveal secrets, because it has ${files}.`;
  const problems: Problem[] = [];
  const exposed = listExposedFiles(configuration).join(" and ");
  if (exposed !== "") {
    const remedy =
      configuration.tls.peer.managed === true
        ? `On its machine, run: ${commandLine("cluster move-keys", { dataDir, to: usualKeyFolder })}`
        : "Move the key elsewhere, and name the new path in the node's configuration.";
    problems.push(errorOf(describe(exposed), remedy));
  }
  if (passphraseFile && existsSync(passphraseFile) && isInside(passphraseFile, dataDir)) {
    const remedy = "Move that file elsewhere, and name the new path in --passphrase-file.";
    problems.push(errorOf(describe(passphraseFile), remedy));
  }
  if (!isDev(env)) return problems;
  return problems.map(({ message }) => ({
    status: "ok",
    message: `${message} It runs with --dev.`,
  }));
}
