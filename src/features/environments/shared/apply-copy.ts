// Carries out the steps of a copy. Each is an ordinary call, which the server authorizes as usual.
import { omit, omitOuterRule, type CopyStep, type Omission } from "./copy-steps.ts";
import type { CopyPlan } from "./plan-copy.ts";
import type { ApiClient } from "../../../contract/api-client.ts";

export interface CopyResult {
  readonly made: readonly CopyStep[];
  /** These are the plan's omissions, and then the steps that failed. */
  readonly omissions: readonly Omission[];
  readonly warnings: readonly string[];
}

/** Call it after the plan's `changes` are saved. A step that fails does not stop the others. */
export async function applyCopy(client: ApiClient, plan: CopyPlan): Promise<CopyResult> {
  const made: CopyStep[] = [];
  const failed: CopyStep[] = [];
  const omissions = [...plan.omissions];
  const warnings: string[] = [];
  for (const step of plan.steps) {
    const outcome = omitOuterRule(step, failed) ?? (await tryStep(client, step));
    if ("warnings" in outcome) {
      made.push(step);
      warnings.push(...outcome.warnings);
    } else {
      failed.push(step);
      omissions.push(outcome);
    }
  }
  return { made, omissions, warnings: [...new Set(warnings)] };
}

async function tryStep(
  client: ApiClient,
  step: CopyStep,
): Promise<Omission | { readonly warnings: readonly string[] }> {
  try {
    if (step.kind === "grant") return await client.putGrant(step.request);
    if (step.kind === "rule") return await client.putApprovalRule(step.request);
    await client.setEnvironmentProtection({ name: step.prefix, isProtected: true });
    return { warnings: [] };
  } catch (error) {
    if (!(error instanceof Error && "code" in error)) throw error;
    return omit(step, { reason: error.message.replace(/\.?$/, "."), needsAdministrator: true });
  }
}
