// The pre-commit hook: which projects and secrets it looks for, and what it lets pass.
import { statSync } from "node:fs";
import { dirname, join } from "node:path";
import { textIfRegular } from "../../base/followed-file.ts";
import type { HoldfastClient } from "../../client/client.ts";
import { unlessDenied } from "../core/errors.ts";
import { fetchDefinitions } from "../../features/environments/shared/read-definitions.ts";
import { soleReference } from "../run/environment.ts";
import { oneLine, printErr } from "../../base/terminal.ts";
import { messageOf } from "../../base/errors.ts";
import { attempt } from "../core/attempt.ts";
import { nearestFile, projectFileName } from "../core/found-file.ts";
import { findProject } from "../run/project.ts";
import { git, gitPath } from "./git.ts";

/** Set while the installation tries the hook, which then prints this name and fails. */
export const checkVariable = "HOLDFAST_HOOK_TRIAL";

/** The absolute paths of the worktree's project files, tracked or not. Throws `UsageError`. */
export async function projectFiles(): Promise<readonly string[]> {
  const root = gitPath("--show-toplevel");
  const options = ["-coz", "--full-name", "--exclude-standard", `--exclude=!${projectFileName}`];
  const listed = git(["ls-files", ...options, `:(top,glob)**/${projectFileName}`]).toString();
  const paths = listed.split("\0").map((each) => join(root, each));
  const files: string[] = [];
  for (const file of new Set([nearestFile(root) ?? root, ...paths])) {
    if (attempt(() => statSync(file).isFile()) !== true) continue;
    try {
      await findProject(file);
      files.push(file);
    } catch (error) {
      // A node's configuration or a Kubernetes manifest may have the same name.
      if (!/^(?:application|environments):/m.test(attempt(() => textIfRegular(file)) ?? "")) {
        continue;
      }
      // A template further down must not stop every commit.
      if (file === nearestFile(root)) throw error;
      printErr(`${oneLine(`Holdfast does not scan for this project: ${messageOf(error)}`)}\n`);
    }
  }
  return files;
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
  const { application, listed, sources, overrides } = (await findProject(file))?.project ?? {};
  const defined =
    application === undefined
      ? undefined
      : await unlessDenied(fetchDefinitions(client, { prefix: application }));
  const definitions = [...(defined?.values() ?? [])];
  const lists = [...(listed?.values() ?? [])];
  const flags = [...(sources?.values() ?? [])];
  const outside = (names: readonly string[]): string[] =>
    [...new Set(names)].filter(
      (name) => application === undefined || !name.startsWith(application),
    );
  const included = definitions.flatMap(({ include }) => include);
  const prefixes = flags.flatMap(({ fromPrefix = [] }) => fromPrefix);
  const named = flags
    .flatMap(({ from = [], env = {} }) => [...from, ...Object.values(env)])
    .flatMap((each) => soleReference(each)?.secretId ?? []);
  return {
    prefix: [
      ...(application === undefined ? [] : [application]),
      ...outside([...included, ...lists.flat(), ...prefixes]),
    ],
    secret: outside([...definitions.flatMap(({ uses }) => uses), ...named]),
    shared: outside([...included, ...lists.flatMap((folders) => folders.slice(0, -1))]),
    overrides: overrides && join(dirname(file), overrides),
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
