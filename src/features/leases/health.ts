// Leased secrets that fail: the health check, and the events that webhooks announce.
import type { Checks } from "../../core/services/extensions.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import {
  type Problem,
  notChecked,
  warningOf,
  errorOf,
  withoutPeriod,
} from "../../contract/health/finding.ts";
import { allOf } from "../../core/services/all-records.ts";
import { checkSuperusers } from "../../core/services/secrets/superusers.ts";
import { leaseTables } from "./tables.ts";
import { type Scan, type Condition, isoTime } from "../../core/services/conditions.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { isOnHold } from "../../core/storage/recovery-hold.ts";

export const leaseChecks: Checks<"leases"> = async ({ deps }) => ({
  leases: [
    [...(await failingLeases(deps)), ...(await checkSuperusers(deps, "lease")), heldLeases(deps)],
    "No leased secret is failing.",
  ],
});

function heldLeases({ group }: ServiceDeps): Problem | undefined {
  return isOnHold(group.view) ? notChecked("a region on hold revokes no logins") : undefined;
}

async function failingLeases({ group }: ServiceDeps): Promise<Problem[]> {
  const all = await allOf(group.view, leaseTables.leaseStatus);
  return all.flatMap(([{ name, problem, isStuck, warnings, withoutAccess }]) => {
    const retry = group.view.secret(name)?.deletion
      ? quotedCommand("lease revoke", { secret: name })
      : quotedCommand("lease update", name);
    const subject = isStuck ? `A revocation for ${name} is stuck` : `${name} cannot create logins`;
    const remedy = `Fix the cause. ${retry} then retries; otherwise the leader does within minutes.`;
    const problems = warnings.map((each) => warningOf(`${name}: ${each}`));
    if (withoutAccess.length > 0) {
      const message = `These holders could no longer read ${name}, and their logins still work: ${withoutAccess.join(", ")}.`;
      problems.unshift(
        warningOf(
          message,
          `${quotedCommand("lease list", name)} has the command that revokes each.`,
        ),
      );
    }
    if (problem !== undefined) {
      problems.unshift(errorOf(`${subject}. ${withoutPeriod(problem)}.`, remedy));
    }
    return problems.map((each) => ({ ...each, secret: name }));
  });
}

export async function leaseConditions({ view, now }: Scan): Promise<readonly Condition[]> {
  const all = await allOf(view, leaseTables.leaseStatus);
  return all.flatMap(([{ name, problem, isStuck, since }]) => {
    const { arn, tags = [] } = view.secret(name) ?? {};
    if (problem === undefined || arn === undefined) return [];
    return {
      type: isStuck ? "lease.stuck" : "lease.failing",
      key: `${arn} ${since}`,
      at: now,
      summary: `Secret ${name} cannot ${isStuck ? "revoke" : "create"} logins. ${quotedCommand("lease list")} has the cause.`,
      detail: { name, since: isoTime(since) },
      secret: { name, arn, tags },
    } as const;
  });
}
