// Judges a request by the requirements of its real operation, without making it.
import { RefusedError } from "../../contract/errors/errors.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import {
  isMet,
  required,
  type PendingRequirements,
  type RequirementTable,
} from "../../core/services/requirements.ts";
import type { Removal } from "./shared/removals.ts";

export async function isAllowed(
  call: OperationCall,
  [operation, request]: Removal,
): Promise<boolean> {
  const requirements = call.deps.extensions.requirements;
  try {
    // The table has a function for every operation, and each request is built for its operation.
    const table = requirements as RequirementTable<typeof operation, PendingRequirements>;
    const pending = required<typeof operation, PendingRequirements>(
      table,
      call,
      operation,
      request,
    );
    return isMet(call, await pending);
  } catch (error) {
    if (error instanceof RefusedError) return false;
    throw error;
  }
}
