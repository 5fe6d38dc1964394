// Parses and validates the flags of `npm start`, `npm stop` and `npm run status`.
import { join, resolve } from "node:path";
import { parseArgs, type ParseArgsConfig } from "node:util";
import type { Revival } from "./revive.ts";
import {
  complaintAbout,
  defaultShape,
  wholeCluster,
  type FleetPart,
  type FleetShape,
} from "./shape.ts";

export type ClusterCommand = StartCommand | GrowCommand | StopCommand | StatusCommand;

export interface StartCommand {
  readonly kind: "start";
  readonly home: string;
  readonly lifetime: "tethered" | "detached";
  readonly contents: "kept" | "fresh";
  readonly shape: FleetShape | undefined;
  readonly part: FleetPart;
  /** The recovery to run before the nodes start. */
  readonly revival?: Revival;
}

/** Adds a node to a running cluster, or replaces one. */
export interface GrowCommand {
  readonly kind: "grow";
  readonly home: string;
  readonly change:
    | { readonly kind: "add"; readonly region: string | undefined }
    | { readonly kind: "replace"; readonly nodeId: string };
}

export interface StopCommand {
  readonly kind: "stop";
  readonly home: string;
  readonly part: FleetPart;
  readonly mode: "orderly" | "at_once";
}

export interface StatusCommand {
  readonly kind: "status";
  readonly home: string;
  readonly output: "table" | "json";
}

/** The working directory and environment in which the command was run. */
export interface Surroundings {
  readonly folder: string;
  readonly projectRoot: string;
  readonly variables: Readonly<Record<string, string | undefined>>;
}

/** Invalid command-line arguments. The message says what was expected. */
export class UsageError extends Error {
  override readonly name = "UsageError";
}

/** The word after `npm`. */
export type CommandName = "start" | "stop" | "status";

type Flags = NonNullable<ParseArgsConfig["options"]>;
type Values = Readonly<Record<string, string | boolean | undefined>>;

const where = { home: { type: "string" } } as const;
const part = { region: { type: "string" }, node: { type: "string" } } as const;
const flagsOf: Readonly<Record<CommandName, Flags>> = {
  start: {
    detach: { type: "boolean" },
    fresh: { type: "boolean" },
    "add-node": { type: "boolean" },
    "replace-node": { type: "string" },
    restore: { type: "string" },
    "root-key-file": { type: "string" },
    survivor: { type: "string" },
    regions: { type: "string" },
    nodes: { type: "string" },
    ...part,
    ...where,
  },
  stop: { ...part, kill: { type: "boolean" }, ...where },
  status: { output: { type: "string" }, ...where },
};

const homeHelp =
  "  --home DIR            the state directory; HOLDFAST_HOME or .holdfast by default";

/** What `--help` prints. */
export const helpTexts: Readonly<Record<CommandName, string>> = {
  start: `Usage: npm start -- [options]

Start the local cluster, creating it if necessary.

  --detach              run in the background
  --fresh               delete all data first
  --regions A,B         the regions of a new cluster
  --nodes COUNT         the nodes per region of a new cluster
  --region NAME         start only this region; with --add-node or --restore, the region to change
  --node ID             start only this node
  --add-node            add a node to the running cluster
  --replace-node ID     replace a node of the running cluster
  --restore FILE        restore a region from a backup
  --root-key-file FILE  the backup's unseal key
  --survivor ID         after quorum loss, recover a region from this node
${homeHelp}

Examples:
  npm start -- --detach
  npm start -- --fresh --regions eu-west-1 --nodes 3`,
  stop: `Usage: npm stop -- [options]

Stop the local cluster. Its data is kept.

  --region NAME         stop only this region
  --node ID             stop only this node
  --kill                use SIGKILL instead of a graceful shutdown
${homeHelp}

Example:
  npm stop -- --node us-east-1-n2 --kill`,
  status: `Usage: npm run status -- [options]

Show the nodes of the local cluster.

  --output FORMAT       table (the default) or json
${homeHelp}

Example:
  npm run status -- --output json`,
};

/** Throws `UsageError`. */
export function parseCommand(
  kind: CommandName,
  words: readonly string[],
  surroundings: Surroundings,
): ClusterCommand {
  refuseSwallowedFlags(kind, surroundings);
  const values = parseFlags(kind, words);
  const home = homeOf(values, surroundings);
  switch (kind) {
    case "start":
      return parseStart(values, home);
    case "stop":
      return {
        kind,
        home,
        part: partOf(values),
        mode: values["kill"] === true ? "at_once" : "orderly",
      };
    case "status":
      return { kind, home, output: outputOf(values) };
  }
}

function parseStart(values: Values, home: string): StartCommand | GrowCommand {
  const change = changeOf(values);
  if (change !== undefined) return { kind: "grow", home, change };
  const revival = revivalOf(values);
  // In a recovery, --region names the region to recover; all regions are then started.
  const part = revival === undefined ? partOf(values) : wholeCluster;
  const contents = values["fresh"] === true ? "fresh" : "kept";
  if (contents === "fresh" && part.kind !== "all") {
    throw new UsageError(
      "--fresh deletes the data of the whole local cluster: omit --region and --node.",
    );
  }
  return {
    kind: "start",
    home,
    lifetime: values["detach"] === true ? "detached" : "tethered",
    contents,
    shape: shapeOf(values),
    part,
    ...(revival === undefined ? {} : { revival }),
  };
}

function revivalOf(values: Values): Revival | undefined {
  const { restore: file, survivor: nodeId, region, "root-key-file": rootKeyFile } = values;
  if (file === undefined && nodeId === undefined) return undefined;
  const clashing = ["fresh", "node", "add-node", "replace-node"];
  if (clashing.some((flag) => values[flag] !== undefined)) {
    throw new UsageError(
      "--restore FILE and --survivor ID recover a stopped cluster and cannot be combined with " +
        "--fresh or --node.",
    );
  }
  if (typeof file === "string" && typeof nodeId === "string") {
    throw new UsageError("Name a backup (--restore) or a node (--survivor), not both.");
  }
  if (typeof nodeId === "string") return { kind: "survivor", nodeId };
  const text = (value: string | boolean | undefined): string | undefined =>
    typeof value === "string" ? value : undefined;
  return {
    kind: "restore",
    file: text(file) ?? "",
    region: text(region),
    rootKeyFile: text(rootKeyFile),
  };
}

function changeOf(values: Values): GrowCommand["change"] | undefined {
  const { region, "add-node": adds, "replace-node": nodeId } = values;
  if (adds === undefined && nodeId === undefined) return undefined;
  const allowed = ["add-node", "replace-node", "region", "home", "detach"];
  const other = Object.keys(values).find((flag) => !allowed.includes(flag));
  if (other !== undefined || (adds !== undefined && nodeId !== undefined)) {
    throw new UsageError(
      "--add-node (with --region where there are several) and --replace-node ID change a " +
        "running cluster and cannot be combined with other flags.",
    );
  }
  if (typeof nodeId === "string") return { kind: "replace", nodeId };
  return { kind: "add", region: typeof region === "string" ? region : undefined };
}

function parseFlags(kind: CommandName, words: readonly string[]): Values {
  const flags = flagsOf[kind];
  try {
    const parsed = parseArgs({ args: [...words], options: flags, strict: true });
    return parsed.values as Values;
  } catch (error) {
    const known = Object.entries(flags).map(([name, { type }]) =>
      type === "string" ? `--${name} ${name.toUpperCase()}` : `--${name}`,
    );
    const [reason = ""] = error instanceof Error ? error.message.split(/\. |\n/) : [];
    throw new UsageError(
      `${reason.replace(/\.$/, "")}. ${nameOf(kind)} takes ${known.join(", ")}.`,
    );
  }
}

/** npm consumes the flags before `--` and exposes them as `npm_config_*` variables. */
function refuseSwallowedFlags(kind: CommandName, { variables }: Surroundings): void {
  const own = ["detach", "fresh", "kill", "regions", "nodes", "add-node"];
  const swallowed = own.find(
    (flag) =>
      flag in flagsOf[kind] && variables[`npm_config_${flag.replace("-", "_")}`] !== undefined,
  );
  if (swallowed === undefined) return;
  throw new UsageError(
    `npm consumed --${swallowed}. Put flags after two dashes: ${nameOf(kind)} -- --${swallowed}`,
  );
}

function homeOf(values: Values, { folder, projectRoot, variables }: Surroundings): string {
  const named = values["home"] ?? variables["HOLDFAST_HOME"];
  if (typeof named !== "string" || named === "") return join(projectRoot, ".holdfast");
  return resolve(folder, named);
}

function partOf({ region, node }: Values): FleetPart {
  if (typeof region === "string" && typeof node === "string") {
    throw new UsageError("Name a region (--region) or a node (--node), not both.");
  }
  if (typeof region === "string") return { kind: "region", region };
  if (typeof node === "string") return { kind: "node", nodeId: node };
  return wholeCluster;
}

function shapeOf({ regions, nodes }: Values): FleetShape | undefined {
  if (regions === undefined && nodes === undefined) return undefined;
  const shape = {
    regions: typeof regions === "string" ? regions.split(",") : defaultShape.regions,
    nodesPerRegion: nodes === undefined ? defaultShape.nodesPerRegion : Number(nodes),
  };
  const complaint = complaintAbout(shape);
  if (complaint !== undefined) throw new UsageError(complaint);
  return shape;
}

function outputOf({ output = "table" }: Values): StatusCommand["output"] {
  if (output === "table" || output === "json") return output;
  throw new UsageError(`--output must be table or json, not "${String(output)}".`);
}

function nameOf(kind: CommandName): string {
  return kind === "status" ? "npm run status" : `npm ${kind}`;
}
