// What `holdfast server` and the node's process, its child, send each other over their IPC channel.
import type { NextSeal } from "./node-order.ts";

/** A host and the first of four consecutive ports. An IPv6 host has no brackets. */
export interface HostAndBasePort {
  readonly host: string;
  readonly port: number | undefined;
}

export const defaultBasePort = 7400;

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
  readonly auditArchive?: string | undefined;
  readonly logLevel?: string | undefined;
  readonly keyFile?: string | undefined;
  readonly keyProgram?: readonly [string, ...string[]] | undefined;
}

export interface InitOrder extends NodeFlags {
  readonly kind: "dev" | "init";
  /** Always given to `init`. */
  readonly region?: string | undefined;
  readonly account?: string | undefined;
  /** The operator unseals the region with a passphrase or shares. */
  readonly isUnsealedManually: boolean;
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
  readonly isUnsealedManually: boolean;
  /** The same list on every member. Only the first may found the region. */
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

export type LaunchOrder =
  | AutoOrder
  | InitOrder
  | JoinOrder
  | RestoreOrder
  | { readonly kind: "run"; readonly config: string };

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
  /** The unseal key file, if it is in the node's directory. */
  readonly keyBesideData: string | undefined;
}
