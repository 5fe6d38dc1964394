// How many rotations want somebody's attention, for whoever watches the region.
import type { EpochMs } from "../base/ids.ts";
import type { QueryView } from "../machine/state-view.ts";
import { hourMs } from "../secrets/rotation-window.ts";
import type { SecretRecord } from "../secrets/secret.ts";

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

export async function countRotations(
  view: Pick<QueryView, "indexed" | "secret">,
  now: EpochMs,
): Promise<RotationCounts> {
  const page = { prefix: "", direction: "ascending", after: undefined, limit: countMost } as const;
  const [planned, failed] = await Promise.all([
    view.indexed({ index: "rotation", ...page }),
    view.indexed({ index: "rotation-failed", ...page }),
  ]);
  const due = planned.filter(({ term }) => Number(term) <= now);
  const soon = planned.filter(({ term }) => Number(term) <= now + soonMs);
  const names = new Set([...soon, ...failed].map(({ name }) => name));
  const ages = [...names]
    .map((name) => ageOf(view.secret(name, "once"), now))
    .filter((age) => age > 0);
  return {
    due: due.length,
    failed: failed.length,
    overdue: ages.length,
    oldestMs: Math.max(0, ...ages),
  };
}

function ageOf(secret: SecretRecord | undefined, now: EpochMs): number {
  return now - (secret?.rotation?.dueBy ?? now);
}
