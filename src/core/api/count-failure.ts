// Counts a failed request, and each limit that it hit, in the node's metrics.
import type { Clock } from "../../base/clock.ts";
import { RefusedError } from "../../contract/errors/errors.ts";
import type { DeadlineLimit } from "../../contract/limit-names.ts";
import { refusedLimits } from "../../contract/refused-limit.ts";
import type { NodeMetrics } from "../observability/node-metrics.ts";

export function countFailure(
  { metrics, clock }: { metrics: Pick<NodeMetrics, "countRequest" | "countLimit">; clock: Clock },
  { deadline }: { deadline: number | undefined },
  error: unknown,
  { operation, durationMs }: { operation: string | undefined; durationMs: number | undefined },
): void {
  const refusal = error instanceof RefusedError ? error.refusal : undefined;
  metrics.countRequest(operation ?? "unknown", refusal?.code ?? "internal_error", durationMs);
  for (const limit of refusal === undefined ? [] : refusedLimits(refusal)) {
    metrics.countLimit(limit === "deadline" ? deadlineLimit(deadline, clock) : limit);
  }
}

/** A timer runs on another clock, and may end a call this much before its deadline. */
const earlyMs = 50;

/** Which limit ended a call that timed out. */
function deadlineLimit(deadline: number | undefined, clock: Clock): DeadlineLimit {
  if (deadline === undefined) return "deadline";
  if (!Number.isFinite(deadline)) return "unnamed_deadline";
  return deadline - clock.now() > earlyMs ? "longest_deadline" : "deadline";
}
