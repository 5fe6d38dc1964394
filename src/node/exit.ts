// Maps a fatal error to an exit code (sysexits.h), from which the node's supervisor can determine
// whether a restart may help.
import { ConfigurationError } from "../base/configuration-error.ts";
import { NodeRemovedError } from "../core/consensus/membership/region-membership.ts";
import { UnsealKeyFileError } from "../core/crypto/unseal-key-file.ts";
import { UnsupportedDataError } from "../core/machine/feature-level.ts";
import { NodeAbandonedError } from "../core/storage/abandonment-file.ts";
import { CorruptionError } from "../core/storage/codecs/corruption.ts";
import { DiskError } from "../core/storage/leveldb/database.ts";
import { StorageWriteError } from "../core/storage/node-store.ts";
import { IdentityMismatchError } from "../core/storage/recovery.ts";
import { withoutPeriod } from "../contract/health/finding.ts";

/** The node cannot start now, but may later without a change to its configuration. */
export class TemporaryFailure extends Error {
  override readonly name = "TemporaryFailure";
}

const exitCodes = {
  /** The data is corrupt: a restart fails in the same way. */
  corrupt: 65,
  /** A bug, or an unexpected error. */
  software: 70,
  /** The disk failed: recovery decides at the next start. */
  storage: 74,
  /** A port is taken, a file is not there yet or the region is unreachable: try again. */
  temporary: 75,
  /** The node was removed from its region, or its cluster was abandoned for a recovered one. */
  removed: 77,
  /** The configuration is invalid: an operator must change it. */
  configuration: 78,
} as const;

/** The system error codes of a failing or full disk, whichever component receives them. */
const diskTroubles: ReadonlySet<unknown> = new Set(["EIO", "ENOSPC", "EDQUOT"]);

export type NodeHistory = "new" | "initialized";

export function exitCodeFor(error: unknown, history: NodeHistory = "new"): number {
  if (error instanceof CorruptionError) return exitCodes.corrupt;
  if (isOfDisk(error)) return exitCodes.storage;
  if (error instanceof TemporaryFailure || isOfListening(error)) return exitCodes.temporary;
  if (error instanceof NodeRemovedError || error instanceof NodeAbandonedError) {
    return exitCodes.removed;
  }
  const isConfiguration =
    error instanceof ConfigurationError ||
    error instanceof IdentityMismatchError ||
    error instanceof UnsupportedDataError ||
    error instanceof UnsealKeyFileError;
  if (!isConfiguration) return exitCodes.software;
  return history === "initialized" && isOfSystemCall(error)
    ? exitCodes.temporary
    : exitCodes.configuration;
}

/** A node checks its ports at startup, but another process can take a port before it listens. */
function isOfListening(error: unknown): boolean {
  return error instanceof Error && "syscall" in error && error.syscall === "listen";
}

/**
 * A path that a new node cannot open is probably mistyped. An initialized node has opened its paths
 * before, so the cause is more likely a device that is not mounted yet, or a file that another
 * service has yet to write. A file that can be read and has the wrong content needs an operator.
 */
function isOfSystemCall(error: unknown): boolean {
  return error instanceof Error && ("syscall" in error || isOfSystemCall(error.cause));
}

/** Also covers a full disk at startup: a restart may find free space, with no operator action. */
function isOfDisk(error: unknown): boolean {
  if (error instanceof StorageWriteError || error instanceof DiskError) return true;
  if (!(error instanceof Error)) return false;
  return ("code" in error && diskTroubles.has(error.code)) || isOfDisk(error.cause);
}

/** LevelDB reports a full disk only in the message that it takes from the C library. */
export function isOfFullDisk(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  const isFull = "code" in error && (error.code === "ENOSPC" || error.code === "EDQUOT");
  return isFull || error.message.includes("No space left on device") || isOfFullDisk(error.cause);
}

/** What the node says last before it exits. */
export function describeFailure(error: unknown): string {
  if (!(error instanceof Error)) return "The node failed";
  if (!isOfFullDisk(error)) return error.message;
  return (
    `The node's disk is full (${withoutPeriod(error.message)}). Enlarge the volume, or move other ` +
    "programs' files off it, and start the node again. Delete nothing in its data directory"
  );
}
