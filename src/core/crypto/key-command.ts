// Wraps and unwraps the unseal key with an external KMS or HSM. Holdfast has no client for these:
// it pipes the bytes through a configured program, with a timeout and an output limit.
import { spawn } from "node:child_process";
import { concat } from "../../base/bytes.ts";
import type { KeyringHome } from "./keyring-fields.ts";
import { decodeKey } from "./unseal-key-file.ts";
import { keyBytes, SecretKey } from "./secret-key.ts";

/** A program and its arguments, to which `wrap` or `unwrap` is appended. Run without a shell. */
export interface KeyCommand {
  readonly program: readonly [string, ...string[]];
  readonly timeoutMs: number;
}

/** The key program failed. The message names the program and never includes its input. */
export class KeyCommandError extends Error {
  override readonly name = "KeyCommandError";
}

const wrappedLimitBytes = 8 * 1024;

/** Throws `KeyCommandError`. */
export async function wrapKey(
  command: KeyCommand,
  home: KeyringHome,
  key: SecretKey,
): Promise<Uint8Array> {
  const wrapped = await run({ command, verb: "wrap", home, input: key.reveal() });
  if (wrapped.length > 0) return wrapped;
  throw failure(command, "returned an empty wrapped key");
}

/** Throws `KeyCommandError`. Does not verify the key: `openRootKey` does. */
export async function unwrapKey(
  command: KeyCommand,
  home: KeyringHome,
  wrappedKey: Uint8Array,
): Promise<SecretKey> {
  const response = await run({ command, verb: "unwrap", home, input: wrappedKey });
  const key = new Uint8Array(keyBytes);
  const isKey = decodeKey(response, key);
  response.fill(0);
  if (isKey) return SecretKey.take(key);
  throw failure(command, "returned neither 32 raw bytes nor 64 hexadecimal digits");
}

interface Run {
  readonly command: KeyCommand;
  readonly verb: "wrap" | "unwrap";
  readonly home: KeyringHome;
  readonly input: Uint8Array;
}

function run({ command, verb, home, input }: Run): Promise<Uint8Array> {
  const [file, ...words] = command.program;
  const { clusterId, region } = home;
  return new Promise((resolve, reject) => {
    const child = spawn(file, [...words, verb], {
      // The program shares the node's stderr, so its diagnostics go to the node's log.
      stdio: ["pipe", "pipe", "inherit"],
      env: { ...process.env, HOLDFAST_CLUSTER_ID: clusterId, HOLDFAST_REGION: region },
      // A separate process group, so that killing it also kills the program's children.
      detached: true,
    });
    const pieces: Uint8Array[] = [];
    let length = 0;
    const settle = (end: () => void): void => {
      clearTimeout(timer);
      end();
      for (const piece of pieces.splice(0)) piece.fill(0);
    };
    const giveUp = (why: string): void => {
      settle(() => {
        reject(failure(command, why));
      });
      endGroup(child.pid);
      child.stdout.destroy();
    };
    const timer = setTimeout(() => {
      giveUp(`did not respond within ${command.timeoutMs} ms`);
    }, command.timeoutMs);
    child.on("error", (error) => {
      giveUp(`could not be started (${"code" in error ? String(error.code) : "unknown error"})`);
    });
    child.stdout.on("data", (piece: Uint8Array) => {
      pieces.push(piece);
      length += piece.length;
      if (length > wrappedLimitBytes) giveUp(`returned more than ${wrappedLimitBytes} bytes`);
    });
    child.on("close", (code, signal) => {
      if (code === 0) {
        settle(() => {
          resolve(concat(pieces));
        });
      } else giveUp(`failed with ${code === null ? String(signal) : `exit code ${code}`}`);
    });
    // Ignore write errors: if the program does not read its input, its exit code decides.
    child.stdin.on("error", () => undefined);
    child.stdin.end(Uint8Array.from(input));
  });
}

function endGroup(pid: number | undefined): void {
  if (pid === undefined) return;
  try {
    process.kill(-pid, "SIGKILL");
  } catch (error) {
    // ESRCH: the process group has already exited.
    if (!(error instanceof Error && "code" in error && error.code === "ESRCH")) throw error;
  }
}

function failure({ program: [file] }: KeyCommand, what: string): KeyCommandError {
  return new KeyCommandError(`The key program "${file}" ${what}`);
}
