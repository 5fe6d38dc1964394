// Builds a node's data from a backup's rows, in a scratch directory. The data is renamed into place
// only after it has passed a node's startup checks.
import { lstatSync, readdirSync, renameSync, rmdirSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import type { EpochMs } from "../../../base/ids.ts";
import { votersOnly } from "../../raft/configuration.ts";
import type { LogPosition } from "../../raft/log-terms.ts";
import { encodeApplied, encodeHead } from "../codecs/meta-rows.ts";
import { BackupError } from "./backup-format.ts";
import type { Change } from "../leveldb/database.ts";
import { frame } from "../codecs/frame.ts";
import { appliedKey, headKey, stateKey } from "../codecs/keys.ts";
import { NodeStore } from "../node-store.ts";
import { recoverData, type NodeIdentity, type RecoveredData } from "../recovery.ts";
import { type SnapshotRow, StateTally } from "../snapshots/snapshot-rows.ts";
import { sync } from "../../../base/whole-file.ts";

/** Data of a node that is the only voter of its cluster. */
export interface NewData {
  /** Must not exist, or be empty. */
  readonly directory: string;
  readonly identity: NodeIdentity;
  /** The position and chain hash at which the empty log starts. */
  readonly position: LogPosition;
  readonly chain: Uint8Array;
  readonly rows: AsyncIterable<SnapshotRow>;
  readonly now: EpochMs;
}

const batchBytes = 1024 * 1024;

/** Writes the data, and returns its counts and digest. Errors from `rows` propagate. */
export async function writeData(options: NewData): Promise<StateTally> {
  const { directory, identity, now } = options;
  const founders = votersOnly([identity.nodeId]);
  const made = await recoverData({ directory, identity, founders, now });
  try {
    return await fillData(made, options);
  } finally {
    made.floor[Symbol.dispose]();
    await made.database.close();
  }
}

/** Like `writeData`, for a newly created database that is already open. */
export async function fillData(
  { database, floor, head, generation, applied }: RecoveredData,
  { rows, position, chain }: Pick<NewData, "rows" | "position" | "chain">,
): Promise<StateTally> {
  const tally = new StateTally();
  let changes: Change[] = [];
  let sizeBytes = 0;
  for await (const row of rows) {
    tally.add(row);
    changes.push(put(stateKey(generation, row.key), row.payload));
    sizeBytes += row.key.length + row.payload.length;
    if (sizeBytes < batchBytes) continue;
    await database.write(changes);
    changes = [];
    sizeBytes = 0;
  }
  const batch = head.batch + 1;
  const { digest, rowCount } = tally;
  const { index, term } = position;
  await database.write([
    ...changes,
    put(appliedKey(generation), encodeApplied({ ...applied, position, digest, rowCount })),
    put(
      headKey,
      encodeHead({
        batch,
        hardState: { term, votedFor: undefined },
        start: { ...position, chain },
        lastIndex: index,
        lastChain: chain,
        commitIndex: index,
      }),
    ),
  ]);
  floor.write(batch);
  return tally;
}

/**
 * Opens the data with all startup checks, and verifies that its digest and row count match
 * `written`. Throws `CorruptionError` or `BackupError`.
 */
export async function proveData(
  { directory, identity, now }: NewData,
  written: StateTally,
  check: (store: NodeStore) => Promise<void> = () => Promise.resolve(),
): Promise<void> {
  const founders = votersOnly([identity.nodeId]);
  const onCorruption = (): void => undefined;
  await using store = await NodeStore.open({ directory, identity, founders, now }, onCorruption);
  const { digest, rowCount } = store.state.applied;
  if (digest !== written.digest || rowCount !== written.rowCount) {
    throw new BackupError(
      "the restored data does not match it when read back. Check the target disk",
    );
  }
  await check(store);
}

/** Names the scratch folder of a restore, inside the data directory. */
export const restoringPrefix = ".holdfast-restoring-";

/** Why a restore cannot use the directory, if it cannot. `lost+found` does not count as content. */
export function directoryProblem(directory: string): string | undefined {
  try {
    if (lstatSync(directory, { throwIfNoEntry: false }) === undefined) return undefined;
    const isIgnored = (name: string): boolean =>
      name === "lost+found" || name.startsWith(restoringPrefix);
    if (readdirSync(directory).every(isIgnored)) return undefined;
  } catch {
    return `${directory} is not a readable directory. Check the path and its permissions`;
  }
  return `${directory} is not empty. Restore into an empty directory`;
}

/**
 * Moves finished data into `directory`, which exists on the same file system. The database goes
 * first: its rename fails if another is there, and a node does not start on it without the rest.
 */
export function moveIntoPlace(finished: string, directory: string): void {
  sync(join(finished, "db"));
  for (const name of new Set(["db", ...readdirSync(finished)])) {
    renameSync(join(finished, name), join(directory, name));
  }
  rmdirSync(finished);
  for (const folder of [directory, dirname(resolve(directory))]) sync(folder);
}

function put(key: Uint8Array, payload: Uint8Array): Change {
  return { type: "put", key, value: frame(key, payload) };
}
