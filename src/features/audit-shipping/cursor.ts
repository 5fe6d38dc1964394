// A destination's position in a node's audit files: how it is stored, and the records after it.
import { createReadStream } from "node:fs";
import { readdir, rename, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { crc32 } from "node:zlib";
import { filesOfNode, parseTrailFileName, trailFileName } from "../../core/audit/trail-files.ts";
import type { TrailPosition } from "../../core/audit/trail-writer.ts";
import { intactBytes } from "../../core/audit/verify-trail.ts";

/** The position after the record with this `seq` and `hash`. */
export interface Cursor extends TrailPosition {
  readonly seq: number;
  readonly hash: string;
}

export interface CursorOwner {
  readonly directory: string;
  readonly nodeId: string;
  readonly name: string;
  /** The chain and the destination's address. A cursor is invalid for any other. */
  readonly scope: string;
}

const maxCursorBytes = 1_024;
/** Enough for a `ContinueAuditTrail` record. */
const firstRecordBytes = 65_536;

function pathOf({ directory, nodeId, name }: CursorOwner): string {
  return join(directory, `${name}-${nodeId}.cursor`);
}

/** The format version, the fields, and a checksum that also covers the scope. */
function cursorText({ scope }: CursorOwner, { file, offset, seq, hash }: Cursor): string {
  const fields = `1 ${file} ${offset} ${seq} ${hash}`;
  return `${fields} ${crc32(fields + scope)}\n`;
}

/** A power loss may bring back the previous cursor, which only repeats records. */
export async function saveCursor(owner: CursorOwner, cursor: Cursor): Promise<void> {
  const path = pathOf(owner);
  await writeFile(`${path}.new`, cursorText(owner, cursor), { mode: 0o600, flush: true });
  await rename(`${path}.new`, path);
}

/** Undefined if the cursor is missing, corrupt, or does not match the audit files. */
export async function loadCursor(owner: CursorOwner): Promise<Cursor | undefined> {
  const text = String(await readRange(pathOf(owner), 0, maxCursorBytes));
  const [, file, offset, seq, hash = ""] = text.split(" ");
  const cursor = { file: Number(file), offset: Number(offset), seq: Number(seq), hash };
  if (text !== cursorText(owner, cursor)) return undefined;
  const [oldest = 0] = await fileNumbers(owner);
  if (cursor.file < oldest) return cursor;
  // The hash ends the record before the cursor, and is the `prev` of the one after it.
  const start = Math.max(0, cursor.offset - 2 * hash.length);
  const around = await readRange(filePath(owner, cursor.file), start, start + firstRecordBytes);
  return around.includes(hash) ? cursor : undefined;
}

export interface Batch extends TrailPosition {
  /** Complete lines of one file, from this position. */
  readonly lines: Buffer;
}

/** The next lines between two positions. A batch exceeds `maxBytes` only if its first line does. */
export async function readBatch(
  owner: CursorOwner,
  [from, to]: readonly [TrailPosition, TrailPosition],
  maxBytes: number,
): Promise<Batch | undefined> {
  const numbers = (await fileNumbers(owner)).filter((file) => file >= from.file && file <= to.file);
  const beginnings = numbers.map((number) => ({
    name: trailFileName({ nodeId: owner.nodeId, number }),
    read: () => readRange(filePath(owner, number), 0, firstRecordBytes),
  }));
  for (const [index, file] of numbers.entries()) {
    const offset = file === from.file ? from.offset : 0;
    const name = trailFileName({ nodeId: owner.nodeId, number: file });
    // A tail torn by a crash is not part of the chain.
    const end = file === to.file ? to.offset : await intactBytes(beginnings.slice(index + 1), name);
    const lines = await readLines(filePath(owner, file), [offset, end ?? Infinity], maxBytes);
    if (lines.length > 0) return { file, offset, lines };
  }
  return undefined;
}

async function readLines(
  path: string,
  [start, end]: readonly [number, number],
  maxBytes: number,
): Promise<Buffer> {
  const bytes = await readRange(path, start, Math.min(end, start + maxBytes));
  const length = bytes.lastIndexOf("\n") + 1;
  if (length > 0 || bytes.length < maxBytes) return bytes.subarray(0, length);
  return readLines(path, [start, end], 2 * maxBytes);
}

async function fileNumbers({ directory, nodeId }: CursorOwner): Promise<readonly number[]> {
  const names = filesOfNode(nodeId, await readdir(directory));
  return names.map((name) => parseTrailFileName(name)?.number ?? 0);
}

function filePath({ directory, nodeId }: CursorOwner, number: number): string {
  return join(directory, trailFileName({ nodeId, number }));
}

/** A missing file is empty: retention can remove one at any time. */
async function readRange(path: string, start: number, end: number): Promise<Buffer> {
  if (end <= start) return Buffer.alloc(0);
  try {
    const stream = createReadStream(path, { start, end: end - 1, highWaterMark: end - start });
    return Buffer.concat((await stream.toArray()) as Buffer[]);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return Buffer.alloc(0);
    throw error;
  }
}
