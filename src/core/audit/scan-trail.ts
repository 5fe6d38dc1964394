// Searches one node's audit files backwards, a chunk at a time, so that memory is constant and
// other requests run between two reads. Files are in the order of time unless the clock was set
// back, so a time range is found by bisection.
import { open, readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import { auditMatcher, plainAction, type AuditFilter } from "../../contract/audit-search.ts";
import { SupersededRecords } from "./superseded-records.ts";
import { ActivityCounter, type ActivityFilter } from "./activity.ts";
import type { AuditEvent } from "./audit-event.ts";
import { recordLines } from "./chain.ts";
import { reduceToOwned, type OwnedSince } from "./owned-records.ts";
import { expandRecord, mayListSources } from "./source-records.ts";
import { filesOfNode, parseTrailFileName, trailFileName } from "./trail-files.ts";

/**
 * What is left to scan: the first `offset` bytes of a file, and all earlier files. If a page ended
 * inside the compact record before `offset`, `done` counts its matches on earlier pages.
 */
export type TrailCursor = readonly [file: number, offset: number, done?: number];

export interface TrailScan {
  readonly filter: AuditFilter;
  /** Absent: the end of the log. */
  readonly from?: TrailCursor | undefined;
  readonly maxRecords: number;
  readonly maxScannedBytes: number;
  readonly maxMs: number;
}

export interface FoundLine {
  readonly time: string;
  readonly text: string;
  /** A scan from here finds this record first. */
  readonly cursor: TrailCursor;
}

export interface ScannedTrail {
  /** Newest first. */
  readonly found: readonly FoundLine[];
  /** Absent if the scan is complete. No record that is left is newer than `time`. */
  readonly rest?:
    | { readonly cursor: TrailCursor; readonly time: string; readonly why: "full" | "bound" }
    | undefined;
}

/** The maximum size of a page's records, and so of any record that can be found. */
export const maxPageBytes = 1_048_576;
/** About a millisecond of parsing. */
const chunkBytes = 131_072;
/** How far out of time order a record may be and still be found. */
const disorderMs = 5_000;
const newline = 0x0a;

/**
 * With `ownedSince`, each record is reduced to the owner's part before the filter sees it. Rejects
 * if the directory or a file cannot be read.
 */
export async function scanTrail(
  directory: string,
  nodeId: string,
  scan: TrailScan,
  ownedSince?: OwnedSince,
): Promise<ScannedTrail> {
  const { filter, maxScannedBytes, maxMs } = scan;
  const deadline = performance.now() + maxMs;
  const page = new Page(scan, ownedSince);
  const files = new TrailFiles(directory, nodeId, await readdir(directory), page.superseded);
  const oldest = shifted(filter.since, -disorderMs) ?? "";
  let cursor = scan.from ?? (await files.seek(shifted(filter.until, disorderMs)));
  await files.noteAfter(cursor);
  let time = "~";
  for (let scanned = 0; ;) {
    const chunk = await files.chunkBefore(cursor);
    if (chunk === undefined) return { found: page.found };
    for (const line of newestFirst(chunk)) {
      ({ time } = line);
      if (time < oldest) return { found: page.found };
      const next = page.offer(line);
      if (next !== undefined) {
        return { found: page.found, rest: { cursor: next, time, why: "full" } };
      }
    }
    cursor = chunk.start;
    scanned += chunk.readBytes;
    if (scanned >= maxScannedBytes || performance.now() >= deadline) {
      return { found: page.found, rest: { cursor, time, why: "bound" } };
    }
  }
}

export interface ActivityScan extends Pick<TrailScan, "from" | "maxMs"> {
  readonly filter: ActivityFilter;
  /** Of the result. One chunk's records may exceed it. */
  readonly maxBytes: number;
}

export interface TrailSummary {
  readonly activities: ActivityCounter["rows"];
  readonly scanned: number;
  /** The last record that was read. */
  readonly oldest?: Readonly<Record<"at" | "seq", number> & { chainId: string }> | undefined;
  /** The time of the newest record whose predecessor is missing or unreadable. */
  readonly brokenAt?: number | undefined;
  /** Absent if the scan is complete. */
  readonly rest?: TrailCursor | undefined;
}

/** Rejects if the directory or a file cannot be read. */
export async function summarizeTrail(
  directory: string,
  nodeId: string,
  { filter, from, maxMs, maxBytes }: ActivityScan,
): Promise<TrailSummary> {
  const deadline = performance.now() + maxMs;
  const counter = new ActivityCounter(filter);
  const files = new TrailFiles(directory, nodeId, await readdir(directory), counter.superseded);
  const end = shifted(filter.since, -disorderMs) ?? "";
  let [scanned, seq] = [0, 0];
  let last: FoundLine | undefined;
  let brokenAt: number | undefined;
  const take = (line: FoundLine): void => {
    // A page starts at the last record of the one before, so that a hole between them is seen.
    const isCounted = last === undefined && String(line.cursor) === String(from);
    if (!isCounted && !counter.add(line.text)) return;
    const own = parseInt(line.text.slice(line.text.lastIndexOf('"seq":') + '"seq":'.length));
    if (last !== undefined && seq > 1 && own !== seq - 1) brokenAt ??= Date.parse(last.time);
    [scanned, seq, last] = [scanned + Number(!isCounted), own, line];
  };
  const summary = (rest?: TrailCursor): TrailSummary => {
    const chainId = /.*"chainId":"([^"]*)"/s.exec(last?.text ?? "")?.[1] ?? "";
    const oldest = last && { at: Date.parse(last.time), seq, chainId };
    return { activities: counter.rows, scanned, oldest, brokenAt, rest };
  };
  const isFull = (): boolean =>
    scanned > 0 && (counter.bytes >= maxBytes || performance.now() >= deadline);
  if (from !== undefined) await files.noteAfter(from);
  for (let cursor = from ?? (await files.seek(undefined)); !isFull();) {
    const chunk = await files.chunkBefore(cursor);
    if (chunk === undefined) return summary();
    const lines = newestFirst(chunk);
    lines.forEach(take);
    if (lines.length > 0 && lines.every(({ time }) => time < end)) return summary();
    cursor = chunk.start;
  }
  return summary(last?.cursor);
}

function newestFirst({ bytes, start: [file, start] }: Chunk): readonly FoundLine[] {
  const lines: FoundLine[] = [];
  for (const { text, end, isEnded } of recordLines(bytes)) {
    const time = isEnded ? timeOf(text) : undefined;
    if (time !== undefined) lines.push({ time, text, cursor: [file, start + end] });
  }
  return lines.reverse();
}

function shifted(time: string | undefined, ms: number): string | undefined {
  if (time === undefined) return undefined;
  // After the year 9999 the string no longer sorts by time.
  const result = new Date(Date.parse(time) + ms).toISOString();
  return result.startsWith("+") ? time : result;
}

function timeOf(line: string): string | undefined {
  return /^\{"eventVersion":"1","eventTime":"([\d:.TZ-]{24})"/.exec(line)?.[1];
}

function asInJson(texts: readonly (string | undefined)[]): readonly string[] {
  return texts
    .filter((text) => text !== undefined)
    .map((text) => JSON.stringify(text).slice(1, -1));
}

class Page {
  readonly superseded = new SupersededRecords();
  readonly found: FoundLine[] = [];
  readonly #maxRecords: number;
  readonly #matches: (event: AuditEvent) => boolean;
  /** What the line of a matching record contains. Most lines then need no parsing. */
  readonly #needles: readonly string[];
  /** A matching line also contains one of these, unless there is none. */
  readonly #subjects: readonly string[];
  readonly #action: string | undefined;
  readonly #from: TrailCursor | undefined;
  readonly #ownedSince: OwnedSince | undefined;
  #bytes = 0;

  constructor({ filter, from, maxRecords }: TrailScan, ownedSince: OwnedSince | undefined) {
    const { principal, secret, keyId, secretName, action, outcome = "success" } = filter;
    this.#maxRecords = maxRecords;
    this.#matches = auditMatcher(filter);
    this.#action = action && plainAction(action);
    this.#from = from;
    this.#ownedSince = ownedSince;
    this.#needles = asInJson([
      principal,
      secretName,
      filter.folder,
      outcome === "success" ? undefined : "errorCode",
    ]);
    // A compact record splits each ARN after its last colon.
    this.#subjects = asInJson([secret?.split(":").at(-1), keyId]);
  }

  /** Keeps the line's matching records. Returns the cursor of the first that does not fit. */
  offer(line: FoundLine): TrailCursor | undefined {
    const [file, end] = line.cursor;
    const [fromFile, fromEnd, done = 0] = this.#from ?? [];
    const records = this.#matchesIn(line.text);
    for (let at = file === fromFile && end === fromEnd ? done : 0; at < records.length; at += 1) {
      const text = records[at] ?? "";
      const cursor: TrailCursor = at === 0 ? line.cursor : [file, end, at];
      this.#bytes += Buffer.byteLength(text);
      if (this.found.length === this.#maxRecords || this.#bytes > maxPageBytes) return cursor;
      this.found.push({ time: line.time, text, cursor });
    }
    return undefined;
  }

  /** Returns the JSON of each matching record, the newest first. */
  #matchesIn(text: string): readonly string[] {
    if (!this.#needles.every((needle) => text.includes(needle))) return [];
    if (this.#subjects.length > 0 && !this.#subjects.some((each) => text.includes(each))) return [];
    if (this.#action !== undefined) {
      const name = /"eventName":"(\w*)"/.exec(text)?.[1];
      const maySourceMatch = this.#action === "getsecretvalue" && mayListSources(text);
      if (name?.toLowerCase() !== this.#action && !maySourceMatch) return [];
    }
    try {
      const events = expandRecord(text);
      const ownedSince = this.#ownedSince;
      const isAsStored = events.length === 1 && ownedSince === undefined;
      return events
        .flatMap((event) => (ownedSince ? (reduceToOwned(event, ownedSince) ?? []) : event))
        .filter((event) => this.#matches(event) && !this.superseded.has(event))
        .map((event) => (isAsStored ? text : JSON.stringify(event)))
        .reverse();
    } catch {
      // A damaged record is for `audit verify` to report.
      return [];
    }
  }
}

interface Chunk {
  /** Starts at a line boundary. */
  readonly bytes: Buffer;
  readonly start: TrailCursor;
  readonly readBytes: number;
}

/** Retention may delete a file at any time. It then reads as empty. */
class TrailFiles {
  readonly #directory: string;
  readonly #nodeId: string;
  /** Ascending. */
  readonly #numbers: readonly number[];
  readonly #buffer = Buffer.allocUnsafe(chunkBytes);
  readonly #superseded: SupersededRecords;

  constructor(
    directory: string,
    nodeId: string,
    names: readonly string[],
    superseded: SupersededRecords,
  ) {
    this.#superseded = superseded;
    this.#directory = directory;
    this.#nodeId = nodeId;
    this.#numbers = filesOfNode(nodeId, names).map((name) => parseTrailFileName(name)?.number ?? 0);
  }

  /** A cursor shortly after the last record that is older than `time`. */
  async seek(time: string | undefined): Promise<TrailCursor> {
    if (time === undefined) return this.#endOf(this.#numbers.at(-1) ?? 0);
    const isNewer = async (file: number, offset: number): Promise<boolean> => {
      const lines = [...recordLines(await this.#read(file, offset, this.#buffer))];
      return (lines.map(({ text }) => timeOf(text)).find(Boolean) ?? "") >= time;
    };
    const older = await bisect(this.#numbers.length, (at) => isNewer(this.#numbers[at] ?? 0, 0));
    const [file, size] = await this.#endOf(this.#numbers[older - 1] ?? 0);
    const chunks = await bisect(Math.ceil(size / chunkBytes), (at) =>
      isNewer(file, at * chunkBytes),
    );
    return [file, Math.min(size, (chunks + 1) * chunkBytes)];
  }

  /** The records just after the start of a scan may supersede some of those before it. */
  async noteAfter([file, offset]: TrailCursor): Promise<void> {
    const buffer = Buffer.allocUnsafe(maxPageBytes);
    const rest = await this.#read(file, offset, buffer);
    this.#superseded.note(rest);
    if (rest.length < buffer.length) this.#superseded.note(await this.#read(file + 1, 0, buffer));
  }

  /** Undefined at the start of the log. The bytes are valid until the next call. */
  async chunkBefore(cursor: TrailCursor): Promise<Chunk | undefined> {
    const earlier = this.#numbers.findLast((number) => number < cursor[0]);
    if (cursor[1] > 0) {
      const chunk = await this.#linesBefore(cursor, this.#buffer);
      if (chunk.bytes.length > 0) return chunk;
      return this.#linesBefore(cursor, Buffer.allocUnsafe(maxPageBytes));
    }
    return earlier === undefined ? undefined : this.chunkBefore(await this.#endOf(earlier));
  }

  async #linesBefore([file, end]: TrailCursor, buffer: Buffer): Promise<Chunk> {
    const from = Math.max(0, end - buffer.length);
    const read = await this.#read(file, from, buffer.subarray(0, end - from));
    const bytes = read.subarray(from === 0 ? 0 : read.indexOf(newline) + 1 || read.length);
    const start = bytes.length === 0 ? from : from + read.length - bytes.length;
    this.#superseded.note(bytes);
    return { bytes, start: [file, start], readBytes: end - from };
  }

  async #endOf(file: number): Promise<TrailCursor> {
    return [file, (await stat(this.#pathOf(file)).catch(ignoreMissing))?.size ?? 0];
  }

  async #read(file: number, offset: number, buffer: Buffer): Promise<Buffer> {
    const handle = await open(this.#pathOf(file)).catch(ignoreMissing);
    try {
      const result = await handle?.read(buffer, 0, buffer.length, offset);
      return buffer.subarray(0, result?.bytesRead ?? 0);
    } finally {
      await handle?.close();
    }
  }

  #pathOf(number: number): string {
    return join(this.#directory, trailFileName({ nodeId: this.#nodeId, number }));
  }
}

function ignoreMissing(error: unknown): undefined {
  if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
  throw error;
}

/** The first index below `count` from which `holds` is true, or `count`. */
async function bisect(count: number, holds: (index: number) => Promise<boolean>): Promise<number> {
  let [low, high] = [0, count];
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    if (await holds(middle)) high = middle;
    else low = middle + 1;
  }
  return low;
}
