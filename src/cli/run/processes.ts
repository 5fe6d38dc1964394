// What the wrapper needs to know about processes, and how it ends as its child did.
import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync, readlinkSync, writeFileSync } from "node:fs";
import { constants } from "node:os";
import { isatty } from "node:tty";
import { attempt } from "../core/attempt.ts";

interface ProcessRow {
  readonly pid: number;
  readonly parent: number;
  readonly group: number;
}

/** Those of `pids` that still run, the members of `group`, and all their descendants. */
export function survivors(pids: readonly number[], group: number): number[] {
  const rows = runningProcesses();
  const found = new Set(
    rows.filter((row) => pids.includes(row.pid) || row.group === group).map(({ pid }) => pid),
  );
  for (const pid of found) {
    for (const row of rows) if (row.parent === pid) found.add(row.pid);
  }
  return [...found];
}

/** Without zombies. Empty if the processes cannot be listed. */
function runningProcesses(): readonly ProcessRow[] {
  return (attempt(processFields) ?? [])
    .filter(([, state = "Z"]) => !state.startsWith("Z"))
    .map(([pid, , parent, group]) => ({
      pid: Number(pid),
      parent: Number(parent),
      group: Number(group),
    }));
}

function processFields(): readonly (readonly string[])[] {
  if (process.platform !== "linux") {
    const table = execFileSync("ps", ["-Ao", "pid=,stat=,ppid=,pgid="], { encoding: "utf8" });
    return table.split("\n").map((line) => line.trim().split(/\s+/));
  }
  // The /proc of another PID namespace has other numbers.
  if (readlinkSync("/proc/self") !== String(process.pid)) return [];
  return readdirSync("/proc")
    .filter((name) => /^\d+$/.test(name))
    .map((pid) => [pid, ...statFields(pid)]);
}

/** proc_pid_stat(5) from the state on. The name before it may contain anything. */
function statFields(pid: string): readonly string[] {
  const text = attempt(() => readFileSync(`/proc/${pid}/stat`, "latin1"));
  return text?.slice(text.lastIndexOf(")") + 2).split(" ") ?? [];
}

/** Whether Ctrl-C on the terminal reaches this process group. True where /proc cannot tell. */
export function isInForeground(): boolean {
  const [, , group, , , foreground] = statFields("self");
  return group === foreground;
}

/** True where /proc cannot tell. */
export function isInSameGroup(pid: number): boolean {
  const [, , own] = statFields("self");
  const [, , group = own] = statFields(String(pid));
  return group === own;
}

/** Node.js makes a pipe non-blocking on first use, also for the processes that share it. */
export function keepOutputBlocking(): void {
  for (const fd of [1, 2].filter((each) => !isatty(each))) {
    const stream: object = fd === 1 ? process.stdout : process.stderr;
    (stream as { _handle?: { setBlocking(on: true): void } })._handle?.setBlocking(true);
  }
}

/** A negative `pid` is a process group. It may have ended already. */
export function signalProcess(pid: number, signal: NodeJS.Signals): void {
  attempt(() => process.kill(pid, signal));
}

/** Re-raises `signal`: shells and service managers treat it unlike an exit code. PID 1 exits. */
export function dieOf(signal: NodeJS.Signals): never {
  // A core dump must neither contain the secrets nor replace the child's.
  attempt(() => {
    writeFileSync("/proc/self/coredump_filter", "0");
    process.chdir("/proc");
  });
  // Removing the last listener restores the default action, also where Node.js has its own.
  attempt(() => process.on(signal, () => undefined).removeAllListeners(signal));
  if (process.pid !== 1) process.kill(process.pid, signal);
  process.exit(128 + constants.signals[signal]);
}
