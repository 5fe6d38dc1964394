// The first start of `holdfast server restore`: the backup becomes the data of a new cluster, and
// supplies the region, the account, the kind of seal and the settings for its configuration.
import { existsSync, readFileSync } from "node:fs";
import { ConfigurationError } from "../../base/configuration-error.ts";
import { writeDurableFile } from "../../base/whole-file.ts";
import { numberedNodeId } from "../../contract/join-token.ts";
import type { AutoOrder, NodeFlags, RestoreOrder } from "../../contract/local/launch-order.ts";
import { configurationSchema, type ConfigurationFile } from "../config/config.ts";
import {
  addressesOf,
  defaults,
  newConfiguration,
  storeConfiguration,
  withFlags,
  type NodeDirectory,
} from "../config/node-directory.ts";
import { applicableSettings, missingSettings } from "../config/region-settings.ts";
import type { CheckedBackup } from "../offline/backup-details.ts";
import { OfflineRefusal } from "../offline/report.ts";
import { autoConfiguration } from "./auto-start.ts";
import { createPendingCredentials } from "./first-user.ts";
import { requireNoRegionAt } from "./preflight.ts";

/** The backup that the directory was restored from, as it was named then. */
export function restoredFrom(directory: NodeDirectory): string | undefined {
  return existsSync(directory.restoredFrom)
    ? readFileSync(directory.restoredFrom, "utf8")
    : undefined;
}

/** `stored` is the configuration of a node that lost its data: its settings are kept. */
export async function restoreInto(
  order: (RestoreOrder | AutoOrder) & Pick<RestoreOrder, "file" | "unsealFile">,
  directory: NodeDirectory,
  stored: ConfigurationFile | undefined,
  onNotice: (message: string) => void,
): Promise<ConfigurationFile> {
  await requireNoRegionAt(addressesOf(order).listen.peer, directory);
  const ownKey = existsSync(directory.unsealKey) ? directory.unsealKey : undefined;
  const rootKeyFile = order.keyFile ?? order.unsealFile ?? ownKey;
  const { restoreBackup } = await import("../offline/restore-backup.ts");
  let file: ConfigurationFile | undefined;
  try {
    await restoreBackup(
      {
        kind: "restore_backup",
        file: order.file,
        dataDir: directory.store,
        nodeId: "new",
        rootKeyFile,
        keyProgram: order.keyProgram,
      },
      ({ clusterId, region }, backup) => {
        const identity = { clusterId, region, nodeId: numberedNodeId(region, 1) };
        const account = backup.account ?? defaults.account;
        if (order.kind === "auto") requireSameHome(order, { region, account });
        const unseal = unsealOf(backup, { ...order, keyFile: rootKeyFile });
        const keyFile =
          order.keyFile ?? (unseal.unseal === undefined ? order.unsealFile : undefined);
        const settings = { ...applicableSettings(backup.settings), ...stored };
        const configuration = newConfiguration({ ...settings, ...identity, account, ...unseal });
        file = withFlags(configuration, { ...order, keyFile });
        if (order.kind === "auto") file = autoConfiguration(file, order);
        // The data comes last and atomically: a crash before it restores again.
        createPendingCredentials(directory, order, clusterId);
        writeDurableFile(directory.restoredFrom, order.file, "owner");
        storeConfiguration(directory, file);
        const missing = missingSettings(backup.settings, configurationSchema.parse(file));
        if (missing !== undefined) onNotice(missing);
        return identity;
      },
    );
  } catch (cause) {
    if (!(cause instanceof OfflineRefusal || (cause instanceof Error && "syscall" in cause))) {
      throw cause;
    }
    throw new ConfigurationError(cause.message, { cause });
  }
  if (file === undefined) throw new Error("The restore wrote no configuration");
  return file;
}

function requireSameHome(order: AutoOrder, backup: Record<"region" | "account", string>): void {
  const { region, account = defaults.account } = order;
  if (region === backup.region && account === backup.account) return;
  throw new ConfigurationError(
    `The backup is of another region or account: set --region ${backup.region} and --account ${backup.account}`,
  );
}

function unsealOf({ keyring }: CheckedBackup, order: NodeFlags): Partial<ConfigurationFile> {
  const kind = keyring?.source?.kind ?? "key_file";
  if (kind === "passphrase" || kind === "shares") return { unseal: [{ kind: "by_hand" }] };
  if ((kind === "command" ? order.keyProgram : order.keyFile) !== undefined) return {};
  const flag = kind === "command" ? "--key-program" : "--key-file";
  throw new ConfigurationError(
    `The backup cannot be opened without its region's unseal key: run this again with ${flag}`,
  );
}
