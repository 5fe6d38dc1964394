// What the key programs that ship with Holdfast share: the `wrap` and `unwrap` contract of
// crypto/key-command.ts, and HTTP requests with a deadline and a bounded response.
import { request as httpRequest, type IncomingMessage } from "node:http";
import { request as httpsRequest } from "node:https";
import type { Readable } from "node:stream";
import { maxFileBytes, readFailure, readTextFile } from "../../base/text-file.ts";
import { Argument, CommanderError, type Command } from "commander";

/** An expected failure. Its message goes to the node's log, so it holds no key or credential. */
export class KeyProgramError extends Error {
  override readonly name = "KeyProgramError";
}

export interface KeyService {
  /** Resolves with text that `unwrap` takes back. */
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
    .action(async (action: "wrap" | "unwrap") => {
      const region = process.env["HOLDFAST_REGION"] ?? "";
      if (region === "") {
        throw new KeyProgramError("HOLDFAST_REGION is not set. Set it to the node's region.");
      }
      const input = await readAll(process.stdin, maxInputBytes, "Standard input");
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
    if (!(error instanceof KeyProgramError)) throw error;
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
  readonly timeoutMs?: number;
}

export interface HttpResponse {
  readonly status: number;
  readonly body: string;
}

/** Follows no redirect. */
export async function send(url: URL, request: HttpRequest): Promise<HttpResponse> {
  const { method, headers, body, caFile, timeoutMs = requestTimeoutMs } = request;
  const ca = caFile === undefined ? undefined : readSetting(caFile);
  const signal = AbortSignal.timeout(timeoutMs);
  const open = url.protocol === "https:" ? httpsRequest : httpRequest;
  try {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      open(url, { method, headers, ca, signal, agent: false }, resolve)
        .on("error", reject)
        .end(body);
    });
    const bytes = await readAll(response, maxResponseBytes, "The response");
    return { status: response.statusCode ?? 0, body: bytes.toString() };
  } catch (error) {
    const cause = signal.aborted ? `no response within ${timeoutMs} ms` : causeOf(error);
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

async function readAll(stream: Readable, maxBytes: number, what: string): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let length = 0;
  for await (const chunk of stream as AsyncIterable<Buffer>) {
    length += chunk.length;
    if (length > maxBytes) throw new KeyProgramError(`${what} is longer than ${maxBytes} bytes`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

function causeOf(error: unknown): string {
  const { code, message } = error as NodeJS.ErrnoException;
  return code ?? message;
}
