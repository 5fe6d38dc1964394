// Decides when a recovery window has ended. If a majority of clocks confirms the time, the deletion
// date decides. A single node cannot distinguish downtime from a wrong clock, so it counts only
// time that its monotonic clock measured too; the rest is stored as gaps, which extend the window.
import type { TimeGap, TimeGaps } from "../../../generated/record-types.ts";
import { dayMs, recoveryWindowDays } from "../../secrets/limits.ts";
import type { SecretRecord } from "../../secrets/secret.ts";
import { readRecord } from "../../storage/codecs/record-table.ts";
import { changeRecords } from "../change-records.ts";
import type { OperationCall } from "../operation-call.ts";
import { recordTables } from "../../storage/codecs/record-tables.ts";

export interface RecoveryWindowsDeps {
  /** Whether the clocks of a majority of the voters, and of at least two, agree. */
  readonly isTimeConfirmed: () => boolean;
  /** Notified of each gap that is stored, with its length. */
  readonly onTimeGap: (ms: number) => void;
}

export type IsWindowOver = (secret: Pick<SecretRecord, "deletion">) => boolean;

type Call = Pick<OperationCall, "deps" | "caller">;
type Gaps = readonly TimeGap[];

interface Span {
  readonly from: number;
  readonly now: number;
  readonly isConfirmed: boolean;
}

const noGaps: TimeGaps = { gaps: [] };
const { timeGaps: table } = recordTables;
const recordId = "region";
/** The wall clock may gain this much on the monotonic one between two writes of the record. */
const toleratedMs = 60_000;
/** How often the record is written: a restart adds at most this to a gap. */
const accountEveryMs = 3_600_000;
const maxGaps = 64;

export class RecoveryWindows {
  readonly #deps: RecoveryWindowsDeps;
  /** What this process last stored as `accountedUntil`, and when, on its monotonic clock. */
  #written = { at: -1, monotonicMs: 0 };

  constructor(deps: RecoveryWindowsDeps) {
    this.#deps = deps;
  }

  /** On the leader, accounts for the time up to now. The returned predicate uses that time. */
  async update(call: Call): Promise<IsWindowOver> {
    const { view } = call.deps.group;
    const now = call.deps.group.stateTime();
    const isConfirmed = this.#deps.isTimeConfirmed();
    const isAlone = !isConfirmed && view.configuration().voters.size === 1;
    const { accountedUntil, gaps: before } = readRecord(view, table, recordId) ?? noGaps;
    // With no record, a single node trusts none of the elapsed time; a cluster trusts all of it.
    const from = accountedUntil ?? (isAlone ? 0 : now);
    const isSettled = isConfirmed && accountedUntil === undefined;
    const gaps = isSettled ? before : await this.#account(call, before, { from, now, isConfirmed });
    // Voters that disagree on the time purge nothing until an operator has set their clocks.
    if (!isConfirmed && !isAlone) return () => false;
    return ({ deletion }) =>
      deletion !== undefined &&
      deletion.scheduledFor + gapsSince(gaps, deletion.requestedAt) <= now;
  }

  /** Stores as a gap the part of the span that this process did not measure. Returns all gaps. */
  async #account(call: Call, before: Gaps, { from, now, isConfirmed }: Span): Promise<Gaps> {
    const monotonicMs = call.deps.clock.monotonicMs();
    const isOwn = this.#written.at === from;
    const countedMs = isOwn ? monotonicMs - this.#written.monotonicMs : 0;
    const lengthMs = Math.round(now - from - countedMs);
    const hasGap = lengthMs > toleratedMs;
    const isRecent = isOwn && countedMs < accountEveryMs;
    if (isRecent && !hasGap && !isConfirmed) return before;
    const gaps = hasGap ? withGap(before, { endedAt: now, lengthMs }) : before;
    await changeRecords(call, (records) => {
      records.put(table, recordId, isConfirmed ? { gaps } : { gaps, accountedUntil: now });
    });
    this.#written = { at: now, monotonicMs };
    if (hasGap) this.#notify(from, lengthMs);
    return gaps;
  }

  /** A region's first gap covers all earlier time. That is expected, so it is not reported. */
  #notify(from: number, lengthMs: number): void {
    if (from > 0) this.#deps.onTimeGap(lengthMs);
  }
}

function gapsSince(gaps: Gaps, since: number): number {
  const overlaps = gaps.map(({ endedAt, lengthMs }) => Math.min(lengthMs, endedAt - since));
  return overlaps.reduce((total, ms) => total + Math.max(ms, 0), 0);
}

/** Drops gaps that no window reaches back to. Beyond `maxGaps`, the shortest joins the newest. */
function withGap(gaps: Gaps, added: TimeGap): Gaps {
  const all = [...gaps, added];
  const kept = gaps.filter(
    ({ endedAt }) =>
      added.endedAt - endedAt - gapsSince(all, endedAt) < recoveryWindowDays.most * dayMs,
  );
  if (kept.length < maxGaps) return [...kept, added];
  const shortest = kept.reduce((one, other) => (other.lengthMs < one.lengthMs ? other : one));
  const merged = { ...added, lengthMs: added.lengthMs + shortest.lengthMs };
  return [...kept.filter((gap) => gap !== shortest), merged];
}
