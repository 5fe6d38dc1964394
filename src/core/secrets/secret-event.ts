// The events that watchers of a secret receive: names, versions and labels, never a value.
import { regionOf, type SecretArn } from "../../base/arn.ts";
import type { EpochMs } from "../../base/ids.ts";
import type { RunState } from "./rotation.ts";
import { firstPlacement, isHiddenTombstone, isReplica, type Placement } from "./placement.ts";
import {
  currentLabel,
  pendingLabel,
  previousLabel,
  type SecretChange,
  type SecretRecord,
  type StagingLabel,
  type Tag,
  type VersionId,
} from "./secret.ts";

export type SecretEventKind =
  | "created"
  /** A new version or a manual move changed the labels, so a label may resolve to another value. */
  | "value_changed"
  /** Description, key, tags, policy or other settings. */
  | "described"
  | "deletion_planned"
  | "restored"
  | "removed"
  | RotationEventKind
  | MoveEventKind;

/** The primary region changed. Only webhooks read these; `at` is the secret's last change. */
type MoveEventKind =
  /** This region became the primary by a failover. */
  | "taken_over"
  /** It gave the secret to another region, with all of its changes. */
  | "handed_over"
  /** Another region took the secret, perhaps without the last changes. */
  | "superseded";

/** Rotation lifecycle events, named as in AWS (AWS: "CloudTrail entries"). */
type RotationEventKind =
  | "rotation_started"
  | "rotation_succeeded"
  | "rotation_failed"
  | "rotation_abandoned"
  | "test_rotation_started"
  | "test_rotation_succeeded"
  | "test_rotation_failed";

/** The secret as the change left it; for `removed`, as it was before. */
export interface SecretEvent {
  readonly kind: SecretEventKind;
  readonly name: string;
  readonly arn: SecretArn;
  /** When it happened, by the replicated state's clock. */
  readonly at: EpochMs;
  readonly labels: ReadonlyMap<StagingLabel, VersionId>;
  readonly tags: readonly Tag[];
  /** The previous tags, if the change modified them. */
  readonly formerTags?: readonly Tag[];
  /**
   * Of `value_changed`: the labels that moved, other than AWSPENDING and AWSPREVIOUS. Absent in the
   * usual case, which is AWSCURRENT alone.
   */
  readonly movedLabels?: readonly StagingLabel[];
  readonly isOfReplica?: true;
}

/** The events that a change emits. None if it changes nothing or only records a read. */
export function secretEventsOf(
  before: SecretRecord | undefined,
  change: SecretChange,
  at: EpochMs,
): readonly SecretEvent[] {
  const subject = change.secret ?? before;
  if (subject === undefined) return [];
  const { name, arn, labels, tags = [] } = subject;
  const isRetagged = before !== undefined && before.tags !== subject.tags;
  // A handover's document contains only changes that the former primary has already announced.
  const isOfReplica = isReplica(subject) || isReplica(existing(before) ?? subject);
  const events = [kindOf(before, change), rotationKindOf(before, change.secret)]
    .filter((kind) => kind !== undefined)
    .map((kind): SecretEvent => {
      const event = { kind, name, arn, at, labels, tags };
      const movedLabels = kind === "value_changed" ? unusualMoves(before, subject) : undefined;
      const moved = movedLabels === undefined ? event : { ...event, movedLabels };
      return isOfReplica ? { ...moved, isOfReplica: true } : moved;
    });
  return isRetagged ? events.map((event) => ({ ...event, formerTags: before.tags ?? [] })) : events;
}

export function isMove({ kind }: SecretEvent): boolean {
  return kind === "taken_over" || kind === "handed_over" || kind === "superseded";
}

/** `next` is undefined if another region removed the secret. */
export function moveEventOf(
  before: SecretRecord,
  next: Placement | undefined,
): SecretEvent | undefined {
  const kind = moveKindOf(before, next);
  const { name, arn, changedAt: at, labels, tags = [] } = before;
  return kind && { kind, name, arn, at, labels, tags };
}

function moveKindOf(before: SecretRecord, next: Placement | undefined): MoveEventKind | undefined {
  const here = regionOf(before.arn);
  const former = before.placement ?? firstPlacement(before.arn);
  if (next?.home === here) {
    return isReplica(before) && isFailover(former, next) ? "taken_over" : undefined;
  }
  if (former.home !== here) return undefined;
  return next?.grantedBy === here ? "handed_over" : "superseded";
}

/** Excludes a replica that became standalone: its family changes, and its old primary remains. */
function isFailover(former: Placement, next: Placement): boolean {
  return next.grantedBy === next.home && next.epoch > former.epoch && next.family === former.family;
}

function unusualMoves(
  before: SecretRecord | undefined,
  { labels }: SecretRecord,
): readonly StagingLabel[] | undefined {
  const former = before?.labels ?? labels;
  const moved: StagingLabel[] = [];
  for (const [label, version] of labels) if (former.get(label) !== version) moved.push(label);
  for (const label of former.keys()) if (!labels.has(label)) moved.push(label);
  const subject = moved.filter((label) => label !== pendingLabel && label !== previousLabel);
  // Sorted, because the order of a map depends on whether it was read from disk.
  return subject.length === 1 && subject[0] === currentLabel ? undefined : subject.sort();
}

/** A rotation that is retried in a later window emits another start event. */
function rotationKindOf(
  before: SecretRecord | undefined,
  after: SecretRecord | undefined,
): RotationEventKind | undefined {
  const run = after?.rotation?.run;
  const state = before?.rotation?.run?.state;
  if (run === undefined || run.state === state) return undefined;
  if (run.purpose === "test") return testEvents[run.state];
  return rotationEvents[run.state];
}

const rotationEvents: Readonly<Record<RunState, RotationEventKind>> = {
  running: "rotation_started",
  succeeded: "rotation_succeeded",
  failed: "rotation_failed",
  abandoned: "rotation_abandoned",
  cancelled: "rotation_abandoned",
};

/** AWS has no event for an abandoned or cancelled test. */
const testEvents: Readonly<Record<RunState, RotationEventKind | undefined>> = {
  running: "test_rotation_started",
  succeeded: "test_rotation_succeeded",
  failed: "test_rotation_failed",
  abandoned: undefined,
  cancelled: undefined,
};

function existing(secret: SecretRecord | undefined): SecretRecord | undefined {
  return secret === undefined || isHiddenTombstone(secret) ? undefined : secret;
}

function kindOf(
  found: SecretRecord | undefined,
  change: SecretChange,
): SecretEventKind | undefined {
  const [before, after] = [existing(found), existing(change.secret)];
  if (before === undefined) return after === undefined ? undefined : "created";
  if (after === undefined) return "removed";
  if ((before.deletion === undefined) !== (after.deletion === undefined)) {
    return after.deletion === undefined ? "restored" : "deletion_planned";
  }
  if (change.putValues.length > 0 || !hasSameLabels(before, after)) return "value_changed";
  return isDescribed(before, change, after) ? "described" : undefined;
}

function hasSameLabels({ labels: one }: SecretRecord, { labels: other }: SecretRecord): boolean {
  return (
    one.size === other.size && [...one].every(([label, version]) => other.get(label) === version)
  );
}

/** Two changes can share a timestamp, so comparing `changedAt` is not enough. */
function isDescribed(before: SecretRecord, { policy }: SecretChange, after: SecretRecord): boolean {
  return (
    policy !== undefined ||
    (["changedAt", "description", "type", "kmsKeyId", "tags"] as const).some(
      (member) => before[member] !== after[member],
    )
  );
}
