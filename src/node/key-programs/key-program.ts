// What the key programs that ship with Holdfast share: the `wrap` and `unwrap` contract of
// crypto/key-command.ts, and HTTP requests with a deadline and a bounded response.
import { maxFileBytes, readFailure, readTextFile } from "../../base/text-file.ts";
import { Argument, CommanderError, type Command } from "commander";
import { withoutArgumentValues } from "../../base/usage-text.ts";
import {
  failureOf,
  readAtMost,
  sendRequest,
  TooLongError,
  type OutboundResponse,
} from "../../base/outbound-http.ts";

/** An expected failure. Its message goes to the node's log, so it holds no key or credential. */
export class KeyProgramError extends Error {
  override readonly name = "KeyProgramError";
}

export interface KeyService {
  /** Resolves with a string that `unwrap` accepts. */
  wrap(key: Buffer): Promise<string>;
  unwrap(wrapped: string): Promise<Buffer>;
}

const maxInputBytes = 8 * 1024;
const maxResponseBytes = 64 * 1024;
/** A login and a call both fit into the 15 s that a node gives a key program by default. */
const requestTimeoutMs = 6_000;

/**
 * Runs `command` on this process's arguments and returns its exit code. `connect` is given the
 * Holdfast region, to which a wrapped key is bound. It is not bound to the cluster id, because a
 * restored region has a new one and must unwrap the same key.
 */
export async function runKeyProgram(
  command: Command,
  connect: (region: string) => Promise<KeyService>,
): Promise<number> {
  command
    .addArgument(new Argument("<action>", "appended by the node").choices(["wrap", "unwrap"]))
    .exitOverride()
    .configureOutput({
      outputError: (message, write) => {
        write(withoutArgumentValues(message));
      },
    })
    .action(async (action: "wrap" | "unwrap") => {
      const region = process.env["HOLDFAST_REGION"] ?? "";
      if (region === "") {
        throw new KeyProgramError("HOLDFAST_REGION is not set. Set it to the node's region.");
      }
      const input = await readAtMost(process.stdin, maxInputBytes, "Standard input");
      const service = await connect(region);
      process.stdout.write(
        action === "wrap" ? await service.wrap(input) : await service.unwrap(input.toString()),
      );
    });
  try {
    await command.parseAsync();
    return 0;
  } catch (error) {
    if (error instanceof CommanderError) return error.exitCode === 0 ? 0 : 2;
    if (!(error instanceof KeyProgramError || error instanceof TooLongError)) throw error;
    process.stderr.write(`${command.name()}: ${error.message.replace(/\p{Cc}+/gu, " ")}\n`);
    return 1;
  }
}

/** A small text file without surrounding white space. */
export function readSetting(file: string): string {
  try {
    return readTextFile(file, maxFileBytes.settings).trim();
  } catch (error) {
    throw new KeyProgramError(`Cannot read ${file} (${readFailure(error)}).`);
  }
}

/** The unseal key crosses this connection, so plain HTTP is for the same machine only. */
export function serviceUrl(address: string): URL {
  const url = URL.canParse(address) ? new URL(address) : undefined;
  if (url?.protocol === "https:" || (url?.protocol === "http:" && isLoopback(url))) return url;
  throw new KeyProgramError(`"${address}" must be an https:// URL, or http:// on loopback.`);
}

function isLoopback({ hostname }: URL): boolean {
  return /^(?:localhost|127(?:\.\d+){3}|\[::1\])$/.test(hostname);
}

export interface HttpRequest {
  readonly method: "GET" | "POST" | "PUT";
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
  /** In place of the system's CAs. */
  readonly caFile?: string | undefined;
}

/** Follows no redirect. */
export async function send(url: URL, request: HttpRequest): Promise<OutboundResponse> {
  const { method, headers, body, caFile } = request;
  const ca = caFile === undefined ? undefined : readSetting(caFile);
  const signal = AbortSignal.timeout(requestTimeoutMs);
  try {
    return await sendRequest(url, {
      method,
      headers,
      body,
      ca,
      signal,
      maxBytes: maxResponseBytes,
    });
  } catch (error) {
    const cause = signal.aborted ? `no response within ${requestTimeoutMs} ms` : failureOf(error);
    throw new KeyProgramError(`The request to ${url.origin} failed: ${cause}.`);
  }
}

/** The value at `path` of a JSON body, if it is JSON and has one. */
export function jsonField(body: string, ...path: readonly string[]): unknown {
  try {
    return path.reduce<unknown>(
      (value, name) => (value as Readonly<Record<string, unknown>> | undefined)?.[name],
      JSON.parse(body),
    );
  } catch {
    return undefined;
  }
}
