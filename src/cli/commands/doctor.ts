// `holdfast doctor`: checks a node's configuration, a running region, or both, and says what to do.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { text } from "node:stream/consumers";
import { Option, type Command } from "commander";
import {
  errorOf,
  findingsOf,
  type Finding,
  type NodeDiagnosis,
} from "../../contract/local/doctor-finding.ts";
import { variablesIn } from "../../base/env-file.ts";
import { compiledProgram } from "../../base/package-folder.ts";
import { oneLine, printOut } from "../../base/terminal.ts";
import { isOutage, HoldfastError } from "../../client/call-errors.ts";
import { SettingsError, readSetting } from "../../client/environment.ts";
import type { ClientOptions } from "../../client/client.ts";
import { askNode, NodeUnreachable } from "../ask-node.ts";
import { checkRegion } from "../check-region.ts";
import { exitCodes } from "../failure-report.ts";
import { requireNode } from "../find-node.ts";
import { surveyRegion } from "../region-survey.ts";
import { clientOptionsOf, type GlobalOptions } from "../run-command.ts";
import { OfflineFailure } from "../run-offline.ts";

interface DoctorOptions {
  readonly config?: string;
  readonly dataDir?: string;
  readonly strict?: true;
}

export function addDoctor(program: Command): void {
  program
    .command("doctor")
    .description("check a node's configuration or a running region, and say what to do")
    .option("--config <file>", "check this node, and its region if it is running")
    .addOption(
      new Option("--data-dir <dir>", 'the same for a directory of "holdfast server"').env(
        "HOLDFAST_DATA_DIR",
      ),
    )
    .option("--strict", "exit with 1 for a warning too")
    .action(async ({ config, dataDir, strict }: DoctorOptions, command: Command) => {
      const file = config ?? (dataDir === undefined ? undefined : join(dataDir, "config.json"));
      const findings =
        file === undefined
          ? await diagnoseRegion(clientOptionsOf(command))
          : await diagnoseNode(file, command);
      const failing = strict === true ? ["error", "warning"] : ["error"];
      const failed = findings.filter(({ status }) => failing.includes(status));
      const isJson = command.optsWithGlobals<GlobalOptions>().output === "json";
      await printOut(`${isJson ? jsonOf(findings, failed) : textOf(findings)}\n`);
      if (failed.length === 0) return;
      const isUnreachable = failed.every(({ check }) => check === "connection");
      throw new OfflineFailure(isUnreachable ? exitCodes.unreachable : exitCodes.refusal);
    });
}

async function diagnoseNode(file: string, command: Command): Promise<Finding[]> {
  const child = spawn(process.execPath, [compiledProgram("node/doctor/main"), file], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  const [output] = await Promise.all([text(child.stdout), once(child, "close")]);
  if (child.exitCode !== 0) throw new OfflineFailure(exitCodes.refusal);
  const { findings, node } = JSON.parse(output) as NodeDiagnosis;
  if (node === undefined) return [...findings];
  if (!node.isRunning) return [...findings, skipped("the node is not running")];
  const running = [...findings, ...(await checkRunningNode(file))];
  try {
    return [...running, ...(await diagnoseRegion(accessBeside(file, command), node.clusterId))];
  } catch (error) {
    if (!(error instanceof SettingsError)) throw error;
    return [...running, skipped(error.message)];
  }
}

function skipped(why: string): Finding {
  return { check: "connection", status: "skipped", message: `The region was not checked: ${why}.` };
}

/** Needs no credential, which a node that joined does not have. */
async function checkRunningNode(config: string): Promise<Finding[]> {
  try {
    const { seal } = await askNode(requireNode({ config }), { kind: "status" });
    const problems = [
      seal.isOpen
        ? undefined
        : errorOf(
            `The node is sealed: ${(seal.reason ?? "it has no unseal key").replace(/\.$/, "")}.`,
            `Run: holdfast unseal --config ${config}`,
          ),
      seal.leader === undefined
        ? errorOf("The node knows no leader.", "Check that it reaches a majority of the voters.")
        : undefined,
    ];
    return findingsOf("node", problems, "The node is running, is unsealed and knows the leader.");
  } catch (error) {
    if (!(error instanceof NodeUnreachable)) throw error;
    return [{ check: "node", ...errorOf(`${error.message}.`, "Look at the node's log.") }];
  }
}

/** The shell's settings if it has any, and otherwise those that `holdfast server` wrote. */
function accessBeside(config: string, command: Command): ClientOptions {
  const envFile = join(dirname(config), "admin.env");
  return "HOLDFAST_TOKEN" in process.env || !existsSync(envFile)
    ? clientOptionsOf(command)
    : clientOptionsOf(command, variablesIn(readSetting("--data-dir", envFile)));
}

async function diagnoseRegion(options: ClientOptions, clusterId?: string): Promise<Finding[]> {
  try {
    const survey = await surveyRegion(options);
    const isOther = clusterId !== undefined && survey.first.clusterId !== clusterId;
    if (isOther) return [skipped("HOLDFAST_ENDPOINT names another cluster")];
    return checkRegion(survey, Date.now());
  } catch (error) {
    if (!(error instanceof HoldfastError)) throw error;
    if (!isOutage(error.code)) {
      const remedy = "Set HOLDFAST_TOKEN to a valid access token.";
      return [{ check: "credentials", ...errorOf(error.message, remedy) }];
    }
    const remedy =
      "Check that a node is running, that HOLDFAST_ENDPOINT is its gRPC port, and HOLDFAST_CA_FILE.";
    return [{ check: "connection", ...errorOf(error.message, remedy) }];
  }
}

function jsonOf(findings: readonly Finding[], failed: readonly Finding[]): string {
  const Findings = findings.map(({ check, status, message, remedy }) => ({
    Check: check,
    Status: status,
    Message: message,
    Remedy: remedy,
  }));
  return JSON.stringify({ Healthy: failed.length === 0, Findings }, undefined, 2);
}

function textOf(findings: readonly Finding[]): string {
  const line = (status: string, check: string, words: string): string =>
    `${status.padEnd(9)}${check.padEnd(15)}${oneLine(words)}`;
  const lines = findings.flatMap(({ check, status, message, remedy }) => [
    line(status, check, message),
    ...(remedy === undefined ? [] : [line("", "", `-> ${remedy}`)]),
  ]);
  const count = (status: Finding["status"]): string => {
    const { length } = findings.filter((finding) => finding.status === status);
    return `${length} ${status}${length === 1 ? "" : "s"}`;
  };
  return `${lines.join("\n")}\n\n${count("error")}, ${count("warning")}.`;
}
