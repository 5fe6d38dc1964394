// Opens the data of a stopped node, using the identity stored in the data itself.
import { existsSync } from "node:fs";
import { join } from "node:path";
import { clusterId, epochMs, logIndex, nodeId, type LogIndex } from "../../base/ids.ts";
import { votersOnly } from "../raft/configuration.ts";
import type { LogPosition } from "../raft/log-terms.ts";
import { CorruptionError } from "./codecs/corruption.ts";
import { DatabaseInUseError, openDatabase, type Database } from "./leveldb/database.ts";
import { checkFiles } from "./file-check.ts";
import { WatermarkFile } from "./watermark-file.ts";
import { unframe } from "./codecs/frame.ts";
import { counterOf, decodeAs, idOf, internal } from "./codecs/internal-codec.ts";
import { identityKey, lineageRowKey, stateKey } from "./codecs/keys.ts";
import { decodeLineage, type LineageStep } from "./codecs/lineage-row.ts";
import { recoverData, type NodeIdentity, type RecoveredData } from "./recovery.ts";
import { StateStore } from "./state/state-store.ts";

/** The directory has no node data, or a running node is using it. The message is for operators. */
export class DataAtRestError extends Error {
  override readonly name = "DataAtRestError";
}

/** What a node's data directory records about itself. */
export interface DataSummary {
  readonly identity: NodeIdentity;
  /** The node's latest Raft term. */
  readonly term: number;
  readonly lastPosition: LogPosition;
  /** The highest index that this node knew to be committed. The cluster's may be higher. */
  readonly commitIndex: LogIndex;
  readonly applied: LogPosition;
  readonly digest: bigint;
  readonly rowCount: number;
  readonly secretCount: number;
  readonly voters: readonly string[];
  readonly lineage: readonly LineageStep[];
}

export interface DataAtRest {
  readonly identity: NodeIdentity;
  readonly createdAtMs: number;
  readonly recovered: RecoveredData;
}

/**
 * Reads the data of a stopped node, with all startup checks. Throws `DataAtRestError` or
 * `CorruptionError`.
 */
export async function summarizeData(directory: string): Promise<DataSummary> {
  const opened = await openAtRest(directory);
  try {
    return summaryOf(opened);
  } finally {
    await closeAtRest(opened);
  }
}

function summaryOf({ identity, recovered }: DataAtRest): DataSummary {
  const { database, generation, head, applied, log } = recovered;
  const onCorruption = (): void => undefined;
  const state = new StateStore(database, { generation, applied, onCorruption });
  const lineageKey = stateKey(generation, lineageRowKey);
  const lineage = database.get(lineageKey);
  return {
    identity,
    term: head.hardState.term,
    lastPosition: { index: log.lastIndex, term: log.runs.at(-1)?.term ?? log.start.term },
    commitIndex: logIndex(Math.max(head.commitIndex, applied.position.index)),
    applied: applied.position,
    digest: applied.digest,
    rowCount: applied.rowCount,
    secretCount: state.counters().secretCount,
    voters: [...applied.configuration.voters],
    lineage:
      lineage === undefined ? [] : decodeLineage(unframe(lineageKey, lineage, "the lineage")),
  };
}

/**
 * Opens existing data under its stored identity, with all startup checks. Never creates data.
 * Throws `DataAtRestError` or `CorruptionError`.
 */
export async function openAtRest(directory: string): Promise<DataAtRest> {
  const databasePath = join(directory, "db");
  const watermarkBatch = WatermarkFile.read(join(directory, "floor"));
  if (watermarkBatch === undefined || !existsSync(databasePath)) {
    throw new DataAtRestError(`There is no node data in ${directory}. Check the path`);
  }
  const { createdAtMs, ...identity } = await readIdentity(databasePath, watermarkBatch);
  const founders = votersOnly([identity.nodeId]);
  const recovered = await recoverData({ directory, identity, founders, now: epochMs(0) });
  return { identity, createdAtMs, recovered };
}

async function readIdentity(
  databasePath: string,
  watermarkBatch: number,
): Promise<NodeIdentity & { readonly createdAtMs: number }> {
  try {
    await checkFiles(databasePath, watermarkBatch);
  } catch (error) {
    // A running node creates and deletes files, which can look like corruption. Rule that out.
    await openUnused(databasePath).then((database) => database.close());
    throw error;
  }
  const database = await openUnused(databasePath);
  try {
    const framed = database.get(identityKey);
    if (framed === undefined) throw new CorruptionError("the identity", "it is missing");
    const bytes = unframe(identityKey, framed, "the identity");
    const row = decodeAs(internal.IdentityRow, bytes, "the identity");
    return {
      clusterId: clusterId(idOf(row.clusterId, "the identity's cluster")),
      region: row.region,
      nodeId: nodeId(idOf(row.nodeId, "the identity's node")),
      createdAtMs: counterOf(row.createdAtMs, "the identity's time"),
    };
  } finally {
    await database.close();
  }
}

async function openUnused(path: string): Promise<Database> {
  try {
    return await openDatabase(path);
  } catch (cause) {
    if (!(cause instanceof DatabaseInUseError)) throw cause;
    throw new DataAtRestError(`${cause.message}: stop the node first`, { cause });
  }
}

export async function closeAtRest({ recovered }: DataAtRest): Promise<void> {
  try {
    recovered.floor[Symbol.dispose]();
  } finally {
    await recovered.database.close();
  }
}
