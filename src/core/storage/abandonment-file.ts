// The file `abandoned` beside the database. It records that this node has met the cluster that
// replaced its own, so that the node stays stopped after a restart even if it can no longer reach
// that cluster. It also lists the successors that the operator has told the node to disregard.
import { existsSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import * as z from "zod";
import { writeDurableFile } from "../../base/whole-file.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { CorruptionError } from "./codecs/corruption.ts";

const successorSchema = z.object({
  clusterId: z.string(),
  /** The peer address at which it responded. */
  address: z.string(),
  /** When it was forced or restored, in ISO 8601. */
  recoveredAt: z.string(),
});

const fileSchema = z.object({
  format: z.literal(1),
  successor: successorSchema.optional(),
  /** Cluster IDs. */
  disregarded: z.array(z.string()),
});

export type Successor = z.infer<typeof successorSchema>;
type Abandonment = z.infer<typeof fileSchema>;

/** The node's cluster was given up for another. The node must stop, and must not start again. */
export class NodeAbandonedError extends Error {
  override readonly name = "NodeAbandonedError";
  readonly successor: Successor;

  constructor(successor: Successor) {
    super(`${describeAbandonment(successor)} ${abandonmentRemedy}`);
    this.successor = successor;
  }
}

export function describeAbandonment({ clusterId, address, recoveredAt }: Successor): string {
  return (
    "This node has stopped serving, because its cluster was abandoned: the region was recovered " +
    `on ${recoveredAt} as cluster ${clusterId}, which has been resumed and responds at ${address}. ` +
    "This node would serve old values and accept revoked credentials."
  );
}

export const abandonmentRemedy =
  "To reuse this machine, save its audit directory, delete its data directory and join it with a " +
  `token from ${quotedCommand("cluster add")}. If that recovery was a mistake, stop the recovered ` +
  `cluster and run ${quotedCommand("cluster reinstate", { dataDir: "DIR" })} on each stopped node.`;

/** Throws `CorruptionError` if the file cannot be parsed. */
export function readAbandonment(directory: string): Abandonment {
  const path = pathIn(directory);
  if (!existsSync(path)) return { format: 1, disregarded: [] };
  const text = readFileSync(path, "utf8");
  try {
    return fileSchema.parse(JSON.parse(text));
  } catch {
    throw new CorruptionError(path, "the record of the node's abandonment cannot be read");
  }
}

/** Throws `NodeAbandonedError` if `markAbandoned` has marked the directory. */
export function requireNotAbandoned(directory: string): void {
  const { successor } = readAbandonment(directory);
  if (successor !== undefined) throw new NodeAbandonedError(successor);
}

export function markAbandoned(directory: string, successor: Successor): void {
  write(directory, { ...readAbandonment(directory), successor });
}

/** Lets the node start again. It would otherwise stop as soon as it met the same successor. */
export function disregardSuccessor(directory: string, { clusterId }: Successor): void {
  const { disregarded } = readAbandonment(directory);
  write(directory, { format: 1, disregarded: [...disregarded, clusterId] });
}

/** For data that has become a new cluster itself, which nothing has replaced. */
export function forgetAbandonment(directory: string): void {
  rmSync(pathIn(directory), { force: true });
}

/** The file holds no secret, and the node must be able to read it if root has written it. */
function write(directory: string, abandonment: Abandonment): void {
  writeDurableFile(pathIn(directory), `${JSON.stringify(abandonment)}\n`, "everybody");
}

function pathIn(directory: string): string {
  return join(directory, "abandoned");
}
