// Commands about one node on this machine: which node the options name, and requests on its
// operator socket (one line each way).
import { lstatSync, statSync, type Stats } from "node:fs";
import { connect } from "node:net";
import { dirname, join, resolve } from "node:path";
import { Option } from "commander";
import {
  longestOrder,
  nodeSocketOf,
  type OperatorResponse,
  type NodeOrder,
} from "../../contract/local/node-order.ts";
import { parseJson } from "../../base/json-text.ts";
import { maxFileBytes, readFailure, readTextFile } from "../../base/text-file.ts";
import { CommandError, exitCodes, UsageError } from "../core/errors.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";

export interface NodeOptions {
  readonly socket?: string;
  readonly config?: string;
  readonly dataDir?: string;
  readonly node?: string;
}

export interface FoundNode {
  readonly socket: string;
  /** The node's user, if known. Keys are sent to no other user's process. */
  readonly userId: number | undefined;
}

export const nodeOptions = [
  new Option("--data-dir <dir>", "the directory with which the node was started"),
  new Option("--config <file>", "or the node's configuration file"),
  new Option("--socket <path>", "or the node's operator socket").env("HOLDFAST_SOCKET"),
  new Option("--node <id>", "or the node's ID in the local cluster (HOLDFAST_HOME or ./.holdfast)"),
];

/** Undefined when no option names a node. Throws `UsageError`. */
export function findNode({ socket, config, dataDir, node }: NodeOptions): FoundNode | undefined {
  if (node !== undefined) return ofDataDir(dataDirOf(node));
  if (config !== undefined) return ofConfiguration(config);
  if (dataDir !== undefined) return ofConfiguration(join(dataDir, "config.json"));
  return socket === undefined ? undefined : { socket: resolve(socket), userId: undefined };
}

export function requireNode(options: NodeOptions): FoundNode {
  const found = findNode(options);
  if (found !== undefined) return found;
  throw new UsageError("No node was specified: use --data-dir, --config, --socket or --node");
}

function ofConfiguration(file: string): FoundNode {
  const { dataDir, operatorSocket } = readJson(file) as Readonly<Record<string, unknown>>;
  const seen = (path: string): string => resolve(dirname(resolve(file)), path);
  if (typeof operatorSocket === "string") {
    return { socket: seen(operatorSocket), userId: undefined };
  }
  if (typeof dataDir === "string") return ofDataDir(seen(dataDir));
  throw new UsageError(`"${file}" is not the configuration of a node: it has no dataDir`);
}

function ofDataDir(dataDir: string): FoundNode {
  try {
    return { socket: nodeSocketOf(dataDir), userId: statSync(dataDir).uid };
  } catch (cause) {
    throw new UsageError(`The node has no data directory at "${dataDir}"`, { cause });
  }
}

interface ClusterFile {
  readonly regions: readonly {
    readonly nodes: readonly { readonly id: string; readonly dataDir: string }[];
  }[];
}

function dataDirOf(nodeId: string): string {
  const home = resolve(process.env["HOLDFAST_HOME"] ?? ".holdfast");
  const { regions } = readJson(join(home, "cluster.json")) as ClusterFile;
  const nodes = regions.flatMap(({ nodes: ofRegion }) => ofRegion);
  const found = nodes.find(({ id }) => id === nodeId);
  if (found !== undefined) return found.dataDir;
  throw new UsageError(
    `The local cluster has no node ${nodeId}: it has ${nodes.map(({ id }) => id).join(", ")}`,
  );
}

function readJson(file: string): unknown {
  try {
    return parseJson(readTextFile(file, maxFileBytes.settings));
  } catch (cause) {
    throw new UsageError(`Cannot read "${file}": ${readFailure(cause)}`, { cause });
  }
}

/** The node rejected the request. */
export class NodeRefused extends CommandError {
  readonly hint = `Run ${quotedCommand("status")} for the same node to see its state.`;
  override readonly name = "NodeRefused";
}

/** No process listens on the socket, or it may belong to another user. */
export class NodeUnreachable extends CommandError {
  override readonly exitCode = exitCodes.unreachable;
  readonly hint =
    "Check that the node is running on this machine, and run this as its user or as root.";
  override readonly name = "NodeUnreachable";
}

/** Every other order is answered with the state of the seal. */
interface ResponseKinds {
  readonly prepare_seal: "prepared";
  readonly make_administrator: "administrator";
}

type ResponseTo<Order extends NodeOrder> = Extract<
  OperatorResponse,
  { kind: Order["kind"] extends keyof ResponseKinds ? ResponseKinds[Order["kind"]] : "seal" }
>;

/** Deriving a key from a passphrase takes a second, and other requests may be queued. */
const timeoutMs = 60_000;

/** Throws `NodeRefused` and `NodeUnreachable`. */
export async function callNode<Order extends NodeOrder>(
  node: FoundNode,
  order: Order,
): Promise<ResponseTo<Order>> {
  requireOwnFolder(node);
  const response = JSON.parse(
    await exchange(node.socket, JSON.stringify(order)),
  ) as OperatorResponse;
  if (response.kind === "refused") throw new NodeRefused(response.sentence);
  return response as ResponseTo<Order>;
}

/** Another user could have created the socket in order to receive the keys. */
function requireOwnFolder({ socket, userId }: FoundNode): void {
  const folder = inspectFolder(socket);
  if ((folder.mode & 0o077) !== 0 || (userId !== undefined && folder.uid !== userId)) {
    throw new NodeUnreachable(
      `Cannot trust ${socket}: its directory belongs to another user or is accessible to others`,
    );
  }
}

function inspectFolder(socket: string): Stats {
  try {
    return lstatSync(dirname(socket));
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code === "ENOENT") throw notListening(socket);
    throw new NodeUnreachable(`Cannot reach ${socket}: ${readFailure(cause)}`, { cause });
  }
}

function exchange(path: string, line: string): Promise<string> {
  return new Promise((fulfil, reject) => {
    let response = "";
    const socket = connect(path);
    socket.setEncoding("utf8");
    socket.setTimeout(timeoutMs, () => {
      socket.destroy(new Error("no answer"));
    });
    socket.on("connect", () => socket.end(`${line}\n`));
    socket.on("data", (piece: string) => {
      response += piece;
      if (response.length > longestOrder) socket.destroy(new Error("too long an answer"));
    });
    socket.on("error", () => {
      reject(notListening(path));
    });
    // The node closes the connection after its response, or when it exits.
    socket.on("close", () => {
      if (response.endsWith("\n")) fulfil(response);
      else {
        reject(new NodeUnreachable(`The node at ${path} closed the connection without a response`));
      }
    });
  });
}

function notListening(path: string): NodeUnreachable {
  return new NodeUnreachable(`No node is listening at ${path}`);
}
