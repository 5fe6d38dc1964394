// Keeps a project's overrides file, which holds one person's secrets, out of Git.
import { spawnSync } from "node:child_process";
import { constants } from "node:fs";
import { open } from "node:fs/promises";
import { posix } from "node:path";
import type { Command } from "commander";
import { shellWord } from "../../base/env-file.ts";
import { readFailure } from "../../base/text-file.ts";
import { CommandFailure } from "../core/errors.ts";
import { printWarning } from "../core/output.ts";
import { findProject } from "../run/project.ts";

/** The project file must be in the current folder. */
export async function ignoreOverrides(self: Command): Promise<void> {
  const { project } = (await findProject().catch(() => undefined)) ?? {};
  if (project?.overrides === undefined) return;
  const path = posix.normalize(project.overrides);
  if (spawnSync("git", ["ls-files", "--error-unmatch", "--", path]).status === 0) {
    const remedy = `git rm --cached ${shellWord(path)}`;
    printWarning(`Git tracks ${path}, so it would commit your overrides. Run: ${remedy}`, self);
  }
  await addLine(path).catch((error: unknown) => {
    const message = `Cannot add ${path} to .gitignore: ${readFailure(error)}`;
    throw new CommandFailure("command_failed", message, "Add it yourself. The rest is set up.");
  });
}

/** A link that came with the repository could lead to any of the user's files. */
async function addLine(line: string): Promise<void> {
  const { O_RDWR, O_APPEND, O_CREAT, O_NOFOLLOW } = constants;
  await using file = await open(".gitignore", O_RDWR | O_APPEND | O_CREAT | O_NOFOLLOW);
  const text = await file.readFile("utf8");
  if (text.split(/\r?\n/).includes(line)) return;
  const separator = /[^\n]$/.test(text) ? "\n" : "";
  await file.write(`${separator}${line}\n`);
}
