// Adds to the response of ChangeSecrets what its caller has asked about environments.
import type { Environments } from "../../core/services/extensions.ts";
import { checkBatch } from "./check-batch.ts";
import { effectOf } from "./effect.ts";
import { plannedSources } from "./needs.ts";
import { supports } from "../../core/machine/feature-level.ts";

export const reviewBatch: Environments["reviewBatch"] = async (call, request, planned) => {
  const { checkEnvironments, plainEnvironments = [], dryRun, sourcesOf, withEffect } = request;
  const lists = plainEnvironments.map(({ folders = [] }) => folders);
  const checked = checkEnvironments && {
    hiddenEnvironments: await checkBatch(call, planned, lists),
  };
  if (dryRun !== true) return { ...checked };
  const hasEffect = withEffect && supports(call.deps.group.view, "effects");
  return {
    ...checked,
    ...(hasEffect && { effect: await effectOf(call, planned, { lists }) }),
    ...(sourcesOf && { sources: await plannedSources(call, planned, sourcesOf) }),
  };
};
