// What the creation, rotation, deletion and destruction of a key do to its material for
// applications. The core's operations on keys call these hooks.
import { epochMs } from "../../base/ids.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import { encryptionLimits } from "../../contract/limits.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import type {
  ApplicationKeys,
  ApplicationRotation,
  KeyPlan,
} from "../../core/services/extensions.ts";
import { recordsIn, type RecordReader } from "../../core/storage/codecs/record-table.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import { addVersion } from "./material.ts";
import { decidesHere } from "../../core/services/regions/identity-home.ts";
import { askOtherRegions, managingRegion, otherRegions } from "./regions.ts";
import { markSent } from "./sharing.ts";
import { mayHaveForgottenUse } from "./used-keys.ts";
import type { VersionJob } from "./version-job.ts";
import { encryptingVersion, latestUse, materialIdOf, withoutVersions } from "./versions.ts";

const { applicationKey: table } = recordTables;

export class KeyLife implements ApplicationKeys {
  readonly #deps: ServiceDeps;
  readonly #job: VersionJob;

  constructor(deps: ServiceDeps, job: VersionJob) {
    this.#deps = deps;
    this.#job = job;
  }

  /** If this region may not create a version now, the job of the managing region adds it later. */
  planCreation({ key, records }: KeyPlan): void {
    if (!decidesHere(records, this.#deps.identity.region)) return;
    const { theftAt } = this.#job;
    addVersion(this.#deps, records, key.id, { isActive: true, isAutomatic: false, theftAt });
  }

  planRotation(
    { key, records }: KeyPlan,
    cause: "schedule" | "request" | "destruction" | "force",
  ): ApplicationRotation {
    const deps = this.#deps;
    const { versions, usedAt } = records.get(table, key.id) ?? withoutVersions;
    const isAutomatic = cause === "schedule";
    const region = managingRegion(deps, records);
    if (region !== deps.identity.region && usedAt !== undefined && !isAutomatic) {
      throw refuseCall("kms_rotation_elsewhere", { region });
    }
    if (versions.length === 0 || !decidesHere(records, deps.identity.region)) {
      return { awaitedRegions: [] };
    }
    const limit = encryptionLimits.versions;
    if (versions.length >= limit && !isAutomatic) {
      // No version for applications is ever removed, so a rejection here would be permanent.
      if (cause === "destruction") return { awaitedRegions: [], onlySecrets: true };
      throw refuseCall("too_many_of_keys", { limit, of: "versions of a key" });
    }
    const awaited = cause === "force" ? [] : otherRegions(deps, records);
    const isActive = awaited.length === 0 && !isAutomatic;
    addVersion(deps, records, key.id, { isActive, isAutomatic, theftAt: this.#job.theftAt });
    if (!isActive) this.checkSoon();
    return { awaitedRegions: awaited };
  }

  /** The empty record stays, and tells the other regions not to return their versions. */
  planDestruction({ key, records }: KeyPlan): void {
    if (records.get(table, key.id) === undefined) return;
    records.put(table, key.id, withoutVersions);
    markSent({ records }, key.id);
  }

  async requireUnused(keyId: string): Promise<(plan: KeyPlan) => void> {
    const deps = this.#deps;
    const requireUnusedHere = ({ records }: { readonly records: RecordReader }): void => {
      refuseIfUsed(records.get(table, keyId)?.usedAt);
    };
    requireUnusedHere({ records: recordsIn(deps.group.view) });
    if (mayHaveForgottenUse(deps, keyId)) {
      throw refuseCall("kms_key_has_data", { isRestored: true });
    }
    const reports = [...(await askOtherRegions(deps, [keyId]))];
    refuseIfUsed(latestUse(reports.map(([, byKey]) => byKey?.get(keyId)?.usedAt)));
    const silent = reports.flatMap(([region, byKey]) => (byKey === undefined ? region : []));
    if (silent.length > 0) throw refuseCall("kms_key_has_data", { silent });
    return requireUnusedHere;
  }

  describe(keyId: string): ReturnType<ApplicationKeys["describe"]> {
    const application = recordsIn(this.#deps.group.view).get(table, keyId) ?? withoutVersions;
    const { usedAt } = application;
    const version = encryptingVersion(application);
    return {
      ...(usedAt !== undefined && { lastUsedDate: epochMs(usedAt) }),
      ...(version && { currentKeyMaterialId: materialIdOf(keyId, version) }),
    };
  }

  checkSoon(): void {
    this.#job.checkSoon();
  }
}

function refuseIfUsed(usedAt: number | undefined): void {
  if (usedAt === undefined) return;
  throw refuseCall("kms_key_has_data", { usedOn: new Date(usedAt).toISOString().slice(0, 10) });
}
