// The checklist of a theft: what the stolen keys reveal in this region and in the linked ones.
import type { Exposure, ListExposuresResponse } from "../../../generated/public-contract.ts";
import { quotedCommand } from "../../../contract/commands/remedy.ts";
import { pagesOf } from "../../../contract/pages.ts";
import { leftOutNote } from "../../../contract/sensitive.ts";
import { Acceptance, acceptedPerCall, copySearch, unrecordedAcceptance } from "./acceptance.ts";
import type { Checklist } from "./checklist.ts";
import { formatNames, unverified } from "./credentials.ts";
import { batchesOf, codeOf, type Inquiry, type Report } from "./inquiry.ts";
import { rowNameOf, StolenItems } from "./stolen-items.ts";

export const unsearchedCopies = "Copies were not searched in the secrets that you may not read.";
const neverReplaced = `This region's keys were never replaced, so nothing was examined. The list begins with ${quotedCommand("server restore", { newKeys: true })} or ${quotedCommand("region forget", { stolen: true })}.`;

export function undecryptableGap(names: readonly string[]): string {
  return `These cannot be decrypted, so they could not be compared: ${formatNames(names)}.`;
}

export interface TheftOptions {
  readonly accept?: readonly string[] | undefined;
  readonly includePlain?: boolean | undefined;
  /** The most rows and exposures that the report keeps. It counts all. */
  readonly limit?: number | undefined;
}

export interface TheftReport extends Report {
  readonly checklist: Checklist;
  /** How many rows are open, including those beyond the limit. */
  readonly open: number;
  /** The gaps of the verdict that concern only the rows, and not what is still stored. */
  readonly rowGaps: readonly string[];
  /** What the nearest region still stores, and how much more each other region does. */
  readonly stored: {
    readonly keysReplacedAt: number | undefined;
    readonly gap: string | undefined;
    readonly exposures: readonly Exposure[];
    readonly count: number;
    readonly plain: number;
    readonly others: readonly { Region: string; Count: number }[];
  };
}

export function theft(inquiry: Inquiry, options: TheftOptions): Promise<TheftReport> {
  return new TheftScan(inquiry, options).run();
}

/** In its methods, `region` is empty for the nearest. */
class TheftScan {
  readonly #inquiry: Inquiry;
  readonly #includePlain: boolean;
  readonly #limit: number;
  readonly #acceptance: Acceptance;
  readonly #items: StolenItems;
  readonly #exposures: Exposure[] = [];
  readonly #settings: Exposure[] = [];
  /** The kind and name of each finding in the nearest region. */
  readonly #listed = new Set<string>();
  /** The secrets whose only finding is a working token in a stolen version. */
  readonly #tokens = new Set<string>();
  readonly #gaps = new Set<string>();
  readonly #rowGaps = new Set<string>();
  readonly #regions: string[] = [];
  #last: ListExposuresResponse = { exposures: [] };

  constructor(inquiry: Inquiry, { accept, includePlain = false, limit = 10_000 }: TheftOptions) {
    this.#inquiry = inquiry;
    this.#includePlain = includePlain;
    this.#limit = limit;
    this.#acceptance = new Acceptance(accept);
    this.#items = new StolenItems(this.#acceptance, { includePlain });
  }

  async run(): Promise<TheftReport> {
    const acceptance = this.#acceptance;
    const count = await this.#scan("");
    const { keysReplacedAt, gap, checklist: { acceptedBy } = {} } = this.#last;
    if (keysReplacedAt === undefined) this.#gaps.add(neverReplaced);
    const others = keysReplacedAt === undefined ? [] : await this.#scanOthers();
    const unaudited = acceptance.names?.slice(acceptedPerCall) ?? [];
    for (const accepted of batchesOf(unaudited, acceptedPerCall)) {
      await this.#inquiry.call("", "ListExposures", { accepted, acceptOnly: true });
    }
    const { open, ...list } = this.#items.list(this.#limit);
    const { acceptedGaps, gapLines } = acceptance;
    const plain = this.#settings.length;
    const byHand = this.#settings.flatMap(({ name = "", hasAutoMark }) =>
      hasAutoMark ? [] : name,
    );
    const findings = others.reduce((sum, { Count }) => sum + Count, count + this.#tokens.size);
    return {
      tables: acceptance.names ? [{ name: "Accepted", rows: acceptance.rows }] : [],
      regions: this.#regions,
      period: undefined,
      notes: [...(plain > 0 ? [leftOutNote(plain, byHand)] : []), ...acceptance.notes],
      verdict: { findings, gaps: [...this.#gaps, ...this.#rowGaps] },
      checklist: { ...list, acceptedBy, acceptedGaps, gapLines: [...gapLines] },
      open,
      rowGaps: [...this.#rowGaps],
      stored: { keysReplacedAt, gap, exposures: this.#exposures, count, plain, others },
    };
  }

  /** A stolen region may have had secrets that this one never got. */
  async #scanOthers(): Promise<TheftReport["stored"]["others"]> {
    const asGap = (subject: string) => (error: unknown) => {
      if (codeOf(error) === undefined) throw error;
      const gap = `${subject} could not be asked: ${(error as Error).message}`;
      if (!this.#acceptance.takesGap(subject, gap)) this.#gaps.add(gap);
      return undefined;
    };
    const links = await this.#inquiry.call("", "ListRegions", {}).catch(asGap("The other regions"));
    // A file of acceptances cannot hold a word with spaces.
    this.#acceptance.gapLines.delete("The other regions");
    if (links?.region) this.#regions.push(links.region);
    const others = [];
    for (const { region = "", clusterId } of links?.regions ?? []) {
      if (!clusterId || !links?.identityRegions.includes(region)) continue;
      const count = await this.#scan(region).catch(asGap(region));
      if (count !== undefined) this.#regions.push(region);
      if (count) others.push({ Region: region, Count: count });
    }
    return others;
  }

  /** Returns how many exposures the region adds. */
  async #scan(region: string): Promise<number> {
    const accepted = this.#acceptance.names?.slice(0, acceptedPerCall);
    const request = { includePlain: true, withRows: true, accepted };
    let count = 0;
    for await (const page of pagesOf((nextToken) =>
      this.#inquiry.call(region, "ListExposures", { ...request, nextToken }),
    )) {
      this.#items.add(region, page);
      const listed = page.exposures.filter((each) => this.#isFinding(each));
      count += listed.length;
      if (region === "") this.#keep(page, listed);
      for (const { name = "", hasWorkingToken } of page.checklist?.rows ?? []) {
        if (hasWorkingToken && this.#isFinding({ kind: "secret", name })) this.#tokens.add(name);
      }
      this.#noteGaps(region, page);
      this.#inquiry.advance("secrets", listed.length);
    }
    return count;
  }

  #isFinding({ kind = "", name = "", isUnverified }: Partial<Exposure>): boolean {
    if (kind === "plain" && !this.#includePlain) return false;
    const [what, row] = [isUnverified ? unverified : kind, rowNameOf({ kind, name })];
    const isAccepted = this.#items.takes(row, what) || this.#acceptance.takes(name, what);
    return !isAccepted && !this.#listed.has(`${kind} ${name}`);
  }

  #keep(page: ListExposuresResponse, listed: readonly Exposure[]): void {
    this.#last = page;
    this.#exposures.push(...listed.slice(0, this.#limit - this.#exposures.length));
    for (const { kind, name } of listed) this.#listed.add(`${kind} ${name}`);
    if (this.#acceptance.names && !page.isAcknowledged) this.#gaps.add(unrecordedAcceptance);
    if (this.#includePlain) return;
    this.#settings.push(...page.exposures.filter(({ kind }) => kind === "plain"));
  }

  #noteGaps(region: string, { gap, checklist, keysReplacedAt }: ListExposuresResponse): void {
    const acceptance = this.#acceptance;
    const note = (gaps: Set<string>, what: string, word?: string): void => {
      if (word && acceptance.takesGap(word, what)) return;
      if (region && acceptance.takesGap(region, what)) return;
      const advice = word ? ` Check that yourself, and use --accept ${word}.` : "";
      gaps.add(`${region && `${region}: `}${what}${advice}`);
    };
    const { undecryptable = [], isPartial, hasAllNames } = checklist ?? {};
    // A page names only its first gap, so the others are taken from the checklist's fields.
    const first = checklist ? checklist.gap : gap;
    if (first !== undefined) note(this.#gaps, first);
    const unopened = undecryptable.filter((name) => !this.#items.takes(name, "secret"));
    if (unopened.length > 0) note(this.#gaps, undecryptableGap(unopened));
    if (isPartial) note(this.#gaps, unsearchedCopies, copySearch);
    if (keysReplacedAt === undefined || hasAllNames) return;
    if (checklist === undefined) {
      note(
        this.#rowGaps,
        "The node runs an earlier release, which lists no replaced secrets. Upgrade it.",
      );
    } else if (first === undefined) {
      const what =
        "An earlier release recorded the theft, so proposals and permanently deleted values may have no row.";
      note(this.#rowGaps, what, "search:deleted");
    }
  }
}
