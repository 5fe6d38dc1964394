// How a node divides its memory. Every size follows the one setting `memoryMiB`.

export const memorySetting = { default: 512, least: 256, most: 65_536 } as const;

export interface MemoryPlan {
  /** One half of V8's young generation, in MiB. */
  readonly semiSpaceMiB: number;
  /** How far V8's old generation may grow beyond its live data before the next collection. */
  readonly heapGrowthPercent: number;
  /** LevelDB holds two while it flushes, and reads one again at startup. */
  readonly writeBufferBytes: number;
  readonly blockCacheBytes: number;
  /** Decoded secrets, encrypted values, and all other rows. */
  readonly rowCacheBytes: Readonly<Record<"secrets" | "values" | "others", number>>;
  /** Last-access dates that are not in the log yet. */
  readonly accessNoteBytes: number;
}

export function memoryPlan(memoryMiB: number = memorySetting.default): MemoryPlan {
  const partOfMemory = (divisor: number, limit = Infinity): number =>
    Math.min(Math.round(memoryMiB / divisor), limit);
  const bytes = (divisor: number, maxMiB?: number): number =>
    partOfMemory(divisor, maxMiB) * 2 ** 20;
  return {
    // With 8 MiB instead of 16, a node would save about 15 MiB, but scavenge twice as often, and a
    // read would take up to a tenth more CPU time. `--no-maglev` saves as much, at the same cost.
    semiSpaceMiB: partOfMemory(32, 32),
    // The default is 57%. With 43%, a node would save about 5 MiB under writes, but it would run
    // twice as many full collections.
    heapGrowthPercent: partOfMemory(9, 200),
    writeBufferBytes: bytes(32, 32),
    blockCacheBytes: bytes(32, 256),
    rowCacheBytes: { secrets: bytes(6), values: bytes(12), others: bytes(16) },
    accessNoteBytes: bytes(6, 256),
  };
}
