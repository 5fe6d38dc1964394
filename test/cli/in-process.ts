// Runs the bundled command line in the test's process. Each run gets new instances of the command's
// modules, and its own `process` with an environment and standard streams, so runs can overlap.
import { AsyncLocalStorage } from "node:async_hooks";
import childProcess, { type SpawnOptions } from "node:child_process";
import { EventEmitter } from "node:events";
import { readdirSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { buffer } from "node:stream/consumers";
import { compileFunction } from "node:vm";
import { packageFolder } from "../../src/base/package-folder.ts";
import type { runProgram } from "../../src/cli/program.ts";

const folder = join(packageFolder(), "dist/bundled/chunks/cli");
const plainRequire = createRequire(`${folder}/`);
const compiled = new Map<string, ReturnType<typeof compileFunction>>();

type OwnProcess = ReturnType<typeof newProcess>;

/**
 * The client library serves many clients in one process, so all runs share its chunks. Loading them
 * anew would take most of a run's time. Their `process` is that of the run which calls them.
 */
const libraryChunks = chunksOfLibrary();
const running = new AsyncLocalStorage<OwnProcess>();
const requireLibrary = requireWith(
  new Proxy({} as OwnProcess, {
    get: (_target, name): unknown => Reflect.get(running.getStore() ?? process, name),
  }),
);

export async function runInProcess(
  args: readonly string[],
  env: NodeJS.ProcessEnv,
  /** Each entry of a list is typed at one prompt. */
  stdin: string | Buffer | readonly string[],
  streams: "pipes" | "terminal" = "pipes",
) {
  const own = newProcess(env);
  if (streams === "terminal") {
    for (const each of [own.stdin, own.stdout, own.stderr]) Object.assign(each, { isTTY: true });
  }
  if (typeof stdin === "string" || Buffer.isBuffer(stdin)) own.stdin.end(stdin);
  else answerPrompts(own, [...stdin]);
  const output = Promise.all([buffer(own.stdout), buffer(own.stderr)]);
  const exitCode = await running.run(own, () => {
    const program = requireWith(own)("./cli.program.cjs") as { runProgram: typeof runProgram };
    return program.runProgram(args);
  });
  await Promise.all(own.children);
  own.stdout.end();
  own.stderr.end();
  const [stdout, stderr] = await output;
  return { exitCode, stdout: stdout.toString(), stderr: stderr.toString() };
}

/** A prompt begins when the command listens to its input. The input ends after the last answer. */
function answerPrompts({ stdin }: OwnProcess, answers: string[]): void {
  stdin.on("newListener", (event) => {
    if (event !== "end") return;
    setImmediate(() => {
      const answer = answers.shift();
      if (answer === undefined) stdin.end();
      else stdin.write(answer);
    });
  });
}

/** It has no `exit` or `kill`, which would end the tests. */
function newProcess(env: NodeJS.ProcessEnv) {
  const shared =
    "arch config cwd emitWarning execPath features geteuid getgid getuid hrtime nextTick pid platform release version versions".split(
      " ",
    );
  return Object.assign(
    new EventEmitter(),
    Object.fromEntries(shared.map((name) => [name, Reflect.get(process, name) as unknown])),
    { env, argv: [], execArgv: [], children: [] as Promise<unknown>[] },
    { stdin: new PassThrough(), stdout: new PassThrough(), stderr: new PassThrough() },
  );
}

function chunksOfLibrary(): ReadonlySet<string> {
  const entries = readdirSync(folder).filter((name) => /^client-[\w-]{8}\.cjs$/.test(name));
  const names = new Set(entries.map((name) => `./${name}`));
  for (const name of names) {
    const code = readFileSync(join(folder, name), "utf8");
    for (const [, other = ""] of code.matchAll(/require\("(\.\/[^"]+)"\)/g)) names.add(other);
  }
  return names;
}

function requireWith(own: OwnProcess): (name: string) => unknown {
  const modules = new Map<string, { exports: object }>([
    ["process", { exports: own }],
    ["child_process", { exports: { ...childProcess, spawn: spawnFrom.bind(undefined, own) } }],
  ]);
  return function load(name): unknown {
    const known = modules.get(name.replace("node:", ""));
    if (known !== undefined) return known.exports;
    if (!name.endsWith(".cjs")) return plainRequire(name);
    if (load !== requireLibrary && libraryChunks.has(name)) return requireLibrary(name);
    const [filename, module] = [join(folder, name), { exports: {} }];
    const scope = {
      module,
      exports: module.exports,
      require: load,
      process: own,
      __filename: filename,
      __dirname: folder,
    };
    const chunk =
      compiled.get(name) ??
      compileFunction(readFileSync(filename, "utf8"), Object.keys(scope), { filename });
    compiled.set(name, chunk);
    modules.set(name, module);
    Reflect.apply(chunk, undefined, Object.values(scope));
    return module.exports;
  };
}

/** A child inherits the environment and the streams of the run, not those of the tests. */
function spawnFrom(own: OwnProcess, program: string, args: string[], options: SpawnOptions = {}) {
  const { stdio = "pipe" } = options;
  const wanted = typeof stdio === "string" ? [stdio, stdio, stdio] : stdio;
  const piped = wanted.map((each) => (each === "inherit" ? "pipe" : each));
  const child = childProcess.spawn(program, args, { env: own.env, ...options, stdio: piped });
  if (wanted[0] === "inherit" && child.stdin !== null) {
    own.stdin.pipe(child.stdin.on("error", () => undefined));
  }
  for (const [at, name] of [
    [1, "stdout"],
    [2, "stderr"],
  ] as const) {
    if (wanted[at] !== "inherit") continue;
    child[name]?.pipe(own[name], { end: false });
    child[name] = null;
    own.children.push(new Promise((resolve) => child.once("close", resolve)));
  }
  return child;
}
