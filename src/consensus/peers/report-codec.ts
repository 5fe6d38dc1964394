// What nodes tell each other of themselves every second, as PeerFrames and back.
import { logIndex } from "../../base/ids.ts";
import {
  counterOf,
  MalformedBytesError,
  type Fields,
} from "../../storage/codecs/internal-codec.ts";
import { digestBytes, digestLength, digestOf } from "../../storage/state/state-digest.ts";
import type { Space } from "../../storage/disk-space.ts";
import type { Checkpoint } from "../checkpoints.ts";

export interface PeerReport {
  readonly space: Space;
  /** It is without the region's keys. */
  readonly isLocked: boolean;
  readonly checkpoints: readonly Checkpoint[];
  /** Empty if the node has none to compare. */
  readonly commonSettings: Uint8Array;
  /** Absent from a release that does not report it. */
  readonly wallClockMs?: number;
  /** Its release; absent from 0.1.0. */
  readonly version?: string;
}

/** Nobody tells more than a few; more are somebody's mistake. */
const checkpointsMax = 16;
const maxVersionLength = 64;

export function encodeReport(report: PeerReport): Fields<"PeerFrame"> {
  const { space, isLocked, checkpoints, commonSettings, wallClockMs, version } = report;
  return {
    report: {
      commonSettings,
      wallClockMs,
      version,
      lowSpace: space === "low",
      locked: isLocked,
      checkpoints: checkpoints.map(({ index, digest }) => ({ index, digest: digestBytes(digest) })),
    },
  };
}

/** Throws `MalformedBytesError` for anything but a report. */
export function decodeReport(report: Fields<"PeerReport">): PeerReport {
  const { lowSpace, locked, checkpoints, commonSettings } = report;
  const told = checkpoints ?? [];
  if (told.length > checkpointsMax) {
    throw new MalformedBytesError("Cannot read a report: it tells too much");
  }
  const wallClockMs = counterOf(report.wallClockMs, "a wall clock");
  const version = report.version?.slice(0, maxVersionLength) ?? "";
  return {
    ...(wallClockMs > 0 && { wallClockMs }),
    ...(version !== "" && { version }),
    space: lowSpace === true ? "low" : "enough",
    isLocked: locked === true,
    checkpoints: told.map(checkpointFrom),
    commonSettings: Uint8Array.from(commonSettings ?? []),
  };
}

function checkpointFrom({ index, digest }: Fields<"Checkpoint">): Checkpoint {
  if (digest?.length !== digestLength) {
    throw new MalformedBytesError("Cannot read a checkpoint: its digest has another length");
  }
  return { index: logIndex(counterOf(index, "a checkpoint's index")), digest: digestOf(digest) };
}
