// Commands that show a plan first: `--dry-run` stops after it, `--yes` skips the question.
import type { Command } from "commander";
import { printErr } from "../base/terminal.ts";
import { SecretAsker } from "./ask-secret.ts";
import { UsageError } from "./usage-error.ts";

export interface PlanOptions {
  readonly dryRun?: true;
  readonly yes?: true;
}

export function withPlanOptions(command: Command): Command {
  return command
    .option("--dry-run", "show the plan and change nothing")
    .option("--yes", "carry out the plan without asking");
}

/** Shows the plan on standard error. Throws `UsageError` unless the operator agrees. */
export async function confirmPlan(plan: string, { yes }: PlanOptions): Promise<void> {
  printErr(`${plan}\n`);
  if (yes === true) return;
  using asker = new SecretAsker();
  if (await asker.confirm("Type yes to continue: ")) return;
  throw new UsageError("Nothing was changed: expected yes, or --yes");
}
