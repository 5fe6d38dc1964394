// The local cluster as a library, used by `npm start`, the system tests and the benchmarks. It is a
// client of the supervisor, which runs as a separate process.
import { fork, type ChildProcess } from "node:child_process";
import { closeSync, mkdirSync, openSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { packageFolder } from "../../src/base/package-folder.ts";
import { HoldfastError } from "../../src/client/call-errors.ts";
import {
  callSupervisor,
  NotSupervised,
  type ControlRequest,
  type FleetStatus,
  type NodeStatus,
  type RegionStatus,
} from "./control.ts";
import { readEnvFile } from "./env-file.ts";
import { lastLines } from "./log-tail.ts";
import { HealthProbe, type NodeHealth } from "./node-health.ts";
import type { StopMode } from "./node-process.ts";
import { nodePlaces, placesOf, regionPlaces } from "./places.ts";
import { introduceRegions, replaceNode, type Becoming } from "./region-calls.ts";
import { signalProcess } from "./running-process.ts";
import { isInPart, wholeCluster, type FleetPart, type FleetShape } from "./shape.ts";
import type { StartReport, SupervisorOrders } from "./supervisor-orders.ts";

export interface LaunchOptions {
  readonly home: string;
  /** Defaults to the existing cluster's shape, or to `defaultShape` for a new cluster. */
  readonly shape?: FleetShape | undefined;
  readonly contents?: "kept" | "fresh";
  /** The nodes to start. Defaults to all. */
  readonly part?: FleetPart;
  /** `tethered` (the default): the cluster stops when this process exits, for any reason. */
  readonly lifetime?: "tethered" | "detached";
  /** The compiled program that each node runs. Defaults to the real server. */
  readonly program?: string;
}

/** A node's status and the name of its region. */
export interface FleetNode extends NodeStatus {
  readonly region: string;
}

/** The supervisor did not start the cluster. The message says why. */
export class FleetRefused extends Error {
  override readonly name = "FleetRefused";
}

/** A wait failed. The message gives each affected node's state and the end of its log. */
export class FleetNotReady extends Error {
  override readonly name = "FleetNotReady";
}

const readyWithinMs = 120_000;
const pollMs = 100;
/** Grace period for a failed node: the supervisor may find that its region has removed it. */
const judgedWithinMs = 2_500;
const respondWithinMs = 1_000;
/** Signals that end the process, so that its process ID must change. */
const fatalSignals: readonly NodeJS.Signals[] = ["SIGKILL", "SIGTERM", "SIGABRT"];

export class LocalFleet implements AsyncDisposable {
  readonly home: string;
  readonly #supervisor: ChildProcess | undefined;

  private constructor(home: string, supervisor: ChildProcess | undefined) {
    this.home = home;
    this.#supervisor = supervisor;
  }

  /**
   * Starts a supervisor, which starts the nodes. They are not yet ready when this resolves.
   * Throws `FleetRefused` if `home` has a running supervisor or a cluster of another shape.
   */
  static async launch(options: LaunchOptions): Promise<LocalFleet> {
    const home = resolve(options.home);
    const supervisor = await launchSupervisor({
      home,
      program: options.program ?? join(packageFolder(), "dist/src/server/main.js"),
      shape: options.shape ?? null,
      contents: options.contents ?? "kept",
      part: options.part ?? wholeCluster,
      lifetime: options.lifetime ?? "tethered",
    });
    return new LocalFleet(home, supervisor);
  }

  /** Connects to the cluster running in `home`. Returns undefined if there is none. */
  static async attach(home: string): Promise<LocalFleet | undefined> {
    const cluster = new LocalFleet(resolve(home), undefined);
    try {
      await cluster.status();
      return cluster;
    } catch (error) {
      if (error instanceof NotSupervised) return undefined;
      throw error;
    }
  }

  /** Undefined unless this instance launched the supervisor. */
  get supervisorPid(): number | undefined {
    return this.#supervisor?.pid;
  }

  async status(): Promise<FleetStatus> {
    const response = await this.#send({ kind: "status" });
    if (response.kind !== "status") throw new Error("Unexpected response from the supervisor.");
    return response.status;
  }

  /** The selected nodes, in the order of cluster.json. */
  async nodes(part: FleetPart = wholeCluster): Promise<readonly FleetNode[]> {
    const { regions } = await this.status();
    return regions
      .flatMap(({ name, nodes }) => nodes.map((node) => ({ ...node, region: name })))
      .filter(({ id, region }) => isInPart(part, { nodeId: id, region }));
  }

  async node(nodeId: string): Promise<FleetNode> {
    const [node] = await this.nodes({ kind: "node", nodeId });
    if (node === undefined) throw new Error(`There is no node ${nodeId}.`);
    return node;
  }

  /** What env/<region>.env exports. */
  environment(region: string): Readonly<Record<string, string>> {
    return readEnvFile(regionPlaces(this.home, region).envFile);
  }

  /**
   * Resolves when every selected node returns 200 for `/readyz` and cluster.json names a leader.
   * Throws `FleetNotReady` after `withinMs`, or sooner if a node has failed permanently.
   */
  async waitReady({
    part = wholeCluster,
    withinMs = readyWithinMs,
  }: { readonly part?: FleetPart; readonly withinMs?: number } = {}): Promise<void> {
    const deadline = performance.now() + withinMs;
    let hasFailedAt = Infinity;
    for (;;) {
      const unready = await this.#unready(part);
      if (unready.length === 0) return;
      if (!unready.some(({ role }) => role === "failed")) hasFailedAt = Infinity;
      else hasFailedAt = Math.min(hasFailedAt, performance.now());
      const isHopeless = performance.now() - hasFailedAt > judgedWithinMs;
      if (isHopeless || performance.now() > deadline) {
        throw new FleetNotReady(unready.map((node) => this.#describe(node)).join("\n"));
      }
      await pause(pollMs);
    }
  }

  /**
   * Peers every pair of running regions that is not yet peered. Throws a `HoldfastError` if that
   * does not succeed within `withinMs`.
   */
  async introduce(withinMs = readyWithinMs): Promise<void> {
    const { regions } = await this.status();
    const running = regions.filter(({ nodes }) => nodes.some(({ pid }) => pid !== null));
    const deadline = performance.now() + withinMs;
    for (const [place, one] of running.entries()) {
      for (const other of running.slice(place + 1)) {
        while (!(await this.#areIntroduced(one, other, deadline))) await pause(pollMs);
      }
    }
  }

  async #areIntroduced(one: RegionStatus, other: RegionStatus, deadline: number): Promise<boolean> {
    try {
      await introduceRegions(this.home, one, other);
      return true;
    } catch (error) {
      // Retry: for example, a node may not have published its address yet.
      if (!(error instanceof HoldfastError) || performance.now() > deadline) throw error;
      return false;
    }
  }

  /** The node that reports itself as leader. If two do, the one with the higher term. */
  async leader(region: string): Promise<FleetNode | undefined> {
    using probe = this.#probe(region);
    const nodes = await this.nodes({ kind: "region", region });
    const reports = await Promise.all(
      nodes.map(async (node) => ({
        node,
        health: await probe.health(node.https, respondWithinMs),
      })),
    );
    const termOf = (health: NodeHealth | undefined): number => health?.term ?? 0;
    return reports
      .filter(({ health }) => health?.role === "leader")
      .sort((one, other) => termOf(other.health) - termOf(one.health))[0]?.node;
  }

  /** Waits for a leader other than `otherThan`, such as the one that was just killed. */
  async waitLeader(
    region: string,
    {
      otherThan,
      withinMs = readyWithinMs,
    }: { readonly otherThan?: string; readonly withinMs?: number } = {},
  ): Promise<FleetNode> {
    const deadline = performance.now() + withinMs;
    for (;;) {
      const leader = await this.leader(region);
      if (leader !== undefined && leader.id !== otherThan) return leader;
      if (performance.now() > deadline) {
        const nodes = await this.nodes({ kind: "region", region });
        throw new FleetNotReady(nodes.map((node) => this.#describe(node)).join("\n"));
      }
      await pause(pollMs);
    }
  }

  /**
   * Signals a node to simulate a failure. The supervisor did not request it, so it restarts the
   * node. For a fatal signal, resolves once the supervisor has seen the process exit.
   */
  async kill(nodeId: string, signal: NodeJS.Signals): Promise<void> {
    const { pid } = await this.node(nodeId);
    if (pid === null) throw new Error(`Node ${nodeId} is not running.`);
    signalProcess(pid, signal);
    if (!fatalSignals.includes(signal)) return;
    while ((await this.node(nodeId)).pid === pid) await pause(20);
  }

  /** Stops nodes without restarting them. Stopping all of them also stops the supervisor. */
  async stop(part: FleetPart = wholeCluster, mode: StopMode = "orderly"): Promise<void> {
    await this.#send({ kind: "stop", part, mode });
  }

  /** Starts the selected nodes that are not running. Does not wait until they are ready. */
  async start(part: FleetPart = wholeCluster): Promise<void> {
    await this.#send({ kind: "start", part });
  }

  /** Adds a node to a region and returns its ID. Does not wait for the node to join. */
  async addNode(region: string, becomes: Becoming = "voter"): Promise<string> {
    const response = await this.#send({ kind: "add", region, becomes });
    if (response.kind !== "added") throw new Error("Unexpected response from the supervisor.");
    return response.nodeId;
  }

  /**
   * Permanently replaces a node with a new one and returns the new ID. Throws a `HoldfastError` if
   * the region rejects the change; the new node then remains a learner.
   */
  async replaceNode(nodeId: string): Promise<string> {
    const { region } = await this.node(nodeId);
    const replacementId = await this.addNode(region, "learner");
    const { regions } = await this.status();
    const found = regions.find(({ name }) => name === region);
    if (found === undefined) throw new Error(`There is no region ${region}.`);
    const withinMs = readyWithinMs;
    await replaceNode(this.home, found, { nodeId, replacementId, withinMs });
    await this.#send({ kind: "retire", nodeId });
    return replacementId;
  }

  /** Resolves when the supervisor that this process launched has ended. */
  async ended(): Promise<void> {
    const supervisor = this.#supervisor;
    if (supervisor === undefined) return;
    if (supervisor.exitCode !== null || supervisor.signalCode !== null) return;
    supervisor.ref();
    supervisor.channel?.ref();
    await new Promise((settle) => supervisor.once("exit", settle));
  }

  /** Stops everything, if it still runs. */
  async [Symbol.asyncDispose](): Promise<void> {
    try {
      await this.stop(wholeCluster, "at_once");
    } catch (error) {
      if (!(error instanceof NotSupervised)) throw error;
    }
    await this.ended();
  }

  #send(request: ControlRequest): ReturnType<typeof callSupervisor> {
    return callSupervisor(placesOf(this.home).controlSocket, request);
  }

  #probe(region: string): HealthProbe {
    return new HealthProbe(readFileSync(regionPlaces(this.home, region).clientCa.cert, "utf8"));
  }

  async #unready(part: FleetPart): Promise<readonly FleetNode[]> {
    const all = await this.nodes();
    const nodes = all.filter(
      ({ id, region, role }) => role !== "removed" && isInPart(part, { nodeId: id, region }),
    );
    const readiness = await Promise.all(
      nodes.map(async ({ region, https, health, settling }) => {
        if (settling) return false;
        const isLed = all.some((node) => node.region === region && node.role === "leader");
        if (health?.locked !== false || !isLed) return false;
        using probe = this.#probe(region);
        return await probe.isReady(https, respondWithinMs);
      }),
    );
    return nodes.filter((_node, position) => readiness[position] !== true);
  }

  #describe({ region, id, role, lastExit, health }: FleetNode): string {
    const { log } = nodePlaces(this.home, region, id);
    const facts = [
      role,
      ...(lastExit === null ? [] : [`last exited with ${lastExit}`]),
      ...(health?.locked === true ? ["sealed: it has no root key"] : []),
    ];
    const lines = lastLines(log, 5).map((line) => `    ${line}`);
    return [`  ${id} is not ready: ${facts.join(", ")}. The end of ${log}:`, ...lines].join("\n");
  }
}

async function launchSupervisor(orders: SupervisorOrders): Promise<ChildProcess> {
  mkdirSync(orders.home, { recursive: true, mode: 0o700 });
  const log = openSync(placesOf(orders.home).supervisorLog, "a", 0o600);
  // Detached, so that Ctrl-C reaches only this process, which then requests a graceful stop.
  const supervisor = fork(join(packageFolder(), "dist/supervisor.js"), [JSON.stringify(orders)], {
    stdio: ["ignore", log, log, "ipc"],
    detached: true,
    execArgv: [],
  });
  closeSync(log);
  const report = await firstReport(supervisor);
  if (report.kind === "refused") throw new FleetRefused(report.sentence);
  if (orders.lifetime === "detached") supervisor.disconnect();
  // The supervisor keeps this process alive only while `ended()` is awaited.
  supervisor.channel?.unref();
  supervisor.unref();
  return supervisor;
}

function firstReport(supervisor: ChildProcess): Promise<StartReport> {
  return new Promise((settle) => {
    supervisor.once("message", (message) => {
      settle(message as StartReport);
    });
    supervisor.once("exit", () => {
      settle({ kind: "refused", sentence: "The supervisor exited during start-up." });
    });
  });
}
