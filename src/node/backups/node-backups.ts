// A node's part in backups: it makes them for callers, and on the region's schedule while it leads.
import { later } from "../../base/clock.ts";
import { BackupService } from "../../services/cluster/create-backup.ts";
import type { Parts, Surroundings } from "../node-parts.ts";
import { openStore } from "./open-store.ts";
import { ScheduledBackups } from "./scheduled-backups.ts";

export function backupsOf(
  { configuration, clock, log, onFatal }: Surroundings,
  { node, services }: Pick<Parts, "node" | "services">,
): Pick<Parts, "backups" | "schedule"> {
  const { clusterId, region, nodeId, backup: settings } = configuration;
  const identity = { clusterId, region, nodeId };
  const openSnapshot = () => node.openSnapshot();
  const shared = { group: node, identity, openSnapshot, clock, onCorruption: onFatal };
  // Its own service, so that a caller who reads a backup slowly cannot delay the schedule.
  const backups = new BackupService({ ...shared, authorize: () => undefined });
  const deps = { identity, services, backups, openStore, log, later, onFatal };
  return {
    backups: new BackupService({ ...shared, authorize: services.authorize }),
    schedule: settings && new ScheduledBackups({ ...deps, settings }),
  };
}
