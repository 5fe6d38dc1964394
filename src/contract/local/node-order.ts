// What the operator of a node asks of it on its own unix socket, and what it answers: one JSON
// value a line each way. Keys travel here and nowhere else: never over a port.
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
   * Makes another seal for the root key, or, where a region has no keys yet, its keys. Nothing is
   * changed before `confirm_seal`.
   */
  | {
      readonly kind: "prepare_seal";
      /** Of the seal that is there; what the node can fetch by itself need not be shown. */
      readonly proofs: readonly KeyProof[];
      readonly next: NextSeal;
    }
  | { readonly kind: "confirm_seal"; readonly sealId: string };

/** Shows the unseal key, or a part of it. */
export type KeyProof =
  /** The node fetches the key itself, as its configuration says. */
  | { readonly kind: "own_source" }
  | { readonly kind: "passphrase"; readonly passphrase: string }
  | { readonly kind: "share"; readonly share: string }
  /** An absolute path that the node can read. */
  | { readonly kind: "key_file"; readonly file: string };

/** What the root key is to be sealed with. */
export type NextSeal =
  | { readonly kind: "passphrase"; readonly passphrase: string }
  | { readonly kind: "shares"; readonly count: number; readonly threshold: number }
  | { readonly kind: "key_file"; readonly file: string }
  /** The program that the node's configuration names. */
  | { readonly kind: "command" };

export type SealKind = NextSeal["kind"];

export type NodeAnswer =
  | { readonly kind: "seal"; readonly seal: SealState; readonly restartProblem?: Problem }
  | {
      readonly kind: "prepared";
      readonly sealId: string;
      /** Shown once, and kept nowhere. */
      readonly shares: readonly string[];
    }
  | { readonly kind: "refused"; readonly sentence: string };

/** How a node stands to the region's keys. */
export interface SealState {
  readonly nodeId: string;
  readonly region: string;
  readonly leader: string | undefined;
  readonly isOpen: boolean;
  /** Why it is not open. */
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
  /** Which were given to this node, by the order they were handed out. */
  readonly given: readonly number[];
}

/** A line of either side is no longer than this. */
export const longestOrder = 16 * 1024;

/** What the kernel keeps for a unix socket's path is 108 bytes on Linux and 104 on macOS. */
const socketPathLimit = 100;

/** Where a node listens for its operator unless its configuration says otherwise. */
export function nodeSocketOf(dataDir: string): string {
  const near = join(dataDir, "operator", "node.sock");
  if (Buffer.byteLength(near) <= socketPathLimit) return near;
  const digest = createHash("sha256").update(dataDir).digest("hex").slice(0, 16);
  return join(tmpdir(), `holdfast-node-${digest}`, "node.sock");
}
