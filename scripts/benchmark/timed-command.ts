// The time and peak memory of a whole command.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";

export interface TimedCommand {
  readonly seconds: number;
  readonly mib: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** Also prints the figures. Needs GNU time. */
export function timeCommand(
  name: string,
  command: readonly string[],
  variables: object,
): TimedCommand {
  const { stdout, stderr, error } = spawnSync("time", ["-f", "%e %U %M", ...command], {
    env: { ...process.env, ...variables, LC_ALL: "C" },
    encoding: "utf8",
    maxBuffer: 2 ** 28,
  });
  assert.equal(error, undefined, "Install GNU time.");
  const [seconds = NaN, cpu = NaN, kib = NaN] = stderr.trim().split(/\s/).slice(-3).map(Number);
  console.log(`  ${name}: ${seconds} s, ${cpu} s of user CPU time, ${Math.round(kib / 1024)} MiB`);
  return { seconds, mib: kib / 1024, stdout, stderr };
}

/** Includes the command's children. Bash reports milliseconds, and GNU time only hundredths. */
export function runForCpuTime(
  words: readonly string[],
  env: NodeJS.ProcessEnv,
  cwd: string,
  exitCode = 0,
): { cpuMs: number; stdout: string } {
  const args = ["--norc", "-c", 'TIMEFORMAT="%3U %3S"; time "$@"', "bash", ...words];
  const options = { env, cwd, encoding: "utf8", maxBuffer: 2 ** 28 } as const;
  const { status, stdout, stderr } = spawnSync("bash", args, options);
  assert.equal(status, exitCode, stderr);
  const [user = NaN, system = NaN] = stderr.trim().split(/\s/).slice(-2).map(Number);
  return { cpuMs: (user + system) * 1_000, stdout };
}
