// Reports what a thief can read with a stolen copy of a region's data and keys, for `cluster
// exposed` and the console. It calls ListExposures in the nearest region (the one that the client
// is connected to), and then in each linked region that shares its identities.
//
// The checklist has an open row for each stolen credential that may still work anywhere, and the
// verdict counts those rows. Once `shop/prod/STRIPE_KEY` is overwritten, Holdfast no longer stores
// the stolen key, but that may still work at Stripe. Its row therefore stays open until the
// operator accepts it, which means that they have checked it themselves.
//
// The verdict lists whatever could not be examined as a "gap", so that an incomplete report never
// looks complete.
import type { Exposure, ListExposuresResponse } from "../../../generated/public-contract.ts";
import { quotedCommand } from "../../../contract/commands/remedy.ts";
import { pagesOf } from "../../../contract/pages.ts";
import { includePlainAdvice, leftOutNote } from "../../../contract/sensitive.ts";
import { Acceptance, acceptedPerCall, copySearch } from "./acceptance.ts";
import type { Checklist } from "./checklist.ts";
import { formatNames, unverified } from "./credentials.ts";
import { nearestRegion, type Inquiry, type Report } from "./inquiry.ts";
import { batchesOf } from "../../../base/batches.ts";
import { codeOf } from "../../../contract/api-client.ts";
import { toRowName, StolenItems } from "./stolen-items.ts";

export const unsearchedCopies = "Copies were not searched in the secrets that you may not read.";
const neverReplaced = `This region's keys were never replaced, so nothing was examined. The list begins with ${quotedCommand("server restore", { newKeys: true })} or ${quotedCommand("region forget", { stolen: true })}.`;

export function undecryptableGap(names: readonly string[]): string {
  return `These cannot be decrypted, so they could not be compared: ${formatNames(names)}.`;
}

function describePossiblyUsed(keys: readonly string[]): string {
  return `These keys have no recorded use by an application, but may have been first used after the backup: ${keys.toSorted().join(", ")}. If one was, the thief can decrypt that data, so encrypt it again.`;
}

export interface TheftOptions {
  readonly accept?: readonly string[] | undefined;
  readonly includePlain?: boolean | undefined;
  /** The report lists at most this many rows and exposures, but its counts include all of them. */
  readonly limit?: number | undefined;
}

export interface TheftReport extends Report {
  readonly checklist: Checklist;
  /** Names the stolen keys whose first use by an application the restored backup may lack. */
  readonly possiblyUsedKeys: readonly string[];
  /** Describes the stolen values and credentials that the nearest region still stores. */
  readonly stored: {
    readonly keysReplacedAt: number | undefined;
    readonly gap: string | undefined;
    readonly exposures: readonly Exposure[];
    readonly count: number;
    /** Counts the settings that were left out of `exposures`. */
    readonly plain: number;
    /** Counts, for each other region, the findings that the nearest region does not have. */
    readonly others: readonly { Region: string; Count: number }[];
  };
}

export function theft(inquiry: Inquiry, options: TheftOptions): Promise<TheftReport> {
  return new TheftScan(inquiry, options).run();
}

class TheftScan {
  readonly #inquiry: Inquiry;
  readonly #includePlain: boolean;
  readonly #limit: number;
  readonly #acceptance: Acceptance;
  readonly #items: StolenItems;
  readonly #exposures: Exposure[] = [];
  readonly #settings: Exposure[] = [];
  /**
   * Has `KIND NAME` for each finding of the nearest region, so that replicas are not counted again.
   */
  readonly #nearestFindings = new Set<string>();
  readonly #gaps = new Set<string>();
  readonly #regions: string[] = [];
  #lastNearestPage: ListExposuresResponse = { exposures: [] };

  constructor(inquiry: Inquiry, { accept, includePlain = false, limit = 10_000 }: TheftOptions) {
    this.#inquiry = inquiry;
    this.#includePlain = includePlain;
    this.#limit = limit;
    this.#acceptance = new Acceptance(accept);
    this.#items = new StolenItems(this.#acceptance, { includePlain });
  }

  async run(): Promise<TheftReport> {
    const acceptance = this.#acceptance;
    const count = await this.#scan(nearestRegion);
    const { keysReplacedAt, gap, checklist } = this.#lastNearestPage;
    const { acceptedBy, possiblyUsedKeys = [] } = checklist ?? {};
    if (keysReplacedAt === undefined) this.#gaps.add(neverReplaced);
    if (possiblyUsedKeys.length > 0) {
      this.#addGap(nearestRegion, describePossiblyUsed(possiblyUsedKeys), "search:keys");
    }
    const others = keysReplacedAt === undefined ? [] : await this.#scanOthers();
    await this.#recordAcceptances();
    const { open, ...list } = this.#items.list(this.#limit);
    const { acceptedGaps, openGaps } = acceptance;
    const plain = this.#settings.length;
    const markedByHand = this.#settings.flatMap(({ name = "", hasAutoMark }) =>
      hasAutoMark ? [] : name,
    );
    return {
      tables: acceptance.names ? [{ name: "Accepted", rows: acceptance.rows }] : [],
      regions: this.#regions,
      period: undefined,
      notes: [
        ...(plain > 0
          ? [leftOutNote(plain, markedByHand, this.#inquiry.forCommand(includePlainAdvice))]
          : []),
        ...acceptance.notes,
      ],
      verdict: { findings: open, gaps: [...this.#gaps] },
      checklist: { ...list, acceptedBy, acceptedGaps, openGaps },
      possiblyUsedKeys,
      stored: { keysReplacedAt, gap, exposures: this.#exposures, count, plain, others },
    };
  }

  /** Sends the acceptances that did not fit in the scan's calls, so that all are audited. */
  async #recordAcceptances(): Promise<void> {
    const unaudited = this.#acceptance.names?.slice(acceptedPerCall) ?? [];
    for (const accepted of batchesOf(unaudited, acceptedPerCall)) {
      await this.#inquiry.call(nearestRegion, "ListExposures", { accepted, acceptOnly: true });
    }
  }

  /** Scans the linked regions, which may hold stolen secrets that the nearest region never had. */
  async #scanOthers(): Promise<TheftReport["stored"]["others"]> {
    const listing = this.#inquiry.call(nearestRegion, "ListRegions", {});
    const links = await this.#catchAsGap("The other regions", listing);
    if (links === undefined) return [];
    if (links.region) this.#regions.push(links.region);
    const others = [];
    for (const { region, clusterId } of links.regions) {
      if (!region || !clusterId || !links.identityRegions.includes(region)) continue;
      const count = await this.#catchAsGap(region, this.#scan(region));
      if (count !== undefined) this.#regions.push(region);
      if (count) others.push({ Region: region, Count: count });
    }
    return others;
  }

  /** Returns the result of `work`. If one of its calls fails, adds a gap and returns undefined. */
  async #catchAsGap<Result>(subject: string, work: Promise<Result>): Promise<Result | undefined> {
    try {
      return await work;
    } catch (error) {
      if (codeOf(error) === undefined) throw error;
      const gap = `${subject} could not be asked: ${(error as Error).message}`;
      if (!this.#acceptance.tryAcceptGap(subject, gap)) this.#gaps.add(gap);
      return undefined;
    }
  }

  /** Reads all pages of one region, and returns the number of findings that the region adds. */
  async #scan(region: string): Promise<number> {
    const accepted = this.#acceptance.names?.slice(0, acceptedPerCall);
    const request = { includePlain: true, withRows: true, accepted };
    let count = 0;
    const pages = pagesOf((nextToken) =>
      this.#inquiry.call(region, "ListExposures", { ...request, nextToken }),
    );
    for await (const page of pages) {
      this.#items.add(region, page);
      const listed = page.exposures.filter((each) => this.#admitFinding(each));
      count += listed.length;
      if (region === nearestRegion) this.#keepNearestPage(page, listed);
      this.#reportGaps(region, page);
      this.#inquiry.advance("secrets", listed.length);
    }
    return count;
  }

  /** Applies the acceptances to an exposure, and returns whether it counts as a new finding. */
  #admitFinding({ kind = "", name = "", isUnverified }: Exposure): boolean {
    if (kind === "plain" && !this.#includePlain) return false;
    const what = isUnverified ? unverified : kind;
    const row = toRowName(kind, name);
    const isAccepted = this.#items.tryAccept(row, what) || this.#acceptance.tryAccept(name, what);
    return !isAccepted && !this.#nearestFindings.has(`${kind} ${name}`);
  }

  #keepNearestPage(page: ListExposuresResponse, listed: readonly Exposure[]): void {
    this.#lastNearestPage = page;
    this.#exposures.push(...listed.slice(0, this.#limit - this.#exposures.length));
    for (const { kind, name } of listed) this.#nearestFindings.add(`${kind} ${name}`);
    if (this.#includePlain) return;
    this.#settings.push(...page.exposures.filter(({ kind }) => kind === "plain"));
  }

  #reportGaps(region: string, { gap, checklist, keysReplacedAt }: ListExposuresResponse): void {
    const { undecryptable = [], isPartial, hasAllNames } = checklist ?? {};
    // The page's field `gap` has room for only one gap. The checklist reports each kind of gap
    // separately, so its fields are used once there has been a theft.
    const serverGap = checklist ? checklist.gap : gap;
    if (serverGap !== undefined) this.#addGap(region, serverGap);
    const unopened = undecryptable.filter((name) => !this.#items.tryAccept(name, "secret"));
    if (unopened.length > 0) this.#addGap(region, undecryptableGap(unopened));
    if (isPartial) this.#addGap(region, unsearchedCopies, copySearch);
    if (keysReplacedAt !== undefined && !hasAllNames && serverGap === undefined) {
      const what =
        "An earlier release recorded the theft, so proposals and permanently deleted values may have no row.";
      this.#addGap(region, what, "search:deleted");
    }
  }

  /**
   * Adds a gap unless the operator has accepted it. The operator can accept a gap by its
   * `name`, if it has one, as in `--accept search:copies`. They can also accept all gaps of a
   * linked region by naming the region, as in `--accept eu-west-1`.
   */
  #addGap(region: string, what: string, name?: string): void {
    const isLinked = region !== nearestRegion;
    if (name && this.#acceptance.tryAcceptGap(name, what)) return;
    if (isLinked && this.#acceptance.tryAcceptGap(region, what)) return;
    const prefix = isLinked ? `${region}: ` : "";
    const advice = name
      ? this.#inquiry.forCommand(` Check that yourself, and use --accept ${name}.`)
      : "";
    this.#gaps.add(`${prefix}${what}${advice}`);
  }
}
