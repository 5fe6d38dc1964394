// The offline audit commands: find, search and follow a trail's files.
import { readdirSync, existsSync, statSync } from "node:fs";
import { open, readFile } from "node:fs/promises";
import { join, basename, dirname, resolve } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import type { AuditEvent } from "../../core/audit/audit-event.ts";
import { recordLines } from "../../core/audit/chain.ts";
import { expandRecord } from "../../core/audit/source-records.ts";
import { SupersededRecords } from "../../core/audit/superseded-records.ts";
import { auditMatcher, eventLine, plainAction, warnOfAlias } from "../../contract/audit-search.ts";
import type {
  SearchAuditOrder,
  FollowAuditOrder,
  VerifyAuditOrder,
} from "../../contract/local/offline-order.ts";
import { closestWord } from "../../base/closest-word.ts";
import { showProgress } from "../../base/progress.ts";
import { printErr, printOut } from "../../base/terminal.ts";
import { OfflineRefusal, type Report } from "./report.ts";
import { filesOfNode, parseTrailFileName, trailFileName } from "../../core/audit/trail-files.ts";
import { type TrailText, type VerifyOptions } from "../../core/audit/verify-trail.ts";
import { yamlText } from "../../base/yaml-text.ts";
import { findChains, type ArchivedChain } from "./read-archive.ts";

type FoundEvent = Readonly<Record<string, unknown>> & AuditEvent;

/** The newest matching records across all nodes, in chronological order. */
export async function searchAudit(order: SearchAuditOrder): Promise<Report> {
  const isWanted = auditMatcher(order);
  const trails = await findTrailsAndArchives(order);
  const files = trails.flatMap((trail) => trail.files);
  const missing = trails.flatMap(({ folder, gaps = [] }) =>
    gaps.map((gap) => `Records ${gap} are missing from ${folder}`),
  );
  const skip = (error: unknown): Uint8Array => {
    if (!(error instanceof OfflineRefusal)) throw error;
    missing.push(error.message);
    return new Uint8Array();
  };
  let found: FoundEvent[] = [];
  let count = 0;
  const actions = new Set<string>();
  using progress = showProgress("Searching files", files.length);
  const superseded = new SupersededRecords();
  for await (const bytes of superseded.readAhead(files, (file) => file.read().catch(skip))) {
    for (const event of eventsIn(bytes)) {
      actions.add(event.eventName);
      if (!isWanted(event) || superseded.has(event)) continue;
      count += 1;
      // One file of compact records can expand to a million events.
      if (found.push(event) > 2 * order.limit) found = newest(found, order.limit);
    }
    found = newest(found, order.limit);
    progress.advance();
  }
  if (order.action !== undefined) warnIfAbsent(order.action, actions);
  const ofAlias = warnOfAlias(order);
  if (ofAlias !== undefined) printErr(`Warning: ${ofAlias}\n`);
  for (const message of missing) printErr(`Warning: Incomplete result. ${message}\n`);
  const left = count - found.length;
  return {
    facts: [
      ["found", "Found", count],
      ...(left === 0 ? [] : [["older", "Older records not shown", left] as const]),
    ],
    lists: { records: found },
    ...(missing.length > 0 && { isFailure: true }),
    ...(found.length === 0 ? {} : { text: found.map(eventLine).join("\n") }),
  };
}

function warnIfAbsent(action: string, present: ReadonlySet<string>): void {
  const wanted = plainAction(action);
  const closest = closestWord(wanted, present);
  if (closest === undefined || closest.toLowerCase() === wanted) return;
  printErr(`Warning: no record has the action ${action}. Did you mean ${closest}?\n`);
}

/** Skips damaged lines; `audit verify` reports them. */
function* eventsIn(file: Uint8Array): Generator<FoundEvent> {
  for (const { text } of recordLines(file)) {
    try {
      yield* expandRecord(text) as readonly FoundEvent[];
    } catch (error) {
      if (!(error instanceof SyntaxError || error instanceof TypeError)) throw error;
    }
  }
}

function newest(events: readonly FoundEvent[], limit: number): FoundEvent[] {
  const inOrder = [...events].sort((one, other) => compare(one.eventTime, other.eventTime));
  return inOrder.slice(Math.max(0, inOrder.length - limit));
}

function compare(one: string, other: string): number {
  if (one === other) return 0;
  return one < other ? -1 : 1;
}

const pollMs = 250;
/** The size of one read. A trail may grow by much more between polls. */
const readBytes = 1_048_576;
const newline = 0x0a;

/** Resolves on SIGINT, when standard output fails, or when the parent process exits. */
export async function followAudit(
  { paths, limit }: FollowAuditOrder,
  form: string,
): Promise<undefined> {
  let isEnded = false;
  const end = (): void => {
    isEnded = true;
  };
  process.once("SIGINT", end);
  // For example, `| head` has closed the pipe.
  process.stdout.on("error", end);
  // The parent PID changes if the command line is killed.
  const parent = process.ppid;
  await follow({ paths, limit, isEnded: () => isEnded || process.ppid !== parent }, (event) => {
    if (form === "yaml") void printOut(`---\n${yamlText(event)}`);
    else void printOut(`${form === "json" ? JSON.stringify(event) : eventLine(event)}\n`);
  });
}

interface Following extends Pick<FollowAuditOrder, "paths" | "limit"> {
  readonly isEnded: () => boolean;
}

/** Throws `OfflineRefusal` where there is no trail. */
export async function follow(
  { paths, limit, isEnded }: Following,
  show: (event: FoundEvent) => void,
): Promise<void> {
  const trails = findTrails(paths).map((found) => new GrowingTrail(found.folder, found.nodeId));
  let before: readonly FoundEvent[] = [];
  for (const trail of trails) {
    for await (const event of trail.added()) before = newest([...before, event], limit);
  }
  before.forEach(show);
  while (!isEnded()) {
    for (const trail of trails) for await (const event of trail.added()) show(event);
    await pause(pollMs);
  }
}

/** Follows one node's trail, and keeps the read position. */
class GrowingTrail {
  readonly #folder: string;
  readonly #nodeId: string;
  /** The number of the current file; 0 before the first. */
  #number = 0;
  #offset = 0;

  /** Starts with the last two files. Older records need `audit search`. */
  constructor(folder: string, nodeId: string) {
    this.#folder = folder;
    this.#nodeId = nodeId;
    this.#number = this.#numbers().at(-3) ?? 0;
    this.#offset = Infinity;
  }

  /** The events written since the previous call. */
  async *added(): AsyncGenerator<FoundEvent> {
    for (;;) {
      // Find the next file first: once it exists, the current one is final, so no record is missed.
      const next = this.#next();
      if (this.#offset < Infinity) yield* this.#rest();
      if (next === undefined) return;
      this.#number = next;
      this.#offset = 0;
    }
  }

  /** The number of the file after the current one. */
  #next(): number | undefined {
    return this.#numbers().find((number) => number > this.#number);
  }

  #numbers(): readonly number[] {
    const names = filesOfNode(this.#nodeId, readdirSync(this.#folder));
    return names.map((name) => parseTrailFileName(name)?.number ?? 0);
  }

  async *#rest(): AsyncGenerator<FoundEvent> {
    const name = trailFileName({ nodeId: this.#nodeId, number: this.#number });
    const file = await open(join(this.#folder, name));
    try {
      const bytes = new Uint8Array(readBytes);
      for (;;) {
        const { bytesRead } = await file.read(bytes, 0, readBytes, this.#offset);
        const whole = bytes.subarray(0, bytes.lastIndexOf(newline, bytesRead - 1) + 1);
        if (bytesRead === 0 || whole.length === 0) return;
        this.#offset += whole.length;
        yield* eventsIn(whole);
      }
    } finally {
      await file.close();
    }
  }
}

export interface FoundTrail extends Partial<ArchivedChain> {
  readonly nodeId: string;
  readonly folder: string;
  /** The oldest first. */
  readonly files: readonly TrailText[];
  /** `part`: individual files were named. `older`: likewise, but without the newest file. */
  readonly extent: VerifyOptions["extent"];
}

/** An S3 URL is an archive, and so is a directory that has segments below it and no audit files. */
export async function findTrailsAndArchives({
  paths,
  since,
}: Pick<VerifyAuditOrder, "paths" | "since">): Promise<readonly FoundTrail[]> {
  const local: string[] = [];
  const archived: FoundTrail[] = [];
  const extent = since === undefined ? "archived" : "older";
  for (const path of paths) {
    const isUrl = path.startsWith("s3://");
    const chains =
      isUrl || isOtherFolder(path) ? await findChains(isUrl ? path : resolve(path), since) : [];
    if (chains.length > 0) {
      archived.push(...chains.map((chain): FoundTrail => ({ ...chain, extent })));
    } else if (isUrl) throw new OfflineRefusal(`There is no audit archive in ${path}`);
    else local.push(path);
  }
  return [...findTrails(local), ...archived];
}

function isOtherFolder(path: string): boolean {
  return (
    existsSync(path) && statSync(path).isDirectory() && !readdirSync(path).some(parseTrailFileName)
  );
}

/**
 * One trail for each node that has files in `paths`. Throws `OfflineRefusal` for a path without
 * any, so that a deleted trail is not mistaken for an empty one.
 */
function findTrails(paths: readonly string[]): readonly FoundTrail[] {
  const named = paths.map(namedBy);
  const folders = new Set(named.map(({ folder }) => folder));
  return [...folders].flatMap((folder) => {
    const here = named.filter((each) => each.folder === folder);
    const names = [...new Set(here.flatMap((each) => each.names))];
    return trailsIn({ folder, names, isFolder: here.some(({ isFolder }) => isFolder) });
  });
}

interface NamedFiles {
  readonly folder: string;
  readonly names: readonly string[];
  readonly isFolder: boolean;
}

function namedBy(path: string): NamedFiles {
  if (!existsSync(path)) throw new OfflineRefusal(`${path} does not exist`);
  const isFolder = statSync(path).isDirectory();
  const names = isFolder ? readdirSync(path) : [basename(path)];
  if (names.every((name) => parseTrailFileName(name) === undefined)) {
    throw new OfflineRefusal(
      `There is no audit trail in ${path}: its files are called audit-NODE-NUMBER.jsonl`,
    );
  }
  return { folder: resolve(isFolder ? path : dirname(path)), names, isFolder };
}

function trailsIn({ folder, names, isFolder }: NamedFiles): readonly FoundTrail[] {
  const nodes = new Set(names.flatMap((name) => parseTrailFileName(name)?.nodeId ?? []));
  return [...nodes].sort().map((nodeId) => {
    const own = filesOfNode(nodeId, names);
    const files = own.map((name) => ({ name, read: () => readFile(join(folder, name)) }));
    if (isFolder) return { nodeId, folder, files, extent: "whole" };
    const newest = filesOfNode(nodeId, readdirSync(folder)).at(-1);
    return { nodeId, folder, files, extent: own.at(-1) === newest ? "part" : "older" };
  });
}
