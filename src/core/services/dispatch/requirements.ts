// The requirement function of every operation. An operation without one does not compile.
import type { CallName, OperationName } from "../../../contract/operations.ts";
import { accessRequirements } from "../access/requirements.ts";
import { incidentRequirements } from "../../../features/incidents/requirements.ts";
import { orphanRequirements } from "../../../features/replication/operations/orphan-requirements.ts";
import { clusterRequirements } from "../cluster/requirements.ts";
import { keyRequirements } from "../keys/requirements.ts";
import { peopleRequirements } from "../../../features/people/requirements.ts";
import {
  required,
  type CallerInState,
  type PendingRequirements,
  type RequirementTable,
} from "../requirements.ts";
import { rotationRequirements } from "../../../features/rotation/requirements.ts";
import { secretRequirements } from "../secrets/requirements.ts";
import { grantRequirements } from "../../../features/grants/requirements.ts";
import { leaseRequirements } from "../../../features/leases/requirements.ts";

export const requirements: RequirementTable<CallName | OperationName, PendingRequirements> = {
  ...accessRequirements,
  ...clusterRequirements,
  ...grantRequirements,
  ...incidentRequirements,
  ...keyRequirements,
  ...leaseRequirements,
  ...orphanRequirements,
  ...peopleRequirements,
  ...rotationRequirements,
  ...secretRequirements,
};

/** For a request that is only simulated. */
export function requirementsOf(
  call: CallerInState,
  operation: CallName,
  request: object,
): PendingRequirements {
  return required<CallName, PendingRequirements>(requirements, call, operation, request);
}
