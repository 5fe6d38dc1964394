// What the nodes and their clients agree on about summarized audit records.
import type * as messages from "../generated/public-contract.ts";
import { callNames, operations } from "./operations.ts";

export type Activity = {
  readonly [Field in keyof messages.Activity]?: messages.Activity[Field] | undefined;
};

/** The operations that return or accept one value. A batch is recorded as several of them. */
const withValue = (side: "input" | "output"): readonly string[] =>
  callNames.filter((name) => "secretString" in operations[name][side]);
export const valueReads = withValue("output");
export const valueWrites = withValue("input");
/** The operations that accept or show a proposed value, whose version may never come to exist. */
export const proposalSightings: readonly string[] = ["CreateProposal", "GetProposal"];

/** The operations that open an application's ciphertext. Their target is the ID of its key. */
export const decryptions: readonly string[] = ["Decrypt", "ReEncrypt"];
/**
 * The caller of these operations knows a plaintext too, which it has supplied or received as a data
 * key. The key is the activity's `id`, and there is no target.
 */
export const encryptions: readonly string[] = ["Encrypt", "GenerateDataKey"];

/** Equal for the rows that differ only in their count and time. */
export function activityKey(activity: Activity): string {
  const { person, personName, principal, operation, target, id, request } = activity;
  return [person, personName, principal, operation, target, id, request].join("\n");
}

/** The states in which a value still needs changing, the most urgent first. */
export const exposedStates = {
  current: "the current value",
  partial: "a field of the current value",
  copy: "a credential that they saw in another secret",
  pending: "the pending value",
  previous: "the previous login, whose user may still work",
  token: "a Holdfast token that still works",
  proposal: "the value of a pending proposal",
  unverified: "changed, not verified",
  unknown: "a version that is lost or cannot be decrypted, and may be in use",
  denied: "a version that you may not check without DescribeSecret",
  plain: "a setting that is marked as plain",
} as const;

export type VersionState =
  | Exclude<keyof typeof exposedStates, "copy" | "token" | "proposal">
  | "replaced"
  | "absent";

/** Bounds a client's memory. */
export const maxActivities = 200_000;

export interface ArchiveQuery {
  /** From SummarizeAuditResponse. */
  readonly filter: string;
  /** By chain: the first record that its node has counted. */
  readonly counted: Readonly<Record<string, number>>;
}

export interface ArchivedLog {
  readonly region: string;
  readonly nodeId: string;
  /** The time of the first record that was read. */
  readonly from: number;
  /** The last record that was read. */
  readonly last: { readonly chainId: string; readonly seq: number };
  /** This copy does not end with its node's shutdown, so later records may exist. */
  readonly isCutShort?: boolean;
  readonly activities: readonly Activity[];
  readonly gaps: readonly string[];
}
