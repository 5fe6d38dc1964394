// The leader's job that erases the values of expired and outdated proposals, and removes old
// records. Neither can be viewed or approved, whenever it runs.
import { contentsOf } from "../../core/services/all-records.ts";
import {
  BackgroundJob,
  jobCall,
  onLeader,
  type ServiceJobDeps,
} from "../../core/services/background-job.ts";
import { changeRecords } from "../../core/services/change-records.ts";
import type { ProposalAuthor } from "../../generated/record-types.ts";
import { closeIfStale, idAt, outcomeOf, proposalLimits } from "./records.ts";
import { proposalTables as tables } from "./tables.ts";

/** The event of an outdated or cancelled proposal waits for the next round. */
const intervalMs = 60_000;

export function startProposalSweep(deps: ServiceJobDeps): BackgroundJob {
  const conditions = onLeader(deps.services);
  const round = (): Promise<number> => sweep(deps);
  return new BackgroundJob(deps, { name: "proposals", conditions, round, firstMs: intervalMs });
}

/** Returns the time until the next round. */
async function sweep(deps: ServiceJobDeps): Promise<number> {
  const { group } = deps.services;
  const now = group.stateTime();
  const before = now - proposalLimits.retentionMs;
  let waitMs = intervalMs;
  for await (const [proposal, id] of contentsOf(group.view, tables.proposal)) {
    const [{ status }, isOld] = [outcomeOf(group.view, proposal, now), id > idAt(before)];
    if (status === "pending") waitMs = Math.min(waitMs, proposal.expiresAt - now);
    if (status === proposal.status && !isOld) continue;
    await changeRecords(jobCall(deps), (records) => {
      closeIfStale(group.view, records, id, now);
      if (isOld) records.remove(tables.proposal, id);
    });
  }
  const isIdle = (author: ProposalAuthor | undefined): boolean =>
    author?.receipts.every(({ at }) => at < before) === true;
  for await (const [author, id] of contentsOf(group.view, tables.proposalAuthor)) {
    if (!isIdle(author)) continue;
    await changeRecords(jobCall(deps), (records) => {
      if (isIdle(records.get(tables.proposalAuthor, id))) records.remove(tables.proposalAuthor, id);
    });
  }
  return waitMs;
}
