// Keeps a project's overrides file, which holds one person's secrets, out of Git.
import { spawnSync } from "node:child_process";
import { constants } from "node:fs";
import { open } from "node:fs/promises";
import { posix } from "node:path";
import type { Command } from "commander";
import { shellWord } from "../../base/env-file.ts";
import { readFailure } from "../../base/text-file.ts";
import { agrees, mayPrompt } from "../core/input.ts";
import { printWarning } from "../core/output.ts";
import { findProject } from "../run/project.ts";

/** The project file must be in the current folder. */
export async function offerToIgnoreOverrides(self: Command): Promise<void> {
  const { project } = (await findProject().catch(() => undefined)) ?? {};
  if (project?.overrides === undefined) return;
  const path = posix.normalize(project.overrides);
  if (spawnSync("git", ["ls-files", "--error-unmatch", "--", path]).status === 0) {
    const remedy = `git rm --cached ${shellWord(path)}`;
    printWarning(`Git tracks ${path}, so it would commit your overrides. Run: ${remedy}`, self);
  }
  // Git exits with 0 for an ignored file, and with 128 outside a repository.
  if (spawnSync("git", ["check-ignore", "-q", "--no-index", "--", path]).status !== 1) return;
  const advice = `Add ${path} to .gitignore`;
  if (!mayPrompt(self)) printWarning(`${advice}: it is for your own overrides.`, self);
  else if (await agrees(`Your own overrides should not be committed. ${advice}?`)) {
    await appendLine(path).catch((error: unknown) => {
      printWarning(`${advice} manually: it cannot be written (${readFailure(error)}).`, self);
    });
  }
}

/** A link that came with the repository could lead to any of the user's files. */
async function appendLine(line: string): Promise<void> {
  const { O_RDWR, O_APPEND, O_CREAT, O_NOFOLLOW } = constants;
  await using file = await open(".gitignore", O_RDWR | O_APPEND | O_CREAT | O_NOFOLLOW);
  const separator = /[^\n]$/.test(await file.readFile("utf8")) ? "\n" : "";
  await file.write(`${separator}${line}\n`);
}
