// Errors of environments. Only a missing definition is "not found": on that error, AWS clients
// retry, or delete what they have synchronized.
import { quotedCommand } from "../commands/remedy.ts";
import { adviseOnReview, describeReviewed } from "./required-review.ts";
import { accessDenied, error, invalidParameter, invalidState } from "./error-row.ts";

/** Ends the message of `environment_protected`. A prompt for the override leaves it out. */
export const overrideAdvice =
  " Nothing was changed. If you intend this, make the change in the console, or with the holdfast command and --override-protection.";

export const environmentErrors = {
  definition_invalid: error<{ reason: string }>(
    invalidParameter,
    ({ reason }) => `The environment's definition is not accepted: ${reason}.`,
  ),
  environment_unresolved: error<{ name: string; reason: string }>(
    invalidState,
    ({ name, reason }) => `The environment ${name} cannot be read. ${reason}.`,
  ),
  /** `count` is 0 if no break was found, but the check ran out of time. */
  environments_broken: error<{ problems: readonly string[]; count?: number; isLockOut?: true }>(
    invalidState,
    ({ problems, count = 1, isLockOut }) => {
      if (isLockOut) return `This change would lock readers out. ${problems.join(" ")}`;
      return count === 0
        ? `This change may stop an environment. ${problems.join(" ")}`
        : `With this change, ${count > 1 ? `${count} environments` : "an environment"} would no longer resolve. ${problems.join(" ")}`;
    },
  ),
  /** `environment` is present if the write stops only one, and the caller may see it. */
  environment_protected: error<{ environment?: string; problems: readonly string[] }>(
    invalidState,
    ({ problems }) => problems.join(" ") + overrideAdvice,
  ),
  /** `environment` and `until` are absent if the caller may not see the environment. */
  review_required: error<{ environment?: string; until?: number; mayOverride: boolean }>(
    invalidState,
    (facts) =>
      `${describeReviewed(facts)} Nothing was changed. ${adviseOnReview(facts.mayOverride)}`,
  ),
  review_in_force: error<{ name: string; until: number }>(
    invalidState,
    ({ name, until }) =>
      `${describeReviewed({ environment: name, until })} Nothing was changed. An owner can first end that with ${quotedCommand("env update", name, { noRequireReview: true })}.`,
  ),
  review_needs_owner: error<{ verb: "require" | "end"; source: string | undefined }>(
    accessDenied,
    ({ verb, source = "each secret that the environment uses" }) =>
      verb === "end"
        ? `Only a permanent owner of ${source}, or an administrator, can end or shorten its review.`
        : `The review would cover ${source}, so only a permanent owner of that, or an administrator, can require it.`,
  ),
  protection_incomplete: error<{ name: string; reason: string }>(
    invalidState,
    ({ name, reason }) => `${name} cannot be protected yet: ${reason}.`,
  ),
  retirement_too_large: error<{ folder: string; limit: number }>(
    invalidState,
    ({ folder, limit }) =>
      `${folder} has more than ${limit} secrets. Retire the folders inside it first.`,
  ),
  retirement_unfinished: error<{ folder: string }>(
    invalidState,
    ({ folder }) => `${folder} still has secrets. Run ${quotedCommand("retire", folder)} again.`,
  ),
  // Terraform matches "scheduled for deletion".
  secret_retired: error<{ name: string; folder: string }>(
    invalidState,
    ({ name, folder }) =>
      `${name} is scheduled for deletion with the retired ${folder}, and only an administrator can restore it. To free the name for a new value, an administrator runs ${quotedCommand("retire", folder, { purge: true })}.`,
  ),
  folders_not_listed: error<{ reason: string }>(
    invalidState,
    ({ reason }) => `The folders cannot be read in one call. ${reason}.`,
  ),
};
