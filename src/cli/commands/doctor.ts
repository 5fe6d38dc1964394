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
  isProblem,
  withoutRepeats,
  type Finding,
  type NodeDiagnosis,
} from "../../contract/health/finding.ts";
import type { Verdict } from "../../contract/verdict.ts";
import { variablesIn } from "../../base/env-file.ts";
import { asNodeJs } from "../../base/executable.ts";
import { compiledProgram } from "../../base/package-folder.ts";
import { oneLine } from "../../base/terminal.ts";
import { isOutage } from "../../client/call-errors.ts";
import { readSetting } from "../../client/environment.ts";
import type { ClientOptions } from "../../client/client.ts";
import { command } from "../core/command.ts";
import { clientOptionsOf, connect } from "../core/connection.ts";
import { exitCodes, isCallError, isSettingsError, SilentExit } from "../core/errors.ts";
import { reply, type Output } from "../core/output.ts";
import { namedProfile } from "../core/profiles.ts";
import { callNode, NodeUnreachable, requireNode } from "../local/operator-socket.ts";
import {
  checkRegionNow,
  environmentFindings,
  findingLines,
  findingsJson,
  oldServerFindings,
  surveyRegion,
} from "./doctor-region.ts";
import { endpointProblem } from "../../contract/health/sites.ts";
import { commandLine } from "../../contract/commands/remedy.ts";

interface DoctorOptions {
  readonly config?: string;
  readonly dataDir?: string;
  readonly strict?: true;
  readonly dismiss?: string;
}

export const commands = [
  command(
    "doctor",
    "check a node's configuration or a running region, and suggest fixes",
    "",
    "--data-dir /var/lib/holdfast",
  )
    .option("--config <file>", "check this node, and its region if it is running")
    .addOption(
      new Option("--data-dir <dir>", "the same for a node's directory").env("HOLDFAST_DATA_DIR"),
    )
    .option("--strict", "also exit with 1 on a warning")
    .option("--dismiss <id>", "close a follow-up that you have dealt with, and check nothing")
    .run(async ({ config, dataDir, strict, dismiss }: DoctorOptions, self: Command) => {
      if (dismiss !== undefined) return dismissFollowUp(dismiss, self);
      const file = config ?? (dataDir === undefined ? undefined : join(dataDir, "config.json"));
      const findings = await (file === undefined
        ? diagnoseRegion(clientOptionsOf(self))
        : diagnoseNode(file, self));
      const failing = strict === true ? ["error", "warning"] : ["error"];
      const failed = findings.filter(({ status }) => failing.includes(status));
      const shown = withoutRepeats(findings);
      const verdict = { findings: shown.filter(isProblem).length, gaps: gapsOf(findings) };
      const Healthy = failed.length + verdict.gaps.length === 0;
      const json = { Healthy, Findings: findingsJson(findings) };
      const output = { json, text: findingLines(shown) + countsOf(shown), verdict };
      const isUnreachable = failed.length === 1 && failed[0]?.check === "connection";
      return {
        ...output,
        isInformative: true,
        isFailure: !Healthy,
        ...(isUnreachable && { exitCode: exitCodes.unreachable }),
      };
    }),
];

async function dismissFollowUp(id: string, self: Command): Promise<Output> {
  using client = await connect({ ...clientOptionsOf(self), otherRegions: [] });
  const message = await client.dismissFollowUp({ id });
  const { dismissed = 0 } = message;
  const said =
    dismissed === 0 ? `No follow-up is named ${oneLine(id)}.` : `Follow-ups closed: ${dismissed}`;
  return reply("DismissFollowUpResponse", message, { text: said, isFailure: dismissed === 0 });
}

async function diagnoseNode(file: string, self: Command): Promise<Finding[]> {
  const child = spawn(process.execPath, [compiledProgram("node/doctor/main"), file], {
    ...asNodeJs,
    stdio: ["ignore", "pipe", "inherit"],
  });
  const [output] = await Promise.all([text(child.stdout), once(child, "close")]);
  if (child.exitCode !== 0) throw new SilentExit(exitCodes.failure);
  const { findings, node } = JSON.parse(output) as NodeDiagnosis;
  if (node === undefined) return [...findings];
  if (!node.isRunning) return [...findings, stopped];
  const running = append(findings, await checkRunningNode(file), node.nodeId);
  try {
    return append(
      running,
      await diagnoseRegion(accessBeside(file, self), node.clusterId),
      node.nodeId,
    );
  } catch (error) {
    if (!isSettingsError(error)) throw error;
    return [...running, skipped(error.message)];
  }
}

/**
 * Marks the later findings about this node that repeat an earlier one. This command, the node and
 * the leader all report the same trial of the node's start. The node and the leader add only a
 * prefix, so equal problems have equal endings. This decides only what is printed twice.
 */
function append(earlier: readonly Finding[], later: readonly Finding[], nodeId: string): Finding[] {
  const marked = later.map((finding) => {
    if ((finding.member ?? nodeId) !== nodeId) return finding;
    if (finding.check === "seal" && isProblem(finding)) return { ...finding, repeats: "node" };
    const first = earlier.find((each) => isProblem(each) && finding.message.endsWith(each.message));
    return first === undefined ? finding : { ...finding, repeats: first.check };
  });
  return [...earlier, ...marked];
}

/** The files of a stopped node are all that was to be checked. */
const stopped = skipped("the node is not running");

function skipped(why: string): Finding {
  return { check: "connection", status: "skipped", message: `The region was not checked: ${why}.` };
}

/** Needs no credential, which a node that joined does not have. */
async function checkRunningNode(config: string): Promise<Finding[]> {
  try {
    const { seal, restartProblem } = await callNode(requireNode({ config }), { kind: "status" });
    const problems = [
      seal.isOpen
        ? undefined
        : errorOf(
            `The node is sealed: ${(seal.reason ?? "it has no unseal key").replace(/\.$/, "")}.`,
            `Run: ${commandLine("unseal", { config })}`,
          ),
      seal.leader === undefined
        ? errorOf("The node knows no leader.", "Check that it reaches a majority of the voters.")
        : undefined,
      restartProblem,
    ];
    return findingsOf("node", problems, "The node is running, is unsealed and knows the leader.");
  } catch (error) {
    if (!(error instanceof NodeUnreachable)) throw error;
    return [{ check: "node", ...errorOf(`${error.message}.`, "Look at the node's log.") }];
  }
}

/** The shell's settings if it has any, and otherwise those that `holdfast server` wrote. */
function accessBeside(config: string, self: Command): ClientOptions {
  const envFile = join(dirname(config), "admin.env");
  const isChosen = "HOLDFAST_TOKEN" in process.env || namedProfile(self) !== undefined;
  return isChosen || !existsSync(envFile)
    ? clientOptionsOf(self)
    : clientOptionsOf(self, variablesIn(readSetting("--data-dir", envFile)));
}

async function diagnoseRegion(options: ClientOptions, clusterId?: string): Promise<Finding[]> {
  try {
    const survey = await surveyRegion(options);
    const isOther = clusterId !== undefined && survey.first.clusterId !== clusterId;
    if (isOther) return [skipped("HOLDFAST_ENDPOINT names another cluster")];
    const problem = endpointProblem(survey.first.members, options.endpoints);
    const findings = await checkRegionNow(options, survey);
    findings.push(...(await environmentFindings(options, survey)));
    return problem === undefined ? findings : [...findings, { check: "connection", ...problem }];
  } catch (error) {
    if (!isCallError(error)) throw error;
    if (error.code === "server_too_old") return oldServerFindings(error);
    if (!isOutage(error.code)) {
      const remedy =
        "Set HOLDFAST_TOKEN to a valid access token. A region that follows the identities of another accepts only that region's tokens.";
      return [{ check: "credentials", ...errorOf(error.message, remedy) }];
    }
    const remedy =
      "Check that a node is running, that HOLDFAST_ENDPOINT is its gRPC port, and HOLDFAST_CA_FILE.";
    return [{ check: "connection", ...errorOf(error.message, remedy) }];
  }
}

/** Without a connection or a valid token, none of the region's checks has run. */
function gapsOf(findings: readonly Finding[]): Verdict["gaps"] {
  const missed = findings.filter(
    (each) =>
      (each.status === "skipped" && each !== stopped) ||
      (each.status === "error" && ["connection", "credentials"].includes(each.check)),
  );
  const names = [...new Set(missed.map(({ check }) => check))].join(", ");
  return names === "" ? [] : [`Checks that could not run: ${names}.`];
}

function countsOf(findings: readonly Finding[]): string {
  const count = (status: Finding["status"]): string => {
    const { length } = findings.filter((finding) => finding.status === status);
    return `${length} ${status}${length === 1 ? "" : "s"}`;
  };
  const scope = findings.includes(stopped)
    ? " The node is stopped, so only its files were checked, and not its data or whether its key unseals it."
    : "";
  return `\n${count("error")}, ${count("warning")}.${scope}`;
}
