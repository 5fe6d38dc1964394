// Counts of calls, by principal and by tag.
import type { ContextTag } from "../../access/access-attributes.ts";
import type { Principal } from "../../access/principal.ts";
import type { Clock } from "../../../base/clock.ts";
import type { RequestOf } from "../../../contract/operations.ts";

export type CallBatch = RequestOf<"NoteUsage">;
export type UsageCounts = Omit<CallBatch, "id" | "month">;

/** The month in UTC, such as `2026-01`, that is `offset` months after that of `time`. */
export function monthOf(time: number, offset = 0): string {
  return new Date(monthStart(time, offset)).toISOString().slice(0, 7);
}

function monthStart(time: number, offset: number): number {
  const date = new Date(time);
  return Date.UTC(date.getUTCFullYear(), date.getUTCMonth() + offset);
}

const maxNames = 1_000;
const maxNameBytes = 100_000;

/** The first names keep their own count, and the rest share `(other)`. */
class NamedCounts {
  readonly #counts = new Map<string, { readonly name: string; count: number }>();
  #bytes = 0;

  add(name: string, count: number): void {
    const known = this.#counts.get(name);
    if (known !== undefined) known.count += count;
    else if (this.#admits(name)) this.#counts.set(name, { name, count });
    else this.add("(other)", count);
  }

  list(): UsageCounts["byTag"] {
    return Array.from(this.#counts.values(), ({ name, count }) => ({ name, count }));
  }

  #admits(name: string): boolean {
    if (name === "(other)" || name === "(untagged)" || name === "(unknown)") return true;
    if (this.#counts.size >= maxNames || this.#bytes >= maxNameBytes) return false;
    this.#bytes += Buffer.byteLength(name);
    return true;
  }
}

export class UsageTally {
  total = 0;
  readonly principals = new NamedCounts();
  readonly tags = new NamedCounts();

  addTags(tags: readonly ContextTag[] | undefined): void {
    if (tags === undefined || tags.length === 0) this.tags.add("(untagged)", 1);
    else for (const { key = "", value = "" } of tags) this.tags.add(`${key}=${value}`, 1);
  }

  addAll({ total, byPrincipal, byTag }: UsageCounts): void {
    this.total += total;
    for (const { name, count } of byPrincipal) this.principals.add(name, count);
    for (const { name, count } of byTag) this.tags.add(name, count);
  }

  counts(): UsageCounts {
    return { total: this.total, byPrincipal: this.principals.list(), byTag: this.tags.list() };
  }
}

interface OpenBatch {
  readonly id: string;
  readonly month: string;
  readonly monthEndsAt: number;
  readonly openedMs: number;
  readonly tally: UsageTally;
}

/** How long calls are counted before they are reported, and so what a crash loses. */
const batchMs = 60_000;

/** The calls that this node has run and the region has not committed. */
export class CallCounts {
  readonly #clock: Clock;
  readonly #newId: () => string;
  #open: OpenBatch | undefined;
  /** Oldest first. They never change, because the leader may have them already. */
  #closed: readonly CallBatch[] = [];

  constructor(clock: Clock, newId: () => string) {
    this.#clock = clock;
    this.#newId = newId;
  }

  /** The sessions of a role count as the role. */
  count({ arn, account, session }: Principal, tags: readonly ContextTag[] | undefined): void {
    const now = this.#clock.now();
    if (this.#open !== undefined && now >= this.#open.monthEndsAt) this.closeBatch();
    const { tally } = (this.#open ??= {
      id: this.#newId(),
      month: monthOf(now),
      monthEndsAt: monthStart(now, 1),
      openedMs: this.#clock.monotonicMs(),
      tally: new UsageTally(),
    });
    tally.total += 1;
    tally.principals.add(session ? `arn:aws:iam::${account}:${session.role.id}` : arn, 1);
    tally.addTags(tags);
  }

  pending(): readonly CallBatch[] {
    if (this.#open === undefined) return this.#closed;
    const { id, month, tally } = this.#open;
    return [...this.#closed, { id, month, ...tally.counts() }];
  }

  /** Makes all counts due. Without a leader, each restart and each month adds a batch. */
  closeBatch(): void {
    this.restore(this.pending());
    this.#open = undefined;
  }

  restore(batches: readonly CallBatch[]): void {
    this.#closed = batches.slice(-8);
  }

  /** The oldest batch that is due. It stays until `settle`. */
  batch(): CallBatch | undefined {
    const ageMs = this.#clock.monotonicMs() - (this.#open?.openedMs ?? Infinity);
    if (this.#closed.length === 0 && ageMs >= batchMs) this.closeBatch();
    return this.#closed[0];
  }

  settle(committed: CallBatch): void {
    this.#closed = this.#closed.filter(({ id }) => id !== committed.id);
  }
}
