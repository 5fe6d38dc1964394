// Checks one node's configuration file for `holdfast doctor`, and prints a `NodeDiagnosis` as JSON.
import { ConfigurationError } from "../../base/configuration-error.ts";
import { dirname, resolve } from "node:path";
import { systemClock } from "../../base/clock.ts";
import { errorOf, type NodeDiagnosis } from "../../contract/health/finding.ts";
import { becomeOwnerOf } from "../become-owner.ts";
import { readConfiguration } from "../config/config.ts";
import { checkNode } from "./check-node.ts";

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
