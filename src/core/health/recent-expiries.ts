// A scan for expiries reads every token and every secret that has a date, and each scrape of the
// metrics asks for one. So a large region reuses a result: with 10,000 such rows, for 20 seconds.
// A small region scans each time, so that `doctor` sees the effect of a renewal immediately.
import { setTimeout as pause } from "node:timers/promises";
import type { ServiceDeps } from "../services/deps.ts";
import { listExpiries, type Expiry } from "../services/expiries.ts";
import type { Evidence } from "../services/extensions.ts";

/** After a scan, its result is reused for this long for each row that it has read. */
const reuseMsPerRow = 2;
const minRowsToReuse = 500;
/** A caller does not wait longer for a scan, but takes the result of the previous one. */
const maxWaitMs = 1_000;
/** A result counts for this long after it was due for renewal. Later, the check has not run. */
const graceMs = 120_000;

export class RecentExpiries {
  #last: { entries: readonly Expiry[]; atMs: number; examined: number } | undefined;
  #scanning: Promise<void> | undefined;

  /** Undefined if no recent scan has finished. */
  async list({ deps, reports }: Evidence): Promise<readonly Expiry[] | undefined> {
    const ageMs = (): number => deps.clock.monotonicMs() - (this.#last?.atMs ?? -Infinity);
    const examined = this.#last?.examined ?? 0;
    const reuseMs = examined * reuseMsPerRow;
    if (examined < minRowsToReuse || ageMs() >= reuseMs) {
      this.#scanning ??= this.#scan(deps, reports).finally(() => {
        this.#scanning = undefined;
      });
      await Promise.race([this.#scanning, pause(maxWaitMs, undefined, { ref: false })]);
    }
    return ageMs() <= reuseMs + graceMs ? this.#last?.entries : undefined;
  }

  async #scan({ group, clock, extensions }: ServiceDeps, reports: Evidence["reports"]) {
    const scan = { view: group.view, now: group.stateTime(), reports, examined: 0 };
    const entries = await listExpiries(extensions.expiries ?? [], scan);
    this.#last = { entries, atMs: clock.monotonicMs(), examined: scan.examined };
  }
}
