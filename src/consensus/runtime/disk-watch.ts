// Whether the disk still takes what it is given. A leader whose disk hangs would lead for ever,
// since its heartbeats need none: it must step down, and the process must not wait for ever either.
// One whose disk is slow holds up every write of the region, though others may be faster.

/** A write that takes longer will not end; starting again may help. */
const hungMs = 30_000;
/** What one tick counts for at most: a process that was paused has not waited for its disk. */
const tickMsMax = 1_000;
/** Writes that take so long, one after the other for so long, are a slow disk. */
const slowWriteMs = 500;
const slowForMs = 10_000;
/** Said no more often: where all disks are slow, the lead would go round. */
const saidAgainMs = 5 * 60_000;

export class DiskWatch {
  readonly #stalledTicks: number;
  #ticks = 0;
  #waitedMs = 0;
  #beganMs = 0;
  #lastTickMs: number | undefined;
  /** When the first of the slow writes ended, of which there have been nothing but since. */
  #slowSinceMs: number | undefined;
  #endedMs = 0;
  #saidMs = -Infinity;

  /** `stalledTicks`: after more of them in one write the disk counts as stalled. */
  constructor(stalledTicks: number) {
    this.#stalledTicks = stalledTicks;
  }

  /** A write begins. */
  begin(nowMs: number): void {
    // Who has written nothing for a while knows nothing of the disk.
    if (nowMs - this.#endedMs > slowForMs) this.#slowSinceMs = undefined;
    this.#ticks = 0;
    this.#waitedMs = 0;
    this.#beganMs = nowMs;
    this.#lastTickMs = nowMs;
  }

  /** It has ended, one way or the other. */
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
