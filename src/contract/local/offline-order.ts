// The command line's requests to the offline tool, which works on files that no node is using. A
// request is passed as JSON in one argument, so the command line need not know the storage format,
// and the tool need not know the command syntax.
import type { AuditFilter } from "../audit-search.ts";
import type { HostAndBasePort } from "./launch-order.ts";
import type { ArchiveQuery } from "../audit-activity.ts";

export type OfflineOrder =
  | FetchCredentialsOrder
  | VerifyBackupOrder
  | RestoreBackupOrder
  | ListBackupOrder
  | ExtractSecretOrder
  | InspectDataOrder
  | MakeAdministratorOrder
  | ForceNewClusterOrder
  | ReinstateOrder
  | MoveKeysOrder
  | VerifyAuditOrder
  | SearchAuditOrder
  | SummarizeArchiveOrder
  | FollowAuditOrder
  | LintPolicyOrder;

export interface SummarizeArchiveOrder extends ArchiveQuery {
  readonly kind: "summarize_archive";
  readonly paths: readonly string[];
}

export interface FetchCredentialsOrder {
  readonly kind: "fetch_credentials";
  readonly member: HostAndBasePort;
  /** `-` is standard input. */
  readonly clusterSecretFile: string;
  /** Absolute, because admin.env names the CA file in it. */
  readonly directory: string;
}

export interface LintPolicyOrder {
  readonly kind: "lint_policy";
  readonly files: readonly string[];
  /** Inferred from each policy's elements unless given. */
  readonly policyKind?: "identity" | "resource" | "session" | "trust" | undefined;
  /** A file of `StoredPolicies` as JSON, which can exceed the size of an argument. */
  readonly storedFile?: string | undefined;
}

export interface NamedPolicyText {
  /** For people, such as `trust policy of role/ci`. */
  readonly name: string;
  readonly kind: NonNullable<LintPolicyOrder["policyKind"]>;
  readonly text: string;
}

export interface StoredPolicies {
  readonly policies: readonly NamedPolicyText[];
  /** The policies and lists that the region did not return. */
  readonly unread: readonly { readonly name: string; readonly message: string }[];
}

/** How to decrypt the keys in a backup. The backup records which kind of seal it has. */
export interface UnsealChoice {
  /** A key file, or a file with a passphrase or shares, a line each; `-` is standard input. */
  readonly rootKeyFile?: string | undefined;
  /** Ask for the passphrase or the shares. */
  readonly unseal?: true | undefined;
  /** A key program and its arguments. */
  readonly keyProgram?: readonly [string, ...string[]] | undefined;
  /** A node's configuration: its unseal sources, and the S3 settings of its `backup` section. */
  readonly config?: string | undefined;
}

/** Paths may be relative: both processes have the same working directory. */
export interface VerifyBackupOrder extends UnsealChoice {
  readonly kind: "verify_backup";
  /** A file, a pipe, `-`, an S3 object, or a directory or S3 prefix for its newest backup. */
  readonly file: string;
  /** The directory for scratch data. Default: the system's temporary directory. */
  readonly scratchFolder?: string | undefined;
}

export interface RestoreBackupOrder extends UnsealChoice {
  readonly kind: "restore_backup";
  readonly file: string;
  /** The configuration of the node to restore. It supplies the data directory and node ID. */
  readonly config?: string | undefined;
  /** With `nodeId`, the alternative to `config`. */
  readonly dataDir?: string | undefined;
  readonly nodeId?: string | undefined;
  /** Generated if absent. */
  readonly clusterId?: string | undefined;
}

export interface ListBackupOrder extends UnsealChoice {
  readonly kind: "list_backup";
  readonly file: string;
  readonly prefix?: string | undefined;
}

/** Its result is a `BackedUpSecret`, as JSON on standard output. */
export interface ExtractSecretOrder extends UnsealChoice {
  readonly kind: "extract_secret";
  readonly file: string;
  readonly secretId: string;
  /** Every version that has a label, or one: the current one unless another is named. */
  readonly version:
    | "labelled"
    | { readonly versionId?: string | undefined; readonly stage?: string | undefined };
}

export interface BackedUpSecret {
  readonly backup: {
    readonly location: string;
    readonly clusterId: string;
    readonly region: string;
    readonly createdAt: number;
  };
  readonly name: string;
  readonly arn: string;
  readonly settings: {
    readonly description?: string | undefined;
    readonly type?: string | undefined;
    readonly kmsKeyId?: string | undefined;
    readonly tags?: readonly { readonly key: string; readonly value: string }[] | undefined;
  };
  readonly resourcePolicy: string | undefined;
  /** Present if rotation was on. */
  readonly rotationFunction: string | undefined;
  /** Present if it was a replica. */
  readonly primaryRegion: string | undefined;
  readonly replicaRegions: readonly string[];
  readonly versions: readonly BackedUpVersion[];
}

export interface BackedUpVersion {
  readonly versionId: string;
  readonly stages: readonly string[];
  readonly createdAt: number;
  readonly value: { readonly text: string } | { readonly base64: string };
}

export interface InspectDataOrder {
  readonly kind: "inspect_data";
  readonly dataDirs: readonly string[];
}

export interface ForceNewClusterOrder {
  readonly kind: "force_new_cluster";
  readonly dataDir: string;
  /** The data directories of other surviving members. None may be ahead of `dataDir`. */
  readonly peerDataDirs: readonly string[];
  /** Generated if absent. */
  readonly clusterId?: string | undefined;
  /** The old cluster's ID, as confirmation. If absent, the operator is prompted for it. */
  readonly typedClusterId?: string | undefined;
}

export interface ReinstateOrder {
  readonly kind: "reinstate";
  readonly dataDir: string;
}

/** Both paths are absolute, because the configuration will name the new place of the key. */
export interface MoveKeysOrder {
  readonly kind: "move_keys";
  readonly dataDir: string;
  readonly to: string;
}

export interface MakeAdministratorOrder {
  readonly kind: "make_administrator";
  /** The file to write, for use in the configurations of a region's nodes. */
  readonly file: string;
  readonly account: string;
}

export interface VerifyAuditOrder {
  readonly kind: "verify_audit";
  /** Audit log directories, single files in them, or archives. */
  readonly paths: readonly string[];
  /** In an archive, older records are not required. ISO 8601. */
  readonly since?: string | undefined;
  /** The audit heads that the region has committed. Absent if the region was not queried. */
  readonly heads?: readonly AuditHeadDetail[] | undefined;
  /** Why the region was not queried, as a clause that ends a message. */
  readonly notAsked?: string | undefined;
  /** Present if the heads come from a region on hold, and so may be out of date. */
  readonly holdNotice?: string | undefined;
  /** The region's audit verification key, in hexadecimal. Without it, signatures prove nothing. */
  readonly publicKey?: string | undefined;
  /** The keys from before each restore with new keys, with the heads of their logs. */
  readonly formerKeys?: readonly Pick<VerifyAuditOrder, "publicKey" | "heads">[] | undefined;
}

/** The last record of a node's audit log that the region has committed. */
export interface AuditHeadDetail {
  readonly nodeId: string;
  readonly chainId: string;
  readonly seq: number;
  readonly hash: string;
  readonly notedAt?: number | undefined;
}

export interface SearchAuditOrder extends AuditFilter {
  readonly kind: "search_audit";
  readonly paths: readonly string[];
  /** The maximum number of records to return. The newest matches are kept. */
  readonly limit: number;
}

/** Prints the newest records, then each new record as it is written. */
export interface FollowAuditOrder extends Pick<SearchAuditOrder, "paths" | "limit"> {
  readonly kind: "follow_audit";
}

/** The offline tool's exit codes: success, a rejected request, and a usage error. */
export const offlineExitCodes = { done: 0, refused: 1, usage: 2 } as const;
