// Builds the error for a request's field that breaks a rule which its shape cannot express.
import { refuseCall } from "./errors.ts";

/** Returns the error for a request's field, in AWS's wording. `what` follows "Member must". */
export function invalid(field: string, what: string): Error {
  return refuseCall("validation_failed", {
    violations: [`Value at '${field}' failed to satisfy constraint: Member must ${what}`],
  });
}
