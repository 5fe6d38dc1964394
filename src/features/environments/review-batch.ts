// Runs the checks of environments that a ChangeSecrets request asks for, and returns their fields
// of the response. Any batch can be checked for breaks, but only a dry run gets the other reports.
import type { Environments } from "../../core/services/extensions.ts";
import { checkBatch } from "./check-batch.ts";
import { computeEffect } from "./effect.ts";
import { findUnsharedSources } from "./needs.ts";
import { guardDryRun } from "./write-guard.ts";

export const reviewBatch: Environments["reviewBatch"] = async (call, request, planned) => {
  const { checkEnvironments, plainEnvironments = [], dryRun, sourcesOf, withEffect } = request;
  const lists = plainEnvironments.map(({ folders = [] }) => folders);
  const checked = checkEnvironments && {
    hiddenEnvironments: await checkBatch(call, planned, lists),
  };
  if (dryRun !== true) return { ...checked };
  // A dry run fails as the batch would, unless it requests a report from which the client decides.
  if (!withEffect && !sourcesOf) await guardDryRun(call, planned);
  return {
    ...checked,
    ...(withEffect && { effect: await computeEffect(call, planned, { lists }) }),
    ...(sourcesOf && { sources: await findUnsharedSources(call, planned, sourcesOf) }),
  };
};
