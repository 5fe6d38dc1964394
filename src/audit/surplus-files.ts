// Which files of a trail are to go, so that the newest fit in the room there is for them.
import { readLink } from "./chain.ts";
import { recordLines } from "./record-lines.ts";
import { filesOfNode } from "./trail-file-name.ts";
import type { TrailFolder } from "./trail-writer.ts";

export interface SurplusFiles {
  /** The oldest first. */
  readonly files: readonly string[];
  /** The first record that stays. */
  readonly firstKept: { readonly chainId: string; readonly seq: number; readonly prev: string };
}

/** Nothing when all of them fit, or when it cannot be said where the rest would begin. */
export async function surplusFiles(
  folder: TrailFolder,
  nodeId: string,
  keptBytes: number,
): Promise<SurplusFiles | undefined> {
  const names = filesOfNode(nodeId, await folder.names());
  const sizes = await Promise.all(names.map((name) => folder.sizeOf(name)));
  let bytes = sizes.reduce((total, size) => total + size, 0);
  let count = 0;
  // The last two always stay: the one that is written, and the one that was.
  for (; bytes > keptBytes && count < names.length - 2; count += 1) bytes -= sizes[count] ?? 0;
  const next = names[count];
  if (count === 0 || next === undefined) return undefined;
  const [line] = recordLines(await folder.read(next));
  const first = readLink(line?.text ?? "");
  if (first === undefined) return undefined;
  const { chainId, seq, prev } = first;
  return { files: names.slice(0, count), firstKept: { chainId, seq, prev } };
}
