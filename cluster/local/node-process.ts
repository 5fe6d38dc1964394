// Runs one node of a local cluster as a child process: starts, monitors, restarts and stops it.
import { spawn, type ChildProcess } from "node:child_process";
import { closeSync, openSync } from "node:fs";
import { once } from "node:events";
import type { NodeRole } from "./cluster-file.ts";
import type { NodeHealth } from "./node-health.ts";
import { nodeOptionsFor, nodeVariables } from "../../src/contract/local/node-options.ts";
import { decideRestart, describeExit, type Exit } from "./restart-policy.ts";

export interface NodeProcessOptions {
  readonly region: string;
  readonly nodeId: string;
  /** The compiled node program. */
  readonly program: string;
  readonly configFile: string;
  readonly logFile: string;
  /** The node's state before its first start. */
  readonly begins: "stopped" | "new" | "removed";
  /** Called synchronously whenever the process's state or role changes. */
  readonly onChange: () => void;
}

/** `orderly`: SIGTERM, then SIGKILL after ten seconds. `at_once`: SIGKILL. */
export type StopMode = "orderly" | "at_once";

type State =
  | { readonly kind: "stopped" | "new" | "removed" }
  | { readonly kind: "running"; readonly child: ChildProcess; readonly pid: number }
  | { readonly kind: "waiting"; readonly timer: NodeJS.Timeout }
  | { readonly kind: "failed" };

const timeoutMs = 10_000;

/** The variables a node inherits. They exclude credentials and Node.js options. */
const passedOn = ["PATH", "HOME", "LANG", "TMPDIR", "TZ", "NODE_V8_COVERAGE"];

export class NodeProcess {
  readonly region: string;
  readonly nodeId: string;
  readonly logFile: string;
  readonly #options: NodeProcessOptions;
  #state: State;
  #health: NodeHealth | undefined;
  #hasResponded = false;
  #earlyDeaths = 0;
  #restarts = 0;
  #lastExit: string | undefined;
  #stopping = false;

  constructor(options: NodeProcessOptions) {
    this.#options = options;
    this.#state = { kind: options.begins };
    this.region = options.region;
    this.nodeId = options.nodeId;
    this.logFile = options.logFile;
  }

  get pid(): number | undefined {
    return this.#state.kind === "running" ? this.#state.pid : undefined;
  }

  get health(): NodeHealth | undefined {
    return this.#health;
  }

  /** The number of automatic restarts since the last call of `start`. */
  get restarts(): number {
    return this.#restarts;
  }

  /** Describes the last exit that the supervisor did not request. */
  get lastExit(): string | undefined {
    return this.#lastExit;
  }

  get hasAnswered(): boolean {
    return this.#hasResponded;
  }

  get role(): NodeRole {
    switch (this.#state.kind) {
      case "stopped":
      case "new":
      case "removed":
      case "failed":
        return this.#state.kind;
      case "waiting":
        return "restarting";
      case "running":
        if (this.#health !== undefined) return this.#health.role;
        return this.#hasResponded ? "unreachable" : "starting";
    }
  }

  /** Starts the node unless it is running or removed. Skips the delay of a pending restart. */
  start(): void {
    if (this.#state.kind === "running" || this.#state.kind === "removed") return;
    if (this.#state.kind === "waiting") clearTimeout(this.#state.timer);
    this.#earlyDeaths = 0;
    this.#restarts = 0;
    this.#lastExit = undefined;
    this.#spawn();
  }

  /** Resolves when the process has ended; it is not started again. */
  async stop(mode: StopMode): Promise<void> {
    if (this.#state.kind === "waiting") clearTimeout(this.#state.timer);
    if (this.#state.kind === "new" || this.#state.kind === "removed") return;
    if (this.#state.kind !== "running") {
      this.#become({ kind: "stopped" });
      return;
    }
    const { child } = this.#state;
    const ended = once(child, "exit");
    this.#stopping = true;
    child.kill(mode === "orderly" ? "SIGTERM" : "SIGKILL");
    // A paused process handles SIGTERM only once it is resumed.
    child.kill("SIGCONT");
    const timeouts = setTimeout(() => child.kill("SIGKILL"), timeoutMs);
    await ended;
    clearTimeout(timeouts);
  }

  /** Permanently stops a node that its region has removed. */
  async retire(): Promise<void> {
    await this.stop("orderly");
    this.#lastExit ??= "a notice that it was removed from its region";
    this.#become({ kind: "removed" });
  }

  /** Records the result of a health check of process `pid`: undefined if it did not respond. */
  hear(pid: number, health: NodeHealth | undefined): void {
    // Ignore a late result for a process that has since exited.
    if (pid !== this.pid) return;
    const before = this.role;
    this.#health = health;
    this.#hasResponded ||= health !== undefined;
    if (before !== this.role) this.#options.onChange();
  }

  #spawn(): void {
    const { program, configFile, logFile } = this.#options;
    const log = openSync(logFile, "a", 0o600);
    const child = spawn(
      process.execPath,
      [...nodeOptionsFor(configFile), program, "--config", configFile],
      {
        stdio: ["ignore", log, log],
        env: nodeEnvironment(),
      },
    );
    closeSync(log);
    this.#health = undefined;
    this.#hasResponded = false;
    this.#stopping = false;
    child.on("error", (error) => {
      this.#lastExit = `it could not be started: ${error.message}`;
    });
    child.on("exit", (code, signal) => {
      this.#onExit({ code, signal });
    });
    if (child.pid === undefined) this.#become({ kind: "failed" });
    else this.#become({ kind: "running", child, pid: child.pid });
  }

  #onExit(exit: Exit): void {
    this.#health = undefined;
    if (this.#stopping) {
      this.#become({ kind: "stopped" });
      return;
    }
    this.#lastExit = describeExit(exit);
    const lifeSpan = this.#hasResponded ? "answered" : "never_answered";
    const decision = decideRestart(exit, lifeSpan, this.#earlyDeaths);
    if (decision.kind === "removed") {
      this.#become({ kind: "removed" });
      return;
    }
    if (decision.kind === "stay_down") {
      this.#become({ kind: "failed" });
      return;
    }
    this.#earlyDeaths = decision.earlyDeaths;
    const timer = setTimeout(() => {
      this.#restarts += 1;
      this.#spawn();
    }, decision.afterMs);
    this.#become({ kind: "waiting", timer });
  }

  #become(state: State): void {
    this.#state = state;
    this.#options.onChange();
  }
}

function nodeEnvironment(): NodeJS.ProcessEnv {
  const known = passedOn.map((name) => [name, process.env[name]] as const);
  return { ...Object.fromEntries(known), ...nodeVariables, HOLDFAST_DEV: "1" };
}
