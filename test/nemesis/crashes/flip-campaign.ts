// Bits that turn over, one at a time, anywhere in the files of a closed data directory. Whoever
// opens it afterwards must be refused, or find everything as it was.
import { cpSync, rmSync } from "node:fs";
import { isDeepStrictEqual } from "node:util";
import { CorruptionError } from "../../../src/core/storage/codecs/corruption.ts";
import { flipBack, flipOneKind, kindsIn, type Flip } from "../bit-flips.ts";
import type { Random } from "../random.ts";
import { openData, secretsIn } from "./contents.ts";

export interface FlipReport {
  readonly flips: number;
  /** By kind of file. */
  readonly noticed: Readonly<Record<string, number>>;
  /** Flips without any effect. */
  readonly harmless: number;
  readonly complaints: readonly string[];
}

/** How often each kind of file is hit: those that hold little are small. */
const kinds = ["ldb", "log", "ldb", "log", "MANIFEST", "ldb", "log", "CURRENT", "floor"] as const;
/** After so many refusals the copy must still open, once the last bit is turned back. */
const opensEvery = 100;

export async function runFlips(
  whole: string,
  { flips, random, copy }: { flips: number; random: Random; copy: string },
): Promise<FlipReport> {
  const renew = (): void => {
    rmSync(copy, { recursive: true, force: true });
    cpSync(whole, copy, { recursive: true });
  };
  renew();
  const expected = await contentsOf(copy);
  renew();
  const noticed: Record<string, number> = {};
  const complaints: string[] = [];
  let harmless = 0;
  for (let done = 0; done < flips; done += 1) {
    const flip = flipIn(copy, done, random);
    const found = await contentsOf(copy).catch((error: unknown) => error);
    if (found instanceof CorruptionError) {
      noticed[flip.kind] = (noticed[flip.kind] ?? 0) + 1;
      if (!flipBack(flip)) complaints.push(`${describe(flip)}: refused, and the file is another`);
      if (done % opensEvery !== 0) continue;
      const after = await contentsOf(copy).catch((error: unknown) => error);
      if (!isDeepStrictEqual(after, expected)) {
        complaints.push(`${describe(flip)}: turned back, it does not heal`);
      }
    } else if (isDeepStrictEqual(found, expected)) harmless += 1;
    else complaints.push(`${describe(flip)}: what is read is another: ${String(found)}`);
    renew();
  }
  return { flips, noticed, harmless, complaints };
}

function flipIn(copy: string, at: number, random: Random): Flip {
  // A node that was killed just after it began a write-ahead log has no bit to flip there.
  const next = kinds[at % kinds.length] ?? "ldb";
  const kind = next === "log" && !kindsIn(copy).includes(next) ? "ldb" : next;
  const flip = flipOneKind(copy, kind, random.next);
  if (flip === undefined) throw new Error(`There is no file of this kind: ${kind}`);
  return flip;
}

function describe({ bit, offset, path }: Flip): string {
  return `bit ${bit} of byte ${offset} of ${path}`;
}

/** Secrets and values, and by chain and digest every entry and row there is. */
async function contentsOf(directory: string): Promise<unknown> {
  await using store = await openData(directory);
  const { log, state, recoveredHardState } = store;
  return {
    secrets: await secretsIn(state),
    applied: state.applied,
    start: log.start,
    lastIndex: log.lastIndex,
    chain: log.lastChain,
    recoveredHardState,
  };
}
