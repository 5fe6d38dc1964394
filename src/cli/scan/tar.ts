// Splits a tar archive into its files and all its other bytes: headers, names, attributes, padding
// and whatever is no header where one should be. No byte is dropped, so nothing can hide in it.
import type { ByteSource } from "./byte-source.ts";

export interface TarMember {
  readonly name: string;
  readonly content: AsyncIterable<Buffer>;
}

type TarPiece = TarMember | { readonly other: Buffer };

export const blockBytes = 512;
/** Listed in docs/reference/limits.md. Beyond these, the bytes are only searched. */
const limits = { name: 4_096, attributes: 1 << 20 };

/** The oldest format has no `ustar`. The checksum counts its own eight bytes as spaces. */
export function isTarHeader(block: Buffer): boolean {
  const stated = Number.parseInt(block.toString("latin1", 148, 156), 8);
  if (block.length < blockBytes || Number.isNaN(stated)) return false;
  let sum = 8 * 0x20;
  for (let at = 0; at < blockBytes; at += 1) sum += at >= 148 && at < 156 ? 0 : (block[at] ?? 0);
  return sum === stated;
}

/** The caller reads each `content` before the next piece. Throws `TextError` if it is cut off. */
export async function* tarPieces(source: ByteSource): AsyncGenerator<TarPiece> {
  let stated: { name?: string | undefined; size?: number | undefined } = {};
  for (;;) {
    const header = await source.take(blockBytes);
    if (header.length === 0) return;
    yield { other: header };
    if (!isTarHeader(header)) continue;
    const type = header.toString("latin1", 156, 157);
    if (type === "S") yield* sparseMap(source, header);
    const isAboutNext = "LKxgX".includes(type);
    // Links, devices and folders have no content, whatever size they state.
    const size = "123456".includes(type)
      ? 0
      : ((isAboutNext ? undefined : stated.size) ?? sizeIn(header));
    const content = source.section(size);
    if (isAboutNext) {
      const start = await source.peek(Math.min(size, limits.attributes));
      stated = { ...stated, ...statedIn(type, start) };
    } else {
      if (size > 0) yield { name: stated.name ?? nameIn(header), content };
      stated = {};
    }
    for await (const other of content) if (isAboutNext) yield { other };
    yield { other: await source.take(-size & (blockBytes - 1)) };
  }
}

/** GNU's older format continues the map of a sparse file in blocks after the header. */
async function* sparseMap(source: ByteSource, header: Buffer): AsyncGenerator<TarPiece> {
  for (let hasMore = header[482] === 1; hasMore;) {
    const other = await source.take(blockBytes);
    hasMore = other[504] === 1;
    yield { other };
  }
}

function textIn(bytes: Buffer, start: number, length: number): string {
  return bytes.toString("utf8", start, start + length).replace(/\0.*/s, "");
}

function nameIn(header: Buffer): string {
  const folder = header.toString("latin1", 257, 263) === "ustar\0" ? textIn(header, 345, 155) : "";
  return [folder, textIn(header, 0, 100)].filter(Boolean).join("/");
}

/** In octal, or from 8 GiB on in binary. */
function sizeIn(header: Buffer): number {
  if (header[124] === 0x80) return header.readUIntBE(130, 6);
  return Math.max(0, Number.parseInt(header.toString("latin1", 124, 136), 8) || 0);
}

/** What a GNU long name, or a pax header, says of the next entry. */
function statedIn(type: string, bytes: Buffer): { name?: string; size?: number } {
  if (type === "L") return { name: textIn(bytes, 0, limits.name) };
  const records = new Map<string, string>();
  for (let at = 0, length = 1; type === "x" && length > 0 && at < bytes.length; at += length) {
    const [start = "", count, key = ""] = /^(\d+) ([^=]+)=/.exec(textIn(bytes, at, 64)) ?? [];
    length = Number.parseInt(bytes.toString("latin1", at, at + 12), 10) || 0;
    if (count === undefined) continue;
    records.set(
      key,
      textIn(bytes, at + start.length, Math.min(length - start.length - 1, limits.name)),
    );
  }
  const [name, size] = [records.get("GNU.sparse.name") ?? records.get("path"), records.get("size")];
  return { ...(name && { name }), ...(/^\d{1,15}$/.test(size ?? "") && { size: Number(size) }) };
}
