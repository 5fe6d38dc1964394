// The state transitions of a rotation, as pure functions. The leader uses them to plan, and apply
// uses them when a value is written manually. Windows are in rotation-window.ts.
import { epochMs, type EpochMs } from "../../base/ids.ts";
import { samePasswordPrefix } from "../../contract/same-password.ts";
import {
  hourMs,
  nextWindow,
  windowAfterFailure,
  type RotationWindow,
  type WindowOrigin,
} from "./rotation-window.ts";
import type { Labels } from "./labels.ts";
import { parseRotationRules, type GivenRotationRules } from "./rotation-rules.ts";
import type { PartnerRotation, RotationRun, RotationStep, SecretRotation } from "./rotation.ts";
import {
  currentLabel,
  type SecretRecord,
  type VersionId,
  pendingLabel,
  previousLabel,
} from "./secret.ts";

/** The settings of a RotateSecret request. An absent field keeps its value. */
export interface RotationWish {
  readonly functionArn: string;
  readonly rules: GivenRotationRules | undefined;
  readonly partner: PartnerRotation | undefined;
  readonly principal: Uint8Array;
}

/** A secret whose rotation has been configured. */
export type RotatedSecret = SecretRecord & Required<Pick<SecretRecord, "rotation">>;

/** Enables rotation or changes its settings. The next window is counted from the last value. */
export function configured(
  secret: SecretRecord,
  { functionArn, rules, partner, principal }: RotationWish,
  now: EpochMs,
): SecretRotation {
  const before = secret.rotation;
  const rotation: SecretRotation = {
    revision: before?.revision ?? 0,
    isEnabled: true,
    functionArn,
    rules: rules ?? before?.rules,
    partner: partner ?? before?.partner,
    principal,
    rotatedAt: before?.rotatedAt,
    dueBy: undefined,
    window: undefined,
    run: before?.run,
    ...(before?.accepted && { accepted: before.accepted }),
  };
  return scheduled(rotation, { changedAt: lastValueAt(secret), now });
}

export interface NewRun extends Pick<RotationRun, "versionId" | "purpose" | "isScheduled"> {
  readonly now: EpochMs;
}

export function begun(
  rotation: SecretRotation,
  { versionId, purpose, isScheduled, now }: NewRun,
): SecretRotation {
  const run: RotationRun = {
    versionId,
    purpose,
    state: "running",
    startedAt: now,
    at: now,
    until: retriedUntil(rotation.window, now),
    attempt: 0,
    step: firstStep(purpose),
    refusedValues: 0,
    toldAt: reportOf(rotation, versionId),
    rotationToken: undefined,
    problem: undefined,
    ...(isScheduled && { isScheduled }),
  };
  return { ...rotation, run };
}

/** A resumed version may already be at the target. */
function reportOf({ run }: SecretRotation, versionId: VersionId): EpochMs | undefined {
  return run?.versionId === versionId ? run.toldAt : undefined;
}

/**
 * Resumes a waiting, failed or cancelled rotation now, with its pending version, and enables
 * rotation. Undefined if one is in progress.
 */
export function reattempted(
  secret: RotatedSecret,
  versionId: VersionId,
  now: EpochMs,
): SecretRotation | undefined {
  const { rotation } = secret;
  const { run, isEnabled } = rotation;
  if (run?.state === "running" && run.isScheduled && run.toldAt === undefined) {
    // An objection may be holding this run. It holds none that a caller has requested.
    const until = retriedUntil(rotation.window, now);
    return { ...rotation, run: { ...run, at: now, until, isScheduled: false } };
  }
  if (run?.state === "running" && run.at <= now) return undefined;
  if (run?.state === "running" && now <= run.until) {
    return { ...rotation, run: { ...run, at: now } };
  }
  const turnedOn = isEnabled ? rotation : configured(secret, rotation, now);
  return begun(turnedOn, { versionId, purpose: "rotation", now });
}

/** Every attempt restarts from the first step, with the same version. */
export function attempted(
  rotation: SecretRotation,
  run: RotationRun,
  rotationToken: string,
): SecretRotation {
  const [attempt, step] = [run.attempt + 1, firstStep(run.purpose)];
  return { ...rotation, run: { ...run, attempt, step, rotationToken } };
}

export function stepped(
  rotation: SecretRotation,
  run: RotationRun,
  step: RotationStep,
): SecretRotation {
  return { ...rotation, run: { ...run, step } };
}

/** The version is about to be sent, so from now on the target may have the value. */
export function withReport(
  rotation: SecretRotation,
  run: RotationRun,
  now: EpochMs,
): SecretRotation {
  return { ...rotation, run: { ...run, toldAt: now } };
}

/** Another attempt follows: with the same version, or a new one if the target rejected it. */
export function postponed(
  rotation: SecretRotation,
  run: RotationRun,
  { versionId, ...next }: Pick<RotationRun, "at" | "until" | "versionId"> & { problem: string },
): SecretRotation {
  const again = { ...run, ...next };
  if (versionId === run.versionId) return { ...rotation, run: again };
  const refusedValues = run.refusedValues + 1;
  return { ...rotation, run: { ...again, versionId, refusedValues, toldAt: undefined } };
}

export function succeeded(
  rotation: SecretRotation,
  run: RotationRun,
  now: EpochMs,
): SecretRotation {
  const ended = { ...rotation, run: { ...run, state: "succeeded", at: now } as const };
  if (run.purpose === "test") return ended;
  return scheduled({ ...ended, rotatedAt: now }, { changedAt: now, now });
}

/** Leaves `dueBy` unchanged, so it becomes overdue. The rotation is retried in the next window. */
export function failed(
  rotation: SecretRotation,
  run: RotationRun,
  { problem, now }: { readonly problem: string; readonly now: EpochMs },
): SecretRotation {
  const ended = { ...rotation, run: { ...run, state: "failed", at: now, problem } as const };
  if (run.purpose === "test" || !rotation.isEnabled) return ended;
  return { ...ended, window: windowAfterFailure(rulesOf(rotation), now) };
}

/** AWS: CancelRotateSecret. Keeps the function and the rules. */
export function cancelled(rotation: SecretRotation, now: EpochMs): SecretRotation {
  return {
    ...rotation,
    isEnabled: false,
    dueBy: undefined,
    window: undefined,
    run: given(rotation.run, "cancelled", now),
  };
}

/** A manually written current value counts as a rotation, and ends the one in progress. */
function overtaken(rotation: SecretRotation, now: EpochMs): SecretRotation {
  return scheduled(abandoned(rotation, now), { changedAt: now, now });
}

function abandoned(rotation: SecretRotation, now: EpochMs): SecretRotation {
  const { revision, run } = rotation;
  return { ...rotation, revision: revision + 1, run: given(run, "abandoned", now) };
}

/** The retry deadline: the end of the open window, but at least an hour from now. */
function retriedUntil(window: RotationWindow | undefined, now: EpochMs): EpochMs {
  const leastUntil = epochMs(Math.min(now + hourMs, Number.MAX_SAFE_INTEGER));
  const isOpenNow = window !== undefined && window.opensAt <= now && window.closesAt > leastUntil;
  return isOpenNow ? window.closesAt : leastUntil;
}

/** A run that has not reached a final state. */
export function isOpen(run: RotationRun | undefined): run is RotationRun {
  return run?.state === "running" || run?.state === "failed";
}

function given(
  run: RotationRun | undefined,
  state: "abandoned" | "cancelled",
  at: EpochMs,
): RotationRun | undefined {
  return isOpen(run) ? { ...run, state, at } : run;
}

function firstStep(purpose: RotationRun["purpose"]): RotationStep {
  return purpose === "test" ? "test" : "create";
}

function scheduled(rotation: SecretRotation, origin: WindowOrigin): SecretRotation {
  if (!rotation.isEnabled) return rotation;
  const window = nextWindow(rulesOf(rotation), origin);
  return { ...rotation, window, dueBy: window?.closesAt };
}

/** The rules were valid when stored. Rules that no longer parse count as none. */
function rulesOf({ rules }: SecretRotation): Parameters<typeof nextWindow>[0] {
  const parsed = parseRotationRules(rules ?? {});
  return parsed.ok ? parsed.reply : { schedule: undefined, durationHours: undefined };
}

/**
 * Returns when the credential last changed, from which a new schedule counts. A set-up's version
 * has the password of the version that it replaced. If a set-up also wrote that version, the last
 * rotation or the secret's creation counts, which may be too early but never postpones a rotation.
 */
export function lastValueAt({ labels, versions, createdAt, rotation }: SecretRecord): EpochMs {
  const current = labels.get(currentLabel);
  const isKept = (id: VersionId | undefined): boolean =>
    id?.startsWith(samePasswordPrefix) === true;
  const changed = isKept(current) ? labels.get(previousLabel) : current;
  const version = changed === undefined || isKept(changed) ? undefined : versions.get(changed);
  const valueAt = version?.createdAt ?? createdAt;
  const rotatedAt = rotation?.rotatedAt ?? valueAt;
  return rotatedAt > valueAt ? rotatedAt : valueAt;
}

// How manual label moves affect a rotation (AWS: "Troubleshoot rotation").

export interface MovedByHand {
  /** The new version, if the labels moved because a value was written. */
  readonly written: VersionId | undefined;
  readonly keepsSchedule?: true | undefined;
  readonly at: EpochMs;
}

/**
 * A new current value that the rotation did not write counts as a rotation: the one in progress is
 * abandoned, and its version loses AWSPENDING. A rotation whose version loses AWSPENDING without
 * becoming current is abandoned too.
 *
 * A write with `keepsSchedule` leaves the due date as it is. It still abandons the rotation in
 * progress, whose pending version would bring the login's former fields back.
 */
export function withRotation(
  secret: SecretRecord,
  moved: Labels,
  { written, keepsSchedule, at }: MovedByHand,
): { readonly labels: Labels; readonly rotation?: SecretRotation } {
  const { rotation } = secret;
  if (rotation === undefined) return { labels: moved };
  const own = isOpen(rotation.run) ? rotation.run.versionId : undefined;
  if (written !== undefined && written !== own && written === moved.get(currentLabel)) {
    const labels = new Map(moved);
    if (own !== undefined && labels.get(pendingLabel) === own) labels.delete(pendingLabel);
    return { labels, rotation: keepsSchedule ? abandoned(rotation, at) : overtaken(rotation, at) };
  }
  const isLost = own !== undefined && hasLostPending(secret.labels, moved, own);
  return { labels: moved, rotation: isLost ? abandoned(rotation, at) : rotation };
}

/** A version without a value holds AWSPENDING implicitly, as long as no other version has it. */
function hasLostPending(before: Labels, after: Labels, own: VersionId): boolean {
  const pending = after.get(pendingLabel);
  if (own === pending || own === after.get(currentLabel)) return false;
  return pending !== undefined || before.get(pendingLabel) === own;
}

/** Removing AWSPENDING from a version that never got a value removes the version. */
export function withoutEmptyVersion(secret: SecretRecord, at: EpochMs): SecretRecord {
  const { rotation } = secret;
  if (rotation === undefined) return secret;
  return { ...secret, changedAt: at, rotation: abandoned(rotation, at) };
}
