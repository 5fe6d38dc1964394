// Runs each session with a target in a child process. A broken or hostile target can hang a driver,
// crash it or make it exhaust memory, and none of that may affect the node.
import { fork, type ChildProcess } from "node:child_process";
import { asNodeJs } from "../../../base/executable.ts";
import { compiledProgram } from "../../../base/package-folder.ts";
import type {
  Credential,
  DatabaseEngine,
  PasswordChange,
  Session,
  TwinChange,
} from "../strategies/database-engine.ts";
import type { Login } from "../functions/login.ts";
import {
  RotationError,
  type LoginObstacle,
  type RotationFailure,
} from "../functions/rotation-function.ts";

/** A request to the driver process. Only one is in flight at a time, and each has one response. */
export type TargetOrder =
  | { readonly kind: "open"; readonly engine: string; readonly login: Login }
  | { readonly kind: "prove" | "close" }
  /** Calls a method of what the driver program adds to a session. */
  | { readonly kind: "extension"; readonly method: string; readonly args: unknown[] }
  | { readonly kind: "holdsPassword"; readonly credential: Credential }
  | { readonly kind: "hasSeveralLogins"; readonly username: string }
  | { readonly kind: "setPassword" | "tryPassword"; readonly change: PasswordChange }
  | { readonly kind: "setTwin" | "tryTwin"; readonly change: TwinChange };

export type TargetOutcome =
  /** What the session's method returned. */
  | { readonly result: unknown }
  | {
      readonly failure: RotationFailure;
      readonly problem: string;
      readonly obstacle: LoginObstacle | undefined;
    };

export type TargetResponse = TargetOutcome & { readonly residentBytes: number };

const rotationProgram = compiledProgram("features/rotation/engines/target-process-main");

/** How long an idle process is kept: steps follow each other closely, and startup is costly. */
const restMs = 5_000;
const maxIdleProcesses = 8;
/**
 * A process above this size gets no further session. V8 frees native memory, such as TLS contexts,
 * late, so the garbage of earlier sessions could make the watchdog kill an ordinary session.
 */
const maxReusedBytes = 160 * 1024 * 1024;

/** Idle processes, longest idle first. */
const resting = new Set<TargetProcess>();

/** Wraps `engine` so that its sessions run in child processes, each serving only one target. */
export function inOwnProcess(engineName: string, engine: DatabaseEngine): DatabaseEngine {
  return {
    ...engine,
    open: (login, signal) => openInProcess(rotationProgram, engineName, login, signal),
  };
}

export interface RemoteSession extends Session {
  readonly callExtension: <Result>(method: string, args: unknown[]) => Promise<Result>;
}

/** `program` is a driver program: it calls `serveTarget` with its engines. */
export async function openInProcess(
  program: string,
  engine: string,
  login: Login,
  signal: AbortSignal,
): Promise<RemoteSession> {
  const place = `${login.host}:${login.port}`;
  if (signal.aborted) {
    throw new RotationError(
      "transport",
      `The step timed out or was cancelled before ${place} was contacted.`,
    );
  }
  const held = Array.from(resting).find((each) => each.place === place && each.program === program);
  const target = held ?? new TargetProcess(program, place);
  target.take(signal);
  try {
    await target.ask({ kind: "open", engine, login });
    return sessionIn(target);
  } catch (error) {
    target.rest();
    throw error;
  }
}

function sessionIn(target: TargetProcess): RemoteSession {
  return {
    callExtension: (method, args) => target.ask({ kind: "extension", method, args }),
    holdsPassword: (credential) => target.ask({ kind: "holdsPassword", credential }),
    hasSeveralLogins: (username) => target.ask({ kind: "hasSeveralLogins", username }),
    async prove() {
      await target.ask({ kind: "prove" });
    },
    setPassword: (change) => target.ask<string[]>({ kind: "setPassword", change }),
    setTwin: (change) => target.ask<string[]>({ kind: "setTwin", change }),
    tryPassword: (change) => target.ask({ kind: "tryPassword", change }),
    tryTwin: (change) => target.ask({ kind: "tryTwin", change }),
    async [Symbol.asyncDispose]() {
      // A failure to close does not undo the session's work, so it only ends the process.
      await target.ask({ kind: "close" }).then(
        () => {
          target.rest();
        },
        () => {
          target.end();
        },
      );
    },
  };
}

interface PendingOrder {
  readonly resolve: (result: unknown) => void;
  readonly reject: (problem: RotationError) => void;
}

class TargetProcess {
  readonly program: string;
  readonly place: string;
  readonly #child: ChildProcess;
  #pending: PendingOrder | undefined;
  /** Why the process ended, once it has. */
  #problem: RotationError | undefined;
  #residentBytes = 0;
  #stopResting: () => void = () => undefined;
  #leaveStep: () => void = () => undefined;

  constructor(program: string, place: string) {
    this.program = program;
    this.place = place;
    // Discard the output: a crashing driver may print anything that it was sent.
    this.#child = fork(program, [`${process.pid}`], {
      ...asNodeJs,
      stdio: ["ignore", "ignore", "ignore", "ipc"],
    });
    this.#child.on("message", (response: TargetResponse) => {
      this.#receive(response);
    });
    this.#child.on("error", (error: NodeJS.ErrnoException) => {
      this.#lose(`the driver process could not be started (${error.code ?? error.name})`);
    });
    this.#child.on("exit", (code, signal) => {
      const how = signal ?? `exit code ${code ?? "unknown"}`;
      this.#lose(`the driver process ended (${how})`);
    });
  }

  /** Claims the process for a session. Kills it when `signal` aborts, whatever the target does. */
  take(signal: AbortSignal): void {
    this.#stopResting();
    this.#child.ref();
    this.#child.channel?.ref();
    const end = (): void => {
      this.end();
    };
    signal.addEventListener("abort", end, { once: true });
    this.#leaveStep = () => {
      signal.removeEventListener("abort", end);
    };
  }

  /** Keeps the process idle for the next session with this target, without delaying exit. */
  rest(): void {
    this.#leaveStep();
    if (this.#problem !== undefined) return;
    if (this.#residentBytes > maxReusedBytes) {
      this.end();
      return;
    }
    this.#child.unref();
    this.#child.channel?.unref();
    const idleTimer = setTimeout(() => {
      this.end();
    }, restMs).unref();
    this.#stopResting = () => {
      clearTimeout(idleTimer);
      resting.delete(this);
    };
    resting.add(this);
    const [longest] = resting;
    if (resting.size > maxIdleProcesses) longest?.end();
  }

  end(): void {
    this.#stopResting();
    this.#leaveStep();
    // The exit handler rejects any request in flight.
    this.#child.kill("SIGKILL");
  }

  /** Sends a request to the process. Throws what the session throws there. */
  ask<Result>(order: TargetOrder): Promise<Result> {
    return new Promise<unknown>((resolve, reject) => {
      if (this.#problem !== undefined) {
        reject(this.#problem);
        return;
      }
      this.#pending = { resolve, reject };
      // Ignore send errors: if the process has ended, the exit handler rejects the request.
      this.#child.send(order, () => undefined);
    }) as Promise<Result>;
  }

  #receive(response: TargetResponse): void {
    const pending = this.#pending;
    this.#pending = undefined;
    this.#residentBytes = response.residentBytes;
    if ("failure" in response) {
      pending?.reject(new RotationError(response.failure, response.problem, response.obstacle));
    } else pending?.resolve(response.result);
  }

  #lose(reason: string): void {
    this.#problem ??= new RotationError(
      "transport",
      `The session with ${this.place} failed: ${reason}. Check that the database responds there.`,
    );
    this.#stopResting();
    this.#leaveStep();
    this.#pending?.reject(this.#problem);
  }
}
