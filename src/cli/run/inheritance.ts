// What `holdfast run` inherited, as far as Node.js hides it or would not pass it on: descriptors,
// and bytes that are not UTF-8. Only Linux shows them, in /proc.
import { isUtf8 } from "node:buffer";
import { readdirSync, readFileSync, readlinkSync } from "node:fs";
import { shellQuoted } from "../../base/env-file.ts";
import { CommandFailure } from "../core/errors.ts";
import { stdioFor } from "../local/subprocess.ts";
import type { Variables } from "./environment.ts";
import { attempt } from "../core/attempt.ts";

export interface Invocation {
  readonly argv: readonly string[];
  readonly environment: Variables;
}

const closeOnExec = 0o2000000;
/** A shell sets these itself. */
const shellVariables = ["IFS", "PWD", "OLDPWD", "SHLVL", "_"];

/** The inherited descriptors above 2. Call before anything opens a file or a connection. */
export function inheritedDescriptors(argv: readonly string[]): readonly number[] {
  const own = descriptorsOf("self");
  if (own.size === 0) {
    return stdioFor(JSON.stringify(argv), "inherit").filter((fd) => typeof fd === "number");
  }
  const targets = [...own].filter(([fd]) => fd > 2).map(([, target]) => target);
  const ofParent = new Set(descriptorsOf(String(process.ppid)).values());
  // Node.js holds both ends of its own pipes. A client of make's job server also holds both ends of
  // that pipe, but the parent holds it too, which distinguishes the two cases.
  const isOfNode = (target: string): boolean =>
    target.startsWith("anon_inode:") ||
    (target.startsWith("pipe:") &&
      targets.indexOf(target) !== targets.lastIndexOf(target) &&
      !ofParent.has(target));
  return [...own].filter(([fd, target]) => fd > 2 && !isOfNode(target)).map(([fd]) => fd);
}

function descriptorsOf(pid: string): ReadonlyMap<number, string> {
  const entries = (attempt(() => readdirSync(`/proc/${pid}/fd`)) ?? []).flatMap((fd) => {
    const target = attempt(() => readlinkSync(`/proc/${pid}/fd/${fd}`));
    return target === undefined ? [] : [[Number(fd), target] as const];
  });
  return new Map(entries);
}

/** At startup, Node.js marks the lower descriptors to be closed, and nothing can undo that. */
export function survivesExec(fd: number): boolean {
  const text = attempt(() => readFileSync(`/proc/self/fdinfo/${fd}`, "latin1")) ?? "";
  const [, flags] = /^flags:\s*(\d+)/m.exec(text) ?? [];
  return flags !== undefined && (Number.parseInt(flags, 8) & closeOnExec) === 0;
}

/**
 * The invocation itself, unless it needs what Node.js cannot pass: bytes that are not UTF-8, or its
 * own process ID in systemd's LISTEN_PID. Then a shell supplies that, and replaces itself with the
 * program. Throws `CommandFailure`.
 */
export function withInheritedBytes(invocation: Invocation): Invocation {
  const { argv, environment } = invocation;
  const [words, variables] = [rawArguments(argv), rawVariables(environment)];
  const needsBytes = words.size + variables.size > 0;
  const needsPid = environment["LISTEN_PID"] === String(process.pid);
  const odd = Object.keys(environment).find((name) => !/^[A-Za-z_]\w*$/.test(name));
  if (needsBytes && odd !== undefined) {
    const [name = "An argument"] = variables.keys();
    throw new CommandFailure(
      "not_utf8",
      `${name} is not UTF-8, and the shell that would pass it on may drop the variable ${odd}`,
      "Remove one of the two.",
    );
  }
  if (!needsBytes && !(needsPid && odd === undefined)) return invocation;
  const script = [
    "unset HOLDFAST_SCRIPT",
    ...Array.from(words, ([at, bytes]) => assignment(`HOLDFAST_${at}`, bytes)),
    ...shellVariables.map((name) => {
      const value = environment[name];
      return value === undefined ? `unset ${name}` : `${name}=${shellQuoted(value)}`;
    }),
    ...Array.from(variables, ([name, bytes]) => assignment(name, bytes)),
    ...(needsPid ? ["LISTEN_PID=$$"] : []),
    `exec ${argv.map((_, at) => (words.has(at) ? `"$HOLDFAST_${at}"` : `"\${${at + 1}}"`)).join(" ")}`,
  ];
  // Other users can read a process's arguments, but not its environment.
  return {
    argv: ["/bin/sh", "-c", 'eval "$HOLDFAST_SCRIPT"', "holdfast", ...argv],
    environment: { ...environment, HOLDFAST_SCRIPT: script.join("\n") },
  };
}

/** The final x keeps the line feeds that a command substitution would remove. */
function assignment(name: string, bytes: Buffer): string {
  const octal = Array.from(bytes, (byte) => `\\${byte.toString(8).padStart(3, "0")}`).join("");
  return `${name}=$(printf '${octal}x'); ${name}=\${${name}%x}`;
}

/** By their positions in `argv`. */
function rawArguments(argv: readonly string[]): ReadonlyMap<number, Buffer> {
  const raw = new Map<number, Buffer>();
  let at = argv.length - 1;
  for (const bytes of listIn("cmdline").reverse()) {
    if (bytes.toString() !== argv[at]) continue;
    if (!isUtf8(bytes)) raw.set(at, bytes);
    at -= 1;
  }
  return raw;
}

function rawVariables(environment: Variables): ReadonlyMap<string, Buffer> {
  const entries = listIn("environ")
    .filter((bytes) => !isUtf8(bytes))
    .map((bytes) => {
      const end = bytes.indexOf("=");
      return [bytes.toString("utf8", 0, end), bytes.subarray(end + 1)] as const;
    });
  return new Map(entries.filter(([name, value]) => environment[name] === value.toString()));
}

function listIn(file: "cmdline" | "environ"): Buffer[] {
  const text = attempt(() => readFileSync(`/proc/self/${file}`, "latin1")) ?? "";
  return text
    .split("\0")
    .slice(0, -1)
    .map((each) => Buffer.from(each, "latin1"));
}
