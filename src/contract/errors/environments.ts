// Errors of environments. Only a missing definition is "not found": on that error, AWS clients
// retry, or delete what they have synchronized.
import { error, invalidParameter, invalidState } from "./error-row.ts";

export const environmentErrors = {
  definition_invalid: error<{ reason: string }>(
    invalidParameter,
    ({ reason }) => `The environment's definition is not accepted: ${reason}.`,
  ),
  environment_unresolved: error<{ name: string; reason: string }>(
    invalidState,
    ({ name, reason }) => `The environment ${name} cannot be read. ${reason}.`,
  ),
  environments_broken: error<{ problems: readonly string[]; count?: number }>(
    invalidState,
    ({ problems, count = 1 }) =>
      `With this change, ${count > 1 ? `${count} environments` : "an environment"} would no longer resolve. ${problems.join(" ")}`,
  ),
  folders_not_listed: error<{ reason: string }>(
    invalidState,
    ({ reason }) => `The folders cannot be read in one call. ${reason}.`,
  ),
};
