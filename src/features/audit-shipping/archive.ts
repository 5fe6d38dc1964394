// The audit archive as a destination. Each upload is a segment of consecutive records:
//
//   audit-archive/REGION/NODE/CHAIN/FIRST-LAST_TIME_HASH.jsonl.gz
//
// The name follows from the content, so an upload never replaces other records, and a node needs no
// right to read, list or delete.
import { stat } from "node:fs/promises";
import { Readable } from "node:stream";
import { promisify } from "node:util";
import { gzip } from "node:zlib";
import { firstLink, lastLink } from "../../core/audit/chain.ts";
import { durationMs } from "../../base/time-text.ts";
import { parseS3Url } from "../../core/storage/backups/s3-url.ts";
import { openStore, StoreError, type ArchiveSettings } from "../backups/api.ts";
import type { Destination } from "./shipper.ts";

export const archiveFolder = "audit-archive";

export interface Segment {
  readonly name: string;
  readonly firstSeq: number;
  readonly lastSeq: number;
  /** The latest `eventTime` of its records, as `segmentTime` writes it. */
  readonly time: string;
}

/** Undefined for lines without an intact record. */
export function segmentName(lines: Buffer): string | undefined {
  const [first, last] = [firstLink(lines), lastLink(lines)];
  if (first === undefined || last === undefined) return undefined;
  // The last record is not the latest if the clock was set back.
  let latest = "";
  for (const [, time = ""] of lines.toString("latin1").matchAll(/"eventTime":"([\dT:-]{19})/g)) {
    if (time > latest) latest = time;
  }
  const range = [first, last].map(({ seq }) => String(seq).padStart(16, "0")).join("-");
  return `${range}_${segmentTime(latest)}_${last.hash.slice(0, 16)}.jsonl.gz`;
}

/** `20260131T120000Z`, from ISO 8601. */
export function segmentTime(iso: string): string {
  return `${iso.slice(0, 19).replace(/[-:]/g, "")}Z`;
}

export function parseSegmentName(name: string): Segment | undefined {
  const [, first, last, time] =
    /^(\d{16})-(\d{16})_([\dT]*Z)_[\da-f]{16}\.jsonl\.gz$/.exec(name) ?? [];
  if (time === undefined) return undefined;
  return { name, firstSeq: Number(first), lastSeq: Number(last), time };
}

export function subfolder(location: string, path: string): string {
  return `${location.replace(/\/$/, "")}/${path}`;
}

export function archive(settings: ArchiveSettings, region: string, chainId: string): Destination {
  const to = subfolder(settings.to, `${archiveFolder}/${region}/${chainId}`);
  return {
    name: "archive",
    address: `${settings.endpoint ?? ""} ${to}`,
    everyMs: durationMs(settings.every),
    batchBytes: 4 * 1024 * 1024,
    requirePresent: async () => {
      if (parseS3Url(to) !== undefined) return;
      await stat(to).catch((cause: unknown) => {
        if ((cause as NodeJS.ErrnoException).code !== "ENOENT") throw cause;
        const remedy = "Mount it again, or create it if it was removed on purpose";
        throw new StoreError(`The folder ${to} is missing. ${remedy}`, { cause });
      });
    },
    send: async (lines, signal) => {
      const name = segmentName(lines);
      if (name !== undefined) {
        const store = await openStore({ ...settings, to }, signal);
        // Hashes and IDs dominate the result, so a higher level saves little.
        const compressed = await promisify(gzip)(lines, { level: 1, chunkSize: 1024 * 1024 });
        await store.write(name, Readable.from([compressed]));
      }
      return { bytes: lines.length };
    },
  };
}
