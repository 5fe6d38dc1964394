// One question put to every region, for the command line and the console. It collects what could
// not be covered, so that no report looks complete when it is not.
import { withAllLists } from "../../../base/message-shape.ts";
import { messageShapes, type OperationMethods } from "../../../generated/public-contract.ts";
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

type Method<Name extends PublicOperationName> = OperationMethods[Uncapitalize<Name>];
type Request<Name extends PublicOperationName> = NonNullable<Parameters<Method<Name>>[0]>;
export type Response<Name extends PublicOperationName> = Awaited<ReturnType<Method<Name>>>;

export interface InquiryOptions {
  /** Calls the nearest region. A failed call rejects with an error that has a `code`. */
  readonly call: (operation: PublicOperationName, request: never) => Promise<unknown>;
  readonly readArchive?: ((query: ArchiveQuery) => Promise<readonly ArchivedLog[]>) | undefined;
  /** Leaves the other regions out. */
  readonly localOnly?: boolean | undefined;
  /** Receives how many have been read so far. */
  readonly onProgress: (count: number, what: Counted) => void;
}

export type Counted = "audit records" | "secrets";

export type Row = Readonly<Record<string, string | number | boolean | readonly string[]>>;

export interface Report {
  /** `name` is the table's field in JSON. One without a title is only there. */
  readonly tables: readonly { name: string; title?: string; rows: readonly Row[] }[];
  readonly policy?: object | undefined;
  readonly regions: readonly string[];
  /** In which the audit logs that were read are complete. Absent if none was read. */
  readonly period: Readonly<Record<"From" | "Until", string>> | undefined;
  readonly notes: readonly string[];
  /** Its gaps are what was not checked or not done. */
  readonly verdict: Verdict;
  readonly checklist?: Checklist;
}

export interface RegionActivity extends Activity {
  readonly region: string;
  count: number;
  lastDate: number;
}

export function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

export class Inquiry {
  readonly notes = new Set<string>();
  readonly problems = new Set<string>();
  /** The linked regions that `localOnly` leaves out. */
  leftOut: readonly string[] = [];
  readonly #options: InquiryOptions;
  /** The nearest first. Empty until it has responded. */
  #regions: readonly string[] = [];
  readonly #unreachable = new Set<string>();
  readonly #counts = { "audit records": 0, secrets: 0 };
  readonly #coverage = new Coverage();

  constructor(options: InquiryOptions) {
    this.#options = options;
  }

  get nearest(): string {
    return this.#regions[0] ?? "";
  }

  /** Waits out the rate limit. `region` is empty for the nearest, as long as that has no name. */
  async call<Name extends PublicOperationName>(
    region: string,
    operation: Name,
    request: Request<Name>,
  ): Promise<Response<Name>> {
    for (let attempt = 1; ; attempt += 1) {
      try {
        return (await this.#send(region, operation, request)) as Response<Name>;
      } catch (error) {
        if (codeOf(error) !== "rate_exceeded" || attempt === 10) throw error;
        await pause(100 * attempt);
      }
    }
  }

  /** Only a failure of the very first call is thrown. Later ones become problems of the report. */
  async inEachRegion(work: (region: string) => Promise<void>): Promise<void> {
    const attempt = (region: string) =>
      work(region).catch((error: unknown) => {
        if (this.#regions.length === 0) throw error;
        this.fail(region || this.nearest, error);
        if (/unreachable|timed_out/.test(codeOf(error) ?? "")) this.#unreachable.add(region);
      });
    await attempt(this.nearest);
    const others = this.#regions.slice(1).filter((each) => !this.#unreachable.has(each));
    await Promise.all(others.map(attempt));
  }

  get unreachable(): ReadonlySet<string> {
    return this.#unreachable;
  }

  /** Rethrows anything but the error of a call. */
  fail(subject: string, error: unknown): void {
    if (codeOf(error) === undefined) throw error;
    const isOlder = codeOf(error) === "unknown_operation";
    const cause = isOlder ? "It runs an earlier release: upgrade it." : (error as Error).message;
    const isLost = /unreachable|identities_differ/.test(codeOf(error) ?? "");
    const advice =
      isLost && !this.#options.readArchive
        ? " If it is lost, add its audit log with --archive."
        : "";
    this.problems.add(`${subject}: ${cause}${advice}`);
  }

  /** The matching activity in the audit logs of all nodes and regions. */
  async activities(request: Request<"SummarizeAudit">): Promise<readonly RegionActivity[]> {
    const rows = new Map<string, RegionActivity>();
    const query = { filter: "", counted: {} as Record<string, number> };
    this.#coverage.since = request.since ?? 0;
    await this.inEachRegion(async (named) => {
      const pages = pagesOf((nextToken) =>
        this.call(named, "SummarizeAudit", { ...request, nextToken }),
      );
      for await (const page of pages) {
        const region = named || this.nearest;
        for (const each of page.activities) merge(rows, region, each);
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
    const gaps = [...this.problems, ...this.#coverage.gaps(acceptance)];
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
    const { call, localOnly } = this.#options;
    if (region === "" || region === this.nearest) {
      const response = await call(operation, request as never);
      const { regions = [] } = response as { readonly regions?: readonly string[] };
      // The `regions` of ListRegions are links, not names.
      if (operation === "ListRegions" || this.nearest !== "") return response;
      this.#regions = localOnly ? regions.slice(0, 1) : regions;
      this.leftOut = regions.slice(this.#regions.length);
      return response;
    }
    const send = (relayed: object) =>
      call("CallRegion", relayed as never) as Promise<Response<"CallRegion">>;
    return callInRegion(send, region, operation, request as never);
  }

  /** Access may have been revoked by now, so an unreadable archive must not lose the report. */
  async #addArchived(rows: Map<string, RegionActivity>, query: ArchiveQuery): Promise<void> {
    const { readArchive, localOnly } = this.#options;
    if (readArchive === undefined || query.filter === "") return;
    const logs = await readArchive(query).catch(() => {
      this.problems.add("The archive could not be read.");
      return [];
    });
    for (const log of logs.filter(({ region }) => !localOnly || region === this.nearest)) {
      for (const each of log.activities) merge(rows, log.region, each);
      for (const gap of log.gaps) this.problems.add(gap);
      this.#coverage.addArchived(log);
      this.notes.add("An archive lacks the records after its node's last upload.");
    }
  }

  #notePage(region: string, page: Response<"SummarizeAudit">): void {
    for (const { message = "" } of page.missingNodes) this.problems.add(`${region}: ${message}`);
    const missingRecords = page.missingRecords.filter(
      (each) => !(this.#options.localOnly && each.region),
    );
    this.#coverage.addPage(region, { ...page, missingRecords });
    this.advance("audit records", page.scanned ?? 0);
  }

  advance(what: Counted, count: number): void {
    this.#counts[what] += count;
    this.#options.onProgress(this.#counts[what], what);
  }
}

function merge(rows: Map<string, RegionActivity>, region: string, activity: Activity): void {
  const key = `${region} ${activityKey(activity)}`;
  const row = rows.get(key) ?? Object.assign({ region }, activity, { count: 0, lastDate: 0 });
  row.count += activity.count ?? 0;
  row.lastDate = Math.max(row.lastDate, activity.lastDate ?? 0);
  rows.set(key, row);
}

export function codeOf(error: unknown): string | undefined {
  const code = error instanceof Error && "code" in error ? error.code : undefined;
  return typeof code === "string" ? code : undefined;
}

export function* batchesOf<Item>(items: readonly Item[], size: number): Generator<readonly Item[]> {
  for (let at = 0; at < items.length; at += size) yield items.slice(at, at + size);
}

/** Every relayed call goes through here: an earlier release's response may lack a list. */
export async function callInRegion<Name extends PublicOperationName>(
  send: (relayed: Request<"CallRegion">) => Promise<Response<"CallRegion">>,
  region: string,
  operation: Name,
  request: Request<Name>,
): Promise<Response<Name>> {
  const { response = "{}" } = await send({ region, operation, request: JSON.stringify(request) });
  return withAllLists(
    messageShapes,
    `${operation}Response`,
    JSON.parse(response) as object,
  ) as Response<Name>;
}
