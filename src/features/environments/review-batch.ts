// Runs the checks of environments that a ChangeSecrets request asks for, and returns their fields
// of the response. Any batch can be checked for breaks, but only a dry run gets the other reports.
import { RefusedError } from "../../contract/errors/errors.ts";
import { describeReviewed } from "../../contract/errors/required-review.ts";
import type { Environments } from "../../core/services/extensions.ts";
import { checkBatch } from "./check-batch.ts";
import { computeEffect, type Effect } from "./effect.ts";
import { findUnsharedSources } from "./needs.ts";
import { guardDryRun, type WriteGuard } from "./write-guard.ts";

export function reviewBatch(guard: WriteGuard): Environments["reviewBatch"] {
  return async (call, request, planned) => {
    const { checkEnvironments, plainEnvironments = [], dryRun, sourcesOf, withEffect } = request;
    const lists = plainEnvironments.map(({ folders = [] }) => folders);
    const checked = checkEnvironments && {
      hiddenEnvironments: await checkBatch(call, planned, lists),
    };
    if (dryRun !== true) return { ...checked };
    // A dry run fails as the batch would, unless the client requests a report to decide from.
    if (!withEffect && !sourcesOf) await guardDryRun(guard, call, planned);
    const review =
      withEffect && (await guardDryRun(guard, call, planned, "review").catch(toEffect));
    return {
      ...checked,
      ...(withEffect && {
        effect: { ...(await computeEffect(call, planned, { lists })), ...review },
      }),
      ...(sourcesOf && { sources: await findUnsharedSources(call, planned, sourcesOf) }),
    };
  };
}

function toEffect(error: unknown): Effect {
  if (!(error instanceof RefusedError) || error.refusal.code !== "review_required") throw error;
  const { facts } = error.refusal;
  return { requiredReview: describeReviewed(facts), mayOverrideReview: facts.mayOverride };
}
