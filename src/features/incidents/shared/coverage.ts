// The period in which the audit records that an inquiry has read are complete.
import type { SummarizeAuditResponse } from "../../../generated/public-contract.ts";
import type { Acceptance } from "./acceptance.ts";
import type { ArchivedLog } from "../../../contract/audit-activity.ts";
import { describeGap, type Gap } from "../../../contract/audit-gaps.ts";

/** What is left to do once an archive has been read. */
const remedies: Readonly<Record<string, string>> = {
  rebuilt: "Check yourself that the archives cover every former node",
  unfinished: "Check yourself that --archive names the node's final audit directory",
};

export function isoTime(ms: number): string {
  return new Date(ms).toISOString();
}

export class Coverage {
  since = 0;
  readonly #startedAt = Date.now();
  /** The time of each region's oldest record. */
  readonly #oldest = new Map<string, number>();
  #gaps: readonly Gap[] = [];
  #hasArchive = false;

  addPage(region: string, { missingRecords, oldestDate }: SummarizeAuditResponse): void {
    const defaults = { region, nodeId: "", reason: "", untilDate: 0 };
    this.#gaps = [...this.#gaps, ...missingRecords.map((each) => ({ ...defaults, ...each }))];
    if (oldestDate !== undefined) this.#reach(region, oldestDate);
  }

  /** An archived log stands in for what its node lacks. No node's own damage is read again. */
  addArchived({ region, nodeId, from, last, isCutShort }: ArchivedLog): void {
    this.#hasArchive = true;
    this.#reach(region, from);
    this.#gaps = this.#gaps.flatMap((gap) => {
      // A rebuilt region does not know its former nodes, so no archive is provably complete.
      if (gap.reason === "rebuilt" || gap.reason === "damage") return gap;
      const isOwn = gap.region === region && [nodeId, ""].includes(gap.nodeId);
      const { chainId, seq = 0 } = gap.last ?? last;
      const isReached = chainId === last.chainId && seq <= last.seq;
      if (!isOwn || !isReached || from >= gap.untilDate) return gap;
      const lacksEnd = isCutShort === true && ["gone", "unfinished"].includes(gap.reason);
      return lacksEnd ? { ...gap, reason: "unfinished" } : [];
    });
  }

  get period(): Readonly<Record<"From" | "Until", string>> | undefined {
    if (this.#oldest.size === 0) return undefined;
    const starts = [...this.#oldest.values(), ...this.#gaps.map(({ untilDate }) => untilDate)];
    return { From: isoTime(Math.max(this.since, ...starts)), Until: isoTime(this.#startedAt) };
  }

  gaps(acceptance?: Acceptance): readonly string[] {
    const lines = this.#gaps.flatMap((each) => {
      const { region, nodeId } = each;
      const remedy = this.#hasArchive
        ? (remedies[each.reason] ?? "The archive lacks them too: add another copy")
        : "Run the command with --archive";
      const gap = `${describeGap(each)}.`;
      if (acceptance === undefined) return `${gap} ${remedy}, or choose a later period.`;
      const name = nodeId === "" ? region : `${region}:${nodeId}`;
      return acceptance.takesGap(name, gap) ? [] : `${gap} ${remedy}, or use --accept ${name}.`;
    });
    return [...new Set(lines)];
  }

  #reach(region: string, time: number): void {
    this.#oldest.set(region, Math.min(time, this.#oldest.get(region) ?? Infinity));
  }
}
