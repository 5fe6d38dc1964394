// Tells the errors that may pass from those that a retry would meet again.
import { RefusedError, type RefusalCode } from "../../contract/errors/errors.ts";

const transientCodes: ReadonlySet<RefusalCode> = new Set([
  "no_leader",
  "outcome_unknown",
  "timed_out",
  "low_space",
  "upgrade_under_way",
  "records_changed",
  "overloaded",
  "rate_exceeded",
  "node_locked",
  "audit_unavailable",
]);

/** Whether the region rejected a request for a temporary reason, so that a retry may succeed. */
export function isTransient(error: unknown): boolean {
  return error instanceof RefusedError && transientCodes.has(error.refusal.code);
}
