// Counts the activity in audit archives and saved audit directories that no running node has.
import { ActivityCounter, type ActivityFilter } from "../../core/audit/activity.ts";
import { firstLink, recordLines } from "../../core/audit/chain.ts";
import { showProgress } from "../../base/progress.ts";
import { printValue } from "../../base/terminal.ts";
import { maxActivities, type ArchivedLog } from "../../contract/audit-activity.ts";
import type { SummarizeArchiveOrder } from "../../contract/local/offline-order.ts";
import { findTrailsAndArchives, type FoundTrail } from "./audit-tools.ts";
import { OfflineRefusal } from "./report.ts";

export async function summarizeArchive(order: SummarizeArchiveOrder): Promise<undefined> {
  const filter = JSON.parse(order.filter) as ActivityFilter;
  const trails = await findTrailsAndArchives({ paths: order.paths, since: filter.since });
  using progress = showProgress(
    "Reading archived files",
    trails.flatMap(({ files }) => files).length,
  );
  const logs: ArchivedLog[] = [];
  for (const trail of trails) {
    const counter = new ActivityCounter(filter);
    let start: Pick<ArchivedLog, "region" | "from"> | undefined;
    let last = { chainId: "", seq: 0 };
    let newest: Buffer = Buffer.alloc(0);
    for await (const content of counter.superseded.readAhead(trail.files, (file) => file.read())) {
      const bytes = Buffer.from(content.buffer, content.byteOffset, content.length);
      newest = bytes;
      start ??= startOf(bytes);
      last = count(counter, bytes, order) ?? last;
      if (last.seq + 1 >= (order.counted[last.chainId] ?? Infinity)) break;
      progress.advance();
    }
    if (start) {
      logs.push({
        ...start,
        last,
        isCutShort: !endsWithShutdown(newest),
        nodeId: trail.nodeId,
        activities: counter.rows,
        gaps: gapsOf(trail),
      });
    }
  }
  await printValue(JSON.stringify(logs));
}

function endsWithShutdown(bytes: Buffer): boolean {
  return bytes.lastIndexOf('"eventName":"StopNode"') > bytes.lastIndexOf('"eventName":"StartNode"');
}

function gapsOf({ gaps = [], folder }: FoundTrail): readonly string[] {
  return gaps.map((gap) => `Records ${gap} are missing from ${folder}.`);
}

function startOf(bytes: Buffer): Pick<ArchivedLog, "region" | "from"> | undefined {
  const [line] = recordLines(bytes);
  const [, time = "", region] =
    /"eventTime":"(.*?)".*?"awsRegion":"(.*?)"/.exec(line?.text ?? "") ?? [];
  return region === undefined ? undefined : { region, from: Date.parse(time) };
}

/** Stops before the first record that a node has counted already. Returns the last one read. */
function count(
  counter: ActivityCounter,
  bytes: Buffer,
  { counted }: SummarizeArchiveOrder,
): ArchivedLog["last"] | undefined {
  const { chainId, seq: first = 0 } = firstLink(bytes) ?? {};
  if (chainId === undefined) return undefined;
  let seq = first;
  for (const { text } of recordLines(bytes)) {
    if (seq >= (counted[chainId] ?? Infinity)) break;
    counter.add(text);
    seq += 1;
  }
  if (counter.rows.length <= maxActivities) return { chainId, seq: seq - 1 };
  throw new OfflineRefusal(
    `There are over ${maxActivities} distinct calls. Choose a shorter period`,
  );
}
