// The rotations that need an operator's attention, for metrics and listings.
import type { EpochMs } from "../../../base/ids.ts";
import type { QueryView } from "../../../core/machine/state-view.ts";
import { hourMs } from "../../../core/secrets/rotation-window.ts";
import type { Metric, Sample } from "../../../core/observability/node-metrics.ts";
import { only, gauge } from "../../../core/observability/metric-kinds.ts";

export interface RotationCounts {
  /** Rotations for which the leader has work to do now. */
  readonly due: number;
  /** Secrets whose latest rotation failed. */
  readonly failed: number;
  /** Rotations that are due, about to be retried, or failed, and past their deadline (`dueBy`). */
  readonly overdue: number;
  /** The time since the oldest missed deadline, in milliseconds; 0 if there is none. */
  readonly oldestMs: number;
}

/** The longest wait between two attempts. */
const soonMs = hourMs;

/** The most entries read from each index: beyond this, an exact count is of no use. */
const maxCount = 1_000;

type RotationView = Pick<QueryView, "indexed" | "secret">;

export async function countRotations(view: RotationView, now: EpochMs): Promise<RotationCounts> {
  const { due, failed, overdue } = await troubledRotations(view, now);
  const oldestMs = now - (overdue[0]?.dueBy ?? now);
  return { due, failed, overdue: overdue.length, oldestMs };
}

export interface OverdueRotation {
  readonly name: string;
  readonly dueBy: EpochMs;
}

export function byDeadline(one: OverdueRotation, other: OverdueRotation): number {
  return one.dueBy - other.dueBy || Number(one.name > other.name) - Number(one.name < other.name);
}

/** `overdue` is sorted `byDeadline`. */
export async function troubledRotations(
  view: RotationView,
  now: EpochMs,
): Promise<{ due: number; failed: number; overdue: readonly OverdueRotation[] }> {
  const page = { prefix: "", direction: "ascending", after: undefined, limit: maxCount } as const;
  const [planned, failed] = await Promise.all([
    view.indexed({ index: "rotation", ...page }),
    view.indexed({ index: "rotation-failed", ...page }),
  ]);
  const due = planned.filter(({ term }) => Number(term) <= now);
  const soon = planned.filter(({ term }) => Number(term) <= now + soonMs);
  const names = new Set([...soon, ...failed].map(({ name }) => name));
  const overdue = [...names]
    .map((name) => ({ name, dueBy: view.secret(name, "once")?.rotation?.dueBy ?? now }))
    .filter(({ dueBy }) => dueBy < now)
    .sort(byDeadline);
  return { due: due.length, failed: failed.length, overdue };
}

export function rotationMetrics(rotations: {
  readonly counts: RotationCounts | undefined;
}): readonly Metric[] {
  const read = (pick: (counts: RotationCounts) => number) => (): readonly Sample[] =>
    rotations.counts === undefined ? [] : only(pick(rotations.counts));
  return [
    gauge("holdfast_rotations_due", "Rotations that are due or in progress.", {
      read: read(({ due }) => due),
    }),
    gauge("holdfast_rotations_failed", "Secrets whose newest rotation failed.", {
      read: read(({ failed }) => failed),
    }),
    gauge("holdfast_rotations_overdue", "Rotations that are past their scheduled date.", {
      read: read(({ overdue }) => overdue),
    }),
    gauge(
      "holdfast_rotations_oldest_overdue_seconds",
      "How long the oldest overdue rotation has been overdue.",
      {
        read: read(({ oldestMs }) => oldestMs / 1_000),
      },
    ),
  ];
}
