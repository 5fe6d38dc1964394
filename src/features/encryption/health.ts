// Warns of a used key that is about to be destroyed, that a disaster could take with it, or whose
// rotation does not finish.
import { someOf } from "../../base/text.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { warningOf, type Problem } from "../../contract/health/finding.ts";
import { mayDo } from "../../core/keys/key-states.ts";
import { dayMs } from "../../core/secrets/limits.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import type { Checks } from "../../core/services/extensions.ts";
import type { BackupStatus } from "../../generated/public-contract.ts";
import type { Key } from "../../generated/record-types.ts";
import { isBackedUp } from "./backups.ts";
import { warnOfDeletions } from "./deletion-warnings.ts";
import { compareStates, listManagedKeys } from "./state-differences.ts";
import { listUsedKeys, type UsedKey } from "./used-keys.ts";
import { waitingVersions } from "./versions.ts";

export function keyChecks(backup: () => BackupStatus | undefined): Checks<"keys"> {
  return async (evidence) => {
    const { deps } = evidence;
    const used = await listUsedKeys(deps);
    const problems = [
      ...(await warnOfDeletions(evidence)),
      warnOfBackups(used, backup()),
      ...used.map((each) => warnOfWaitingVersion(each, deps.clock.now())),
    ];
    return {
      keys: [
        problems,
        "No key that is in use is to be deleted, and none that applications use lacks a backup.",
      ],
    };
  };
}

/** An automatic rotation waits for the next backup, and most regions take one each day. */
const maxWaitMs = 2 * dayMs;

function warnOfWaitingVersion({ name, application }: UsedKey, now: number): Problem | undefined {
  const [oldest] = waitingVersions(application);
  if (oldest === undefined || now - oldest.createdAt < maxWaitMs) return undefined;
  const day = new Date(oldest.createdAt).toISOString().slice(0, 10);
  return warningOf(
    `${name} was rotated on ${day}, but applications still encrypt with its earlier version.`,
    `${quotedCommand("key show", name)} says what the new version waits for.`,
  );
}

function lackingBackup(used: readonly UsedKey[], backup: BackupStatus | undefined): string[] {
  return used
    .filter(({ key, current }) => key.deletion === undefined && !isBackedUp(current, backup))
    .map(({ name }) => name);
}

function warnOfBackups(
  used: readonly UsedKey[],
  backup: BackupStatus | undefined,
): Problem | undefined {
  const names = lackingBackup(used, backup);
  if (names.length === 0) return undefined;
  return warningOf(
    `No verified backup has the version with which applications now encrypt under ${someOf(names, 5)}.`,
    backup?.destination === undefined
      ? "Schedule backups with backup.to in the configuration."
      : `The next scheduled backup will have it. Until then, keep one from ${quotedCommand("backup create", "FILE")}.`,
  );
}

export interface KeyReadiness {
  /** Each names a key, and why the standby cannot use it. */
  readonly unusable: readonly string[];
  readonly withoutBackup: readonly string[];
  /** The keys that only the standby will destroy, and those that only the standby has enabled. */
  readonly doomed: readonly string[];
  readonly enabled: readonly string[];
}

/** Assesses the keys for the loss of this region. A key disabled here need not be usable. */
export async function assessKeys(
  deps: ServiceDeps,
  standby: string,
  backup: BackupStatus | undefined,
): Promise<KeyReadiness> {
  const used = await listUsedKeys(deps);
  const enabled = used.filter(({ key }) => mayDo(key, "use"));
  const managed = await listManagedKeys(deps, standby);
  const keyIds = new Set([...enabled.map(({ key }) => key.id), ...managed.map(({ id }) => id)]);
  const reports = await deps.extensions.otherRegions?.askAboutKeys(standby, [...keyIds]);
  const differences = compareStates(managed, reports);
  // The assessment has its own finding for a region that does not respond.
  const unusable = (reports ? enabled : []).flatMap(({ key, name, application }) => {
    if (differences.doomed.some(({ id }) => id === key.id)) return [];
    const { state = "", versionIds = [] } = reports?.get(key.id) ?? {};
    if (state !== "Enabled") {
      return `${name}: ${state === "" ? "it is absent" : `its state is ${state}`}`;
    }
    const lacksOne = application.versions.some(
      ({ id, isActive }) => isActive && !versionIds.includes(id),
    );
    return lacksOne ? `${name}: it lacks a version` : [];
  });
  const nameOf = ({ aliases, id }: Key): string => aliases[0] ?? id;
  return {
    unusable,
    withoutBackup: lackingBackup(used, backup),
    doomed: differences.doomed.map(nameOf),
    enabled: differences.enabled.map(nameOf),
  };
}

/** Names the used keys with a version that is newer than the last contact with a standby. */
export async function listUnsentKeys(deps: ServiceDeps, heardAt: number): Promise<string[]> {
  return (await listUsedKeys(deps))
    .filter(({ current }) => current.storedAt > heardAt)
    .map(({ name }) => `${name}: its active version is newer than the last contact`);
}
