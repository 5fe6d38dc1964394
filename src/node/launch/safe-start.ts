// What `holdfast server` requires before it creates a region. A copy of the data directory and the
// backups must reveal nothing, and the loss of the data directory must lose nothing.
import { existsSync, readFileSync } from "node:fs";
import { resolve } from "node:path";
import { ConfigurationError } from "../../base/configuration-error.ts";
import { variablesIn } from "../../base/env-file.ts";
import { commandLine, quotedCommand } from "../../contract/commands/remedy.ts";
import {
  chooseAdminDir,
  joinWords,
  usualKeyFile,
  usualKeyFolder,
  type AutoOrder,
  type HostAndBasePort,
  type InitOrder,
  type RestoreOrder,
} from "../../contract/local/launch-order.ts";
import type { ConfigurationFile } from "../config/config.ts";
import { adminFiles, isInside, type NodeDirectory } from "../config/node-directory.ts";
import { requireWritableDirectory } from "../start-check.ts";
import { findBackupFolder, findEarlierBackups } from "./earlier-backups.ts";

type Order = InitOrder | AutoOrder | RestoreOrder;

/** `file` has the seal and the backups that the flags ask for. Throws `ConfigurationError`. */
export function requireSafeFlags(order: Order, file: ConfigurationFile): void {
  if (order.dev) return;
  const { dataDir } = order;
  const backups = findBackupFolder(file, dataDir);
  const isExposed = (path: string): boolean =>
    isInside(path, dataDir) || (backups !== undefined && isInside(path, backups));
  const keys = resolveKeyFiles(file, dataDir).concat(order.passphraseFile ?? []);
  const needs: string[] = [];
  let safe = order;
  if ((order.kind !== "restore" || order.newKeys) && keys.some(isExposed)) {
    needs.push("an unseal key outside its data directory and its backup folder");
    safe = { ...safe, keyFile: usualKeyFile, passphraseFile: undefined };
  }
  if (order.kind !== "auto" && isExposed(chooseAdminDir(safe))) {
    needs.push("a folder for the administrator's credentials apart from its data and its backups");
    safe = { ...safe, adminDir: usualKeyFolder };
  }
  const lacksBackups = file.backup === undefined && !file.noBackups && order.kind !== "restore";
  if (lacksBackups || (backups !== undefined && isInside(backups, dataDir))) {
    needs.push("a destination for backups outside its data directory, or --no-backups");
    safe = { ...safe, backupTo: "/mnt/backups" };
  }
  if (needs.length === 0) return;
  throw new ConfigurationError(
    `The new region needs ${needs.join(", and ")}. For a trial, add --dev. For production, run a ` +
      `command such as "${formatCommand(safe)}"`,
  );
}

export function resolveKeyFiles({ unseal = [] }: ConfigurationFile, dataDir: string): string[] {
  return unseal.flatMap((each) => (each.kind === "key_file" ? resolve(dataDir, each.file) : []));
}

/** Throws `ConfigurationError`. */
export function requireAdminDir(
  order: InitOrder | RestoreOrder,
  { listen, advertise = listen }: ConfigurationFile,
  { root, bootstrapping }: NodeDirectory,
): void {
  try {
    requireWritableDirectory(chooseAdminDir(order));
  } catch (cause) {
    throw new ConfigurationError(
      `${(cause as Error).message}, which is for the key, admin.env and the join tokens: make it a directory that this user owns, or choose another with --key-file or --admin-dir`,
      { cause },
    );
  }
  const { adminEnv, unsealShares } = adminFiles(order);
  const remedy = "move that file away, or choose another folder with --admin-dir";
  const setsSeal = order.shares !== undefined || (order.kind === "restore" && order.newKeys);
  if (setsSeal && existsSync(unsealShares) && !existsSync(bootstrapping)) {
    throw new ConfigurationError(`${unsealShares} may open earlier backups: ${remedy}`);
  }
  if (order.kind !== "restore" || !existsSync(adminEnv) || isInside(adminEnv, root)) return;
  // A trial restore must not take over the scripts that use the running region's admin.env.
  const { HOLDFAST_ENDPOINT: other } = variablesIn(readFileSync(adminEnv, "utf8"));
  if (other === advertise.grpc) return;
  throw new ConfigurationError(`${adminEnv} is for a node at another address: ${remedy}`);
}

/**
 * An empty data directory may be that of a region whose disk is lost or not mounted. Its backups
 * and its admin.env are elsewhere, and so reveal that. Throws `ConfigurationError`.
 */
export async function requireNoEarlierRegion(
  order: InitOrder,
  file: ConfigurationFile,
  { root, bootstrapping }: NodeDirectory,
): Promise<void> {
  const { newest, problem } = await findEarlierBackups(file, order);
  if (problem !== undefined) {
    throw new ConfigurationError(
      `Cannot use the backup destination (${problem}). It may hold a region whose data is lost, ` +
        `which needs ${quotedCommand("server restore")}: mount, create or repair it, and run this again`,
    );
  }
  if (newest !== undefined) {
    if (newest.clusterId === order.replaces) return;
    const restore = formatCommand({ ...order, kind: "restore", file: newest.location });
    throw new ConfigurationError(
      `${root} is empty, but the region ${file.region} has backups, so its data seems to be lost. ` +
        `Mount its disk, or run "${restore}". To create an empty region that its standby will ` +
        `fill, add --replaces ${newest.clusterId}`,
    );
  }
  const { adminEnv, pendingAdminEnv } = adminFiles(order);
  const others = existsSync(bootstrapping) ? [adminEnv] : [adminEnv, pendingAdminEnv];
  const earlier = others.find((path) => existsSync(path));
  if (earlier === undefined) return;
  throw new ConfigurationError(
    `${root} is empty, but ${earlier} belongs to an earlier region. If that is this region, mount ` +
      `its disk or use ${quotedCommand("server restore")}. Otherwise move that file away, or ` +
      "choose another folder with --admin-dir",
  );
}

/** Returns a command line with all flags of the order, also those that variables have set. */
function formatCommand(order: Order): string {
  const { dataDir, site, hostName, tlsCert, tlsKey, tlsCa, trustedProxy, preferLeader } = order;
  const { keyFile, keyProgram, passphraseFile, adminDir, dev } = order;
  const { backupTo, backupEvery, backupKeep, noBackups, auditArchive } = order;
  const network = { site, hostName, tlsCert, tlsKey, tlsCa, trustedProxy, preferLeader };
  const keys = { keyFile, passphraseFile, adminDir, dev };
  const backups = { backupTo, backupEvery, backupKeep, noBackups, auditArchive };
  const flags = {
    dataDir,
    advertise: formatAddress(order.advertise),
    listen: formatAddress(order.listen),
    ...network,
    ...keys,
    keyProgram: keyProgram && joinWords(keyProgram),
    ...backups,
  };
  if (order.kind === "restore") {
    const { file, unsealFile, newKeys, unsealProgram } = order;
    const seal = newKeys && { ...manualSealOf(order), newKeys };
    const old = { unsealFile, unsealProgram: unsealProgram && joinWords(unsealProgram) };
    return commandLine("server restore", file, { ...old, ...seal, ...flags });
  }
  const { region, account } = order;
  if (order.kind !== "auto") {
    return commandLine("server init", { region, account, ...flags, ...manualSealOf(order) });
  }
  const { clusterSecretFile, settings, bootstrapUntil } = order;
  const members = order.members.map(formatAddress).join();
  const own = { members, clusterSecretFile, settings, bootstrapUntil };
  return commandLine("server auto", { region, account, ...flags, ...own });
}

function manualSealOf({ passphrase, shares, threshold }: Order) {
  return { passphrase, shares, threshold };
}

function formatAddress(address: HostAndBasePort | undefined): string | undefined {
  if (address?.port === undefined) return address?.host;
  return `${address.host.includes(":") ? `[${address.host}]` : address.host}:${address.port}`;
}
