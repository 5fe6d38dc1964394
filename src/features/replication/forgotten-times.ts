// The time ranges whose changes a region lost in a restore. Marks do not reveal them, because a
// restored region can issue a mark again.
import { epochMs } from "../../base/ids.ts";
import type { ForgottenTime } from "../../core/machine/state-view.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import { counterOf, type Fields } from "../../core/storage/codecs/internal-codec.ts";

export function forgottenTo({ after, until }: ForgottenTime): Fields<"ForgottenTime"> {
  return { afterMs: after, untilMs: until };
}

/** Throws `MalformedBytesError`. */
export function forgottenFrom({ afterMs, untilMs }: Fields<"ForgottenTime">): ForgottenTime {
  return {
    after: epochMs(counterOf(afterMs, "the time of a backup")),
    until: epochMs(counterOf(untilMs, "the time of a restore")),
  };
}

/** Whether a region's state as of `at` was lost because it was restored from an earlier backup. */
export function isForgottenTime(at: number, times: readonly ForgottenTime[]): boolean {
  // The last range is open-ended: the caller knows that the state predates the last restore.
  return times.some(({ after, until }, n) => after < at && (at <= until || n === times.length - 1));
}

/** Whether the local document was written in one of the ranges. */
export function isOfForgottenTime(
  { changedAt }: Pick<SecretRecord, "changedAt">,
  times: readonly ForgottenTime[],
): boolean {
  return times.some(({ after, until }) => after < changedAt && changedAt <= until);
}
