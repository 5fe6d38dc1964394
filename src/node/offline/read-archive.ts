// Finds the chains in an audit archive, and reads their segments as the files of an audit log.
import { buffer } from "node:stream/consumers";
import { gunzipSync } from "node:zlib";
import { recordLines } from "../../core/audit/chain.ts";
import type { TrailText } from "../../core/audit/verify-trail.ts";
import { messageOf } from "../../base/errors.ts";
import { type BackupStore, openStore } from "../../features/backups/api.ts";
import { OfflineRefusal } from "./report.ts";
import {
  archiveFolder,
  parseSegmentName,
  segmentName,
  segmentTime,
  subfolder,
  type Segment,
} from "../../features/audit-shipping/api.ts";

export interface ArchivedChain {
  readonly folder: string;
  readonly region: string;
  readonly nodeId: string;
  readonly chainId: string;
  /** The oldest first. Reading one throws `OfflineRefusal` if it is damaged. */
  readonly files: readonly TrailText[];
  /** The ranges of records that are missing between segments, as "3 to 7". */
  readonly gaps: readonly string[];
}

const maxSegmentBytes = 64 * 1024 * 1024;
const concurrentDownloads = 8;

/**
 * The chains under an archive's destination, or under a folder of the archive. With `since`, each
 * starts at its last segment before that time. Throws `OfflineRefusal`.
 */
export async function findChains(folder: string, since = "", depth = 4): Promise<ArchivedChain[]> {
  const store = await openStore({ to: folder }).catch(cannotRead(folder));
  const names = await store.list().catch(cannotRead(folder));
  const segments = names.toSorted().flatMap((name) => parseSegmentName(name) ?? []);
  if (segments.length > 0) {
    const first = since === "" ? 0 : segments.findIndex(({ time }) => time >= segmentTime(since));
    return [chainOf(folder, store, segments.slice(first === -1 ? -1 : Math.max(0, first - 1)))];
  }
  const folders = depth === 0 ? [] : await store.folders().catch(cannotRead(folder));
  const chains: ArchivedChain[] = [];
  for (const name of folders.includes(archiveFolder) ? [archiveFolder] : folders.toSorted()) {
    if (!/^[\w-]+$/.test(name)) continue;
    chains.push(...(await findChains(subfolder(folder, name), since, depth - 1)));
  }
  return chains;
}

function cannotRead(location: string): (cause: unknown) => never {
  return (cause) => {
    throw new OfflineRefusal(`Cannot read ${location}: ${messageOf(cause)}`, { cause });
  };
}

function chainOf(folder: string, store: BackupStore, segments: readonly Segment[]): ArchivedChain {
  const [region = "", nodeId = "", uuid = ""] = folder.replace(/\/$/, "").split("/").slice(-3);
  const gaps: string[] = [];
  let next = segments[0]?.firstSeq ?? 0;
  for (const { firstSeq, lastSeq } of segments) {
    if (firstSeq > next) gaps.push(`${next} to ${firstSeq - 1}`);
    next = Math.max(next, lastSeq + 1);
  }
  const files = filesOf(store, segments);
  return { folder, region, nodeId, chainId: `${nodeId}/${uuid}`, files, gaps };
}

/**
 * Segments overlap after a crash or a lost cursor. Read in order, they omit the lines of earlier
 * segments. Only identical lines are omitted, so a conflicting copy of a record is still seen.
 */
function filesOf(store: BackupStore, segments: readonly Segment[]): readonly TrailText[] {
  const downloads = new Map<string, Promise<Buffer>>();
  const download = ({ name }: Segment): Promise<Buffer> => {
    const started = downloads.get(name) ?? buffer(bounded(store.read(name)));
    downloads.set(name, started);
    return started;
  };
  let overlapping: { readonly lastSeq: number; readonly lines: ReadonlySet<string> }[] = [];
  const read = async (segment: Segment, index: number): Promise<Buffer> => {
    const { name, lastSeq } = segment;
    if (index === 0) overlapping = [];
    // A failure is reported when that segment is read.
    void Promise.allSettled(segments.slice(index, index + concurrentDownloads).map(download));
    const content = gunzipSync(await download(segment), { maxOutputLength: maxSegmentBytes });
    downloads.delete(name);
    if (segmentName(content) !== name) throw new Error("its records were modified or truncated");
    const nextSeq = segments[index + 1]?.firstSeq ?? Infinity;
    if (overlapping.length === 0 && lastSeq < nextSeq) return content;
    const fresh = Array.from(recordLines(content), ({ text }) => `${text}\n`).filter(
      (line) => !overlapping.some(({ lines }) => lines.has(line)),
    );
    overlapping.push({ lastSeq, lines: new Set(fresh) });
    overlapping = overlapping.filter((each) => each.lastSeq >= nextSeq);
    return Buffer.from(fresh.join(""));
  };
  return segments.map((segment, index) => {
    const name = store.locationOf(segment.name);
    return { name, read: () => read(segment, index).catch(cannotRead(name)) };
  });
}

async function* bounded(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let bytes = 0;
  for await (const chunk of chunks) {
    bytes += chunk.length;
    if (bytes > maxSegmentBytes) throw new Error("it is larger than 64 MiB");
    yield chunk;
  }
}
