// The steps that give a copy the access of its original, and how a user is told of them.
import { folderOfReaders } from "../../../base/share-holders.ts";
import { commandLine } from "../../../contract/commands/remedy.ts";
import type { OperationMethods } from "../../../generated/public-contract.ts";

type GrantRequest = Parameters<OperationMethods["putGrant"]>[0];
type RuleRequest = Parameters<OperationMethods["putApprovalRule"]>[0];

/** `prefix` is the step's folder or secret. A share is a step of the kind `grant`. */
export type CopyStep = { readonly prefix: string } & (
  | { readonly kind: "grant"; readonly request: GrantRequest }
  | { readonly kind: "rule"; readonly request: RuleRequest }
  | { readonly kind: "protection" }
);

/** An omission is a part of the original's access that the copy does not get. */
export interface Omission {
  readonly subject: string;
  readonly reason: string;
  /** This command makes it by hand. */
  readonly command?: string | undefined;
  /** This is false if a copy leaves it out by design, and true if the copy is incomplete. */
  readonly needsAdministrator: boolean;
}

export function describeStep(step: CopyStep): string {
  if (step.kind === "protection") return `the protection of ${step.prefix}`;
  if (step.kind === "rule") return `the approval rule for ${step.request.level} on ${step.prefix}`;
  const { holder, level } = step.request;
  const readers = folderOfReaders(holder);
  return readers === undefined
    ? `the grant of ${level} on ${step.prefix} to ${holder}`
    : `the share of ${step.prefix} with the readers of ${readers}`;
}

export function omit(
  step: CopyStep,
  cause: Pick<Omission, "reason" | "needsAdministrator">,
): Omission {
  const omission = { ...cause, subject: describeStep(step), command: commandFor(step) };
  if (step.kind !== "rule") return omission;
  // The copy may now be easier to enter than the original, so someone has to look at it.
  const reason = `${cause.reason} Until it has a rule of its own, the rules of the folders around it apply.`;
  return { ...omission, reason, needsAdministrator: true };
}

/** An approval rule has no short command. An administrator repeats the copy instead. */
function commandFor(step: CopyStep): string | undefined {
  if (step.kind === "rule") return undefined;
  return step.kind === "grant"
    ? commandLine("access grant", step.request.holder, step.request.level, step.prefix)
    : commandLine("env update", step.prefix, { protect: true });
}

export function describeOmission({
  subject,
  reason,
  command,
  needsAdministrator,
}: Omission): string {
  const label = needsAdministrator ? "Left for an administrator" : "Not copied";
  return `${label}: ${subject}. ${reason}${command ? ` To add it: ${command}` : ""}`;
}

/**
 * The rules of a folder replace those of the folders around it. If the rule on `billing/prod/` is
 * left out, a rule on `billing/` would let its requesters into production, so it is left out too.
 * Returns that omission, or undefined if the step can go ahead.
 */
export function omitOuterRule(step: CopyStep, omitted: readonly CopyStep[]): Omission | undefined {
  const inner = omitted.find(
    ({ kind, prefix }) =>
      kind === "rule" && prefix !== step.prefix && prefix.startsWith(step.prefix),
  );
  if (step.kind !== "rule" || inner === undefined) return undefined;
  const reason = `It would also cover ${inner.prefix}, whose own rule is not copied.`;
  return omit(step, { reason, needsAdministrator: true });
}
