// How a secret is rotated, and how far its newest rotation has come. It is part of the secret's
// record, so that a value written by hand and the rotation it ends are one change.
import { epochMs, type EpochMs } from "../base/ids.ts";
import type { GivenRotationRules } from "./rotation-rules.ts";
import type { RotationWindow } from "./rotation-window.ts";
import { currentLabel, pendingLabel, type SecretRecord, type VersionId } from "./secret.ts";

/** AWS: RotateSecret. */
export interface SecretRotation {
  /** Counts its changes, from 1: whoever plans one says which it has seen. */
  readonly revision: number;
  /** False once it was cancelled, until it is asked for again. */
  readonly isEnabled: boolean;
  readonly functionArn: string;
  /** Absent when none were ever given. */
  readonly rules: GivenRotationRules | undefined;
  readonly partner: PartnerRotation | undefined;
  /** Who asked for it, written down as for another node. Other secrets are read in its name. */
  readonly principal: Uint8Array;
  /** AWS: LastRotatedDate. */
  readonly rotatedAt: EpochMs | undefined;
  /** The end of the window that was promised. Stays in the past while rotations fail. */
  readonly dueBy: EpochMs | undefined;
  /** When the next one begins by itself; absent without a schedule. */
  readonly window: RotationWindow | undefined;
  /** The newest one; absent until the first. */
  readonly run: RotationRun | undefined;
}

/** What a partner's rotation needs to know (AWS: ExternalSecretRotationMetadata). */
export interface PartnerRotation {
  readonly roleArn: string | undefined;
  readonly metadata: readonly { readonly key: string; readonly value: string }[];
}

export const rotationSteps = ["create", "set", "test", "finish"] as const;
export type RotationStep = (typeof rotationSteps)[number];

/** `test`: of the settings, with a copy of the current value (AWS: RotateImmediately). */
export const runPurposes = ["rotation", "test"] as const;
export type RunPurpose = (typeof runPurposes)[number];

/** `abandoned`: somebody else gave the secret a value, or took AWSPENDING off. */
export const runStates = ["running", "succeeded", "failed", "abandoned", "cancelled"] as const;
export type RunState = (typeof runStates)[number];

export interface RotationRun {
  /** The version it makes. It exists as AWSPENDING, without a value, until it is given one. */
  readonly versionId: VersionId;
  readonly purpose: RunPurpose;
  readonly state: RunState;
  readonly startedAt: EpochMs;
  /** When it came to its state; while it runs, when the next attempt may begin. */
  readonly at: EpochMs;
  /** An attempt that begins after this only finds out what the target has. */
  readonly until: EpochMs;
  /** Counts attempts, by whichever leader: whoever is at an earlier one has been overtaken. */
  readonly attempt: number;
  /** What comes next. */
  readonly step: RotationStep;
  readonly refusedValues: number;
  /**
   * When the target was about to be told of the version for the first time; absent: it has not
   * heard of it. Until it is known whether it took the value, the rotation does not end by itself.
   */
  readonly toldAt: EpochMs | undefined;
  /** AWS: RotationToken, of the attempt under way. It grants nothing: it tells attempts apart. */
  readonly rotationToken: string | undefined;
  /** Why the last attempt failed. Never a value. */
  readonly problem: string | undefined;
}

/**
 * The version that waits for its rotation to end: that of the rotation under way, or one that has
 * AWSPENDING and is not the current one (AWS: "Troubleshoot rotation").
 */
export function unfinishedVersion(
  secret: Pick<SecretRecord, "labels" | "versions" | "rotation">,
): VersionId | undefined {
  const run = secret.rotation?.run;
  if (run?.state === "running") return run.versionId;
  const pending = secret.labels.get(pendingLabel);
  if (pending !== undefined && pending !== secret.labels.get(currentLabel)) return pending;
  return emptyVersion(secret);
}

/**
 * The version of a rotation that has no value yet: it is shown, and no row holds it. That of a test
 * has one from the start, and is gone with the test.
 */
export function emptyVersion(
  secret: Pick<SecretRecord, "versions" | "rotation">,
): VersionId | undefined {
  return secret.rotation?.run?.purpose === "test" ? undefined : versionWithoutValue(secret);
}

/**
 * The same as commands are applied, where that of a test that failed counts too: another answer
 * needs a feature level.
 */
export function versionWithoutValue({
  versions,
  rotation,
}: Pick<SecretRecord, "versions" | "rotation">): VersionId | undefined {
  const run = rotation?.run;
  if (run === undefined || versions.has(run.versionId)) return undefined;
  return run.state === "running" || run.state === "failed" ? run.versionId : undefined;
}

/** AWS: NextRotationDate, the last second of the window: `23:59:59` where it ends with the day. */
export function nextRotationDate({ dueBy }: SecretRotation): EpochMs | undefined {
  return dueBy && epochMs(dueBy - 1_000);
}

/** When the leader has something to do for a rotation; nothing, if it is up to people. */
export function rotationDueAt({ arn, rotation }: SecretRecord): EpochMs | undefined {
  if (rotation === undefined) return undefined;
  const { run, window, isEnabled } = rotation;
  if (run?.state === "running") return run.at;
  return isEnabled && window !== undefined ? momentIn(window, arn) : undefined;
}

/** How much of a window is used to begin rotations; the rest is for trying again. */
const spread = 4;

/**
 * Secrets that share a window do not begin together. The moment follows from the secret alone, so
 * that a new leader does not draw another one.
 */
function momentIn({ opensAt, closesAt }: RotationWindow, arn: string): EpochMs {
  const offset = numberHash(arn) % Math.max(1, Math.floor((closesAt - opensAt) / spread));
  return (opensAt + offset) as EpochMs;
}

// A number that a text always comes to, on every node and in every release: to spread things out,
// and for nothing that anybody could gain by guessing.

/** FNV-1a over UTF-16 units: 0 to 2^32 - 1. */
function numberHash(text: string): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < text.length; at += 1) {
    hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193) >>> 0;
  }
  return hash;
}
