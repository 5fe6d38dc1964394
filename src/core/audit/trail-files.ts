// The files of an audit log, `audit-<node>-<number>.jsonl`: their names, and where the log
// continues after a restart. A tail torn by a crash stays in place as evidence; the next record
// states how much of that file is intact.
import { emptyChain, type ChainHead, wholeBeginning } from "./chain.ts";
import type { TrailFolder } from "./trail-writer.ts";

export interface TrailFileName {
  readonly nodeId: string;
  /** The first file of a node is 1. */
  readonly number: number;
}

export function trailFileName({ nodeId, number }: TrailFileName): string {
  return `audit-${nodeId}-${String(number).padStart(8, "0")}.jsonl`;
}

export function parseTrailFileName(name: string): TrailFileName | undefined {
  const [, nodeId, number] = /^audit-([a-z0-9-]+)-(\d{8,})\.jsonl$/.exec(name) ?? [];
  return nodeId === undefined ? undefined : { nodeId, number: Number(number) };
}

/** The names in `names` that are this node's audit files, oldest first. */
export function filesOfNode(nodeId: string, names: readonly string[]): readonly string[] {
  return names
    .flatMap((name) => {
      const parsed = parseTrailFileName(name);
      return parsed?.nodeId === nodeId ? [{ name, number: parsed.number }] : [];
    })
    .sort((one, other) => one.number - other.number)
    .map(({ name }) => name);
}

export interface TrailEnd {
  readonly head: ChainHead;
  /** Where the next record goes. */
  readonly fileNumber: number;
  readonly fileBytes: number;
  /** Files whose tail is not an intact record. */
  readonly torn: readonly TornFile[];
}

export interface TornFile {
  readonly file: string;
  /** The length of the file's intact prefix. */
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
