// The leader takes one backup in each interval. Intervals are counted from the Unix epoch, and the
// progress is a replicated record, so any leader continues where the last one stopped:
//
//   record the file's name → write → read back, find by listing → record success → apply retention
//
// A leader that finds a recorded name verifies that file before it writes another. A change of
// leader therefore neither skips an interval nor takes a second backup in it.
//
// The newest backup counts as verified only for as long as it reads back. The leader checks its
// size every ten minutes, and reads all of it after an election, daily, and when `doctor` asks. A
// backup from before a rekey needs the previous unseal key, so the leader takes another.
import { basename } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { backoffMs } from "../../base/backoff.ts";
import { RefusedError } from "../../contract/errors/errors.ts";
import type { BackupSchedule, VerifiedBackup } from "../../generated/record-types.ts";
import type { Log } from "../../core/observability/log.ts";
import type { Caller } from "../../core/services/authorization/caller.ts";
import { changeRecords } from "../../core/services/change-records.ts";
import type { BackupService } from "./create-backup.ts";
import type { NodeIdentity } from "../../core/storage/recovery.ts";
import { BackupError } from "../../core/storage/backups/backup-format.ts";
import { dayMs } from "../../core/secrets/limits.ts";
import { durationMs } from "../../base/time-text.ts";
import {
  backupName,
  isFull,
  parseBackupName,
  StoreError,
  type BackupStore,
} from "./backup-store.ts";
import { checkChunks, type CheckedBytes } from "./open-store.ts";
import {
  BackgroundJob,
  maxIntervalMs,
  minIntervalMs,
  onLeader,
  jobCall,
  type ServiceJobDeps,
} from "../../core/services/background-job.ts";
import { messageOf } from "../../base/errors.ts";
import { backupTables } from "./tables.ts";
import type { BackupSettings } from "./settings.ts";
import { putFollowUp } from "../../core/services/follow-ups.ts";
import { withoutPeriod } from "../../contract/health/finding.ts";
import { scheduleId, scheduleOf } from "./backup-status.ts";
import { parseS3Url } from "../../core/storage/backups/s3-url.ts";
import { UsedFolder } from "./used-folder.ts";

interface ScheduledBackupsDeps extends ServiceJobDeps {
  readonly settings: BackupSettings;
  readonly identity: NodeIdentity;
  readonly dataDir: string;
  /** Makes a backup for the node itself. */
  readonly backups: Pick<BackupService, "create">;
  readonly openStore: (settings: BackupSettings, signal: AbortSignal) => Promise<BackupStore>;
  readonly log: Pick<Log, "notice" | "warn" | "error">;
}

interface StoredBackup extends CheckedBytes {
  readonly name: string;
}

/** When this node last read the whole of a verified backup. */
interface Reading {
  readonly location: string;
  readonly endedAtMs: number;
  readonly tookMs: number;
  readonly sealId: string | undefined;
}

/** Why a backup is certainly of no use. */
interface Loss {
  readonly reason: string;
  readonly isDamaged: boolean;
}

const retry = { firstMs: 5_000, mostMs: 300_000 };
/** If removing this many backups frees too little, something else is filling the destination. */
const maxEvictions = 3;
const listEveryMs = 600_000;
/** Any principal may run `doctor`, so it only compares the size of a larger backup. */
const maxRecheckedBytes = 64 * 1_048_576;
const recheckWaitMs = 3_000;
const maxWaiting = 100;
/** A dead network mount never returns: a node that is stopping waits this long for it. */
const closeTimeoutMs = 3_000;

export class ScheduledBackups {
  readonly #deps: ScheduledBackupsDeps;
  readonly #job: BackgroundJob;
  /** A bucket has none, because a missing bucket fails by itself. */
  readonly #folder: UsedFolder | undefined;
  /** The newest verified backup when this node last looked at its folder. */
  #lookedFor: string | undefined;
  /** Aborts the attempt in progress when this node stops leading. */
  #attempt: AbortController | undefined;
  #listAtMs = 0;
  #reading: Reading | undefined;
  #wasUnreachable = false;
  /** The callers of `recheck`, who wait for the next round to finish. */
  readonly #waiting: (() => void)[] = [];

  constructor(deps: ScheduledBackupsDeps) {
    const { settings, identity, dataDir } = deps;
    this.#deps = deps;
    this.#folder = parseS3Url(settings.to)
      ? undefined
      : new UsedFolder(settings.to, identity, dataDir);
    this.#job = new BackgroundJob(deps, {
      name: "backups",
      conditions: onLeader(deps.services),
      round: () => {
        const waiting = this.#waiting.splice(0);
        return this.#round().finally(() => {
          for (const resume of waiting) resume();
        });
      },
    });
  }

  /** Called when leadership may have changed. Cheap. */
  poll(): void {
    if (!this.#job.mayGoOn()) {
      this.#attempt?.abort();
      this.#reading = undefined;
    }
    this.#job.poll();
    if (this.#folder?.isNoted !== false) return;
    // A follower looks too, or it would take a lost share for a new folder once it leads.
    const location = this.#schedule().verified?.location;
    if (location !== this.#lookedFor) void this.#folder.look();
    this.#lookedFor = location;
  }

  /** Reads the newest backup now, and replaces it if it is damaged. Waits only for a moment. */
  async recheck(): Promise<void> {
    const { services, later } = this.#deps;
    const { verified, failure } = this.#schedule();
    if (!this.#job.mayGoOn() || !verified) return;
    // However often callers ask, the leader spends at most a tenth of its time on reading.
    const { endedAtMs = -Infinity, tookMs = 0 } = this.#readingOf(verified) ?? {};
    const isRested = services.clock.monotonicMs() - endedAtMs >= 10 * tookMs;
    if (isRested && verified.sizeBytes <= maxRecheckedBytes) this.#reading = undefined;
    else if (!failure?.consecutive) this.#listAtMs = 0;
    // An operator who has just mounted the destination again must not wait for the next listing.
    const failedMsAgo = services.clock.now() - (failure?.at ?? 0);
    if (this.#wasUnreachable && failedMsAgo >= retry.firstMs) this.#listAtMs = 0;
    this.#job.wake(0);
    let cancel = (): void => undefined;
    await new Promise<void>((resolve) => {
      // A round that never ends, as on a dead mount, must not collect callers without a bound.
      if (this.#waiting.length < maxWaiting) this.#waiting.push(resolve);
      cancel = later(recheckWaitMs, resolve);
    });
    cancel();
  }

  /** Whether the newest backup counts as verified, although this leader has yet to read it. */
  get isUnread(): boolean {
    const { verified, failure } = this.#schedule();
    return verified !== undefined && !failure?.consecutive && !this.#readingOf(verified);
  }

  /** Whether the newest backup opens only with an unseal key that the region has replaced. */
  get needsPreviousKey(): boolean {
    const { verified } = this.#schedule();
    const sealId = verified && this.#readingOf(verified)?.sealId;
    return sealId !== undefined && sealId !== this.#deps.services.group.view.keyring()?.sealId;
  }

  async close(): Promise<void> {
    this.#attempt?.abort();
    await Promise.race([this.#job.close(), pause(closeTimeoutMs, undefined, { ref: false })]);
  }

  /** Returns the milliseconds until the next round. */
  async #round(): Promise<number> {
    const { services, settings } = this.#deps;
    const { view } = services.group;
    if (view.keyring() === undefined) return minIntervalMs;
    try {
      await services.group.readBarrier(jobCall(this.#deps).caller);
      const waitMs = dueInMs(this.#schedule(), durationMs(settings.every), services.clock.now());
      const isDue = waitMs <= 0 || !(await this.#isStillIntact());
      if (isDue) await this.#attemptBackup();
      if (this.#schedule().failure?.consecutive) this.#job.setOutcome({ error: "backup_failed" });
      return isDue ? 0 : Math.min(waitMs, maxIntervalMs);
    } catch (error) {
      // The outcome could not be recorded. The next round resumes from the stored progress.
      if (!(error instanceof RefusedError)) throw error;
      this.#job.setOutcome({ error: error.refusal.code });
      return minIntervalMs;
    }
  }

  /** A backup can be deleted, damaged or out of reach long before the next one is due. */
  async #isStillIntact(): Promise<boolean> {
    const { services, log } = this.#deps;
    const { verified, failure } = this.#schedule();
    if (verified === undefined) return true;
    const nowMs = services.clock.monotonicMs();
    const isReadDue = nowMs - (this.#readingOf(verified)?.endedAtMs ?? -Infinity) >= dayMs;
    // While attempts fail, the destination is tried no more often than it is listed.
    const isUrgent = (isReadDue || this.needsPreviousKey) && !failure?.consecutive;
    if (nowMs < this.#listAtMs && !isUrgent) return true;
    this.#listAtMs = nowMs + listEveryMs;
    const { signal } = (this.#attempt = new AbortController());
    const address = verified.location;
    let loss: Loss | undefined;
    try {
      loss = await this.#findLoss(verified, isReadDue ? "content" : "size", signal);
    } catch (error) {
      if (signal.aborted) return true;
      this.#wasUnreachable = true;
      // The file may be intact, so it stays verified. The next attempt reports a lasting cause.
      const reason = messageOf(error);
      log.warn("The last verified backup cannot be read, so another is taken", { address, reason });
      return false;
    }
    if (signal.aborted) return true;
    // Only a successful attempt ends the failure that an outage of the destination has caused.
    const isRetryDue = this.#wasUnreachable && Boolean(failure?.consecutive);
    this.#wasUnreachable = false;
    if (loss === undefined) return !isRetryDue && !this.needsPreviousKey;
    const { reason, isDamaged } = loss;
    log.warn("The last verified backup is lost, so another is taken", { address, reason });
    if (isDamaged) await this.#noteDamage(address, reason);
    await this.#record({ verified: undefined });
    return false;
  }

  /** Without a follow-up, a disk that damages every backup would always look healthy. */
  async #noteDamage(address: string, reason: string): Promise<void> {
    await changeRecords(jobCall(this.#deps), (records) => {
      putFollowUp(records, "damaged-backup", {
        message: `The backup ${address} was damaged after it was verified: ${withoutPeriod(reason)}.`,
        remedy: "The leader takes another. Find out what damaged the file, and remove it.",
      });
    });
  }

  /** Throws if the destination fails. */
  async #findLoss(
    verified: VerifiedBackup,
    depth: "size" | "content",
    signal: AbortSignal,
  ): Promise<Loss | undefined> {
    const { settings, services, identity, openStore } = this.#deps;
    const startMs = services.clock.monotonicMs();
    const store = await openStore(settings, signal);
    const name = basename(verified.location);
    const size = await store.sizeOf(name);
    if (size === undefined) return { reason: "the destination no longer has it", isDamaged: false };
    if (size !== verified.sizeBytes) {
      return { reason: `it has ${size} bytes instead of ${verified.sizeBytes}`, isDamaged: true };
    }
    if (depth === "size") return undefined;
    try {
      const { header, sealId } = await checkChunks(store.read(name));
      if (header.clusterId !== identity.clusterId || header.createdAt !== verified.createdAt) {
        return { reason: "its file holds another backup", isDamaged: true };
      }
      this.#noteReading(verified.location, sealId, startMs);
      return undefined;
    } catch (error) {
      if (error instanceof BackupError) return { reason: error.message, isDamaged: true };
      throw error;
    }
  }

  #readingOf({ location }: VerifiedBackup): Reading | undefined {
    return this.#reading?.location === location ? this.#reading : undefined;
  }

  #noteReading(location: string, sealId: string | undefined, startMs: number): void {
    const endedAtMs = this.#deps.services.clock.monotonicMs();
    this.#reading = { location, sealId, endedAtMs, tookMs: endedAtMs - startMs };
    this.#listAtMs = endedAtMs + listEveryMs;
  }

  async #attemptBackup(): Promise<void> {
    const { settings, services, openStore, log } = this.#deps;
    const { signal } = (this.#attempt = new AbortController());
    let step = `Cannot store a verified backup in ${settings.to}`;
    try {
      await this.#folder?.requirePresent(jobCall(this.#deps));
      const store = await openStore(settings, signal);
      const backup = (await this.#adoptPending(store, signal)) ?? (await this.#take(store, signal));
      // Retention, and a restore from a directory or prefix, see only what a listing shows.
      if (!(await store.list()).includes(backup.name)) {
        throw new StoreError(`${backup.name} is stored, but a listing does not show it`);
      }
      await this.#folder?.look();
      await this.#recordSuccess(store.locationOf(backup.name), backup);
      step = `The backup is verified, but older ones cannot be removed from ${settings.to}`;
      await this.#prune(store, backup.name, () => settings.keep);
      await this.#clearFailure();
    } catch (error) {
      if (signal.aborted || !this.#job.mayGoOn()) return;
      // A destination can fail in any way, and none of them may stop the node.
      const message = `${step}: ${messageOf(error)}`.slice(0, 1_000);
      log.error("A scheduled backup failed", { reason: message });
      const consecutive = (this.#schedule().failure?.consecutive ?? 0) + 1;
      await this.#record({ failure: { at: services.clock.now(), message, consecutive } });
    } finally {
      this.#attempt = undefined;
    }
  }

  /** The file of an unfinished attempt, if it is intact and recent. A damaged one is removed. */
  async #adoptPending(store: BackupStore, signal: AbortSignal): Promise<StoredBackup | undefined> {
    const { pendingName: name } = this.#schedule();
    if (name === undefined) return undefined;
    const checked = await checkChunks(store.read(name)).catch(() => undefined);
    const { identity, services, settings } = this.#deps;
    if (checked?.header.clusterId === identity.clusterId) {
      const ageMs = services.clock.now() - checked.header.createdAt;
      return ageMs < durationMs(settings.every) ? { ...checked, name } : undefined;
    }
    signal.throwIfAborted();
    // A destination that forbids deletion must still get the next backup.
    await store.remove(name).catch(() => undefined);
    return undefined;
  }

  async #take(store: BackupStore, signal: AbortSignal): Promise<StoredBackup> {
    const { identity, services, backups } = this.#deps;
    const sequence = this.#schedule().sequence + 1;
    const name = backupName(services.clock.now(), { ...identity, sequence });
    signal.throwIfAborted();
    await this.#record({ sequence, pendingName: name });
    const caller = (): Caller => jobCall(this.#deps).caller;
    let sha256: string | undefined;
    async function* pieces(): AsyncGenerator<Uint8Array> {
      for await (const { content, summary } of backups.create(caller())) {
        signal.throwIfAborted();
        if (content !== undefined) yield content;
        sha256 ??= summary?.sha256;
      }
      // A deposed leader must not complete a file that its successor has given up.
      await services.group.readBarrier(caller());
      signal.throwIfAborted();
    }
    await store.write(name, pieces()).catch(async (cause: unknown) => {
      if (!isFull(cause)) throw cause;
      const removed = await this.#freeSpace(store);
      throw new StoreError(
        `${messageOf(cause)}. Removed ${removed} of this cluster's oldest backups. Add space, lower ` +
          "backup.keep, or remove the backups of earlier clusters",
        { cause },
      );
    });
    const checked = await checkChunks(store.read(name));
    if (checked.sha256 === sha256) return { ...checked, name };
    // It is intact, so the next attempt would adopt it.
    await this.#record({ pendingName: undefined });
    await store.remove(name);
    throw new StoreError(`${name} reads back as a different backup`);
  }

  async #recordSuccess(location: string, backup: StoredBackup): Promise<void> {
    const { sizeBytes, sha256, header } = backup;
    const verified = { location, createdAt: header.createdAt, sizeBytes };
    await this.#record({ pendingName: undefined, verified });
    this.#noteReading(location, backup.sealId, this.#deps.services.clock.monotonicMs());
    this.#deps.services.trail.record("StoreBackup", { location, sizeBytes, sha256 });
    this.#deps.log.notice("A scheduled backup is stored and verified", { address: location });
  }

  /** Applies retention ahead of the next backup, and at first removes one beyond it. */
  #freeSpace(store: BackupStore): Promise<number> {
    const { verified, failure } = this.#schedule();
    const evicted = (failure?.consecutive ?? 0) < maxEvictions ? 1 : 0;
    return this.#prune(store, basename(verified?.location ?? ""), (count) =>
      Math.min(this.#deps.settings.keep - 1, count - evicted),
    );
  }

  /**
   * Of this cluster's files up to the verified one, keeps the newest `keep(count)`, and at least
   * one. Returns how many it removed.
   */
  async #prune(
    store: BackupStore,
    verified: string,
    keep: (count: number) => number,
  ): Promise<number> {
    const { identity, services, log } = this.#deps;
    const sequenceOf = (name: string): number => {
      const parsed = parseBackupName(name);
      const isOwn = parsed?.clusterId === identity.clusterId && parsed.region === identity.region;
      return isOwn ? parsed.sequence : NaN;
    };
    const own = (await store.list()).filter((name) => sequenceOf(name) <= sequenceOf(verified));
    own.sort((one, other) => sequenceOf(other) - sequenceOf(one));
    const surplus = own.slice(Math.max(1, keep(own.length))).reverse();
    for (const name of surplus) {
      await store.remove(name);
      services.trail.record("RemoveBackup", { location: store.locationOf(name) });
    }
    const isAbandoned = (name: string): boolean => sequenceOf(name) < this.#schedule().sequence;
    await store.removeUnfinished(isAbandoned).catch((error: unknown) => {
      log.warn("Cannot clean up after interrupted backups", { reason: messageOf(error) });
    });
    return surplus.length;
  }

  async #clearFailure(): Promise<void> {
    const { failure } = this.#schedule();
    if (failure === undefined || failure.consecutive === 0) return;
    await this.#record({ failure: { ...failure, consecutive: 0 } });
  }

  #record(change: Partial<BackupSchedule>): Promise<void> {
    return changeRecords(
      { deps: this.#deps.services, caller: jobCall(this.#deps).caller },
      (records) => {
        // Read through the plan, so that the change applies only to the revision it was made from.
        records.get(backupTables.backupSchedule, scheduleId);
        records.put(backupTables.backupSchedule, scheduleId, { ...this.#schedule(), ...change });
      },
    );
  }

  #schedule(): BackupSchedule {
    return scheduleOf(this.#deps.services.group.view, this.#deps.identity.clusterId);
  }
}

/** Times far in the future came from a wrong clock, and delay nothing. */
function dueInMs({ verified, failure }: BackupSchedule, everyMs: number, now: number): number {
  const nextInterval =
    verified === undefined || verified.createdAt > now + everyMs
      ? now
      : (Math.floor(verified.createdAt / everyMs) + 1) * everyMs;
  const nextRetry =
    failure === undefined || failure.consecutive === 0 || failure.at > now + retry.mostMs
      ? now
      : failure.at + Math.min(everyMs, backoffMs(retry, failure.consecutive, 1));
  return Math.max(nextInterval, nextRetry) - now;
}
