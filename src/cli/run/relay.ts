// Passes the program's output on, masked. What the program leaves running may keep writing after
// the wrapper has exited; a process of its own then takes the pipe over (relay-main.ts).
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { constants, mkdtempSync, openSync, rmSync, write } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Readable } from "node:stream";
import { finished } from "node:stream/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { serialize } from "node:v8";
import { asNodeJs } from "../../base/executable.ts";
import { compiledProgram } from "../../base/package-folder.ts";
import { readFailure } from "../../base/text-file.ts";
import { Masker, type MaskerState } from "./masking.ts";

export interface Relay {
  readonly source: Readable;
  /** A descriptor. */
  readonly target: number;
  readonly patterns: readonly string[];
  /** That of the relay which it takes over from. */
  readonly state?: MaskerState;
  /** This callback is present if the output may be data, and is called however the relay ends. */
  readonly onEnd?: ((relayed: Relayed) => void) | undefined;
}

export interface Relayed {
  /** The patterns that were replaced. */
  readonly matched: ReadonlySet<string>;
  /** The output goes on in relay-main.ts, where no exit code can report a replacement. */
  readonly isHandedOver: boolean;
}

/** The standard input of relay-main.ts. Its descriptor 3 is the source. */
export interface Handover {
  readonly masker: MaskerState;
  readonly unread: Buffer;
}

/**
 * After the program exits, either limit means that its own output has been relayed, because a pipe
 * holds at most 1 MiB.
 */
const afterExit = { idleTicks: 4, bytes: 2 * 1024 * 1024 };
/** For data, a handover fails the run, so a process that is just finishing gets two seconds. */
const idleTicksOfData = 80;
const tickMs = 25;

/**
 * A slow reader slows the program down, and one that has gone closes the program's pipe too.
 * Resolves to the code of any other failure.
 */
export async function relay(
  { source, target, patterns, state, onEnd }: Relay,
  exit: Promise<unknown>,
): Promise<string | undefined> {
  const left = { ...afterExit, isCounting: false };
  if (onEnd !== undefined) left.idleTicks = idleTicksOfData;
  let isHandedOver = false;
  let wake = (): void => undefined;
  // Building one takes milliseconds, which a stream that stays silent need not spend.
  let masker = state && new Masker(patterns, state);
  let isIdle = false;
  let timer: NodeJS.Timeout | undefined;
  const onTick = (): void => {
    left.idleTicks -= Number(isIdle);
    wake();
  };
  void exit.then(() => {
    left.isCounting = true;
    if (!source.destroyed) timer = setInterval(onTick, tickMs);
  });
  for (const event of ["readable", "close", "error"]) {
    source.on(event, () => {
      wake();
    });
  }
  try {
    while (!source.destroyed) {
      const chunk = (source.read() as Buffer | null) ?? Buffer.alloc(0);
      if (Math.min(left.idleTicks, left.bytes) <= 0) {
        await handOver(
          { masker: (masker ?? new Masker(patterns)).state, unread: chunk },
          source,
          target,
        );
        isHandedOver = true;
        return undefined;
      }
      if (left.isCounting) left.bytes -= chunk.length;
      isIdle = chunk.length === 0;
      if (isIdle) await new Promise<void>((resolve) => (wake = resolve));
      else await writeAll(target, (masker ??= new Masker(patterns)).push(chunk));
    }
    if (masker !== undefined) await writeAll(target, masker.end());
    return undefined;
  } catch (error) {
    return readFailure(error) === "EPIPE" ? undefined : readFailure(error);
  } finally {
    clearInterval(timer);
    source.destroy();
    onEnd?.({ matched: masker?.matched ?? new Set(), isHandedOver });
  }
}

/** Detached, so that only the end of the pipe ends it. */
async function handOver(handover: Handover, source: Readable, target: number): Promise<void> {
  const helper = spawn(process.execPath, [compiledProgram("cli/run/relay-main")], {
    ...asNodeJs,
    stdio: ["pipe", target, "ignore", source],
    env: {},
    cwd: "/",
    detached: true,
  });
  source.destroy();
  helper.unref();
  await once(helper, "spawn");
  if (helper.stdin !== null) await finished(helper.stdin.end(serialize(handover)));
}

/** In the thread pool, so that signals are forwarded while a write blocks. */
async function writeAll(fd: number, bytes: Buffer): Promise<void> {
  for (let at = 0; at < bytes.length;) {
    try {
      at += (await promisify(write)(fd, bytes.subarray(at))).bytesWritten;
    } catch (error) {
      // Another process that shares the pipe has made it non-blocking.
      if (readFailure(error) !== "EAGAIN") throw error;
      await sleep(1);
    }
  }
}

/**
 * Real pipes, or none if they cannot be made. Node.js would give the child sockets, and a program
 * that opens /dev/stdout fails on a socket.
 */
export function openPipes(count: number): { readonly read: number; readonly write: number }[] {
  if (count === 0) return [];
  for (const parent of [tmpdir(), "/dev/shm"]) {
    let folder: string | undefined;
    try {
      const made = (folder = mkdtempSync(join(parent, "holdfast-run-")));
      const paths = Array.from({ length: count }, (_, at) => join(made, String(at)));
      execFileSync("mkfifo", paths, { stdio: "ignore", timeout: 5_000 });
      return paths.map((path) => ({
        read: openSync(path, constants.O_RDONLY | constants.O_NONBLOCK),
        write: openSync(path, constants.O_WRONLY),
      }));
    } catch {
      // The file system is read-only, or there is no mkfifo.
    } finally {
      if (folder !== undefined) rmSync(folder, { recursive: true });
    }
  }
  return [];
}
