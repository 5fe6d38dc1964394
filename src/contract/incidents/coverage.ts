// The period in which the audit records that an inquiry has read are complete.
import type { MissingRecords, SummarizeAuditResponse } from "../../generated/public-contract.ts";
import type { Acceptance } from "./acceptance.ts";
import type { ArchivedLog } from "./activity.ts";
import { quotedCommand } from "../commands/remedy.ts";

type Gap = Required<Omit<MissingRecords, "last">> & Pick<MissingRecords, "last">;

const causes: Readonly<Record<string, string>> = {
  retention: "has deleted its audit records",
  restore: "was restored, and lacks its former nodes' audit records",
  rebuilt: "was rebuilt, and lacks its former nodes' audit records",
  unlinked: "is no longer linked, which leaves out its audit records at least",
  gone: "was removed or replaced, and the region lacks its audit records",
  unfinished: "ended without a clean stop, and any copy may lack its last audit records",
  damage: `lacks some audit records (see ${quotedCommand("audit verify")})`,
};

/** What is left to do once an archive has been read. */
const remedies: Readonly<Record<string, string>> = {
  rebuilt: "Check yourself that the archives cover every former node",
  unfinished: "Check yourself that --archive names the node's final audit directory",
};

export function isoTime(ms: number): string {
  return new Date(ms).toISOString();
}

export function describeGap({ region, nodeId, reason, untilDate }: Gap): string {
  const subject = nodeId === "" ? region : `Node ${nodeId} of ${region}`;
  return `${subject} ${causes[reason] ?? "lacks audit records"} up to ${isoTime(untilDate)}`;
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
