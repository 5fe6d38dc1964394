// Finds the hazards of a rotation on demand, for the command line and the console.
import type { RotationSummary } from "../../../generated/public-contract.ts";
import { hazard, type Hazard } from "../../../contract/hazards.ts";
import type { RotationFinding } from "../../../generated/public-contract.ts";
import { isOpenObjection } from "./objections.ts";

/** `later` only stores a schedule, and `retry` resumes a rotation that waits or has failed. */
export type Start = "now" | "later" | "retry";

export const lacksCheck = "You lack the permission holdfast:CheckRotation.";

export function findRotationHazards(
  secret: string,
  findings: readonly RotationFinding[],
  start: Start,
): Hazard[] {
  return findings.flatMap((finding) => {
    const { objection, sentence = "", isCutShort } = finding;
    if (isCutShort) return describeUnchecked(secret, sentence, start);
    if (!isOpenObjection(finding) || !concerns(finding, start)) return [];
    const { protectedEnvironment: environment, isProtected } = objection ?? {};
    return [hazard("rotation_objection", { secret, sentence, environment, isProtected })];
  });
}

/** The scheduler searches again before it rotates, so storing a schedule needs no search. */
export function describeUnchecked(secret: string, reason: string, start: Start): Hazard[] {
  return start === "later" ? [] : [hazard("rotation_unchecked", { secret, reason })];
}

/**
 * The schedule waits for an objection unless that is advisory. A retry is the remedy for a rotation
 * that was taken back.
 */
export function concerns({ objection }: RotationFinding, start: Start): boolean {
  if (start === "later") return objection?.isAdvisory === true;
  return start === "now" || objection?.code !== "taken_back";
}

/**
 * Storing the database's password, as a failed run advises, abandons that run. Nothing is then left
 * to resume, so a retry starts a new rotation.
 */
export function isOvertaken({ state, problem }: RotationSummary = {}): boolean {
  return state === "abandoned" && problem !== undefined;
}
