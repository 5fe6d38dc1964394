// A restore with new keys records the values that the former keys reveal. A region that only hears
// of the theft has no such step, so its leader records them from its own copies.
import { RefusedError } from "../../contract/errors/errors.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import { hasStoredValue } from "../../core/secrets/owning-service.ts";
import { supports } from "../../core/machine/feature-level.ts";
import {
  BackgroundJob,
  jobCall,
  maxIntervalMs,
  type ServiceJobDeps,
} from "../../core/services/background-job.ts";
import { changeRecords } from "../../core/services/change-records.ts";
import { requireKeyring, type ServiceDeps } from "../../core/services/deps.ts";
import { exposedValueIds, valueDigests } from "../../core/services/exposure/exposed-values.ts";
import { keyReplacement, wasRevealed } from "../../core/services/exposure/key-replacement.ts";
import { openVersion } from "../../core/services/exposure/version-state.ts";
import { sharedSecrets } from "../../core/services/walk-secrets.ts";
import { readRecord } from "../../core/storage/codecs/record-table.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";

const { exposedValue: table } = recordTables;
const idsPerEntry = 500;

export function startRecordingStolenValues(deps: ServiceJobDeps): BackgroundJob {
  const { services } = deps;
  const { group } = services;
  const put = (ids: readonly string[]): Promise<unknown> =>
    changeRecords(jobCall(deps), (records) => {
      for (const id of ids) records.put(table, id, {});
    });
  const job: BackgroundJob = new BackgroundJob(deps, {
    name: "stolen-values",
    conditions: { services, runsOn: "leader", needsKeys: true },
    watches: () => keyReplacement(group.view)?.at,
    async round() {
      const { region, at = 0 } = keyReplacement(group.view) ?? {};
      const done = `recorded ${at}`;
      if (!region || readRecord(group.view, table, done) !== undefined) return Infinity;
      if (!supports(group.view, "followUps")) return maxIntervalMs;
      const ids: string[] = [];
      for await (const secret of sharedSecrets(group.view, hasStoredValue)) {
        if (!job.mayGoOn()) return maxIntervalMs;
        if (wasRevealed(group.view, secret)) ids.push(...idsUntil(services, secret, at));
        while (ids.length >= idsPerEntry) await put(ids.splice(0, idsPerEntry));
      }
      await put([...ids, done]);
      return Infinity;
    },
  });
  return job;
}

function idsUntil(deps: ServiceDeps, secret: SecretRecord, at: number): readonly string[] {
  const keyring = requireKeyring(deps.keys);
  return [...secret.versions].flatMap(([versionId, { createdAt }]) => {
    try {
      using value = createdAt <= at ? openVersion(deps, secret, versionId) : undefined;
      return value
        ? exposedValueIds(valueDigests(keyring, secret, value), secret.name, versionId)
        : [];
    } catch (error) {
      // Its key is disabled. The secret itself is listed for as long as that lasts.
      if (error instanceof RefusedError && error.refusal.code === "decryption_failed") return [];
      throw error;
    }
  });
}
