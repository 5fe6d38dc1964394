// `npm start`, `npm stop` and `npm run status`.
import { relative } from "node:path";
import { consoleInvitation } from "../../src/cli/core/browser.ts";
import { HoldfastError } from "../../src/client/call-errors.ts";
import { HoldfastClient, optionsFromEnvironment } from "../../src/client/client.ts";
import {
  helpTexts,
  parseCommand,
  UsageError,
  type CommandName,
  type StartCommand,
  type ClusterCommand,
  type GrowCommand,
  type StatusCommand,
  type StopCommand,
  type Surroundings,
} from "./arguments.ts";
import { ControlRefused, NotSupervised } from "./control.ts";
import { statusTable, welcomeText } from "./cluster-text.ts";
import { FleetNotReady, FleetRefused, LocalFleet } from "./local-fleet.ts";
import { endOrphans, statusAtRest } from "./orphans.ts";
import { regionPlaces } from "./places.ts";
import type { Revival } from "./revive.ts";
import { nameOfPart, type FleetPart } from "./shape.ts";

export interface Invocation {
  readonly kind: CommandName;
  readonly words: readonly string[];
  readonly surroundings: Surroundings;
  /** Another node program, for tests of the commands themselves. */
  readonly program?: string | undefined;
}

/** Runs the command and returns its exit code: 0, 1 for a failure, 2 for a usage error. */
export async function runClusterCommand(invocation: Invocation): Promise<number> {
  if (invocation.words.includes("--help")) {
    console.log(helpTexts[invocation.kind]);
    return 0;
  }
  try {
    const command = parseCommand(invocation.kind, invocation.words, invocation.surroundings);
    return await dispatch(command, invocation);
  } catch (error) {
    if (error instanceof UsageError) {
      console.error(error.message);
      return 2;
    }
    const isForPeople = [FleetRefused, ControlRefused, NotSupervised].some(
      (refusal) => error instanceof refusal,
    );
    if (!isForPeople || !(error instanceof Error)) throw error;
    console.error(error.message);
    return 1;
  }
}

function dispatch(command: ClusterCommand, invocation: Invocation): Promise<number> {
  switch (command.kind) {
    case "start":
      return start(command, invocation);
    case "grow":
      return grow(command);
    case "stop":
      return stop(command);
    case "status":
      return showStatus(command);
  }
}

async function start(
  command: StartCommand,
  { surroundings, program }: Invocation,
): Promise<number> {
  const running = await LocalFleet.attach(command.home);
  if (running !== undefined) return startMore(running, command, surroundings);
  if (command.revival !== undefined) {
    console.log(await revive(command, command.revival));
  }

  console.log(
    `Starting ${nameOfPart(command.part)} in ${displayPath(command.home, surroundings)} …`,
  );
  const cluster = await LocalFleet.launch({
    ...command,
    ...(program === undefined ? {} : { program }),
  });
  const interrupted = command.lifetime === "tethered" ? stopOnInterrupt(cluster) : undefined;
  const trouble = await troubleWith(cluster, command.part);
  if (trouble !== undefined) {
    if (interrupted?.() === true) return 0;
    console.error(`The local cluster failed to start and was stopped.\n${trouble}`);
    await cluster.stop();
    return 1;
  }
  await welcome(cluster, surroundings, "Holdfast is up.");
  if (command.lifetime === "tethered") {
    console.log("Ctrl-C stops it.");
    await cluster.ended();
    console.log("The local cluster is stopped; its data is kept.");
  } else {
    console.log("npm stop stops it.");
  }
  return 0;
}

async function revive({ home, shape }: StartCommand, revival: Revival): Promise<string> {
  // It imports most of the server, which would triple the time of every other command.
  const { isRefusedRevival, reviveRegion } = await import("./revive.ts");
  try {
    return await reviveRegion(home, revival, shape);
  } catch (error) {
    throw isRefusedRevival(error) ? new FleetRefused(error.message) : error;
  }
}

/** Waits until the nodes are ready and the regions are peered. On failure, returns the reason. */
async function troubleWith(cluster: LocalFleet, part: FleetPart): Promise<string | undefined> {
  try {
    await cluster.waitReady({ part });
    await cluster.introduce();
    return undefined;
  } catch (error) {
    if (error instanceof FleetNotReady || error instanceof HoldfastError) return error.message;
    throw error;
  }
}

/** Handles `npm start` on a running cluster: starts the selected nodes, never a second cluster. */
async function startMore(
  cluster: LocalFleet,
  { part, contents, revival }: StartCommand,
  surroundings: Surroundings,
): Promise<number> {
  if (revival !== undefined) {
    console.error("The local cluster is running. Stop it before you recover a region: npm stop");
    return 1;
  }
  if (contents === "fresh") {
    console.error("The local cluster is running. Stop it before you delete its data: npm stop");
    return 1;
  }
  if (part.kind === "all") {
    await welcome(cluster, surroundings, "Holdfast is already running.");
    const stopped = (await cluster.nodes()).filter(({ pid }) => pid === null);
    for (const { id, role } of stopped) {
      console.log(`${id} is ${role}. To start it: npm start -- --detach --node ${id}`);
    }
    return 0;
  }
  await cluster.start(part);
  const trouble = await troubleWith(cluster, part);
  if (trouble !== undefined) {
    console.error(trouble);
    return 1;
  }
  console.log(`${capitalised(nameOfPart(part))} is up.`);
  return 0;
}

/** Adds or replaces a node, waits until it is ready and prints the IDs involved. */
async function grow({ home, change }: GrowCommand): Promise<number> {
  const cluster = await LocalFleet.attach(home);
  if (cluster === undefined) {
    console.error("The local cluster is not running. Start it first: npm start -- --detach");
    return 1;
  }
  try {
    const added =
      change.kind === "add"
        ? await cluster.addNode(change.region ?? (await onlyRegion(cluster)))
        : await cluster.replaceNode(change.nodeId);
    await cluster.waitReady({ part: { kind: "node", nodeId: added } });
    console.log(
      change.kind === "add"
        ? `${added} has joined as a voter.`
        : `${added} has replaced ${change.nodeId}, which is permanently removed.`,
    );
    return 0;
  } catch (error) {
    if (!(error instanceof HoldfastError || error instanceof FleetNotReady)) throw error;
    console.error(`${error.message}\nnpm run status shows the nodes.`);
    return 1;
  }
}

async function onlyRegion(cluster: LocalFleet): Promise<string> {
  const { regions } = await cluster.status();
  const [first, ...others] = regions;
  if (first !== undefined && others.length === 0) return first.name;
  const known = regions.map(({ name }) => name).join(", ");
  throw new UsageError(`Specify the region: --add-node --region NAME, one of ${known}.`);
}

async function stop({ home, part, mode }: StopCommand): Promise<number> {
  const cluster = await LocalFleet.attach(home);
  if (cluster !== undefined) {
    await cluster.stop(part, mode);
    console.log(`${capitalised(nameOfPart(part))} is stopped; its data is kept.`);
    return 0;
  }
  const orphans = part.kind === "all" ? await endOrphans(home) : 0;
  console.log(
    orphans === 0
      ? "The local cluster is not running."
      : `${orphans} nodes without a supervisor are stopped.`,
  );
  return 0;
}

async function showStatus({ home, output }: StatusCommand): Promise<number> {
  const cluster = await LocalFleet.attach(home);
  const status = cluster === undefined ? statusAtRest(home) : await cluster.status();
  if (status === undefined) {
    console.error(`There is no local cluster in ${home}. Create one with npm start.`);
    return 1;
  }
  console.log(output === "json" ? JSON.stringify(status, undefined, 2) : statusTable(status));
  return 0;
}

async function welcome(
  cluster: LocalFleet,
  surroundings: Surroundings,
  heading: string,
): Promise<void> {
  const status = await cluster.status();
  const envFileOf = (region: string): string =>
    displayPath(regionPlaces(cluster.home, region).envFile, surroundings);
  console.log(`${heading}\n\n${welcomeText(status, envFileOf)}`);
  const running = status.regions.find(({ nodes }) => nodes.some(({ role }) => role === "leader"));
  if (running === undefined) return;
  const variables = cluster.environment(running.name);
  using client = new HoldfastClient({ ...optionsFromEnvironment(variables), deadlineMs: 3_000 });
  try {
    console.log(`${await consoleInvitation(client, variables["HOLDFAST_CA_FILE"])}\n`);
  } catch (error) {
    if (!(error instanceof HoldfastError)) throw error;
    console.log(`There is no link to the web console: ${error.message}\n`);
  }
}

/** The first Ctrl-C stops gracefully, the second kills. Returns a check for "was interrupted". */
function stopOnInterrupt(cluster: LocalFleet): () => boolean {
  let interrupts = 0;
  const onInterrupt = (): void => {
    interrupts += 1;
    cluster
      .stop({ kind: "all" }, interrupts === 1 ? "orderly" : "at_once")
      .catch((error: unknown) => {
        if (!(error instanceof NotSupervised)) console.error(error);
      });
  };
  process.on("SIGINT", onInterrupt);
  process.on("SIGTERM", onInterrupt);
  return () => interrupts > 0;
}

/** The path relative to the working directory if it is inside it; otherwise unchanged. */
function displayPath(path: string, { folder }: Surroundings): string {
  const near = relative(folder, path);
  return near === "" || near.startsWith("..") ? path : near;
}

function capitalised(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}
