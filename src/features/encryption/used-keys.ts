// Lists the keys that applications have used, for the health check, readiness and a theft's report.
import { contentsOf } from "../../core/services/all-records.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import { recordsIn } from "../../core/storage/codecs/record-table.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import type { ApplicationKey, Key, KeyMaterial } from "../../generated/record-types.ts";
import { areKeysInUse } from "./regions.ts";
import { encryptingVersion, withoutVersions } from "./versions.ts";

export interface UsedKey {
  readonly key: Key;
  /** The key's first alias, or else its ID. */
  readonly name: string;
  readonly application: ApplicationKey;
  readonly current: KeyMaterial;
}

export async function listUsedKeys({ group, access }: ServiceDeps): Promise<readonly UsedKey[]> {
  const { records } = access.known;
  if (!areKeysInUse(records)) return [];
  const used: UsedKey[] = [];
  for await (const [application, id] of contentsOf(group.view, recordTables.applicationKey)) {
    const current = application.usedAt === undefined ? undefined : encryptingVersion(application);
    const key = current && records.get(recordTables.key, id);
    if (current && key) used.push({ key, name: key.aliases[0] ?? id, application, current });
  }
  return used;
}

/**
 * A backup lacks the first use of a key if that came after it. Suppose that a key is created on
 * Monday, backed up at night, and first used on Tuesday. The region that is restored on Wednesday
 * decrypts that data, but has no record that it exists.
 */
export function mayHaveForgottenUse({ group: { view } }: ServiceDeps, keyId: string): boolean {
  const restoredAt = view.forgottenTimes().at(-1)?.until ?? 0;
  const { versions } = recordsIn(view).get(recordTables.applicationKey, keyId) ?? withoutVersions;
  return versions.some(({ storedAt }) => storedAt < restoredAt);
}

/** Lists the keys that have no recorded use, although a restore may have lost that record. */
export async function listPossiblyUsedKeys(
  deps: ServiceDeps,
): Promise<readonly Pick<UsedKey, "name" | "application">[]> {
  const found = [];
  for await (const [application, id] of contentsOf(deps.group.view, recordTables.applicationKey)) {
    if (application.usedAt !== undefined || !mayHaveForgottenUse(deps, id)) continue;
    const key = deps.access.known.records.get(recordTables.key, id);
    if (key !== undefined) found.push({ name: key.aliases[0] ?? id, application });
  }
  return found;
}
