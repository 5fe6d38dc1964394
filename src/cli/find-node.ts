// Which node a command means that is about a node and not about a region, and where that one
// listens for its operator.
import { statSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { Option, type Command } from "commander";
import { nodeSocketOf } from "../contract/local/node-order.ts";
import { parseJson } from "../base/structured-text.ts";
import { maxFileBytes, readFailure, readTextFile } from "../base/text-file.ts";
import { UsageError } from "./usage-error.ts";

export interface NodeOptions {
  readonly socket?: string;
  readonly config?: string;
  readonly dataDir?: string;
  readonly node?: string;
}

export interface FoundNode {
  readonly socket: string;
  /** Whose process answers there, if that is known: nobody else may be told a key. */
  readonly userId: number | undefined;
}

/** Adds the options by which a command finds its node. */
export function withNodeOptions(command: Command): Command {
  return command
    .addOption(new Option("--socket <path>", "the node's operator socket").env("HOLDFAST_SOCKET"))
    .option("--config <file>", "or its configuration, which says where that is")
    .option("--data-dir <dir>", 'or the directory that "holdfast server" runs it in')
    .option("--node <id>", "or its id, in a local fleet (HOLDFAST_HOME, or .holdfast here)");
}

/** Nothing when no option names a node. Throws `UsageError`. */
export function findNode({ socket, config, dataDir, node }: NodeOptions): FoundNode | undefined {
  if (node !== undefined) return ofDataDir(dataDirOf(node));
  if (config !== undefined) return ofConfiguration(config);
  if (dataDir !== undefined) return ofConfiguration(join(dataDir, "config.json"));
  return socket === undefined ? undefined : { socket: resolve(socket), userId: undefined };
}

export function requireNode(options: NodeOptions): FoundNode {
  const found = findNode(options);
  if (found !== undefined) return found;
  throw new UsageError(
    "Expected --data-dir, --socket, --config or --node: this command is about one node",
  );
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

interface FleetFile {
  readonly regions: readonly {
    readonly nodes: readonly { readonly id: string; readonly dataDir: string }[];
  }[];
}

function dataDirOf(nodeId: string): string {
  const home = resolve(process.env["HOLDFAST_HOME"] ?? ".holdfast");
  const { regions } = readJson(join(home, "cluster.json")) as FleetFile;
  const nodes = regions.flatMap(({ nodes: ofRegion }) => ofRegion);
  const found = nodes.find(({ id }) => id === nodeId);
  if (found !== undefined) return found.dataDir;
  throw new UsageError(
    `The local fleet has no node ${nodeId}: it has ${nodes.map(({ id }) => id).join(", ")}`,
  );
}

function readJson(file: string): unknown {
  try {
    return parseJson(readTextFile(file, maxFileBytes.settings));
  } catch (cause) {
    throw new UsageError(`Cannot read "${file}": ${readFailure(cause)}`, { cause });
  }
}
