// Streams an online backup of the region's state to an administrator.
import { setTimeout as pause } from "node:timers/promises";
import type { Clock } from "../../base/clock.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import { hex } from "../../base/bytes.ts";
import type { LogIndex } from "../../base/ids.ts";
import type { CreateBackupResponse } from "../../generated/public-contract.ts";
import type { RaftGroup } from "../../core/consensus/raft-group.ts";
import {
  BackupWriter,
  type BackupSummary,
  type RowSource,
} from "../../core/storage/backups/backup-writer.ts";
import { CorruptionError } from "../../core/storage/codecs/corruption.ts";
import { OutrunError } from "../../core/storage/leveldb/point-in-time-view.ts";
import type { NodeIdentity } from "../../core/storage/recovery.ts";
import { digestBytes } from "../../core/storage/codecs/state-digest.ts";
import type { Authorize } from "../../core/services/authorization/authorization.ts";
import type { Caller } from "../../core/services/authorization/caller.ts";
import { requirePermission, type Permission, own } from "../../core/services/requirements.ts";

export const toBackUp: Permission = own({ operation: "CreateBackup", context: {} });

/** The dependencies of `BackupService`. */
export interface BackupDeps {
  readonly group: Pick<RaftGroup, "readBarrier">;
  readonly identity: NodeIdentity;
  /** For the backup's header. */
  readonly settings: string;
  /** Opens a snapshot of the state on disk, which may lag the applied state by one batch. */
  readonly openSnapshot: () => RowSource & AsyncDisposable;
  readonly authorize: Authorize;
  readonly clock: Clock;
  /** Called when the stored state is corrupt. The node must then stop. */
  readonly onCorruption: (error: unknown) => void;
}

/** The polling interval. A batch that is being written reaches the disk within milliseconds. */
const recheckMs = 5;

export class BackupService {
  readonly #deps: BackupDeps;
  #isUnderWay = false;

  constructor(deps: BackupDeps) {
    this.#deps = deps;
  }

  /**
   * Yields the backup file in chunks, then its summary. Reads only as fast as the consumer pulls,
   * and ends when the consumer stops. Throws `access_denied`, `backup_under_way`, `no_leader`,
   * `timed_out`, and `records_changed` if concurrent writes exceed what the snapshot can retain.
   */
  async *create(caller: Caller): AsyncGenerator<CreateBackupResponse> {
    const index = await this.#deps.group.readBarrier({ deadlineMs: caller.deadlineMs });
    requirePermission(this.#deps.authorize, caller, toBackUp);
    if (this.#isUnderWay) throw refuseCall("backup_under_way", {});
    this.#isUnderWay = true;
    try {
      yield* this.#pieces(caller, index);
    } catch (error) {
      if (error instanceof OutrunError) throw refuseCall("records_changed", {});
      if (error instanceof CorruptionError) this.#deps.onCorruption(error);
      throw error;
    } finally {
      this.#isUnderWay = false;
    }
  }

  async *#pieces({ deadlineMs }: Caller, index: LogIndex): AsyncGenerator<CreateBackupResponse> {
    const { identity, settings, clock } = this.#deps;
    await using source = await this.#sourceFrom(index, deadlineMs);
    const writer = new BackupWriter(source, { identity, settings, createdAt: clock.now() });
    for await (const content of writer.pieces()) yield { content };
    yield { summary: summaryView(writer.summary()) };
  }

  /** Waits for a snapshot that includes `index`: an applied write may not be on disk yet. */
  async #sourceFrom(index: LogIndex, deadlineMs: number): Promise<RowSource & AsyncDisposable> {
    for (;;) {
      const source = this.#deps.openSnapshot();
      if (source.meta.position.index >= index) return source;
      await source[Symbol.asyncDispose]();
      if (this.#deps.clock.monotonicMs() > deadlineMs) throw refuseCall("timed_out", {});
      await pause(recheckMs);
    }
  }
}

function summaryView(summary: BackupSummary): NonNullable<CreateBackupResponse["summary"]> {
  const { clusterId, region, nodeId, position, createdAt, sha256, digest } = summary;
  const { secretCount, valueCount, sizeBytes } = summary;
  return {
    clusterId,
    region,
    nodeId,
    index: position.index,
    term: position.term,
    createdAt,
    secretCount,
    valueCount,
    sizeBytes,
    sha256: hex(sha256),
    stateDigest: hex(digestBytes(digest)),
  };
}
