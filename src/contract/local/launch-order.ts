// What `holdfast server` and the node's process, its child, send each other over their IPC channel.
import { dirname } from "node:path";
import { shellQuoted } from "../../base/env-file.ts";
import type { NextSeal } from "./node-order.ts";

/** A host and the first of four consecutive ports. An IPv6 host has no brackets. */
export interface HostAndBasePort {
  readonly host: string;
  readonly port: number | undefined;
}

export const defaultBasePort = 7400;

/** The manual and the systemd unit keep the unseal key and the first credentials here. */
export const usualKeyFolder = "/etc/holdfast/keys";
export const usualKeyFile = `${usualKeyFolder}/unseal.key`;

/** The flags that `dev`, `init`, `join`, `restore` and `auto` share. Paths are absolute. */
export interface NodeFlags {
  readonly dataDir: string;
  readonly advertise?: HostAndBasePort | undefined;
  readonly listen?: HostAndBasePort | undefined;
  readonly site?: string | undefined;
  readonly preferLeader?: boolean | undefined;
  readonly hostName?: readonly string[] | undefined;
  readonly peer?: readonly { readonly id: string; readonly address: HostAndBasePort }[] | undefined;
  readonly tlsCert?: string | undefined;
  readonly tlsKey?: string | undefined;
  readonly tlsCa?: string | undefined;
  readonly trustedProxy?: readonly string[] | undefined;
  readonly backupTo?: string | undefined;
  readonly backupEvery?: string | undefined;
  readonly backupKeep?: number | undefined;
  readonly noBackups?: boolean | undefined;
  readonly auditArchive?: string | undefined;
  readonly logLevel?: string | undefined;
  readonly keyFile?: string | undefined;
  readonly keyProgram?: readonly [string, ...string[]] | undefined;
  readonly passphraseFile?: string | undefined;
  readonly passphrase?: true | undefined;
  readonly shares?: number | undefined;
  readonly threshold?: number | undefined;
  readonly adminDir?: string | undefined;
  /** The node is for a trial, so it may keep its key and credentials in its data directory. */
  readonly dev?: boolean | undefined;
}

export function isUnsealedManually({
  passphrase,
  passphraseFile,
  shares,
}: Pick<NodeFlags, "passphrase" | "passphraseFile" | "shares">): boolean {
  return (passphrase ?? passphraseFile ?? shares) !== undefined;
}

/** Returns the folder in which a first start writes admin.env, the join tokens and any shares. */
export function chooseAdminDir(
  flags: NodeFlags & Pick<RestoreOrder, "unsealFile" | "newKeys">,
): string {
  const { adminDir, dev, dataDir, keyFile, passphraseFile, unsealFile, newKeys } = flags;
  const key = keyFile ?? passphraseFile ?? (newKeys ? undefined : unsealFile);
  return adminDir ?? (dev || key === undefined ? dataDir : dirname(key));
}

/** `holdfast server` sets this variable for its node if, and only if, it was given `--dev`. */
export function isDev(env: NodeJS.ProcessEnv): boolean {
  return env["HOLDFAST_DEV"] === "1";
}

/** Returns a key program and its arguments as the value of `--key-program`. */
export function joinWords(words: readonly string[]): string {
  return words.map((word) => (/\s/.test(word) ? shellQuoted(word) : word)).join(" ");
}

export interface InitOrder extends NodeFlags {
  readonly kind: "dev" | "init";
  /** Always given to `init`. */
  readonly region?: string | undefined;
  readonly account?: string | undefined;
  /** The ID of a lost cluster of this region, whose backups are then no reason to refuse. */
  readonly replaces?: string | undefined;
}

export interface JoinOrder extends NodeFlags {
  readonly kind: "join";
  /** Only the first start needs it. */
  readonly token: string | undefined;
}

export interface RestoreOrder extends NodeFlags {
  readonly kind: "restore";
  readonly file: string;
  /** The key file, or a file with the passphrase or shares: the backup says which. */
  readonly unsealFile?: string | undefined;
  /** Replaces every key. `keyFile`, `keyProgram` and `manualSeal` then describe the new seal. */
  readonly newKeys?: true | undefined;
  readonly manualSeal?: NextSeal | undefined;
  /** The backup's key program, if it is not `keyProgram`. */
  readonly unsealProgram?: NodeFlags["keyProgram"];
}

export interface AutoOrder extends NodeFlags {
  readonly kind: "auto";
  readonly region: string;
  readonly account?: string | undefined;
  readonly replaces?: InitOrder["replaces"];
  /** The same list on every member. */
  readonly members: readonly HostAndBasePort[];
  readonly clusterSecretFile: string;
  /** The platform's name for the zone of this machine. It is empty if the platform has none. */
  readonly zone?: string | undefined;
  /** A JSON file with further configuration keys. */
  readonly settings?: string | undefined;
  /** ISO 8601. No region is founded or restored after it. */
  readonly bootstrapUntil?: string | undefined;
  /** A backup to restore instead of founding an empty region. */
  readonly restoreFrom?: string | undefined;
  /** In seconds. */
  readonly stopWait: number;
}

/** For these orders, `holdfast server` writes the node's configuration file. */
export type ManagedOrder = AutoOrder | InitOrder | JoinOrder | RestoreOrder;

export type LaunchOrder =
  | ManagedOrder
  | { readonly kind: "run"; readonly config: string; readonly dev?: boolean | undefined };

export type LaunchEvent =
  /** A new region waits for its passphrase or shares to be set. */
  | { readonly kind: "needs_seal" }
  /** The node waits for the operator to unseal it. */
  | { readonly kind: "sealed" }
  | { readonly kind: "notice"; readonly message: string }
  | ReadyEvent;

export interface ReadyEvent {
  readonly kind: "ready";
  readonly nodeId: string;
  readonly region: string;
  readonly grpc: string;
  readonly https: string;
  /** Set if this start created the region or restored it. */
  readonly bootstrap: { readonly user: string; readonly joinTokens: readonly string[] } | undefined;
  /** Absent if the region has another seal than a key file. */
  readonly keyFile: string | undefined;
}
