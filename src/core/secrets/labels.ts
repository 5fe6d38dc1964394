// All the rules for moving staging labels. Commands only report the event.
import { type Refusal, accept, refuse, type Outcome } from "../../contract/errors/errors.ts";
import type { RotationRun } from "./rotation.ts";
import {
  currentLabel,
  pendingLabel,
  previousLabel,
  type SecretRecord,
  type StagingLabel,
  type VersionId,
} from "./secret.ts";

/** Maps each label to its version. See `SecretRecord.labels` for the invariants. */
export type Labels = SecretRecord["labels"];

/** What happened to the versions of one secret. */
export type LabelEvent = ValueWritten | StageUpdated;

/** The progress of the rotation that creates a version. */
export type RotatedVersion = Pick<RotationRun, "versionId" | "purpose" | "state">;

/** A new version is about to exist. */
export interface ValueWritten {
  readonly kind: "value_written";
  readonly versionId: VersionId;
  /** Absent: the new version becomes the current one. */
  readonly stages: readonly StagingLabel[] | undefined;
}

/** A caller moves one label manually (AWS: UpdateSecretVersionStage). */
export interface StageUpdated {
  readonly kind: "stage_updated";
  readonly label: StagingLabel;
  readonly removeFrom: VersionId | undefined;
  readonly moveTo: VersionId | undefined;
}

/**
 * Returns the labels after an event.
 *
 * The version that loses AWSCURRENT always gets AWSPREVIOUS, whatever else was requested. Other
 * labels move only if the event names them, with one exception: a new *value* that takes AWSCURRENT
 * also removes AWSPENDING from the formerly current version, while a manual move leaves AWSPENDING
 * alone (both recorded from AWS).
 *
 * `limit` bounds the labels of all versions together, including those that move automatically. A
 * secret that already exceeds it, because it was lowered, may still move its existing labels.
 *
 * Rejects with `too_many_labels`; for a manual move also with `label_change_missing`,
 * `version_not_found`, `label_not_held`, `label_holder_required` and `current_label_required`.
 */
export function moveLabels(
  secret: Pick<SecretRecord, "versions" | "labels">,
  event: LabelEvent,
  limit: number,
): Outcome<Labels, undefined> {
  const moved =
    event.kind === "value_written"
      ? accept(labelsAfterWrite(secret.labels, event), undefined)
      : labelsAfterUpdate(secret, event);
  if (!moved.ok) return moved;
  const count = moved.state.size;
  if (count > limit && count > secret.labels.size) return refuse("too_many_labels", { limit });
  return moved;
}

/**
 * Returns the labels after a rotation's state changes. While it runs, AWSPENDING is on its version
 * or on none. Success makes the version current and removes AWSPENDING. Failure or cancellation
 * leaves AWSPENDING in place, as AWS does, except after a test. No limit applies: a rotation adds
 * at most AWSPREVIOUS, and removes AWSPENDING.
 */
export function labelsInRotation(before: Labels, { versionId, ...run }: RotatedVersion): Labels {
  const after = new Map(before);
  const isTest = run.purpose === "test";
  if (run.state === "running" && before.get(pendingLabel) !== versionId) after.delete(pendingLabel);
  const isOver = isTest ? run.state !== "running" : endsPending.has(run.state);
  if (isOver && before.get(pendingLabel) === versionId) after.delete(pendingLabel);
  if (run.state === "succeeded" && !isTest) {
    makeCurrent(after, before.get(currentLabel), versionId);
  }
  return after;
}

const endsPending: ReadonlySet<RotatedVersion["state"]> = new Set(["succeeded", "abandoned"]);

/** The labels on one version, sorted: AWS promises no order, and a stable one is easier to read. */
export function labelsOn(labels: Labels, versionId: VersionId): readonly StagingLabel[] {
  const own: StagingLabel[] = [];
  labels.forEach((holder, label) => {
    if (holder === versionId) own.push(label);
  });
  return own.length > 1 ? own.sort() : own;
}

/** The versions that carry a label. The others are deprecated and may be pruned. */
export function labelledVersions(labels: Labels): ReadonlySet<VersionId> {
  return new Set(labels.values());
}

function labelsAfterWrite(before: Labels, { versionId, stages }: ValueWritten): Labels {
  const after = copyOf(before);
  const former = before.get(currentLabel);
  for (const label of stages ?? []) after.set(label, versionId);

  // A secret with a version always has a current one, even if the caller named other labels only.
  const becomesCurrent =
    stages === undefined || stages.includes(currentLabel) || former === undefined;
  if (!becomesCurrent) return after;
  if (after.get(pendingLabel) === former) after.delete(pendingLabel);
  makeCurrent(after, former, versionId);
  return after;
}

/** Equivalent to `new Map(labels)`, but does not allocate a pair for each entry. */
function copyOf(labels: Labels): Map<StagingLabel, VersionId> {
  const copy = new Map<StagingLabel, VersionId>();
  labels.forEach((versionId, label) => copy.set(label, versionId));
  return copy;
}

function labelsAfterUpdate(
  secret: Pick<SecretRecord, "versions" | "labels">,
  event: StageUpdated,
): Outcome<Labels, undefined> {
  const refusal = versionRefusal(secret, event) ?? holderRefusal(secret.labels, event);
  if (refusal !== undefined) return { ok: false, refusal };

  const { label, moveTo } = event;
  const after = new Map(secret.labels);
  if (moveTo === undefined) after.delete(label);
  else if (label === currentLabel) makeCurrent(after, secret.labels.get(label), moveTo);
  else after.set(label, moveTo);
  return accept(after, undefined);
}

function versionRefusal(
  { versions }: Pick<SecretRecord, "versions">,
  { removeFrom, moveTo }: StageUpdated,
): Refusal | undefined {
  const named = [removeFrom, moveTo].filter((versionId) => versionId !== undefined);
  if (named.length === 0) return { code: "label_change_missing", facts: {} };
  const unknown = named.find((versionId) => !versions.has(versionId));
  return unknown === undefined
    ? undefined
    : { code: "version_not_found", facts: { versionId: unknown } };
}

/** The caller must name the version that loses a label, which prevents accidental moves. */
function holderRefusal(
  labels: Labels,
  { label, removeFrom, moveTo }: StageUpdated,
): Refusal | undefined {
  const holder = labels.get(label);
  if (removeFrom === undefined) {
    const isFree = holder === undefined || holder === moveTo;
    if (isFree) return undefined;
    return { code: "label_holder_required", facts: { label, versionId: holder } };
  }
  if (removeFrom !== holder) {
    return { code: "label_not_held", facts: { label, versionId: removeFrom } };
  }
  if (moveTo === undefined && label === currentLabel) {
    return { code: "current_label_required", facts: {} };
  }
  return undefined;
}

function makeCurrent(
  labels: Map<StagingLabel, VersionId>,
  former: VersionId | undefined,
  versionId: VersionId,
): void {
  labels.set(currentLabel, versionId);
  if (former !== undefined && former !== versionId) labels.set(previousLabel, former);
}
