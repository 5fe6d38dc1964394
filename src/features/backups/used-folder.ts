// An unmounted share looks like a folder that is missing or empty. A backup that began there again
// would land on the node's own disk, and would verify.
//
// An empty folder is normal for a node that has never seen a backup in it, because each node may
// have its own. So a node that sees a backup of its region there notes the folder's path in its
// data directory. If that node later leads and finds the folder empty, it stores a follow-up and
// deletes the note. Its backups then fail until the earlier ones are back, or until an operator
// dismisses the follow-up.
import { readdir, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { changeRecords } from "../../core/services/change-records.ts";
import { dismissCommand, putFollowUp } from "../../core/services/follow-ups.ts";
import type { ProposingCall } from "../../core/services/operation-call.ts";
import { readRecord } from "../../core/storage/codecs/record-table.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import type { NodeIdentity } from "../../core/storage/recovery.ts";
import { parseBackupName, StoreError } from "./backup-store.ts";

const formatVersion = 1;

export class UsedFolder {
  readonly #path: string;
  readonly #identity: NodeIdentity;
  readonly #noteFile: string;
  readonly #note: string;
  #isNoted = false;
  #isLooking = false;

  constructor(path: string, identity: NodeIdentity, dataDir: string) {
    this.#path = path;
    this.#identity = identity;
    this.#noteFile = join(dataDir, "backup-folder");
    this.#note = `${formatVersion} ${identity.clusterId} ${path}\n`;
  }

  get isNoted(): boolean {
    return this.#isNoted;
  }

  /** Writes the note if the folder has a backup. A dead mount hangs, so calls never overlap. */
  async look(): Promise<void> {
    if (this.#isNoted || this.#isLooking) return;
    this.#isLooking = true;
    try {
      if (await this.#hasBackup()) await this.#writeNote();
    } catch {
      // The leader's own attempts report a folder that cannot be used.
    }
    this.#isLooking = false;
  }

  /** The leader calls this before each backup. Throws `StoreError` and system errors. */
  async requirePresent(call: ProposingCall): Promise<void> {
    const { nodeId } = this.#identity;
    const id = `backup-folder:${nodeId}`;
    const message = `On node ${nodeId}, ${this.#path} no longer has the backups of this region.`;
    const followUp = readRecord(call.deps.group.view, recordTables.followUp, id);
    const isExpected = followUp?.message === message || (await this.#readNote()) === this.#note;
    if (!isExpected || (await this.#hasBackup())) {
      if (followUp === undefined) return;
      await changeRecords(call, (records) => {
        records.remove(recordTables.followUp, id);
      });
      return;
    }
    if (followUp?.message !== message) {
      await changeRecords(call, (records) => {
        putFollowUp(records, id, {
          message,
          remedy: "Mount it again, unless it was emptied on purpose.",
        });
      });
    }
    await rm(this.#noteFile, { force: true });
    this.#isNoted = false;
    throw new StoreError(
      `${message} Mount it again, or run "${dismissCommand(id)}" if it was emptied on purpose`,
    );
  }

  async #hasBackup(): Promise<boolean> {
    const names = (await readdir(this.#path).catch(ifMissing)) ?? [];
    return names.some((name) => parseBackupName(name)?.region === this.#identity.region);
  }

  #readNote(): Promise<string | undefined> {
    return readFile(this.#noteFile, "utf8").catch(ifMissing);
  }

  async #writeNote(): Promise<void> {
    if ((await this.#readNote()) !== this.#note) {
      await writeFile(this.#noteFile, this.#note, { mode: 0o600, flush: true });
    }
    this.#isNoted = true;
  }
}

function ifMissing(error: unknown): undefined {
  if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
}
