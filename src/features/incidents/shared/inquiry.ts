// An inquiry makes the calls for one report in every region, for the command line or the console.
//
// The client is connected to one region, called the nearest. That region names the linked regions
// in its response, and relays the calls to them through CallRegion.
//
// An inquiry records whatever it could not check as a "gap", so that no report looks complete when
// it is not. If `eu-west-1` is down, for example, the report has the results of the other regions,
// and a gap that names `eu-west-1`.
import {
  callInRegion,
  codeOf,
  type ReplyFrom,
  type RequestTo,
} from "../../../contract/api-client.ts";
import type { PublicOperationName } from "../../../contract/operations.ts";
import type { Verdict } from "../../../contract/verdict.ts";
import {
  activityKey,
  maxActivities,
  type Activity,
  type ArchivedLog,
  type ArchiveQuery,
} from "../../../contract/audit-activity.ts";
import type { Acceptance } from "./acceptance.ts";
import { Coverage } from "./coverage.ts";
import { pagesOf } from "../../../contract/pages.ts";
import type { Checklist } from "./checklist.ts";

/** Pass this in place of a region's name to call the nearest region, whose name may be unknown. */
export const nearestRegion = "";

const rateLimitRetries = { attempts: 10, stepMs: 100 };

export interface InquiryOptions {
  /** Calls the nearest region. A failed call rejects with an error that has a `code`. */
  readonly call: (operation: PublicOperationName, request: never) => Promise<unknown>;
  readonly readArchive?: ((query: ArchiveQuery) => Promise<readonly ArchivedLog[]>) | undefined;
  /** The console has controls in place of the command's flags, so its report names no flag. */
  readonly isForConsole?: true;
  /** Restricts the inquiry to the nearest region. */
  readonly localOnly?: boolean | undefined;
  /** Receives the number of audit records or secrets that have been read so far. */
  readonly onProgress: (count: number, what: Counted) => void;
}

export type Counted = "audit records" | "secrets";

export type Row = Readonly<Record<string, string | number | boolean | readonly string[]>>;

export interface ReportTable {
  /** This is the table's key in JSON output. */
  readonly name: string;
  /** A table without a title appears only in JSON. */
  readonly title?: string;
  readonly rows: readonly Row[];
  /** Writes the table as CSV, if that has other columns than the rows. */
  readonly csv?: () => string;
}

export interface Report {
  readonly tables: readonly ReportTable[];
  readonly policy?: object | undefined;
  readonly regions: readonly string[];
  /** The audit logs are complete in this period. It is undefined if no record was read. */
  readonly period: Readonly<Record<"From" | "Until", string>> | undefined;
  readonly notes: readonly string[];
  /** Counts the findings, and lists as gaps whatever could not be checked or done. */
  readonly verdict: Verdict;
  readonly checklist?: Checklist;
  /** An offboarding has found no trace of the name, which is probably mistyped. */
  readonly isOfNobody?: boolean;
}

export interface RegionActivity extends Activity {
  readonly region: string;
  count: number;
  lastDate: number;
  firstDate?: number | undefined;
}

export function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

export class Inquiry {
  readonly notes = new Set<string>();
  /** Each problem becomes a gap in the report's verdict, whereas a note only informs. */
  readonly problems = new Set<string>();
  /** Names the linked regions that were skipped because of `localOnly`. */
  leftOut: readonly string[] = [];
  readonly #options: InquiryOptions;
  /** Lists the regions to call, the nearest first. It is empty until a response has named them. */
  #regions: readonly string[] = [];
  readonly #unreachable = new Set<string>();
  readonly #counts = { "audit records": 0, secrets: 0 };
  readonly #coverage = new Coverage();

  constructor(options: InquiryOptions) {
    this.#options = options;
  }

  /** Returns the nearest region's name, or `nearestRegion` while the name is unknown. */
  get nearest(): string {
    return this.#regions[0] ?? nearestRegion;
  }

  /** Returns advice about a flag, or the empty string if the report is for the console. */
  readonly forCommand = (advice: string): string => (this.#options.isForConsole ? "" : advice);

  /** Calls an operation in one region, and retries if the rate limit rejects the call. */
  async call<Name extends PublicOperationName>(
    region: string,
    operation: Name,
    request: RequestTo<Name>,
  ): Promise<ReplyFrom<Name>> {
    for (let attempt = 1; ; attempt += 1) {
      try {
        return (await this.#send(region, operation, request)) as ReplyFrom<Name>;
      } catch (error) {
        if (codeOf(error) !== "rate_exceeded" || attempt === rateLimitRetries.attempts) throw error;
        await pause(rateLimitRetries.stepMs * attempt);
      }
    }
  }

  /**
   * Runs `work` for the nearest region, and then concurrently for all other reachable regions. A
   * failed call normally becomes a gap. If a call fails before the nearest region has returned the
   * list of regions, there is nothing to report yet, and this method throws the error instead.
   */
  async inEachRegion(work: (region: string) => Promise<void>): Promise<void> {
    const attempt = (region: string) =>
      work(region).catch((error: unknown) => {
        if (this.#regions.length === 0) throw error;
        this.fail(region || this.nearest, error);
        const code = codeOf(error);
        if (code && /unreachable|timed_out/.test(code)) this.#unreachable.add(region);
      });
    await attempt(this.nearest);
    const others = this.#regions.slice(1).filter((each) => !this.#unreachable.has(each));
    await Promise.all(others.map(attempt));
  }

  /** Whether `inEachRegion` calls this region. */
  reaches(region: string): boolean {
    return this.#regions.includes(region) && !this.#unreachable.has(region);
  }

  get unreachable(): ReadonlySet<string> {
    return this.#unreachable;
  }

  /** Records a failed call as a gap. An error without a code is a bug, and is thrown again. */
  fail(subject: string, error: unknown): void {
    const code = codeOf(error);
    if (code === undefined) throw error;
    const isLost = /unreachable|identities_differ/.test(code);
    const advice =
      isLost && !this.#options.readArchive
        ? this.forCommand(
            " If it is lost, add its audit log with --archive, or leave it out with --local-only.",
          )
        : "";
    this.problems.add(`${subject}: ${(error as Error).message}${advice}`);
  }

  /** Returns the matching activity in the audit logs of all nodes and regions, oldest first. */
  async activities(request: RequestTo<"SummarizeAudit">): Promise<readonly RegionActivity[]> {
    const rows = new Map<string, RegionActivity>();
    // The operator may also supply an archive, which holds uploaded copies of the audit logs. The
    // responses fill in this query for it: `filter` selects the records, and `counted` says how far
    // the nodes have read each log, so that no record counts twice. If no region supplies a filter,
    // `#addArchived` skips the archive.
    const query = { filter: "", counted: {} as Record<string, number> };
    this.#coverage.since = request.since ?? 0;
    await this.inEachRegion(async (named) => {
      const pages = pagesOf((nextToken) =>
        this.call(named, "SummarizeAudit", { ...request, nextToken }),
      );
      for await (const page of pages) {
        const region = named || this.nearest;
        for (const each of page.activities) mergeActivity(rows, region, each);
        this.#notePage(region, page);
        for (const { chainId = "", seq = 0 } of page.reached) query.counted[chainId] = seq;
        query.filter = page.filter ?? "";
        if (page.nextToken === undefined || rows.size < maxActivities) continue;
        this.problems.add(`Stopped at ${maxActivities} distinct calls. Choose a shorter period.`);
        break;
      }
    });
    await this.#addArchived(rows, query);
    return [...rows.values()].sort((one, other) => one.lastDate - other.lastDate);
  }

  report(tables: Report["tables"], findings: number, acceptance?: Acceptance): Report {
    const gaps = [...this.problems, ...this.#coverage.gaps(this.forCommand, acceptance)];
    const accepted = { name: "Accepted", rows: acceptance?.rows ?? [] };
    return {
      tables: acceptance?.names ? [...tables, accepted] : tables,
      regions: this.#regions.filter((each) => !this.#unreachable.has(each)),
      period: this.#coverage.period,
      notes: [...this.notes, ...(acceptance?.notes ?? [])],
      verdict: { findings, gaps },
    };
  }

  async #send(region: string, operation: PublicOperationName, request: object): Promise<unknown> {
    const { call } = this.#options;
    if (region === nearestRegion || region === this.nearest) {
      const response = await call(operation, request as never);
      // In the response to ListRegions, the field `regions` holds objects instead of region names.
      if (operation !== "ListRegions") this.#learnRegions(response as object);
      return response;
    }
    const send = (relayed: object) =>
      call("CallRegion", relayed as never) as Promise<ReplyFrom<"CallRegion">>;
    return callInRegion(send, region, operation, request as never);
  }

  #learnRegions({ regions = [] }: { readonly regions?: readonly string[] }): void {
    const areKnown = this.nearest !== nearestRegion;
    if (areKnown) return;
    this.#regions = this.#options.localOnly ? regions.slice(0, 1) : regions;
    this.leftOut = regions.slice(this.#regions.length);
  }

  /**
   * Adds the activity in the audit archive. An unreadable archive is only a gap, because an
   * offboarding has already revoked access by now, and must still report what it revoked.
   */
  async #addArchived(rows: Map<string, RegionActivity>, query: ArchiveQuery): Promise<void> {
    const { readArchive, localOnly } = this.#options;
    if (readArchive === undefined || query.filter === "") return;
    const logs = await readArchive(query).catch(() => {
      this.problems.add("The archive could not be read.");
      return [];
    });
    for (const log of logs.filter(({ region }) => !localOnly || region === this.nearest)) {
      for (const each of log.activities) mergeActivity(rows, log.region, each);
      for (const gap of log.gaps) this.problems.add(gap);
      this.#coverage.addArchived(log);
      this.notes.add("An archive lacks the records after its node's last upload.");
    }
  }

  #notePage(region: string, page: ReplyFrom<"SummarizeAudit">): void {
    for (const { message = "" } of page.missingNodes) this.problems.add(`${region}: ${message}`);
    // An entry of `missingRecords` has a `region` only if it concerns a region that is no longer
    // linked. With `localOnly`, the report covers no other region, so such an entry is not a gap.
    const missingRecords = page.missingRecords.filter(
      (each) => !(this.#options.localOnly && each.region),
    );
    this.#coverage.addPage(region, { ...page, missingRecords });
    this.advance("audit records", page.scanned ?? 0);
  }

  /** Reports that `count` more audit records or secrets have been read. */
  advance(what: Counted, count: number): void {
    this.#counts[what] += count;
    this.#options.onProgress(this.#counts[what], what);
  }
}

function mergeActivity(
  rows: Map<string, RegionActivity>,
  region: string,
  activity: Activity,
): void {
  const key = `${region} ${activityKey(activity)}`;
  const row: RegionActivity =
    rows.get(key) ?? Object.assign({ region }, activity, { count: 0, lastDate: 0 });
  row.count += activity.count ?? 0;
  row.lastDate = Math.max(row.lastDate, activity.lastDate ?? 0);
  const { firstDate } = activity;
  if (firstDate !== undefined) row.firstDate = Math.min(row.firstDate ?? firstDate, firstDate);
  rows.set(key, row);
}
