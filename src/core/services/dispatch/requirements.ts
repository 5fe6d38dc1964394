// The requirement function of each operation of the core.
import type { CallName } from "../../../contract/operations.ts";
import { accessRequirements } from "../access/requirements.ts";
import { clusterRequirements } from "../cluster/requirements.ts";
import { keyRequirements } from "../keys/requirements.ts";
import { required, type CallerInState, type PendingRequirements } from "../requirements.ts";
import { secretRequirements } from "../secrets/requirements.ts";

export const coreRequirements = {
  ...accessRequirements,
  ...clusterRequirements,
  ...keyRequirements,
  ...secretRequirements,
};

/** For a request that is only simulated. */
export function requirementsOf(
  call: CallerInState,
  operation: CallName,
  request: object,
): PendingRequirements {
  return required<CallName, PendingRequirements>(
    call.deps.extensions.requirements,
    call,
    operation,
    request,
  );
}
