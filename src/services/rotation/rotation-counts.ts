// The rotations that need an operator's attention, for metrics and listings.
import type { EpochMs } from "../../base/ids.ts";
import type { QueryView } from "../../machine/state-view.ts";
import { hourMs } from "../../secrets/rotation-window.ts";

export interface RotationCounts {
  /** The leader has something to do for them now. */
  readonly due: number;
  /** The newest rotation failed. */
  readonly failed: number;
  /** Due, about to be tried again, or failed, and past the date that was promised. */
  readonly overdue: number;
  /** How long the oldest promise has been broken, in milliseconds; 0 without any. */
  readonly oldestMs: number;
}

/** The longest wait between two attempts. */
const soonMs = hourMs;

/** Nobody needs to know whether it is a thousand or ten thousand. */
const countMost = 1_000;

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
  const page = { prefix: "", direction: "ascending", after: undefined, limit: countMost } as const;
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
