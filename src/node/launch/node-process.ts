// A node's process: flags, signal handling and exit. Importing this module runs the node.
import { once } from "node:events";
import { url as inspectorUrl } from "node:inspector";
import { parseArgs } from "node:util";
import { ConfigurationError } from "../../base/configuration-error.ts";
import { InvariantViolation } from "../../base/assert.ts";
import { later, systemClock } from "../../base/clock.ts";
import type { LaunchEvent, LaunchOrder, ManagedOrder } from "../../contract/local/launch-order.ts";
import { createLog, type Log } from "../../core/observability/log.ts";
import { holdsData } from "../../core/storage/watermark-file.ts";
import { startNode, type RunningNode } from "../assembly.ts";
import { readConfiguration, type Configuration } from "../config/config.ts";
import { describeFailure, exitCodeFor, type NodeHistory } from "../exit.ts";
import { AutoMember } from "./auto-member.ts";
import { bringUp } from "./bring-up.ts";
import { nodeDirectory } from "../config/node-directory.ts";
import { requireSafeSettings } from "../preflight.ts";
import { prepareDirectory } from "./prepare.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";

const graceMs = 5_000;
/** Whatever hangs, a stop takes less than ten seconds. Exiting at any moment loses nothing. */
const stopWithinMs = 9_000;

const usage = `Usage: node dist/src/server/main.js --config FILE

Runs one Holdfast node. ${quotedCommand("server run", { config: "FILE" })} does the same and also sets the
Node.js options that a node needs; ${quotedCommand("server init")} needs no configuration file.
`;

const flags = {
  config: { type: "string" },
  help: { type: "boolean", short: "h" },
  /** Started by `holdfast server`, which sends a `LaunchOrder`. */
  launched: { type: "boolean" },
} as const;

/** Set once the node runs. Until then, `holdfast server` reports a failure as plain text. */
let nodeLog: Log | undefined;
let history: NodeHistory = "new";

/** Logs the error and exits. Work in flight is recovered at the next start. */
function endWith(error: unknown): never {
  const sentence = describeFailure(error);
  // Only an unexpected error is logged with its stack.
  const isForeseen = exitCodeFor(error) !== 70 && !(error instanceof InvariantViolation);
  if (isForeseen && nodeLog === undefined && process.argv.includes("--launched")) {
    process.stderr.write(`${sentence.replace(/\.$/, "")}.\n`);
  } else (nodeLog ?? createLog("info", {})).fatal(sentence, isForeseen ? {} : { error });
  process.exit(exitCodeFor(error, history));
}

function parsedFlags(): ReturnType<typeof parseArgs<{ options: typeof flags }>>["values"] {
  try {
    return parseArgs({ options: flags, strict: true }).values;
  } catch (cause) {
    throw new ConfigurationError(`${(cause as Error).message}; --help shows the usage`, { cause });
  }
}

function configured(path: string): { readonly configuration: Configuration; readonly log: Log } {
  const configuration = readConfiguration(path);
  // A configuration without `start` is that of a node which has had data.
  if (configuration.start === undefined || holdsData(configuration.dataDir)) {
    history = "initialized";
  }
  const { nodeId, region, logLevel } = configuration;
  return { configuration, log: createLog(logLevel, { nodeId, region }) };
}

/** A node that has not started has nothing to close, and every step of a start can be repeated. */
function exitNow(): never {
  process.exit(0);
}

async function run(
  configuration: Configuration,
  log: Log,
  { member, order }: { member?: AutoMember | undefined; order?: ManagedOrder } = {},
): Promise<RunningNode> {
  process.on("uncaughtException", endWith);
  process.on("unhandledRejection", endWith);
  const node = await startNode(configuration, {
    log,
    clock: systemClock,
    later,
    env: process.env,
    onFatal: endWith,
    serverCaFile: order?.tlsCa,
    passphraseFile: order && findPassphraseFile(order),
    serveDiscovery: member?.answer.bind(member),
  });
  nodeLog = log;
  let isStopping = false;
  const stop = (): void => {
    if (isStopping) return;
    isStopping = true;
    member?.close();
    log.notice("The node is stopping");
    setTimeout(() => {
      log.warn("Shutdown timed out: the node is exiting with work in progress");
      process.exit(0);
    }, stopWithinMs);
    node.close(graceMs).then(() => process.exit(0), endWith);
  };
  process.on("SIGTERM", () => {
    if (member === undefined) stop();
    else member.waitUntilSpared(node.services).then(stop, stop);
  });
  process.off("SIGTERM", exitNow);
  process.on("SIGINT", stop);
  process.on("SIGHUP", () => {
    log.notice("Reloading certificates");
    node.reloadCertificates();
  });
  return node;
}

/** The `--unseal-file` of a restore unseals the node at each start too, unless its keys are new. */
function findPassphraseFile(order: ManagedOrder): string | undefined {
  const isUsed = order.kind === "restore" && !order.newKeys;
  return order.passphraseFile ?? (isUsed ? order.unsealFile : undefined);
}

async function launch(): Promise<void> {
  // `holdfast server` was killed. A node that outlived it would block the restart.
  const die = (): void => void process.kill(process.pid, "SIGKILL");
  if (!process.connected) die();
  process.on("disconnect", die);
  const [order] = (await once(process, "message")) as [LaunchOrder];
  const report = (event: LaunchEvent): void => void process.send?.(event);
  if (order.kind === "run") {
    const { configuration, log } = configured(order.config);
    await run(configuration, log);
    return;
  }
  const directory = nodeDirectory(order.dataDir);
  if (holdsData(directory.store)) history = "initialized";
  if (order.kind === "auto") process.on("SIGTERM", exitNow);
  await prepareDirectory(order, directory, (message) => {
    report({ kind: "notice", message });
  });
  const { configuration, log } = configured(directory.config);
  const member = order.kind === "auto" ? new AutoMember(order, configuration, log) : undefined;
  const node = await run(configuration, log, { member, order });
  member?.replaceLostMembers(node.services).catch(endWith);
  await bringUp({ order, directory, configuration, node, report });
}

async function main(): Promise<void> {
  const { execArgv, env } = process;
  requireSafeSettings({ execArgv, env, inspectorUrl: inspectorUrl() });
  const { config, help, launched } = parsedFlags();
  if (help === true) process.stdout.write(usage);
  else if (launched === true) await launch();
  else if (config === undefined) {
    throw new ConfigurationError("Cannot start a node without --config FILE");
  } else {
    const { configuration, log } = configured(config);
    nodeLog = log;
    await run(configuration, log);
  }
}

main().catch(endWith);
