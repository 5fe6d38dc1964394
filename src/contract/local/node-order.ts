// The operator's requests to a node over its Unix socket, and the responses: one JSON value per
// line in each direction. Unseal keys are sent only over this socket, never over a network port.
import { createHash } from "node:crypto";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Problem } from "../health/finding.ts";

export type NodeOrder =
  | { readonly kind: "status" }
  /** Drops the keys from the node's memory. */
  | { readonly kind: "lock" }
  | { readonly kind: "unlock"; readonly proof: KeyProof }
  /**
   * Prepares a new seal for the root key, or generates the keys of a region that has none yet.
   * Nothing changes until `confirm_seal`.
   */
  | {
      readonly kind: "prepare_seal";
      /** Proofs for the current seal. A key that the node can fetch itself may be omitted. */
      readonly proofs: readonly KeyProof[];
      readonly next: NextSeal;
    }
  | { readonly kind: "confirm_seal"; readonly sealId: string }
  /** Issues a temporary administrator's token, which only this node accepts. */
  | { readonly kind: "make_administrator" };

/** Supplies the unseal key, or one share of it. */
export type KeyProof =
  /** The node fetches the key itself, as its configuration says. */
  | { readonly kind: "own_source" }
  | { readonly kind: "passphrase"; readonly passphrase: string }
  | { readonly kind: "share"; readonly share: string }
  /** An absolute path that the node can read. */
  | { readonly kind: "key_file"; readonly file: string };

/** The source of the key that will wrap the root key. */
export type NextSeal =
  | { readonly kind: "passphrase"; readonly passphrase: string }
  | { readonly kind: "shares"; readonly count: number; readonly threshold: number }
  | { readonly kind: "key_file"; readonly file: string }
  /** The program that the node's configuration names. */
  | { readonly kind: "command" };

export type SealKind = NextSeal["kind"];

export type OperatorResponse =
  | { readonly kind: "seal"; readonly seal: SealState; readonly restartProblem?: Problem }
  | {
      readonly kind: "prepared";
      readonly sealId: string;
      /** Returned only once, and never stored. */
      readonly shares: readonly string[];
    }
  | IssuedAdministrator
  | { readonly kind: "refused"; readonly sentence: string };

export interface IssuedAdministrator {
  readonly kind: "administrator";
  readonly token: string;
  /** The ARN under which the audit log records its calls. */
  readonly principal: string;
  /** ISO 8601. */
  readonly expiresAt: string;
  readonly region: string;
  /** The node's gRPC address. */
  readonly endpoint: string;
  /** Absent if the operator supplies the node's server certificate. */
  readonly caFile: string | undefined;
  /** The region in which users and tokens can be changed: `region`, unless it follows another. */
  readonly identityRegion: string;
}

/** Whether a node is unsealed, and which seal protects the region's keys. */
export interface SealState {
  readonly nodeId: string;
  readonly region: string;
  readonly leader: string | undefined;
  readonly isOpen: boolean;
  /** Why the node is sealed. */
  readonly reason: string | undefined;
  /** Absent: the region has no keys yet. */
  readonly kind: SealKind | undefined;
  readonly sealId: string | undefined;
  readonly shares: ShareProgress | undefined;
}

export interface ShareProgress {
  readonly setId: string;
  readonly count: number;
  readonly threshold: number;
  /** The shares that this node has received, numbered in the order in which they were issued. */
  readonly given: readonly number[];
}

/** The maximum length of a request or response line. */
export const longestOrder = 16 * 1024;

/** The kernel limits a Unix socket's path to 108 bytes on Linux and 104 on macOS. */
const socketPathLimit = 100;

/** Where a node listens for its operator unless its configuration says otherwise. */
export function nodeSocketOf(dataDir: string): string {
  const near = join(dataDir, "operator", "node.sock");
  if (Buffer.byteLength(near) <= socketPathLimit) return near;
  const digest = createHash("sha256").update(dataDir).digest("hex").slice(0, 16);
  return join(tmpdir(), `holdfast-node-${digest}`, "node.sock");
}
