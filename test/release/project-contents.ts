// What the fixture of 0.5.0 has: a project of version 2 with layers, references and overrides.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseEnv, promisify } from "node:util";
import { commandLine } from "../support/built-executable.ts";

interface Project {
  readonly cli: string;
  readonly folder: string;
  readonly environment: Readonly<Record<string, string>>;
}

/** The upgrade step: runs the commands with which `doctor` says to declare the references. */
export async function declareReferences(project: Project): Promise<void> {
  const report = await outputOf(project, ["doctor"]).catch(
    (error: unknown) => (error as { stdout: string }).stdout,
  );
  const advised = Array.from(
    report.matchAll(/"holdfast (env \w+ \S+ --use [^"]+)"/g),
    ([, line = ""]) => line,
  );
  assert.notDeepEqual(advised, []);
  // A protected environment would ignore the personal overrides, which the old release applied.
  for (const line of new Set(advised)) {
    const flags = line.startsWith("env create") ? ["--yes", "--no-protect"] : ["--yes"];
    await outputOf(project, [...line.split(" "), ...flags]);
  }
}

/** What a program gets from `run`, `get`, `list` and `export` in each environment. */
export async function observeProject(project: Project): Promise<Record<string, unknown>> {
  const observed: Record<string, unknown> = {};
  const file = join(project.folder, "holdfast.yaml");
  const stored = readFileSync(file, "utf8");
  for (const name of ["prod", "preview", "dev"]) {
    // The old releases applied the overrides everywhere, and this one only to the default.
    writeFileSync(file, stored.replace("default: dev", `default: ${name}`));
    const holdfast = (command: string, ...words: readonly string[]): Promise<string> =>
      outputOf(project, [command, ...(name === "dev" ? [] : ["-e", name]), ...words]);
    const [run, get, list, json, env] = await Promise.all([
      holdfast("run", "--no-mask", "--", process.execPath, "-p", "JSON.stringify(process.env)"),
      holdfast("get", "DB_URL"),
      holdfast("list", "--output", "json"),
      holdfast("export", "-", "--format", "json"),
      holdfast("export", "-", "--format", "env"),
    ]);
    observed[name] = {
      run: linesOf(JSON.parse(run) as object).filter(
        (line) => !/^(HOLDFAST|AWS|NODE|XDG|LD)_|^FAKETIME/.test(line),
      ),
      get,
      list: JSON.parse(list) as unknown,
      json: linesOf(JSON.parse(json) as object),
      env: linesOf(parseEnv(env)),
    };
  }
  return observed;
}

/** A list, because `assertIncludes` would accept an additional variable in an object. */
function linesOf(variables: object): string[] {
  return Object.entries(variables)
    .map((entry) => entry.join("="))
    .sort();
}

export async function outputOf(
  project: Project,
  args: readonly string[],
  input = "",
): Promise<string> {
  const options = { cwd: project.folder, env: project.environment };
  const running = promisify(execFile)(...commandLine(project.cli, args), options);
  running.child.stdin?.end(input);
  return (await running).stdout;
}
