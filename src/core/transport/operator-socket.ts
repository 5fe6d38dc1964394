// The Unix socket for a node's operator commands. Any process that can open it is the operator, so
// it has mode 600 and is in a directory that only the node's user can enter.
import { once } from "node:events";
import { chmodSync, lstatSync, mkdirSync, rmSync } from "node:fs";
import { createServer, type Socket } from "node:net";
import { dirname } from "node:path";
import * as z from "zod";
import { ConfigurationError } from "../../base/configuration-error.ts";
import {
  longestOrder,
  type OperatorResponse,
  type NodeOrder,
} from "../../contract/local/node-order.ts";
import { shareLimits } from "../crypto/key-shares.ts";
import { messageOf } from "../../base/errors.ts";
import { hasRevocableGroupAccess } from "../../base/private-file.ts";

export interface OperatorSocketDeps {
  readonly path: string;
  readonly answer: (order: NodeOrder) => Promise<OperatorResponse>;
  /** Receives unexpected errors. The operator is told only that the command failed. */
  readonly onInternalError: (error: unknown) => void;
  /** The timeout for receiving a complete command. Default: 10 seconds. */
  readonly patienceMs?: number;
}

export interface OperatorSocket {
  close(): Promise<void>;
}

const defaultTimeoutMs = 10_000;
const connectionsMax = 16;
/** The size of `sun_path`. */
const maxPathBytes = process.platform === "linux" ? 108 : 104;

/** Throws `ConfigurationError` if the socket cannot be created safely at `path`. */
export async function listenForOperator(deps: OperatorSocketDeps): Promise<OperatorSocket> {
  const { path } = deps;
  preparePlace(path);
  const open = new Set<Socket>();
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    open.add(socket);
    socket.on("close", () => open.delete(socket));
    serve(socket, deps);
  });
  server.maxConnections = connectionsMax;
  try {
    server.listen(path);
    await once(server, "listening");
    chmodSync(path, 0o600);
  } catch (cause) {
    throw new ConfigurationError(
      `Cannot open the operator socket at ${path}: ${messageOf(cause)}`,
      { cause },
    );
  }
  return {
    close: async () => {
      const closed = once(server, "close");
      server.close();
      for (const socket of open) socket.destroy();
      await closed;
    },
  };
}

/** This process already owns the data exclusively, so an existing socket is from a dead process. */
function preparePlace(path: string): void {
  mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
  requireSocketPlace(path);
  rmSync(path, { force: true });
}

/**
 * Throws `ConfigurationError` if the socket cannot be created safely, and changes nothing.
 * `revokesGroupAccess` says that a start would first call `revokeGroupAccess` on the directory.
 */
export function requireSocketPlace(path: string, revokesGroupAccess = false): void {
  if (Buffer.byteLength(path) > maxPathBytes) {
    throw new ConfigurationError(
      `The path of the operator socket, ${path}, is longer than ${maxPathBytes} bytes. Set "operatorSocket" to a shorter one`,
    );
  }
  const folder = dirname(path);
  const stats = lstatSync(folder, { throwIfNoEntry: false });
  if (stats === undefined) return;
  const isPrivate =
    (stats.mode & 0o077) === 0 || (revokesGroupAccess && hasRevocableGroupAccess(stats));
  if (stats.uid !== process.geteuid?.() || !isPrivate) {
    throw new ConfigurationError(
      `The directory of the operator socket, ${folder}, is accessible to other users: it must belong ` +
        'to the node\'s user and have mode 700. Fix it, or set "operatorSocket" to another path',
    );
  }
  const found = lstatSync(path, { throwIfNoEntry: false });
  if (found !== undefined && !found.isSocket() && !(found.isFile() && found.size === 0)) {
    throw new ConfigurationError(
      `Cannot open the operator socket at ${path}: something that is not a socket is ` +
        'there. Move it, or set "operatorSocket" to another path',
    );
  }
}

function serve(socket: Socket, deps: OperatorSocketDeps): void {
  let line = "";
  const idleTimer = setTimeout(() => {
    socket.destroy();
  }, deps.patienceMs ?? defaultTimeoutMs);
  socket.setEncoding("utf8");
  // If the client disconnects before the response, its command still runs.
  socket.on("error", () => socket.destroy());
  socket.on("close", () => {
    clearTimeout(idleTimer);
  });
  socket.on("data", (piece: string) => {
    line += piece;
    if (line.length > longestOrder) socket.destroy();
  });
  socket.on("end", () => {
    clearTimeout(idleTimer);
    void responseLine(line, deps).then((response) => socket.end(`${JSON.stringify(response)}\n`));
  });
}

async function responseLine(line: string, deps: OperatorSocketDeps): Promise<OperatorResponse> {
  const order = parseOrder(line);
  if (order === undefined) {
    return {
      kind: "refused",
      sentence:
        "The node does not recognize this command: check that the CLI and the node have the same version",
    };
  }
  try {
    return await deps.answer(order);
  } catch (error) {
    deps.onInternalError(error);
    return {
      kind: "refused",
      sentence: "The command failed with an internal error: see the node's log",
    };
  }
}

// Parses an operator's command and validates every field. The operator is trusted, but a mistake
// gets an error message like any other caller's.

const secretText = z.string().min(1).max(4_096);
const absolutePath = z.string().startsWith("/").max(4_096);
const kind = <Kind extends string>(name: Kind): z.ZodLiteral<Kind> => z.literal(name);

const keyProof = z.discriminatedUnion("kind", [
  z.strictObject({ kind: kind("own_source") }),
  z.strictObject({ kind: kind("passphrase"), passphrase: secretText }),
  z.strictObject({ kind: kind("share"), share: secretText }),
  z.strictObject({ kind: kind("key_file"), file: absolutePath }),
]);

const shares = z
  .strictObject({
    kind: kind("shares"),
    count: z.int().min(shareLimits.threshold).max(shareLimits.count),
    threshold: z.int().min(shareLimits.threshold),
  })
  .refine(({ count, threshold }) => threshold <= count);

const nextSeal = z.discriminatedUnion("kind", [
  z.strictObject({ kind: kind("passphrase"), passphrase: secretText.min(12) }),
  shares,
  z.strictObject({ kind: kind("key_file"), file: absolutePath }),
  z.strictObject({ kind: kind("command") }),
]);

const nodeOrder = z.discriminatedUnion("kind", [
  z.strictObject({ kind: kind("status") }),
  z.strictObject({ kind: kind("lock") }),
  z.strictObject({ kind: kind("unlock"), proof: keyProof }),
  z.strictObject({
    kind: kind("prepare_seal"),
    proofs: z.array(keyProof).max(shareLimits.count),
    next: nextSeal,
  }),
  z.strictObject({ kind: kind("confirm_seal"), sealId: z.string().max(64) }),
  z.strictObject({ kind: kind("make_administrator") }),
]);

/** Undefined for an invalid command. No details are given, because it may contain a passphrase. */
function parseOrder(line: string): NodeOrder | undefined {
  let value: unknown;
  try {
    value = JSON.parse(line);
  } catch {
    return undefined;
  }
  return nodeOrder.safeParse(value).data;
}
