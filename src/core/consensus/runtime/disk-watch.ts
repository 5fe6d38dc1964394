// Detects a slow, stalled or hung disk. Heartbeats need no disk, so a leader with a hung disk would
// lead forever: it must step down, and the process must eventually stop. A leader with a slow disk
// delays every write in the region, even if other nodes are faster.

/** A write that takes this long is assumed never to finish; a restart may help. */
const hungMs = 30_000;
/** The most that one tick adds to the wait, so that a process pause is not blamed on the disk. */
const tickMsMax = 1_000;
/** The disk is slow if every write for `slowForMs` has taken at least this long. */
const slowWriteMs = 500;
const slowForMs = 10_000;
/** The minimum time between "slow" results: if all disks are slow, leadership would keep moving. */
const saidAgainMs = 5 * 60_000;

export class DiskWatch {
  readonly #stalledTicks: number;
  #ticks = 0;
  #waitedMs = 0;
  #beganMs = 0;
  #lastTickMs: number | undefined;
  /** When the first write of the current run of slow writes ended. */
  #slowSinceMs: number | undefined;
  #endedMs = 0;
  #saidMs = -Infinity;

  /** `stalledTicks`: the disk counts as stalled when one write lasts more ticks than this. */
  constructor(stalledTicks: number) {
    this.#stalledTicks = stalledTicks;
  }

  /** Called when a write begins. */
  begin(nowMs: number): void {
    // After an idle period, earlier slow writes say nothing about the disk.
    if (nowMs - this.#endedMs > slowForMs) this.#slowSinceMs = undefined;
    this.#ticks = 0;
    this.#waitedMs = 0;
    this.#beganMs = nowMs;
    this.#lastTickMs = nowMs;
  }

  /** Called when the write ends, whether or not it succeeded. */
  end(nowMs: number): void {
    this.#lastTickMs = undefined;
    this.#endedMs = nowMs;
    if (nowMs - this.#beganMs < slowWriteMs) this.#slowSinceMs = undefined;
    else this.#slowSinceMs ??= nowMs;
  }

  /** Called with every tick. */
  onTick(nowMs: number): "fine" | "slow" | "stalled" | "hung" {
    if (this.#lastTickMs === undefined) return "fine";
    this.#ticks += 1;
    this.#waitedMs += Math.min(nowMs - this.#lastTickMs, tickMsMax);
    this.#lastTickMs = nowMs;
    if (this.#waitedMs >= hungMs) return "hung";
    if (this.#ticks > this.#stalledTicks) return "stalled";
    const isSlow = nowMs - (this.#slowSinceMs ?? nowMs) >= slowForMs;
    if (!isSlow || nowMs - this.#saidMs < saidAgainMs) return "fine";
    this.#saidMs = nowMs;
    return "slow";
  }
}
