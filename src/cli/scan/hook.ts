// The pre-commit hook: how it is installed, which secrets it looks for, and what it lets pass.
import {
  existsSync,
  lstatSync,
  mkdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  writeFileSync,
} from "node:fs";
import { basename, dirname, join, relative, resolve, sep } from "node:path";
import { shellWord } from "../../base/env-file.ts";
import { readFailure } from "../../base/text-file.ts";
import type { HoldfastClient } from "../../client/client.ts";
import { minBytes } from "../../contract/scan/values.ts";
import { CommandFailure, unlessDenied, UsageError } from "../core/errors.ts";
import type { Output } from "../core/output.ts";
import { definitionsOf } from "../core/list-definitions.ts";
import { soleReference } from "../run/environment.ts";
import { attempt } from "../core/attempt.ts";
import { projectFileName } from "../core/found-file.ts";
import { findProject } from "../run/project.ts";
import { git } from "./git.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";

/** The hook reads the project file each time, so it follows the project's environments. */
export async function installHook(): Promise<Output> {
  const found = await findProject();
  if (found === undefined) {
    throw new UsageError(
      `The hook needs a ${projectFileName}: run ${quotedCommand("setup", "APPLICATION")}`,
    );
  }
  const pathOf = (...words: string[]): string =>
    resolve(
      git(["rev-parse", ...words])
        .toString()
        .trim(),
    );
  const [root, own] = [pathOf("--show-toplevel"), pathOf("--git-common-dir")];
  const project = relative(root, realpathSync(found.file));
  // Git's clients and `npx` do not put a project's own programs on the PATH.
  const path = `PATH="$PATH":${shellWord(join(dirname(project), "node_modules/.bin"))}`;
  const line = `[ ! -e ${shellWord(project)} ] || ${path} holdfast scan --hook ${shellWord(project)} || exit 1`;
  // Husky writes its folder "_" again at each installation, and runs the script above it.
  const hook = pathOf("--git-path", "hooks/pre-commit").replace(
    /(\.husky\/)_\/(?=pre-commit$)/,
    "$1",
  );
  if (![root, own].some((folder) => hook.startsWith(folder + sep))) {
    const message = `Nothing was installed: core.hooksPath names "${dirname(hook)}", which other repositories share`;
    throw new CommandFailure("command_failed", message, `Add this line to its pre-commit: ${line}`);
  }
  try {
    const Result = addLine(hook, line);
    const text = {
      unchanged: `The hook in "${hook}" is already installed.`,
      created: `Installed the hook in "${hook}".`,
      added: `Installed the hook in "${hook}". The one that was there runs after it.`,
    }[Result];
    const scope = `It looks for the project's values that you may read, if they have ${minBytes} bytes or more.`;
    return { json: { File: hook, Result }, text: `${text}\n${scope}` };
  } catch (error) {
    const message = `Cannot write "${hook}": ${readFailure(error)}`;
    throw new CommandFailure("command_failed", message, `Add this line to it: ${line}`);
  }
}

/** First, because a hook may end with `exec` or `exit`. */
function addLine(hook: string, line: string): "unchanged" | "created" | "added" {
  const found = lstatSync(hook, { throwIfNoEntry: false });
  // Byte for byte, whatever its encoding.
  const text = attempt(() => readFileSync(hook, "latin1")) ?? "";
  const added = Buffer.from(`${line}\n`).toString("latin1");
  const isActive = ((found?.mode ?? 0) & 0o100) !== 0 || basename(dirname(hook)) === ".husky";
  if (isActive && text.includes(added)) return "unchanged";
  const [head] = /^#!.*\b(?:ba|da|k|z)?sh\b.*\n|^(?!#!)(?=[^\0]*$)/.exec(text) ?? [];
  if (found?.isFile() === true && isActive && head !== undefined) {
    writeFileSync(hook, head + added + text.slice(head.length), "latin1");
    return "added";
  }
  // Another language, a link or a disabled hook stays as it is, under another name.
  const earlier = `${hook}.before-holdfast`;
  if (found !== undefined && existsSync(earlier)) {
    throw Object.assign(new Error(), { code: "EEXIST" });
  }
  if (found !== undefined) renameSync(hook, earlier);
  const chain = found && '[ ! -x "$0.before-holdfast" ] || exec "$0.before-holdfast" "$@"\n';
  mkdirSync(dirname(hook), { recursive: true });
  writeFileSync(hook, `#!/bin/sh\n${line}\n${chain ?? ""}`, { mode: 0o755 });
  return found === undefined ? "created" : "added";
}

interface Scope {
  readonly prefix: readonly string[];
  readonly secret: readonly string[];
  /** The folders that an environment has before its own. */
  readonly shared?: readonly string[];
  /** The path of the overrides, which hold values that no environment has. */
  readonly overrides?: string | undefined;
}

/** The secrets of all of the project's environments. */
export async function scopeOf(client: HoldfastClient, file: string): Promise<Scope> {
  const { project } = (await findProject(file)) ?? {};
  if (project?.version === 3) {
    const { application, overrides } = project;
    const defined = await unlessDenied(definitionsOf(client, { prefix: application }));
    const outside = (field: "include" | "uses"): string[] =>
      [...new Set([...(defined?.values() ?? [])].flatMap((each) => each[field]))].filter(
        (name) => !name.startsWith(application),
      );
    return {
      prefix: [application, ...outside("include")],
      secret: outside("uses"),
      shared: outside("include"),
      overrides: overrides && join(dirname(file), overrides),
    };
  }
  if (project?.version === 2) {
    const prefix = [...new Set(Object.values(project.environments).flat())];
    return {
      prefix,
      secret: [],
      shared: [...new Set(Object.values(project.environments).flatMap((all) => all.slice(0, -1)))],
      overrides: project.overrides && join(dirname(file), project.overrides),
    };
  }
  const all = Object.values(project?.environments ?? {});
  const references = all.flatMap(({ from = [], env = {} }) => [...from, ...Object.values(env)]);
  return {
    prefix: [...new Set(all.flatMap(({ fromPrefix = [] }) => fromPrefix))],
    secret: [...new Set(references.flatMap((each) => soleReference(each)?.secretId ?? []))],
  };
}

const exampleFile = /(?:^|[/.])env[\w.-]*\.(?:example|sample|template|dist|defaults)$/;
/** A value that tells its reader to replace it, or a local login whose password is no secret. */
const placeholder =
  /^[^=]*=\s*["']?(?:[A-Za-z_ -]*(?:[Cc]hange|CHANGE|[Yy]our|YOUR|[Rr]eplace|REPLACE|[Pp]laceholder)[A-Za-z_ -]*|<[^<>]*>|[\w+]+:\/\/(\w+):(?:\1|password|secret|root|postgres)@[\w.:/-]+)["']?(?:\s+#[^=]*)?$/;

/**
 * A development environment often begins as a copy of .env.example, so the two share their
 * defaults. A line of that file passes if it is a placeholder, or was committed before.
 */
export function isExampleDefault(file: string, lineNumber: number): boolean {
  if (!exampleFile.test(file)) return false;
  const linesOf = (object: string): string[] =>
    attempt(() => git(["cat-file", "blob", object]).toString().split(/\r?\n/)) ?? [];
  const line = linesOf(`:0:${file}`)[lineNumber - 1];
  return line !== undefined && (placeholder.test(line) || linesOf(`HEAD:${file}`).includes(line));
}
