// Looks for the backups of a region that a node without data is about to create.
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { messageOf } from "../../base/errors.ts";
import type { NodeFlags } from "../../contract/local/launch-order.ts";
import {
  backupSection,
  openStore,
  parseBackupName,
  withBackupPaths,
} from "../../features/backups/api.ts";
import type { ConfigurationFile } from "../config/config.ts";
import type { EarlierBackups } from "../discovery/protocol.ts";
import { requireWritableDirectory } from "../start-check.ts";

const listingMs = 30_000;

/** Returns undefined for a bucket too. */
export function findBackupFolder({ backup }: ConfigurationFile, root: string): string | undefined {
  return backup?.to.includes("://") === false ? resolve(root, backup.to) : undefined;
}

/** Never rejects. */
export async function findEarlierBackups(
  file: ConfigurationFile,
  { dataDir: root, dev }: NodeFlags,
): Promise<EarlierBackups> {
  const { backup, region } = file;
  const folder = findBackupFolder(file, root);
  if (backup === undefined) return {};
  const settings = withBackupPaths(backupSection.parse(backup), (path) => resolve(root, path));
  try {
    if (folder !== undefined) {
      // If a share is not mounted, the folder is missing, or is empty and usually belongs to root.
      if (!existsSync(folder)) return dev ? {} : { problem: `${folder} does not exist` };
      requireWritableDirectory(folder);
    }
    const store = await openStore(settings, AbortSignal.timeout(listingMs));
    const ofRegion = (await store.list()).toSorted().flatMap((name) => {
      const { region: owner, clusterId } = parseBackupName(name) ?? {};
      if (owner !== region || clusterId === undefined) return [];
      return { name, clusterId, location: store.locationOf(name) };
    });
    return { newest: ofRegion.at(-1) };
  } catch (error) {
    return { problem: messageOf(error).replace(/\.$/, "") };
  }
}
