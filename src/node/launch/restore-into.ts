// The first start of `holdfast server restore`: the backup becomes the data of a new cluster, and
// supplies the region, the account, the kind of seal and the settings for its configuration.
import { existsSync, readFileSync } from "node:fs";
import { basename } from "node:path";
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
import type { UnsealChoice } from "../../contract/local/offline-order.ts";
import { KeyCommandError } from "../../core/crypto/key-command.ts";
import type { OpenConverter } from "../offline/restore-backup.ts";
import { OfflineRefusal } from "../offline/report.ts";
import { autoConfiguration } from "./auto-start.ts";
import { beginBootstrap } from "./first-user.ts";
import { requireNoRegionAt } from "../preflight.ts";

type Order = (RestoreOrder | AutoOrder) & Pick<RestoreOrder, "file" | "unsealFile" | "newKeys">;

/** Includes `--new-keys`, so that adding it later cannot silently start on the old keys. */
function sourceOf({ file, newKeys }: Order): string {
  return newKeys === true ? `${file}\n--new-keys` : file;
}

/** Whether the directory was restored by the same order. */
export function isRestoredBy(order: RestoreOrder, { restoredFrom }: NodeDirectory): boolean {
  return existsSync(restoredFrom) && readFileSync(restoredFrom, "utf8") === sourceOf(order);
}

/** `stored` is the configuration of a node that lost its data: its settings are kept. */
export async function restoreInto(
  order: Order,
  directory: NodeDirectory,
  stored: ConfigurationFile | undefined,
  onNotice: (message: string) => void,
): Promise<ConfigurationFile> {
  await requireNoRegionAt(addressesOf(order).listen.peer, directory);
  const keys =
    order.kind === "restore" && order.newKeys === true
      ? await newKeys(order, directory)
      : sameKeys(order, directory);
  const { restoreBackup } = await import("../offline/restore-backup.ts");
  let file: ConfigurationFile | undefined;
  try {
    await restoreBackup(
      {
        kind: "restore_backup",
        file: order.file,
        dataDir: directory.store,
        nodeId: "new",
        ...keys.proof,
      },
      ({ clusterId, region }, backup) => {
        const identity = { clusterId, region, nodeId: numberedNodeId(region, 1) };
        const account = backup.account ?? defaults.account;
        if (order.kind === "auto") requireSameHome(order, { region, account });
        const { unseal, keyFile } = keys.sealOf(backup);
        const settings = { ...applicableSettings(backup.settings), ...stored };
        const configuration = newConfiguration({ ...settings, ...identity, account, ...unseal });
        file = withFlags(configuration, { ...order, keyFile });
        if (order.kind === "auto") file = autoConfiguration(file, order);
        // The data comes last and atomically: a crash before it restores again.
        beginBootstrap(directory, order);
        writeDurableFile(directory.restoredFrom, sourceOf(order), "owner");
        storeConfiguration(directory, file);
        const missing = missingSettings(backup.settings, configurationSchema.parse(file));
        if (missing === undefined) return identity;
        onNotice(missing);
        writeDurableFile(directory.missingSettings, missing, "owner");
        return identity;
      },
      keys.openConverter,
    );
  } catch (cause) {
    if (!(
      cause instanceof OfflineRefusal ||
      cause instanceof KeyCommandError ||
      (cause instanceof Error && "syscall" in cause)
    )) {
      throw cause;
    }
    throw new ConfigurationError(cause.message, { cause });
  }
  if (file === undefined) throw new Error("The restore wrote no configuration");
  return file;
}

interface KeyPlan {
  /** The key that the restore checks against the backup. */
  readonly proof?: UnsealChoice;
  readonly openConverter?: OpenConverter;
  readonly sealOf: (backup: CheckedBackup) => {
    readonly unseal: Partial<ConfigurationFile>;
    readonly keyFile: string | undefined;
  };
}

function sameKeys(order: Order, directory: NodeDirectory): KeyPlan {
  const ownKey = existsSync(directory.unsealKey) ? directory.unsealKey : undefined;
  const rootKeyFile = order.keyFile ?? order.unsealFile ?? ownKey;
  return {
    proof: { rootKeyFile, keyProgram: order.keyProgram },
    sealOf: (backup) => {
      const unseal = unsealOf(backup, { ...order, keyFile: rootKeyFile });
      const keyFile = order.keyFile ?? (unseal.unseal === undefined ? order.unsealFile : undefined);
      return { unseal, keyFile };
    },
  };
}

async function newKeys(order: RestoreOrder, directory: NodeDirectory): Promise<KeyPlan> {
  const { newKeysFor } = await import("../new-keys/new-keys.ts");
  // Always set, because an interrupted attempt may have stored another seal.
  const unseal: ConfigurationFile["unseal"] = [
    order.manualSeal
      ? { kind: "by_hand" }
      : { kind: "key_file", file: basename(directory.unsealKey) },
  ];
  return {
    openConverter: newKeysFor(order, directory),
    sealOf: () => ({ unseal: { unseal }, keyFile: order.keyFile }),
  };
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
