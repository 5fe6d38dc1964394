// Finds where a node's trail ends, so that it can go on there: after a stop, and after a crash that
// tore the last file. What a crash left stays where it is, as evidence; the record that goes on
// behind it says how much of each file counts.
import { emptyChain, type ChainHead } from "./chain.ts";
import { wholeBeginning } from "./record-lines.ts";
import { filesOfNode, parseTrailFileName } from "./trail-file-name.ts";
import type { TrailFolder } from "./trail-writer.ts";

export interface TrailEnd {
  readonly head: ChainHead;
  /** Where the next record goes. */
  readonly fileNumber: number;
  readonly fileBytes: number;
  /** Files that end in something that is no record. */
  readonly torn: readonly TornFile[];
}

export interface TornFile {
  readonly file: string;
  /** Only so many bytes of it count. */
  readonly wholeBytes: number;
  readonly tornBytes: number;
}

export async function takeUpTrail(
  folder: TrailFolder,
  nodeId: string,
  mintChain: () => string,
): Promise<TrailEnd> {
  const files = filesOfNode(nodeId, await folder.names());
  const lastFile = files.at(-1) ?? "";
  const next = (parseTrailFileName(lastFile)?.number ?? 0) + 1;
  const torn: TornFile[] = [];
  for (const file of [...files].reverse()) {
    const content = await folder.read(file);
    const { length } = content;
    const { bytes, last } = wholeBeginning(content);
    if (bytes < length) torn.unshift({ file, wholeBytes: bytes, tornBytes: length - bytes });
    if (last === undefined) continue;
    const { chainId, seq, hash } = last;
    const head = { chainId, seq, hash };
    const goesOn = file === lastFile && bytes === length;
    return { head, torn, ...(goesOn ? inFile(next - 1, bytes) : inFile(next, 0)) };
  }
  return { head: emptyChain(mintChain()), torn, ...inFile(next, 0) };
}

function inFile(fileNumber: number, fileBytes: number): Omit<TrailEnd, "head" | "torn"> {
  return { fileNumber, fileBytes };
}
