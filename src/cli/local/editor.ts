// Opens a text in the user's editor, through a private file that never outlives the command.
import { spawn, type ChildProcess } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { accessSync, constants, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";
import { printErr } from "../../base/terminal.ts";
import { textOf } from "../../base/bytes.ts";
import { readFailure } from "../../base/text-file.ts";
import { CommandFailure, UsageError } from "../core/errors.ts";
import { readBytes } from "../core/input.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";

const signals = ["SIGINT", "SIGQUIT", "SIGTERM", "SIGHUP"] as const;
const unchanged = "Nothing was changed.";

/** These hand the file to a window and return, unless they get --wait. */
const windowed = /^(?:\S*\/)?(?:code|code-insiders|codium|cursor|subl|zed|atom|mate|idea)$/;
/** No person reads a file and quits in less. */
const hastyMs = 1_000;

/** The file as the editor left it. Throws `CommandFailure` and `UsageError`. */
export async function editText(text: string, fileName: string): Promise<string> {
  const edited = textOf(await editBytes(text, fileName));
  if (edited !== undefined) return edited;
  throw new UsageError("Nothing was changed: the editor did not save the value as UTF-8");
}

export async function editBytes(text: string, fileName: string): Promise<Uint8Array> {
  // A folder, so that the editor's swap and backup files go with it.
  const folder = resolve(scratchFolder(), `holdfast-edit-${randomUUID()}`);
  const file = join(folder, fileName);
  const remove = (): void => {
    rmSync(folder, { recursive: true, force: true, maxRetries: 3 });
  };
  let editor: ChildProcess | undefined;
  const onSignal = (signal: NodeJS.Signals): void => {
    // The keyboard's signals reach the editor too, and Emacs and ed use them as commands.
    if (process.stdin.isTTY && (signal === "SIGINT" || signal === "SIGQUIT")) return;
    editor?.kill("SIGTERM");
    remove();
    process.off(signal, onSignal).kill(process.pid, signal);
  };
  const cleaner = await startCleaner(folder);
  for (const signal of signals) process.on(signal, onSignal);
  try {
    writePrivately(folder, file, text);
    const start = performance.now();
    editor = spawn("/bin/sh", ["-c", `exec env ${editorCommand()} "$1"`, "sh", file], {
      stdio: "inherit",
    });
    await requireSuccess(editor);
    const edited = await readBytes(file, { what: "the value", limitBytes: 2 * 1024 * 1024 });
    if (performance.now() - start < hastyMs && textOf(edited) === text) {
      printErr(
        "The editor returned immediately. If it has a window, make it wait: add --wait to EDITOR.\n",
      );
    }
    return edited;
  } finally {
    remove();
    cleaner.stdin?.end();
    for (const signal of signals) process.off(signal, onSignal);
  }
}

/** Removes the folder when its input closes, which covers SIGKILL and crashes of this process. */
async function startCleaner(folder: string): Promise<ChildProcess> {
  const cleaner = spawn("/bin/sh", ["-c", 'read -r _; rm -rf -- "$1"', "sh", folder], {
    stdio: ["pipe", "ignore", "ignore"],
    detached: true,
    env: { PATH: process.env["PATH"] },
  });
  await once(cleaner, "spawn").catch((error: unknown) => {
    const message = `Cannot run an editor without /bin/sh: ${readFailure(error)}`;
    throw new CommandFailure(
      "editor_failed",
      message,
      `Use ${quotedCommand("secret set")} instead.`,
    );
  });
  return cleaner;
}

/** In memory where the system offers that, unless TMPDIR says otherwise. */
export function scratchFolder(): string {
  const { TMPDIR: chosen = "", XDG_RUNTIME_DIR: runtime = "" } = process.env;
  return chosen === "" ? ([runtime, "/dev/shm"].find(isWritable) ?? tmpdir()) : chosen;
}

function isWritable(folder: string): boolean {
  try {
    accessSync(folder, constants.W_OK);
    return true;
  } catch {
    return false;
  }
}

function writePrivately(folder: string, file: string, text: string): void {
  try {
    mkdirSync(folder, { mode: 0o700 });
    writeFileSync(file, text, { mode: 0o600, flag: "wx" });
  } catch (error) {
    const message = `Cannot write the file to edit, "${file}": ${readFailure(error)}`;
    throw new CommandFailure("editor_failed", message, "Set TMPDIR to a writable directory.");
  }
}

function editorCommand(): string {
  const chosen =
    [process.env["VISUAL"], process.env["EDITOR"]].find((each) => each?.trim()) ?? "vi";
  return windowed.test(chosen.trim()) ? `${chosen} --wait` : chosen;
}

export async function wantsAnotherEdit(): Promise<boolean> {
  printErr("Edit it again? [Y/n] ");
  const lines = createInterface({ input: process.stdin, terminal: false });
  const response = await lines[Symbol.asyncIterator]().next();
  lines.close();
  return response.done !== true && /^\s*(y|$)/i.test(response.value);
}

async function requireSuccess(editor: ChildProcess): Promise<void> {
  const [code, signal] = (await once(editor, "exit")) as [number | null, string | null];
  if (code === 0) return;
  const message = `The editor "${editorCommand()}" ended with ${signal ?? `exit code ${code ?? 0}`}`;
  const hint = code === 127 ? `${unchanged} Set EDITOR to an installed editor.` : unchanged;
  throw new CommandFailure("editor_failed", message, hint);
}
