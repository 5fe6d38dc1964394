// Counts the stored secrets by tag and by creator. The leader records the count every hour, and a
// month keeps its last one.
import { setTimeout as pause } from "node:timers/promises";
import { refuseCall } from "../../contract/errors/errors.ts";
import { creatorIn } from "../../core/machine/history.ts";
import { historyTable } from "../../core/machine/history-records.ts";
import type { QueryView } from "../../core/machine/state-view.ts";
import { readRecord } from "../../core/storage/codecs/record-table.ts";
import { changeRecords } from "../../core/services/change-records.ts";
import { namesInOrder } from "../search/api.ts";
import { WorkSlices } from "../../core/services/work-slices.ts";
import {
  BackgroundJob,
  maxIntervalMs,
  onLeader,
  jobCall,
  type ServiceJobDeps,
} from "../../core/services/background-job.ts";
import { monthOf, UsageTally } from "../../core/services/notes/call-counts.ts";
import { usageTables } from "./tables.ts";

export const retainedMonths = 24;

type Slices = Pick<WorkSlices, "isOver" | "rest">;

/** As on AWS, a replica counts and a secret that is scheduled for deletion does not. */
export async function countSecrets(view: QueryView, slices: Slices): Promise<UsageTally> {
  const tally = new UsageTally();
  const deleted = new Set<string>();
  for await (const { name } of namesInOrder(view, "ascending")) {
    if (slices.isOver()) await slices.rest();
    const secret = view.secret(name, "once");
    if (secret === undefined || secret.deletion !== undefined) deleted.add(name);
    else {
      tally.total += 1;
      tally.addTags(secret.tags);
    }
  }
  let unknown = tally.total;
  for await (const [name, creator] of creators(view, slices)) {
    if (deleted.has(name) || unknown === 0) continue;
    tally.principals.add(creator.replace(sessionArn, "arn:aws:iam::$1:role/$2"), 1);
    unknown -= 1;
  }
  if (unknown > 0) tally.principals.add("(unknown)", unknown);
  return tally;
}

const sessionArn = /^arn:aws:sts::(\d+):assumed-role\/(.+)\/[^/]+$/;

/** Scans the histories in bulk, which leaves the cache of rows alone. */
async function* creators(view: QueryView, slices: Slices): AsyncGenerator<[string, string]> {
  let after: string | undefined;
  do {
    if (slices.isOver()) await slices.rest();
    const page = await view.records({ table: historyTable, prefix: "", after, limit: 100 });
    yield* page.map(creatorIn).filter((found) => found !== undefined);
    after = page.at(-1)?.id;
  } while (after !== undefined);
}

const intervalMs = 3_600_000;
/** A node that has just started has more urgent work. */
const warmUpMs = 300_000;

export function startCensus(deps: ServiceJobDeps): BackgroundJob {
  const { group, clock } = deps.services;
  const startedMs = clock.monotonicMs();
  const isDue = (): boolean => {
    const last = readRecord(group.view, usageTables.usageSecrets, monthOf(clock.now()));
    return clock.now() - (last?.updatedAt ?? 0) >= intervalMs;
  };
  const job: BackgroundJob = new BackgroundJob(deps, {
    name: "census",
    conditions: onLeader(deps.services),
    round: async () => {
      if (clock.monotonicMs() - startedMs < warmUpMs || !isDue()) return maxIntervalMs;
      const slices = new WorkSlices(clock, Infinity);
      const rest = async (): Promise<void> => {
        // Leaves the CPU to callers for three quarters of the time.
        await pause(5);
        if (!job.mayGoOn()) throw refuseCall("no_leader", {});
        await slices.rest();
      };
      await record(deps, await countSecrets(group.view, { isOver: () => slices.isOver(), rest }));
      return maxIntervalMs;
    },
  });
  return job;
}

/** Also removes the months that are past retention. */
async function record(deps: ServiceJobDeps, tally: UsageTally): Promise<void> {
  const { group, clock } = deps.services;
  const { usageCalls, usageSecrets } = usageTables;
  const updatedAt = clock.now();
  const oldest = monthOf(updatedAt, 1 - retainedMonths);
  const expired: (readonly [{ readonly name: string }, string])[] = [];
  for (const table of [usageCalls, usageSecrets]) {
    const range = { table: table.name, prefix: "", after: undefined, limit: 3 };
    const found = await group.view.records(range);
    for (const { id } of found) if (id < oldest) expired.push([table, id]);
  }
  await changeRecords(jobCall(deps), (records) => {
    records.put(usageSecrets, monthOf(updatedAt), { ...tally.counts(), batches: [], updatedAt });
    for (const [table, id] of expired) records.remove(table, id);
  });
}
