// The lineage: the clusters that a state belonged to before its current one. It is a state row, so
// it reaches every node, snapshot and later backup. Region links and scheduled jobs with external
// effects consult it, because passwords and replicas elsewhere may be newer than a restored state.
import {
  clusterId,
  epochMs,
  logIndex,
  term,
  type ClusterId,
  type EpochMs,
} from "../../../base/ids.ts";
import type { LogPosition } from "../../raft/log-terms.ts";
import {
  counterOf,
  decodeAs,
  encodeAs,
  idOf,
  internal,
  MalformedBytesError,
} from "./internal-codec.ts";

/** One move of the state to a new cluster. */
export interface LineageStep {
  /** `restored`: from a backup. `forced`: from a survivor, its whole log treated as committed. */
  readonly kind: "restored" | "forced";
  /** The previous cluster. */
  readonly clusterId: ClusterId;
  /** The last entry of that cluster that is in the state. */
  readonly position: LogPosition;
  readonly at: EpochMs;
  /** When the backup was made, if there was one. */
  readonly backupAt: EpochMs | undefined;
  /** Where that cluster's members were. Absent if none is known, as in a step from 0.7.0. */
  readonly peerAddresses?: readonly string[];
}

const { LINEAGE_KIND_RESTORED: restored, LINEAGE_KIND_FORCED: forced } = internal.LineageKind;

/** Oldest first. */
export function encodeLineage(steps: readonly LineageStep[]): Uint8Array {
  return encodeAs(internal.LineageRow, {
    steps: steps.map(
      ({ kind, clusterId: cluster, position, at, backupAt, peerAddresses = [] }) => ({
        kind: kind === "restored" ? restored : forced,
        clusterId: cluster,
        index: position.index,
        term: position.term,
        atMs: at,
        backupAtMs: backupAt ?? 0,
        peerAddresses: [...peerAddresses],
      }),
    ),
  });
}

/** Throws `MalformedBytesError`. */
export function decodeLineage(bytes: Uint8Array): readonly LineageStep[] {
  return decodeAs(internal.LineageRow, bytes, "the lineage").steps.map((step) => {
    if (step.kind !== restored && step.kind !== forced) {
      throw new MalformedBytesError("Cannot read the lineage: a step has an unknown kind");
    }
    const backupAtMs = counterOf(step.backupAtMs, "the time of a backup");
    const peerAddresses = step.peerAddresses ?? [];
    return {
      kind: step.kind === restored ? "restored" : "forced",
      clusterId: clusterId(idOf(step.clusterId, "a former cluster")),
      position: {
        index: logIndex(counterOf(step.index, "a former index")),
        term: term(counterOf(step.term, "a former term")),
      },
      at: epochMs(counterOf(step.atMs, "the time of a step")),
      backupAt: backupAtMs === 0 ? undefined : epochMs(backupAtMs),
      ...(peerAddresses.length > 0 && { peerAddresses }),
    };
  });
}
