// The leader's job that removes old access requests, and the grants that have expired or whose
// holder is gone. Neither allows anything, so nothing depends on when it runs.
import type { Grant, HolderGrants } from "../../generated/record-types.ts";
import { dayMs } from "../../core/secrets/limits.ts";
import { recordsIn, type RecordReader } from "../../core/storage/codecs/record-table.ts";
import { removeGrants } from "../../core/services/access/plan-entities.ts";
import { allOf, contentsOf } from "../../core/services/all-records.ts";
import { holderNamed } from "../../core/services/authorization/grant-holders.ts";
import {
  BackgroundJob,
  jobCall,
  onLeader,
  type ServiceJobDeps,
} from "../../core/services/background-job.ts";
import { changeRecords } from "../../core/services/change-records.ts";
import { decidesHere } from "../../core/services/regions/identity-home.ts";
import { allTables, idAt, tablesOf } from "../../core/services/access/request-records.ts";
import { grantTables } from "./tables.ts";

const retentionMs = 30 * dayMs;
const intervalMs = 3_600_000;
/** For each table, in one log entry. */
const maxRemoved = 200;

export function startGrantSweep(deps: ServiceJobDeps): BackgroundJob {
  const round = async (): Promise<number> => {
    let isMore = false;
    for (const tables of allTables) isMore = (await sweep(deps, tables)) || isMore;
    await forgetEndedAccess(deps);
    return isMore ? 1_000 : intervalMs;
  };
  const conditions = onLeader(deps.services);
  return new BackgroundJob(deps, { name: "grants", conditions, round, firstMs: 60_000 });
}

/** A deleted environment can be restored for at most as long as the retention. */
async function forgetEndedAccess(deps: ServiceJobDeps): Promise<void> {
  const { group } = deps.services;
  const { endedAccess: table } = grantTables;
  const before = group.stateTime() - retentionMs;
  const old = (await allOf(group.view, table)).filter(([{ at }]) => at < before);
  if (old.length === 0) return;
  await changeRecords(jobCall(deps), (records) => {
    for (const [, id] of old.slice(0, maxRemoved)) records.remove(table, id);
  });
}

/** Returns whether more may be left. */
async function sweep(deps: ServiceJobDeps, tables: (typeof allTables)[number]): Promise<boolean> {
  const { group, identity } = deps.services;
  const isOurs = (records: RecordReader): boolean =>
    tables === tablesOf({ isBreakGlass: true }) || decidesHere(records, identity.region);
  if (!isOurs(recordsIn(group.view))) return false;
  const before = group.stateTime() - retentionMs;
  const isObsolete = (records: RecordReader, { holder }: HolderGrants, id: string) => {
    const isGone = holderNamed(records, holder)?.id !== id;
    return ({ expiresAt = Infinity }: Grant): boolean => isGone || expiresAt < before;
  };
  const holders: (readonly [HolderGrants, string])[] = [];
  for await (const each of contentsOf(group.view, tables.grants)) {
    const isMeant = each[0].grants.some(isObsolete(recordsIn(group.view), ...each));
    if (isMeant && holders.push(each) === maxRemoved) break;
  }
  const range = { table: tables.requests.name, prefix: "", after: undefined, limit: maxRemoved };
  const old = (await group.view.records(range)).filter(({ id }) => id < idAt(before));
  if (holders.length + old.length === 0) return false;
  await changeRecords(jobCall(deps), (records) => {
    if (!isOurs(records)) return;
    for (const [found, id] of holders) {
      removeGrants(records, tables.grants, id, isObsolete(records, found, id));
    }
    for (const { id } of old) records.remove(tables.requests, id);
  });
  return holders.length === maxRemoved || old.length === maxRemoved;
}
