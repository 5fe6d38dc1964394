// A database server for one test: started on a free port of this machine, with its data in a folder
// of its own, and ended with its scope. What a machine lacks is said plainly, with the way to it.
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { chownSync, existsSync, statSync } from "node:fs";
import { createServer, type AddressInfo, type Socket } from "node:net";
import { basename, join } from "node:path";
import type { Context } from "mocha";
import { cachedFolder } from "./cached-folder.ts";

export interface Program {
  /** Where Debian and others put it; the first that exists is taken. */
  readonly places: readonly string[];
  /** How to get it. */
  readonly install: string;
}

/** Skips the tests aloud on a machine without the program. In CI it is there, or the run fails. */
export function requireProgram(test: Pick<Context, "skip">, { places, install }: Program): string {
  const found = places.find((place) => existsSync(place));
  if (found !== undefined) return found;
  const advice = `${basename(places[0] ?? "")} is missing: ${install}`;
  if (process.env["CI"] === "true") throw new Error(advice);
  console.warn(`      not run: ${advice}`);
  return test.skip();
}

/** A program from conda-forge, where `.ci/run` puts it. */
export function requireCondaProgram(
  test: Pick<Context, "skip">,
  packageName: string,
  program: string,
): string {
  return requireProgram(test, {
    places: [`/opt/${packageName}/bin/${program}`],
    install: `micromamba create -y -p /opt/${packageName} -c conda-forge ${packageName}`,
  });
}

export interface Account {
  readonly uid: number;
  readonly gid: number;
}

/** Databases refuse to run as root: then it is this account, else whoever runs the tests. */
export function accountFor(name: string): Account | undefined {
  if (process.getuid?.() !== 0) return undefined;
  const numberOf = (flag: string): number => Number(spawnSync("id", [flag, name]).stdout);
  return { uid: numberOf("-u"), gid: numberOf("-g") };
}

/** Initializing takes most of a database's start, so all servers of a program share the result. */
export async function copyEmptyDatabase(
  { program, account }: { readonly program: string; readonly account: Account | undefined },
  target: string,
  initialize: (directory: string) => void,
): Promise<void> {
  const key = `${statSync(program).mtimeMs} ${String(initialize)}`;
  const template = await cachedFolder(`empty${program.replaceAll("/", "-")}`, key, (folder) => {
    if (account) chownSync(folder, account.uid, account.gid);
    initialize(join(folder, "data"));
  });
  execFileSync("cp", ["-Rp", join(template, "data"), target]);
}

/** It refuses connections. A port that was only free may be the next one that another test gets. */
export const closedPort = 1;

export async function freePort(): Promise<number> {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  server.close();
  await once(server, "close");
  return port;
}

export interface RunningServer extends AsyncDisposable {
  /** Everything it has written so far. */
  said(): string;
}

interface StartedServer extends RunningServer {
  /** Lets this process end while the server runs. The server ends with it. */
  unref(): void;
}

interface ServerHabits {
  /** What it says when it serves. */
  readonly ready: RegExp;
  readonly account?: Account | undefined;
  /** Ends it at once: nothing that it could still write is needed. */
  readonly end?: NodeJS.Signals;
  /** Beside what this process has. */
  readonly environment?: NodeJS.ProcessEnv;
}

/** Starts a program and waits until it says that it is ready. */
export async function startServer(
  program: string,
  words: readonly string[],
  { ready, account, end = "SIGKILL", environment = {} }: ServerHabits,
): Promise<StartedServer> {
  const child = spawn(program, words, {
    stdio: ["ignore", "pipe", "pipe"],
    env: { ...process.env, ...environment },
    ...account,
  });
  const killed = (): void => void child.kill(end);
  process.once("exit", killed);
  let said = "";
  await new Promise<void>((resolve, reject) => {
    let isReady = false;
    const hear = (bytes: Buffer): void => {
      said += bytes.toString();
      isReady ||= ready.test(said);
      if (isReady) resolve();
    };
    child.stdout.on("data", hear);
    child.stderr.on("data", hear);
    child.once("error", reject);
    child.once("exit", () => {
      reject(new Error(`${program} ended: ${said}`));
    });
  });
  return {
    said: () => said,
    unref: () => {
      for (const each of [child, child.stdout as Socket, child.stderr as Socket]) each.unref();
    },
    [Symbol.asyncDispose]: async () => {
      process.removeListener("exit", killed);
      if (child.exitCode !== null || child.signalCode !== null) return;
      child.ref();
      child.kill(end);
      await once(child, "exit");
    },
  };
}
