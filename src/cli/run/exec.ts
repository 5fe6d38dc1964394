// Replaces this process with the program.
import { accessSync, constants, statSync } from "node:fs";
import { delimiter, join } from "node:path";
import { survivesExec, type Invocation } from "./inheritance.ts";
import { attempt } from "../core/attempt.ts";
import { keepOutputBlocking } from "./processes.ts";

/**
 * Node.js may abort if `execve` fails, and the core dump would contain the secrets. So we execute
 * `env`, which starts the program and reports any failure.
 */
const env = "/usr/bin/env";
/** This is half of Linux's usual limit on arguments and variables, so `execve` accepts them. */
const maxBytes = 1024 * 1024;

/** Returns only if the program has to be started as a child process. */
export function tryToExec({ argv, environment }: Invocation, descriptors: readonly number[]): void {
  const [program = ""] = argv;

  const isPossible =
    descriptors.every(survivesExec) &&
    isExecutable(env) &&
    // To env, such a name would be a variable or an option.
    !/=|^-/.test(program) &&
    isOnPath(program, environment["PATH"]) &&
    Buffer.byteLength(JSON.stringify([argv, environment])) + 8 * argv.length <= maxBytes;
  if (process.execve === undefined || !isPossible) return;
  keepOutputBlocking();
  // Node.js ignores these. An ignored signal stays ignored after exec; a handled one is reset.
  for (const signal of ["SIGPIPE", "SIGXFSZ"]) process.on(signal, () => undefined);
  process.execve(env, ["env", ...argv], environment);
}

function isOnPath(program: string, path = ""): boolean {
  const folders = program.includes("/") ? [""] : path.split(delimiter);
  return folders.some((folder) => isExecutable(join(folder, program)));
}

function isExecutable(path: string): boolean {
  const check = (): boolean => {
    accessSync(path, constants.X_OK);
    return statSync(path).isFile();
  };
  return attempt(check) === true;
}
