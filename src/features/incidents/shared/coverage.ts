// Tracks which audit records a report could not read, so that missing records are never mistaken
// for a period in which nothing happened.
//
// A period for which records are missing is called a gap. For example, node n2 has deleted its
// records up to 1 March. The report then has a gap, and claims to be complete only from 1 March. If
// the operator supplies an archive with the deleted records of n2, the gap closes.
import type { SummarizeAuditResponse } from "../../../generated/public-contract.ts";
import type { Acceptance } from "./acceptance.ts";
import type { ArchivedLog } from "../../../contract/audit-activity.ts";
import { describeGap, type Gap } from "../../../contract/audit-gaps.ts";

/** Maps the `reason` of a gap to the advice that is shown if no archive has closed the gap. */
const remedies: Readonly<Record<string, string>> = {
  rebuilt: "Check yourself that the archives cover every former node",
  unfinished: "Check yourself that --archive names the node's final audit directory",
};

export function isoTime(ms: number): string {
  return new Date(ms).toISOString();
}

export class Coverage {
  /** The requested period begins at this time. Zero means the start of the logs. */
  since = 0;
  readonly #startedAt = Date.now();
  /** Maps each region to the time of the oldest record that was read from it. */
  readonly #oldest = new Map<string, number>();
  #gaps: readonly Gap[] = [];
  #hasArchive = false;

  addPage(region: string, { missingRecords, oldestDate }: SummarizeAuditResponse): void {
    // A gap without a node ID concerns the whole region.
    const defaults = { region, nodeId: "", reason: "", untilDate: 0 };
    this.#gaps = [...this.#gaps, ...missingRecords.map((each) => ({ ...defaults, ...each }))];
    if (oldestDate !== undefined) this.#noteOldest(region, oldestDate);
  }

  /** Closes the gaps whose missing records are in an archived log. */
  addArchived(log: ArchivedLog): void {
    this.#hasArchive = true;
    this.#noteOldest(log.region, log.from);
    this.#gaps = this.#gaps.flatMap((gap) => {
      if (!coversGap(log, gap)) return gap;
      // If a removed node's log does not end with a shutdown, its last records may be missing.
      const mayLackEnd = log.isCutShort === true && ["gone", "unfinished"].includes(gap.reason);
      return mayLackEnd ? { ...gap, reason: "unfinished" } : [];
    });
  }

  /** Returns the period in which all logs are complete, or undefined if no record was read. */
  get period(): Readonly<Record<"From" | "Until", string>> | undefined {
    if (this.#oldest.size === 0) return undefined;
    // A standby that joined later has a shorter log, but no record of it is missing.
    const oldest = Math.min(...this.#oldest.values());
    const starts = [oldest, ...this.#gaps.map(({ untilDate }) => untilDate)];
    return { From: isoTime(Math.max(this.since, ...starts)), Until: isoTime(this.#startedAt) };
  }

  /** Returns a message with advice for each gap that the operator has not accepted. */
  gaps(forCommand: (advice: string) => string, acceptance?: Acceptance): readonly string[] {
    const lines = this.#gaps.flatMap((each) => {
      const { region, nodeId } = each;
      const remedy = this.#hasArchive
        ? (remedies[each.reason] ?? "The archive lacks them too: add another copy")
        : "Run the command with --archive";
      const gap = `${describeGap(each)}.`;
      if (acceptance === undefined) {
        return gap + forCommand(` ${remedy}, or choose a later period.`);
      }
      const name = nodeId === "" ? region : `${region}:${nodeId}`;
      return acceptance.tryAcceptGap(name, gap)
        ? []
        : gap + forCommand(` ${remedy}, or use --accept ${name}.`);
    });
    return [...new Set(lines)];
  }

  #noteOldest(region: string, time: number): void {
    this.#oldest.set(region, Math.min(time, this.#oldest.get(region) ?? Infinity));
  }
}

function coversGap(log: ArchivedLog, gap: Gap): boolean {
  // A rebuilt region does not know its former nodes, so no archive is provably complete.
  if (gap.reason === "rebuilt") return false;
  // To avoid counting a record twice, summarize-archive.ts stops at the first record that the node
  // itself has counted. Damaged records come after that point, so their archived copies are never
  // counted.
  if (gap.reason === "damage") return false;
  const isSameSource =
    gap.region === log.region && (gap.nodeId === "" || gap.nodeId === log.nodeId);
  const { chainId, seq = 0 } = gap.last ?? log.last;
  const reachesEndOfGap = chainId === log.last.chainId && seq <= log.last.seq;
  return isSameSource && reachesEndOfGap && log.from < gap.untilDate;
}
