// Opens a node's data: either it is complete and intact, or the node does not start. LevelDB alone
// would open a damaged log or table without an error and serve what is left.
//
// Before anything is served, every file has passed LevelDB's checksums (file-check.ts), and the
// head, the log's chain and the applied row are checked against each other. Verifying the digest
// means reading every state row, which takes minutes for a large store, so the caller may defer it.
// Only that scan detects a missing or outdated row in files with valid checksums, so reads can
// return stale results until it ends. A damaged row is never served: every read verifies it.
import { join } from "node:path";
import { existsSync, mkdirSync } from "node:fs";
import {
  clusterId,
  logIndex,
  nodeId,
  term,
  type ClusterId,
  type EpochMs,
  type LogIndex,
  type NodeId,
} from "../../base/ids.ts";
import {
  requireSupportedData,
  announcedLevels,
  preReleaseReason,
  UnsupportedDataError,
} from "../machine/feature-level.ts";
import type { Configuration } from "../raft/configuration.ts";
import { beforeLog, emptyLog, type LogTerms, type TermRun } from "../raft/log-terms.ts";
import {
  decodeApplied,
  encodeApplied,
  type Applied,
  decodeHead,
  encodeHead,
  type Head,
} from "./codecs/meta-rows.ts";
import { CorruptionError, damagedFile } from "./codecs/corruption.ts";
import { openDatabase, type Database } from "./leveldb/database.ts";
import {
  checkDerivedRows,
  checkedEntries,
  checkStateRows,
  needRow,
  readGeneration,
  readRow,
} from "./state/checked-rows.ts";
import { rootChain } from "./codecs/entry-codec.ts";
import { requireTrusted, WatermarkFile, type Watermark } from "./watermark-file.ts";
import { checkFiles } from "./file-check.ts";
import { frame } from "./codecs/frame.ts";
import {
  decodeAs,
  encodeAs,
  idOf,
  internal,
  MalformedBytesError,
} from "./codecs/internal-codec.ts";
import {
  addressBookKey,
  appliedKey,
  firstGeneration,
  headKey,
  identityKey,
} from "./codecs/keys.ts";
import { decodeAddressBook, type AddressBook } from "./codecs/member-fields.ts";
import { checkRemains } from "./state/remains.ts";
import { emptyDigest } from "./codecs/state-digest.ts";
import { StateStore } from "./state/state-store.ts";
import type { MemoryPlan } from "../../base/memory-plan.ts";

/** The node that a data directory belongs to. */
export interface NodeIdentity {
  readonly clusterId: ClusterId;
  readonly region: string;
  readonly nodeId: NodeId;
}

export interface OpenOptions {
  readonly directory: string;
  readonly identity: NodeIdentity;
  /** The initial membership of new data. Ignored if data already exists. */
  readonly founders: Configuration;
  readonly now: EpochMs;
  /**
   * With more state rows than this, opening leaves their verification to the caller. Default: no
   * limit.
   */
  readonly walkedAtStart?: number;
  readonly memory?: MemoryPlan;
}

/** Everything a node starts from. */
export interface RecoveredData {
  readonly database: Database;
  readonly floor: Watermark;
  readonly generation: number;
  readonly head: Head;
  readonly applied: Applied;
  readonly log: LogTerms;
  /** The size of each log entry in bytes, in log order. */
  readonly entrySizes: readonly number[];
  /** The `membership` and `leave_joint` entries that are not applied, ascending. */
  readonly unappliedMemberships: readonly LogIndex[];
  /** The last known addresses of other nodes. Only a hint. */
  readonly addressBook: AddressBook;
  /** Whether the state rows were verified against the digest. If not, the caller must do it. */
  readonly isWalked: boolean;
}

/** The data belongs to another node, or another cluster. */
export class IdentityMismatchError extends Error {
  override readonly name = "IdentityMismatchError";
}

/**
 * Creates the data if there is none. Throws `CorruptionError`, `IdentityMismatchError` or
 * `UnsupportedDataError`.
 */
export async function recoverData(options: OpenOptions): Promise<RecoveredData> {
  mkdirSync(options.directory, { recursive: true, mode: 0o700 });
  requireIntactMarkers(options.directory);
  const watermarkPath = join(options.directory, "floor");
  const databasePath = join(options.directory, "db");
  const watermarkBatch = readWatermark(watermarkPath);

  await checkFiles(databasePath, watermarkBatch);
  const database = await openDatabase(databasePath, options.memory);
  try {
    const recovered = await recoverFrom(database, options, watermarkBatch);
    return {
      ...recovered,
      database,
      floor: WatermarkFile.open(watermarkPath, recovered.head.batch),
    };
  } catch (error) {
    await database.close();
    throw error;
  }
}

/**
 * Reads and verifies an open database, which must hold at least `watermarkBatch` batches.
 * Initializes it if it is empty. Throws the same errors as `recoverData`.
 */
export async function recoverFrom(
  database: Database,
  options: OpenOptions,
  watermarkBatch: number,
): Promise<RecoveredContents> {
  try {
    return await readAll(database, options, watermarkBatch);
  } catch (error) {
    throw asCorruption(error, options.directory);
  }
}

/**
 * Checks the files beside the database, and changes nothing. The watermark is created first, so if
 * either it or the database is missing after a write, data has been lost. Throws `CorruptionError`.
 */
export function requireIntactMarkers(directory: string): void {
  requireTrusted(directory);
  const watermarkPath = join(directory, "floor");
  const databasePath = join(directory, "db");
  const batch = WatermarkFile.read(watermarkPath);
  const hasDatabase = existsSync(databasePath);
  if (batch === undefined && hasDatabase) {
    throw damagedFile(watermarkPath, "the floor file is missing");
  }
  if (batch !== undefined && batch > 0 && !hasDatabase) {
    throw damagedFile(databasePath, "the database is missing");
  }
}

function readWatermark(watermarkPath: string): number {
  const batch = WatermarkFile.read(watermarkPath);
  if (batch === undefined) WatermarkFile.create(watermarkPath);
  return batch ?? 0;
}

export type RecoveredContents = Omit<RecoveredData, "database" | "floor">;

async function readAll(
  database: Database,
  options: OpenOptions,
  watermarkBatch: number,
): Promise<RecoveredContents> {
  const identity = readRow(database, identityKey, "the identity");
  if (identity === undefined) {
    if (watermarkBatch > 0) {
      throw new CorruptionError("the identity", "the node's identity is missing");
    }
    return create(database, options);
  }
  checkIdentity(identity, options.identity);

  const head = decodeHead(needRow(database, headKey, "the head"));
  if (head.batch < watermarkBatch) {
    const lost = watermarkBatch - head.batch;
    throw new CorruptionError(
      "the head",
      `the last ${lost} of ${watermarkBatch} written batches are missing`,
    );
  }
  const generation = readGeneration(database);
  const applied = decodeApplied(needRow(database, appliedKey(generation), "the applied index"));
  // Check this before reading the log and rows, so a newer release's data is not called corrupt.
  const onCorruption = (): void => undefined;
  const state = new StateStore(database, { generation, applied, onCorruption });
  requireSupportedData(state);
  const tooOld = preReleaseReason(announcedLevels(state));
  if (tooOld !== undefined) throw new UnsupportedDataError(`The data directory ${tooOld}`);
  const { log, entrySizes, memberships } = await readLog(database, head);
  if (applied.position.index < log.start.index || applied.position.index > log.lastIndex) {
    throw new CorruptionError("the applied index", "it is outside the range of the log");
  }
  const isWalked = applied.rowCount <= (options.walkedAtStart ?? Infinity);
  if (isWalked) await walk(database);
  const unappliedMemberships = memberships.filter((index) => index > applied.position.index);
  await checkRemains(database);
  const addressBook = readAddressBook(database);
  const rest = { entrySizes, unappliedMemberships, addressBook, isWalked };
  return { generation, head, applied, log, ...rest };
}

/** Verifies every row, and that no state row is missing or extra. */
async function walk(database: Database): Promise<void> {
  for (const check of [checkStateRows, checkDerivedRows]) {
    const view = database.view();
    await check(view).finally(() => view.close());
  }
}

/** The addresses are only a hint, but a damaged row still means that the directory is corrupt. */
function readAddressBook(database: Database): AddressBook {
  const row = readRow(database, addressBookKey, "the address book");
  return row === undefined ? new Map() : decodeAddressBook(row);
}

async function create(database: Database, options: OpenOptions): Promise<RecoveredContents> {
  const generation = firstGeneration;
  const head: Head = {
    batch: 1,
    hardState: { term: term(0), votedFor: undefined },
    start: { ...beforeLog, chain: rootChain },
    lastIndex: logIndex(0),
    lastChain: rootChain,
    commitIndex: logIndex(0),
  };
  const configuration = options.founders;
  const applied = { position: beforeLog, digest: emptyDigest, rowCount: 0, configuration };
  const identity = encodeAs(internal.IdentityRow, {
    ...options.identity,
    createdAtMs: options.now,
  });
  const rows = [
    [identityKey, identity],
    [headKey, encodeHead(head)],
    [appliedKey(generation), encodeApplied(applied)],
  ] as const;
  await database.write(
    rows.map(([key, payload]) => ({ type: "put", key, value: frame(key, payload) })),
  );
  return {
    generation,
    head,
    applied,
    log: emptyLog,
    entrySizes: [],
    unappliedMemberships: [],
    addressBook: new Map(),
    isWalked: true,
  };
}

function checkIdentity(bytes: Uint8Array, expected: NodeIdentity): void {
  const row = decodeAs(internal.IdentityRow, bytes, "the identity");
  const found: NodeIdentity = {
    clusterId: clusterId(idOf(row.clusterId, "the identity's cluster")),
    region: row.region,
    nodeId: nodeId(idOf(row.nodeId, "the identity's node")),
  };
  requireSameIdentity(found, expected);
}

/** Throws `IdentityMismatchError`. `found` is the identity of the data. */
export function requireSameIdentity(found: NodeIdentity, expected: NodeIdentity): void {
  for (const key of ["clusterId", "region", "nodeId"] as const) {
    if (found[key] === expected[key]) continue;
    throw new IdentityMismatchError(
      `Cannot use this data directory: it belongs to ${key} "${found[key]}", ` +
        `but the configuration says "${expected[key]}". Correct ${key} or dataDir in the configuration`,
    );
  }
}

/** Reads the whole log and verifies its hash chain. */
async function readLog(
  database: Database,
  head: Head,
): Promise<{
  readonly log: LogTerms;
  readonly entrySizes: readonly number[];
  readonly memberships: readonly LogIndex[];
}> {
  const runs: TermRun[] = [];
  const memberships: LogIndex[] = [];
  const entrySizes: number[] = [];
  for await (const { index, term: inTerm, kind, bytes } of checkedEntries(database, head)) {
    if (runs.at(-1)?.term !== inTerm) runs.push({ term: inTerm, firstIndex: index });
    entrySizes.push(bytes.length);
    if (kind === "membership" || kind === "leave_joint") memberships.push(index);
  }
  const start = { index: head.start.index, term: head.start.term };
  return { log: { start, runs, lastIndex: head.lastIndex }, entrySizes, memberships };
}

/** Reports malformed bytes with a valid checksum as corruption. Other errors pass through. */
function asCorruption(error: unknown, directory: string): unknown {
  if (!(error instanceof MalformedBytesError)) return error;
  return new CorruptionError(directory, error.message, { cause: error });
}
