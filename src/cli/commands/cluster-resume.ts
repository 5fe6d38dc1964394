// `holdfast cluster resume`: shows what a restored or forced cluster would do, then lifts its hold.
import { setTimeout as pause } from "node:timers/promises";
import type { Command } from "commander";
import { oneLine, printErr } from "../../base/terminal.ts";
import type { HoldfastClient } from "../../client/client.ts";
import type {
  BackupStatus,
  ClusterHold,
  HeldSecrets,
  ResumeClusterResponse,
} from "../../generated/public-contract.ts";
import { confirmPlan, withPlanOptions, type PlanOptions } from "../confirm-plan.ts";
import { runCommand, type Output } from "../run-command.ts";

export function addResume(cluster: Command): void {
  withPlanOptions(cluster.command("resume"))
    .description("show what a restored or forced cluster would do, then lift its hold")
    .action(async (options: PlanOptions, command: Command) => {
      await runCommand(command, (client) => resume(client, options), { deadlineMs: 60_000 });
    });
}

async function resume(client: HoldfastClient, options: PlanOptions): Promise<Output> {
  const output = (message: ResumeClusterResponse, text: string): Output => {
    return { kind: "message", name: "ResumeClusterResponse", message, text };
  };
  const plan = await onceIndexed(client, { dryRun: true });
  if (plan.hold === undefined) return output(plan, "The cluster is not on hold.\n");
  const text = planText(plan.hold, plan, (await client.clusterStatus()).backup);
  if (options.dryRun === true) return output(plan, text);
  await confirmPlan(text, options);
  return output(await onceIndexed(client, {}), "The cluster is no longer on hold.\n");
}

async function onceIndexed(
  client: HoldfastClient,
  request: { readonly dryRun?: true },
): Promise<ResumeClusterResponse> {
  let response = await client.resumeCluster(request);
  if (response.indexing === true) printErr("Waiting for the leader's index...\n");
  while (response.indexing === true) {
    await pause(500);
    response = await client.resumeCluster(request);
  }
  return response;
}

function planText(
  { formerClusterId = "", backupCreatedAt }: ClusterHold,
  { rotations, purges, keyDeletionCount = 0, keyDeletions, regions }: ResumeClusterResponse,
  backup: BackupStatus | undefined,
): string {
  const origin =
    backupCreatedAt === undefined
      ? `forced from a survivor of cluster ${formerClusterId}`
      : `restored from a backup of cluster ${formerClusterId}, taken at ${time(backupCreatedAt)}`;
  const lines = [
    `This cluster is on hold: it was ${origin}.`,
    "Resume it only if that cluster is permanently stopped. Resuming starts:",
    "",
    ...secretLines("Rotations", rotations),
    ...secretLines("Purges of deleted secrets", purges),
    `Key deletions: ${keyDeletionCount === 0 ? "none" : `${keyDeletionCount} pending`}`,
    ...keyDeletions.map((keyId) => `  ${keyId}`),
    `Replication with: ${regions.join(", ") || "no other region"}`,
    `Scheduled backups to: ${backup?.destination ?? "not configured"}`,
  ];
  return `${lines.map(oneLine).join("\n")}\n`;
}

function secretLines(title: string, held: HeldSecrets | undefined): readonly string[] {
  const { count = 0, dueCount = 0, secrets = [] } = held ?? {};
  if (count === 0) return [`${title}: none`];
  return [
    `${title}: ${dueCount} immediately, ${count - dueCount} later`,
    ...secrets.map(({ name = "", dueAt = 0 }) => `  ${time(dueAt)}  ${name}`),
    ...(count > secrets.length ? [`  and ${count - secrets.length} more`] : []),
  ];
}

function time(ms: number): string {
  return new Date(ms).toISOString();
}
