// How a node's process ends when it must: one line that says why, and an exit code that tells its
// supervisor whether starting it again can help (sysexits.h).
import { ConfigurationError } from "../base/configuration-error.ts";
import { NodeRemovedError } from "../consensus/membership/region-membership.ts";
import { UnsealKeyFileError } from "../crypto/unseal-key-file.ts";
import { UnsupportedDataError } from "../machine/feature-level.ts";
import { CorruptionError } from "../storage/codecs/corruption.ts";
import { DiskError } from "../storage/leveldb/database.ts";
import { StorageWriteError } from "../storage/node-store.ts";
import { IdentityMismatchError } from "../storage/recovery.ts";

/** The node cannot start now, but may later without a change to its configuration. */
export class TemporaryFailure extends Error {
  override readonly name = "TemporaryFailure";
}

const exitCodes = {
  /** The data cannot be trusted: starting again finds the same. */
  corrupt: 65,
  /** A bug, or something nobody foresaw. */
  software: 70,
  /** The disk failed: recovery decides at the next start. */
  storage: 74,
  /** A port is taken or the region is unreachable: a later start may succeed. */
  temporary: 75,
  /** The node was removed from its region: its id is used up. */
  removed: 77,
  /** The configuration is wrong: a person has to change it. */
  configuration: 78,
} as const;

/** What the operating system says of a disk that fails or is full, to whatever part of the node. */
const diskTroubles: ReadonlySet<unknown> = new Set(["EIO", "ENOSPC", "EDQUOT"]);

export function exitCodeFor(error: unknown): number {
  if (error instanceof CorruptionError) return exitCodes.corrupt;
  if (isOfDisk(error)) return exitCodes.storage;
  if (error instanceof TemporaryFailure) return exitCodes.temporary;
  if (error instanceof NodeRemovedError) return exitCodes.removed;
  const isConfiguration =
    error instanceof ConfigurationError ||
    error instanceof IdentityMismatchError ||
    error instanceof UnsupportedDataError ||
    error instanceof UnsealKeyFileError;
  return isConfiguration ? exitCodes.configuration : exitCodes.software;
}

/** A disk that is full when the node starts may have room at the next try: nobody has to come. */
function isOfDisk(error: unknown): boolean {
  if (error instanceof StorageWriteError || error instanceof DiskError) return true;
  if (!(error instanceof Error)) return false;
  return ("code" in error && diskTroubles.has(error.code)) || isOfDisk(error.cause);
}
