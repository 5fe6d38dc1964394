// The job of the managing region's leader. It gives material to the keys that lack it, rotates
// every key after a theft, and activates a waiting version once that is safe.
//
// It also runs in a region on hold, because a region that was restored with new keys serves
// applications then, and must not go on encrypting with stolen material.
import { backoffMs } from "../../base/backoff.ts";
import { mayDo } from "../../core/keys/key-states.ts";
import { defaultKeyAlias } from "../../core/keys/keyring-record.ts";
import { allOf, contentsOf } from "../../core/services/all-records.ts";
import {
  BackgroundJob,
  jobCall,
  maxIntervalMs,
  type ServiceJobDeps,
} from "../../core/services/background-job.ts";
import { changeRecords } from "../../core/services/change-records.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import { keyReplacement } from "../../core/services/exposure/key-replacement.ts";
import type { RecordReader } from "../../core/storage/codecs/record-table.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import type { BackupStatus } from "../../generated/public-contract.ts";
import type { KeyMaterial } from "../../generated/record-types.ts";
import { awaitsBackup } from "./backups.ts";
import { addVersion } from "./material.ts";
import { decidesHere } from "../../core/services/regions/identity-home.ts";
import { askOtherRegions, otherRegions, regionsLacking } from "./regions.ts";
import { encryptingVersion, waitingVersions, withoutVersions } from "./versions.ts";

const { applicationKey: table, key: keys, revocation } = recordTables;
/** While a version waits, the other regions are asked at these growing intervals. */
const backoff = { firstMs: 200, mostMs: maxIntervalMs };

export interface VersionJobDeps extends ServiceJobDeps {
  readonly backup: () => BackupStatus | undefined;
}

export class VersionJob extends BackgroundJob {
  /**
   * The time of the latest theft that the last round knew of. Each new version records it. If it is
   * out of date, the next round rotates that key once more, which does no harm.
   */
  theftAt = 0;
  readonly #deps: VersionJobDeps;
  /** Describes the regions and the theft as of the last scan. Undefined if a scan is due. */
  #scanned: string | undefined;
  #nextScanMs = 0;
  #scansInVain = 0;

  constructor(deps: VersionJobDeps) {
    const { services } = deps;
    const { group } = services;
    super(deps, {
      name: "key versions",
      conditions: { services, runsOn: "leader", needsKeys: true },
      watches: () => `${group.view.counters().recordRevision}`,
      round: () => this.round(),
      firstMs: 0,
      retryMs: 1_000,
    });
    this.#deps = deps;
  }

  checkSoon(): void {
    this.#nextScanMs = 0;
    this.#scansInVain = 0;
    this.wake(backoff.firstMs);
  }

  /** Every change of a record starts a round, so a round scans the keys only if it has a reason. */
  async round(): Promise<number> {
    const { services } = this.#deps;
    const { clock, access } = services;
    if (!decidesHere(access.known.records, services.identity.region)) {
      this.#scanned = undefined;
      return maxIntervalMs;
    }
    this.theftAt = await latestTheft(services);
    const situation = [this.theftAt, ...otherRegions(services, access.known.records)].join();
    if (situation === this.#scanned && clock.monotonicMs() < this.#nextScanMs) {
      return this.#nextScanMs - clock.monotonicMs();
    }
    this.#scanned = undefined;
    // If `checkSoon` is called during the scan, it lowers this again, and that time is kept.
    this.#nextScanMs = Infinity;
    const isWaiting = await this.#activate(await this.#scan());
    this.#scanned = situation;
    this.#scansInVain = isWaiting ? this.#scansInVain + 1 : 0;
    const delayMs = isWaiting ? backoffMs(backoff, this.#scansInVain, 1) : maxIntervalMs;
    this.#nextScanMs = Math.min(this.#nextScanMs, clock.monotonicMs() + delayMs);
    return Math.max(0, this.#nextScanMs - clock.monotonicMs());
  }

  /** Adds the versions that are due, and returns those that wait, by key ID. */
  async #scan(): Promise<ReadonlyMap<string, readonly KeyMaterial[]>> {
    const { group, access } = this.#deps.services;
    const { records } = access.known;
    const waiting = new Map<string, readonly KeyMaterial[]>();
    for await (const [{ id }] of contentsOf(group.view, keys)) {
      if (this.#needOf(records, id) !== undefined) await this.#addActiveVersion(id);
      const versions = waitingVersions(records.get(table, id) ?? withoutVersions);
      if (versions.length > 0) waiting.set(id, versions);
    }
    return waiting;
  }

  #needOf(records: RecordReader, keyId: string): "first version" | "theft" | undefined {
    const current = encryptingVersion(records.get(table, keyId) ?? withoutVersions);
    if (current !== undefined) return current.theftAt < this.theftAt ? "theft" : undefined;
    const key = records.get(keys, keyId);
    const isCustomerKey = key !== undefined && !key.aliases.includes(defaultKeyAlias);
    return isCustomerKey && mayDo(key, "change") ? "first version" : undefined;
  }

  async #addActiveVersion(keyId: string): Promise<void> {
    const { services } = this.#deps;
    const added = await changeRecords(jobCall(this.#deps), (records) => {
      const reason = this.#needOf(records, keyId);
      if (reason === undefined || !decidesHere(records, services.identity.region)) return undefined;
      const traits = { isActive: true, isAutomatic: false, theftAt: this.theftAt };
      return { keyId, versionId: addVersion(services, records, keyId, traits), reason };
    });
    if (added !== undefined) services.trail.record("ActivateKeyVersion", added);
  }

  /** Returns whether any version still waits. */
  async #activate(waiting: ReadonlyMap<string, readonly KeyMaterial[]>): Promise<boolean> {
    if (waiting.size === 0) return false;
    const { services, backup } = this.#deps;
    const reports = await askOtherRegions(services, [...waiting.keys()]);
    let isWaiting = false;
    for (const [keyId, versions] of waiting) {
      const ready = versions.findLast(
        (each) =>
          regionsLacking(reports, keyId, each.id).length === 0 && !awaitsBackup(each, backup()),
      );
      if (ready !== undefined) await this.#storeAsActive(keyId, ready.id);
      isWaiting ||= ready !== versions.at(-1);
    }
    return isWaiting;
  }

  async #storeAsActive(keyId: string, versionId: string): Promise<void> {
    await changeRecords(jobCall(this.#deps), (records) => {
      const before = records.get(table, keyId) ?? withoutVersions;
      const versions = before.versions.map((each) =>
        each.id === versionId ? { ...each, isActive: true } : each,
      );
      records.put(table, keyId, { ...before, versions });
    });
    this.#deps.services.trail.record("ActivateKeyVersion", {
      keyId,
      versionId,
      reason: "rotation",
    });
  }
}

/**
 * Every region has all material, so a theft in any of them exposes it. A region learns of another's
 * theft from the revocation that `--new-keys` or `region forget --stolen` records.
 */
async function latestTheft({ group: { view } }: ServiceDeps): Promise<number> {
  const thefts = [
    ...(await allOf(view, revocation, "keys-replaced ")),
    ...(await allOf(view, revocation, "region-stolen ")),
  ];
  return Math.max(keyReplacement(view)?.at ?? 0, ...thefts.map(([{ at }]) => at));
}
