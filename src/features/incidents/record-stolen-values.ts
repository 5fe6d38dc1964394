// A restore with new keys records the values that the former keys reveal. A region that only hears
// of the theft has no such step, so its leader records them from its own copies. So does one that
// was restored by an earlier release, which recorded fewer parts of each value.
import { RefusedError } from "../../contract/errors/errors.ts";
import type { RecordWrite } from "../../core/machine/change-records.ts";
import type { StateView } from "../../core/machine/state-view.ts";
import { keyIdOf } from "../../core/secrets/data-keys.ts";
import { hasStoredValue } from "../../core/secrets/owning-service.ts";
import {
  BackgroundJob,
  jobCall,
  maxIntervalMs,
  type ServiceJobDeps,
} from "../../core/services/background-job.ts";
import { changeRecords } from "../../core/services/change-records.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import {
  exposedValueWrites,
  namesRecordedId,
  recordedId,
  recordExposed,
} from "../../core/services/exposure/exposed-values.ts";
import { keyReplacement, wasRevealed } from "../../core/services/exposure/key-replacement.ts";
import { openVersion } from "../../core/services/exposure/stored-parts.ts";
import { keySearch, keyWithId } from "../../core/services/keys/find-key.ts";
import { materialWithRef } from "../../core/services/keys/key-material-of.ts";
import { sharedSecrets } from "../../core/services/walk-secrets.ts";
import { readRecord } from "../../core/storage/codecs/record-table.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";

const { exposedValue: table } = recordTables;
const writesPerEntry = 500;
const retryMs = 5_000;

export const unrecordedValues =
  "Some stolen values are not recorded yet, so one that is reused in another secret may be missed. If that lasts, they are under a disabled key: enable it until they are recorded.";

/** The ID of the record that ends the work; undefined if there is none to do. */
export function pendingRecordId(view: StateView): string | undefined {
  const at = keyReplacement(view)?.at;
  const isPending = at !== undefined && readRecord(view, table, recordedId(at)) === undefined;
  return isPending ? recordedId(at) : undefined;
}

export function startRecordingStolenValues(deps: ServiceJobDeps): BackgroundJob {
  const { services } = deps;
  const { group } = services;
  /** After a full pass: the secrets that a disabled key kept from being recorded. */
  let left: { readonly id: string; readonly names: ReadonlySet<string> } | undefined;
  const job: BackgroundJob = new BackgroundJob(deps, {
    name: "stolen-values",
    conditions: { services, runsOn: "leader", needsKeys: true },
    watches: () => keyReplacement(group.view)?.at,
    async round() {
      const id = pendingRecordId(group.view);
      if (id === undefined) return Infinity;
      const { at = 0, region } = keyReplacement(group.view) ?? {};
      const secrets =
        left?.id === id
          ? Array.from(left.names, (name) => ({ name }))
          : sharedSecrets(group.view, hasStoredValue);
      const [writes, names] = [[] as RecordWrite[], new Set<string>()];
      for await (const { name } of secrets) {
        if (!job.mayGoOn()) return maxIntervalMs;
        writes.push(...writesFor(services, name, names));
        if (writes.length >= writesPerEntry) await recordExposed(jobCall(deps), writes.splice(0));
      }
      await recordExposed(jobCall(deps), writes);
      left = { id, names };
      if (names.size > 0) return retryMs;
      await changeRecords(jobCall(deps), (records) => {
        records.put(table, id, {});
        // Since a restore by an earlier release, secrets may have been deleted without a record.
        if (region !== undefined) records.put(table, namesRecordedId(at), {});
      });
      return Infinity;
    },
  });
  return job;
}

/**
 * Adds the secret to `blocked` if one of its stolen values is under a disabled key. The record is
 * read here, so that it lists the versions and keys of the state in which the values are opened.
 */
function writesFor(deps: ServiceDeps, name: string, blocked: Set<string>): RecordWrite[] {
  const secret = deps.group.view.secret(name, "once");
  if (secret === undefined || !wasRevealed(deps.group.view, secret)) return [];
  const at = keyReplacement(deps.group.view)?.at ?? 0;
  return [...secret.versions].flatMap(([versionId, { createdAt: writtenAt, keyRef }]) => {
    try {
      using plaintext = writtenAt <= at ? openVersion(deps, secret, versionId) : undefined;
      return plaintext ? exposedValueWrites(deps, { secret, versionId, plaintext, writtenAt }) : [];
    } catch (error) {
      if (!(error instanceof RefusedError) || error.refusal.code !== "decryption_failed") {
        throw error;
      }
      // A destroyed key will never open it.
      const key = keyWithId(keySearch(deps), keyIdOf(keyRef));
      if (key && materialWithRef(key, keyRef)) blocked.add(secret.name);
      return [];
    }
  });
}
