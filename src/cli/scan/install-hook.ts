// Adds the scan to Husky's tracked script or to a plain shell hook, and then runs the hook to see
// that it gets there. Any other hook stays as it is, and the user is shown what to add.
import { spawnSync } from "node:child_process";
import {
  existsSync,
  lstatSync,
  mkdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { basename, dirname, join, relative, sep } from "node:path";
import { shellWord } from "../../base/env-file.ts";
import { textIfRegular } from "../../base/followed-file.ts";
import { readFailure } from "../../base/text-file.ts";
import { yamlText } from "../../base/yaml-text.ts";
import { commandLine, quotedCommand } from "../../contract/commands/remedy.ts";
import { minBytes } from "../../features/scan/shared/values.ts";
import { attempt } from "../core/attempt.ts";
import { CommandFailure, UsageError } from "../core/errors.ts";
import { projectFileName } from "../core/found-file.ts";
import type { Output } from "../core/output.ts";
import { findProject } from "../run/project.ts";
import { gitPath } from "./git.ts";
import { conditionsOn, hasSettings, managersIn, overrideOf } from "./hook-managers.ts";
import { checkVariable, projectFiles } from "./hook.ts";

type Result = "unchanged" | "created" | "added";

const scan = `${commandLine("scan")} --hook`;
/**
 * Git puts no package's programs on the PATH. This adds those of the root, of each package or
 * project below it, and of the main worktree, wherever they are at the time of the commit.
 */
const line = String.raw`PATH="$PATH:node_modules/.bin:$(git ls-files -coz --exclude-standard '*/package.json' '*/${projectFileName}' | tr '\0' : | sed 's|[^/:]*:|node_modules/.bin:|g')$(git rev-parse --git-common-dir)/../node_modules/.bin" ${scan} || exit 1`;
/** Release 0.5.0 wrote one for each project. */
const olderLines = /^\[ ! -e .* scan --hook .* \|\| exit 1\n/gm;
const shellHead = /^#!.*\b(?:ba|da|k|z)?sh\b.*\n|^(?!#!)(?=[^\0]*$)/;
const generated =
  /^#.*(?:generated (?:by|file)|auto-?generated|installed by|do not edit)|call_lefthook|SIMPLE_GIT_HOOKS/im;

export async function installHook(): Promise<Output> {
  const root = gitPath("--show-toplevel");
  const folders = await projectFolders(root);
  const hook = gitPath("--git-path", "hooks/pre-commit");
  const hooks = attempt(() => realpathSync(dirname(hook))) ?? dirname(hook);
  const bin = folders
    .map((each) => join(each, "node_modules/.bin"))
    .find((each) => existsSync(join(each, "holdfast")));
  const command = `PATH="$PATH":${shellWord(bin ? relative(root, bin) : "node_modules/.bin")} ${scan}`;
  const refusal = (reason: string, file: string): CommandFailure =>
    new CommandFailure(
      "command_failed",
      `The hook is not installed: ${reason}`,
      `Add this line to "${file}": ${command} || exit 1`,
    );
  if (![root, gitPath("--git-common-dir")].some((each) => (hooks + sep).startsWith(each + sep))) {
    throw refusal(`Git runs the hooks in "${hooks}", which other repositories share`, hook);
  }
  // Husky 9 writes its folder "_" again at each installation, and runs the script above it.
  const script = basename(hooks) === "_" ? join(dirname(hooks), "pre-commit") : hook;
  const isHusky = existsSync(join(dirname(script), "_/husky.sh"));
  const [manager] = isHusky ? [] : managersIn(folders);
  if (manager !== undefined) {
    const { name, file, settings } = manager;
    if (settings !== undefined) return managed(hook, manager, settings(command));
    throw refusal(
      `${name} manages this repository's hooks, and must be set up in this checkout`,
      file.replace(/\.husky$/, "$&/pre-commit"),
    );
  }
  try {
    return installed(
      script,
      addLine(script, () => problemOf(hook, root)),
    );
  } catch (error) {
    throw refusal(
      error instanceof UnusableHook
        ? error.message
        : `the file cannot be written (${readFailure(error)})`,
      script,
    );
  }
}

/** The root, the projects' folders and those between them. Throws `UsageError`. */
async function projectFolders(root: string): Promise<readonly string[]> {
  const [files, nearest] = [await projectFiles(), await findProject()];
  if (nearest !== undefined && !files.includes(nearest.file)) {
    throw new UsageError(`The hook is not installed: Git ignores the folder of "${nearest.file}"`);
  }
  if (files.length === 0) {
    throw new UsageError(
      `The hook needs a ${projectFileName}: run ${quotedCommand("setup", "APPLICATION")}`,
    );
  }
  const above = (path: string): string[] =>
    path.startsWith(root + sep) ? [...above(dirname(path)), dirname(path)] : [];
  return [...new Set([root, ...files.flatMap(above)])];
}

function installed(file: string, result: Result): Output {
  const lines = [
    result === "unchanged"
      ? `The hook in "${file}" is already installed.`
      : `Installed the hook in "${file}".`,
    `It looks for the projects' values that you may read, if they have ${minBytes} bytes or more.`,
    "Run this command again in a new clone or worktree, and after you add a hook manager.",
  ];
  return { json: { File: file, Result: result }, text: lines.join("\n") };
}

/** The manager's hook gets no trial, because that would run the team's other checks too. */
function managed(
  hook: string,
  { name, file }: { readonly name: string; readonly file: string },
  settings: object,
): Output {
  const isActive = attempt(
    () =>
      (statSync(hook).mode & 0o100) !== 0 && textIfRegular(hook)?.includes(name.replace("-", "_")),
  );
  const override = overrideOf(file);
  if (override !== undefined) {
    const message = `The hook is not installed: "${override}" may switch it off`;
    throw new CommandFailure(
      "command_failed",
      message,
      "Remove its conditions, and run this again.",
    );
  }
  if (isActive === true && hasSettings(file, settings)) return installed(file, "unchanged");
  const lines = yamlText(settings);
  const found = conditionsOn(file, settings).join(" and ");
  const cause = found && `, and may skip the scan because of ${found}`;
  return {
    json: { File: file, Result: "not_installed", Lines: lines },
    text: `The hook is not installed: ${name} manages this repository's hooks${cause}.\nMake sure that "${file}" has these settings, without a condition, and run "${name} install":\n\n${lines}`,
    isFailure: true,
  };
}

class UnusableHook extends Error {}

/** First, because a hook may end with `exec` or `exit`. Undone if `check` returns a problem. */
function addLine(script: string, check: () => string | undefined): Result {
  const found = lstatSync(script, { throwIfNoEntry: false });
  if (found?.isFile() === false) throw new UnusableHook("the present hook is a link, or no file");
  // Byte for byte, whatever its encoding.
  const text = found === undefined ? "#!/bin/sh\n" : readFileSync(script, "latin1");
  const [head] = shellHead.exec(text) ?? [];
  if (head === undefined) throw new UnusableHook("the present hook is no shell script");
  if (generated.test(text)) {
    throw new UnusableHook(
      "another program writes the present hook, so make the change in that program's settings",
    );
  }
  const isPresent = text.split("\n").some((each) => /^PATH=.* scan --hook \|\| exit 1$/.test(each));
  if (!isPresent) {
    mkdirSync(dirname(script), { recursive: true });
    const rest = text.slice(head.length).replace(olderLines, "");
    writeFileSync(script, `${head}${line}\n${rest}`, { encoding: "latin1", mode: 0o755 });
  }
  const problem = check();
  if (problem !== undefined) {
    if (found === undefined) rmSync(script);
    else writeFileSync(script, text, "latin1");
    throw new UnusableHook(problem);
  }
  if (isPresent) return "unchanged";
  return found === undefined ? "created" : "added";
}

/** Runs the hook as Git does. The scan only responds and fails, so no command after it runs. */
function problemOf(hook: string, root: string): string | undefined {
  // A package that npx has fetched is on the PATH of this command only.
  const PATH = process.env["PATH"]
    ?.split(":")
    .filter((each) => !each.includes("/_npx/"))
    .join(":");
  const env = { ...process.env, PATH, [checkVariable]: "1" };
  const options = { cwd: root, env, encoding: "utf8", timeout: 60_000 } as const;
  const { status, stdout } = spawnSync("/bin/sh", ["-c", '"$0" 2>&1', hook], options);
  if (status !== 0 && stdout.includes(checkVariable)) return undefined;
  return `in a trial, Git's hook did not run the scan (${stdout.trim().slice(0, 300) || "no output"})`;
}
