// Checks one node's configuration file for `holdfast doctor`, and prints a `NodeDiagnosis` as JSON.
import { ConfigurationError } from "../../base/configuration-error.ts";
import { lstatSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { systemClock } from "../../base/clock.ts";
import { errorOf, type NodeDiagnosis } from "../../contract/health/finding.ts";
import { readConfiguration } from "../config/config.ts";
import { checkNode } from "./check-node.ts";

/**
 * Root can read every file, so it would miss what the node cannot, and it must not run a key
 * program that another user chose. It becomes the first other user who owns one of `paths`.
 */
function becomeOwnerOf(...paths: readonly string[]): void {
  if (process.geteuid?.() !== 0) return;
  const owner = paths
    .map((path) => lstatSync(path, { throwIfNoEntry: false }))
    .find((stats) => stats !== undefined && stats.uid !== 0);
  if (owner === undefined) return;
  try {
    (process as unknown as { initgroups(user: number, group: number): void }).initgroups(
      owner.uid,
      owner.gid,
    );
  } catch {
    // A container's user often has no entry in /etc/passwd.
    process.setgroups?.([]);
  }
  process.setgid?.(owner.gid);
  process.setuid?.(owner.uid);
}

async function diagnose(file: string): Promise<NodeDiagnosis> {
  try {
    becomeOwnerOf(dirname(file), file);
    becomeOwnerOf(readConfiguration(file).dataDir);
    return await checkNode(readConfiguration(file), systemClock.now());
  } catch (error) {
    if (!(error instanceof ConfigurationError)) throw error;
    return { findings: [{ check: "configuration", ...errorOf(error.message) }] };
  }
}

void diagnose(resolve(process.argv[2] ?? "")).then((diagnosis) =>
  process.stdout.write(JSON.stringify(diagnosis)),
);
