// Turns the protection and the review of an environment on and off, for `env update`.
import type { Command } from "commander";
import { hazard } from "../../contract/hazards.ts";
import {
  describeReviewed,
  endlessReview,
  requiresReview,
} from "../../contract/errors/required-review.ts";
import { emptyDefinition } from "../../features/environments/shared/read-definitions.ts";
import { UsageError } from "../core/errors.ts";
import { passHazards } from "../core/hazards.ts";
import type { Output } from "../core/output.ts";
import { labelOf } from "../run/project.ts";
import type { DefineOptions } from "./define.ts";
import { describeReview, viewOf } from "./definitions.ts";
import type { Session } from "./session.ts";

export async function setProtection(
  session: Session,
  { protect, requireReview, for: reviewSeconds, dryRun }: DefineOptions,
  self: Command,
): Promise<Output> {
  const { client, home, environment, definition = emptyDefinition } = session;
  if (requireReview && protect === false) throw new UsageError("A review implies protection");
  const before = session.folders.at(-1);
  const wasProtected = before?.isProtected === true;
  const wasUntil = requiresReview(before) ? before?.reviewEndDate : undefined;
  if (reviewSeconds && wasUntil === endlessReview) {
    await passHazards([hazard("review_would_end", { environment: home, isProtected: true })], self);
  }
  const isProtected = protect ?? (requireReview === true || wasProtected);
  const request = { name: home, isProtected, requiresReview: requireReview, reviewSeconds, dryRun };
  const { reviewEndDate: until } = await client.setEnvironmentProtection(request);
  const label = labelOf(environment);
  const json = {
    ...viewOf(home, definition),
    Protected: isProtected,
    ...describeReview({ reviewEndDate: until }),
    DryRun: dryRun === true,
    Changed: isProtected !== wasProtected || until !== wasUntil,
  };
  if (requireReview === undefined) return { json, text: describeProtection(label, json) };
  const state =
    until === undefined
      ? `${label} requires no review.${isProtected ? " It stays protected." : ""}`
      : `${describeReviewed({ environment: label, until })} Another person must approve each change of it, and of what it includes or uses.`;
  return { json, text: dryRun ? `Without --dry-run: ${state}` : state };
}

function describeProtection(
  label: string,
  { Protected, DryRun, Changed }: Record<"Protected" | "DryRun" | "Changed", boolean>,
): string {
  if (!Changed) return `${label} is ${Protected ? "already" : "not"} protected.`;
  if (DryRun) return `Would ${Protected ? "protect" : "end the protection of"} ${label}.`;
  return Protected
    ? `Protected ${label}. The server rejects a write that would remove a variable, or make it unreadable.`
    : `${label} is no longer protected.`;
}
