// The offline audit commands: search, follow and verify a trail's files.
import { readdirSync, existsSync, statSync } from "node:fs";
import { open, readFile } from "node:fs/promises";
import { join, basename, dirname, resolve } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import type { AuditEvent } from "../../audit/audit-event.ts";
import { firstLink, recordLines } from "../../audit/chain.ts";
import { SupersededRecords } from "../../audit/superseded-records.ts";
import { auditMatcher, eventLine, plainAction } from "../../contract/audit-search.ts";
import type {
  SearchAuditOrder,
  FollowAuditOrder,
  VerifyAuditOrder,
} from "../../contract/local/offline-order.ts";
import { closestWord } from "../../base/closest-word.ts";
import { showProgress } from "../../base/progress.ts";
import { printErr, printOut } from "../../base/terminal.ts";
import { OfflineRefusal, type Report, type Fact } from "./report.ts";
import { filesOfNode, parseTrailFileName, trailFileName } from "../../audit/trail-files.ts";
import type { IsSigned } from "../../audit/trail-signature.ts";
import {
  verifyTrail,
  type VerifiedTrail,
  type TrailText,
  type VerifyOptions,
} from "../../audit/verify-trail.ts";
import { isSignedBy } from "../../crypto/curve-keys.ts";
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
  let found: readonly FoundEvent[] = [];
  let count = 0;
  const actions = new Set<string>();
  using progress = showProgress("Searching files", files.length);
  const superseded = new SupersededRecords();
  for await (const bytes of superseded.readAhead(files, (file) => file.read().catch(skip))) {
    const events = [...eventsIn(bytes)];
    for (const { eventName } of events) actions.add(eventName);
    const matching = events.filter((event) => isWanted(event) && !superseded.has(event));
    count += matching.length;
    found = newest([...found, ...matching], order.limit);
    progress.advance();
  }
  if (order.action !== undefined) warnIfAbsent(order.action, actions);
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

/** Skips lines that are not JSON; `audit verify` reports them. */
function* eventsIn(file: Uint8Array): Generator<FoundEvent> {
  for (const { text } of recordLines(file)) {
    try {
      yield JSON.parse(text) as FoundEvent;
    } catch (error) {
      if (!(error instanceof SyntaxError)) throw error;
    }
  }
}

function newest(events: readonly FoundEvent[], limit: number): readonly FoundEvent[] {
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

// Verifies audit trails: each record is chained to the previous one, and the chain heads that the
// region has committed are present.

/** Throws `OfflineRefusal` with the first problem in each trail. */
export async function verifyAudit(order: VerifyAuditOrder): Promise<Report> {
  const { heads, notAsked = "it was not contacted", publicKey } = order;
  const isSigned = publicKey === undefined ? undefined : signedBy(publicKey);
  const verified: (readonly [FoundTrail, VerifiedTrail])[] = [];
  const trails = await findTrailsAndArchives(order);
  requireOneKey(trails, order);
  using progress = showProgress("Verifying logs", trails.length);
  for (const trail of trails) {
    progress.update(verified.length);
    const own = await headsOf(trail, heads);
    const result = await verifyTrail({ ...trail, isSigned, ...(own && { heads: own }) });
    verified.push([trail, await orUnderFormerKey(trail, result, order)]);
  }
  const problems = verified.flatMap(([{ nodeId }, { problem }]) => {
    if (problem === undefined) return [];
    const { file, line, sentence } = problem;
    const place = file === undefined ? "" : `${file}, line ${line ?? 0}: `;
    const isForeign = heads?.every((each) => each.nodeId !== nodeId);
    const advice = isForeign
      ? ". This region knows no such node: verify another region's log there"
      : "";
    return [`The trail of ${nodeId} failed verification: ${place}${sentence}${advice}`];
  });
  const verdict = { findings: problems.length, gaps: gapsOf(verified, order) };
  if (problems.length > 0) {
    throw new OfflineRefusal(problems.join("\n"), { report: { facts: [], verdict } });
  }
  const compared = heads === undefined ? `not compared: ${notAsked}` : "as committed";
  return {
    facts: [
      ["heads", "With the region", compared],
      ["publicKey", "Signed by", publicKey ?? "not looked at: the region's key is not known"],
      ...[elsewhere(verified, heads).join(", ")]
        .filter(Boolean)
        .map((names): Fact => ["notNamed", "Not checked", names]),
      ...verified.flatMap((each) => detailsOf(each, heads)),
    ],
    lists: { trails: verified.map(listed) },
    verdict,
    isFailure: verdict.gaps.length > 0,
  };
}

/** A node that was restored under its former ID has several chains, of which a log is one. */
async function headsOf(
  { nodeId, chainId, files: [first] }: FoundTrail,
  heads: VerifyAuditOrder["heads"],
): Promise<VerifyAuditOrder["heads"]> {
  const chain = chainId ?? (first && firstLink(Buffer.from(await first.read()))?.chainId);
  const ofNode = heads?.filter((each) => each.nodeId === nodeId);
  const ofChain = ofNode?.filter((each) => each.chainId === chain);
  return ofChain?.length ? ofChain : ofNode;
}

/** The logs of nodes that the paths do not name are no gap, except in a whole region's archive. */
function gapsOf(
  verified: readonly (readonly [FoundTrail, VerifiedTrail])[],
  { heads, publicKey, paths, holdNotice }: VerifyAuditOrder,
): readonly string[] {
  const hasEnd = verified.some(([{ extent }]) => extent === "whole" || extent === "part");
  const isUnsigned = verified.some(([, { signedSeq }]) => signedSeq === 0);
  const isWholeArchive = verified.every(
    ([{ chainId, nodeId }]) =>
      chainId !== undefined &&
      !paths.some((path) => resolve(path).split("/").slice(-2).includes(nodeId)),
  );
  const absent = absentHeads(verified, heads).filter(
    ({ nodeId }) =>
      isWholeArchive ||
      verified.some(([each]) => each.nodeId === nodeId && each.extent === "whole"),
  );
  return [
    heads === undefined &&
      (hasEnd || publicKey === undefined || isUnsigned) &&
      "Without the region's heads, a log that was cut short or rewritten cannot be told from a whole one. Ask the region with holdfast:ListAuditHeads, or use --heads.",
    verified.every(([, { records }]) => records === 0) && "No record was read.",
    ...absent.map(
      ({ chainId, seq }) =>
        `The region committed ${seq} records of the chain ${chainId}, which is not here. It was deleted, or lost with a disk: add its directory or the archive.`,
    ),
    holdNotice,
  ].filter((gap) => typeof gap === "string");
}

function absentHeads(
  verified: readonly (readonly [FoundTrail, VerifiedTrail])[],
  heads: VerifyAuditOrder["heads"] = [],
): NonNullable<VerifyAuditOrder["heads"]> {
  const present = new Set(verified.map(([{ chainId }, { last }]) => chainId ?? last?.chainId));
  return heads.filter(({ chainId }) => !present.has(chainId));
}

/** A replaced key counts only for a chain that the region had committed under it. */
async function orUnderFormerKey(
  trail: FoundTrail,
  result: VerifiedTrail,
  { formerKeys = [] }: VerifyAuditOrder,
): Promise<VerifiedTrail> {
  for (const { publicKey = "", heads: all = [] } of formerKeys) {
    const heads = all.filter(({ chainId }) => chainId === result.first?.chainId);
    if (heads[0] === undefined) continue;
    printErr(
      `Warning: this trail of ${trail.nodeId} is signed by the replaced key ${publicKey}. A holder of that key could have rewritten it after record ${heads[0].seq}.\n`,
    );
    return verifyTrail({ ...trail, heads, isSigned: signedBy(publicKey) });
  }
  return result;
}

function requireOneKey(trails: readonly FoundTrail[], { publicKey }: VerifyAuditOrder): void {
  const regions = new Set(trails.flatMap(({ region }) => region ?? []));
  if (regions.size <= 1 || publicKey === undefined) return;
  throw new OfflineRefusal(
    `The archive holds ${[...regions].join(", ")}, and each region has its own signing key. ` +
      "Verify one at a time: name its folder, audit-archive/REGION",
  );
}

function detailsOf(
  [{ nodeId, chainId, files, extent }, { records, first, last, signedSeq }]: readonly [
    FoundTrail,
    VerifiedTrail,
  ],
  heads: VerifyAuditOrder["heads"],
): readonly Fact[] {
  const signed = signedSeq === 0 ? "" : `, signed up to record ${signedSeq}`;
  const begun = first === undefined || first.seq === 1 ? "" : `, none before record ${first.seq}`;
  const unchecked = extent === "older" ? ", later files not checked" : "";
  const later = chainId === undefined ? unchecked : notArchived(last, heads);
  const name = chainId ?? nodeId;
  const counted = `${records} records in ${files.length} files`;
  return [[name, name, `${counted}${begun}${signed}${later}`]];
}

function notArchived(last: VerifiedTrail["last"], heads: VerifyAuditOrder["heads"] = []): string {
  const committed = heads.find(({ chainId }) => chainId === last?.chainId)?.seq ?? 0;
  const count = committed - (last?.seq ?? 0);
  return count > 0 ? `, ${count} later records are not in the archive` : "";
}

/** Lists the nodes that have a committed chain head but no trail in the given paths. */
function elsewhere(
  verified: readonly (readonly [FoundTrail, VerifiedTrail])[],
  heads: VerifyAuditOrder["heads"] = [],
): readonly string[] {
  const looked = new Set(verified.map(([{ nodeId, chainId }]) => chainId ?? nodeId));
  const nodes = new Set(verified.map(([{ nodeId }]) => nodeId));
  // An archive can hold one chain of a node and lack another.
  const others = new Set(
    heads
      .filter(({ nodeId, chainId }) => !looked.has(nodeId) && !looked.has(chainId))
      .map(({ nodeId, chainId }) => (nodes.has(nodeId) ? chainId : nodeId)),
  );
  return [...others].sort();
}

/** Throws `OfflineRefusal` for a malformed public key. */
function signedBy(publicKey: string): IsSigned {
  if (!/^[0-9a-f]{64}$/.test(publicKey)) {
    throw new OfflineRefusal(`"${publicKey}" is not a public key: expected 64 hexadecimal digits`);
  }
  const key = Uint8Array.from(Buffer.from(publicKey, "hex"));
  return (message, signature) => isSignedBy(key, message, signature);
}

function listed([{ nodeId, files }, trail]: readonly [FoundTrail, VerifiedTrail]): Readonly<
  Record<string, unknown>
> {
  const { records, first, last, signedSeq } = trail;
  return {
    nodeId,
    files: files.length,
    records,
    chainId: last?.chainId,
    firstSeq: first?.seq,
    lastSeq: last?.seq,
    lastHash: last?.hash,
    signedSeq,
  };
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
