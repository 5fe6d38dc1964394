// The clocks that timestamp commands. `RegionClock` is the time that a majority of the voters has
// reached, so one wrong clock has no effect. Members report their wall clocks every second, and
// between reports a reading advances with this node's monotonic clock. A delayed report makes its
// sender look slow, which is the safe direction. `StateClock` keeps time from going back or
// stopping after a fast clock has stamped a command.
import type { Clock } from "../../../base/clock.ts";
import { epochMs, type EpochMs, type NodeId } from "../../../base/ids.ts";
import { quorumSize } from "../../raft/quorum.ts";

export interface RegionClockDeps {
  readonly self: NodeId;
  readonly clock: Clock;
  readonly voters: () => ReadonlySet<NodeId>;
  /** A member's clock has left the tolerance, or (`undefined`) has returned to it. */
  readonly onSkew?: ((member: NodeId, skewMs: number | undefined) => void) | undefined;
}

/** Clocks that differ by no more than this agree. */
const toleratedSkewMs = 10_000;

/** Skew is reported after this many checks in a row: a paused process sees stale reports once. */
const checksBeforeWarning = 3;

export class RegionClock implements Clock {
  readonly #deps: RegionClockDeps;
  /** Each peer's wall clock minus this node's monotonic clock, as of its last report. */
  readonly #bases = new Map<NodeId, number>();
  readonly #skewedChecks = new Map<NodeId, number>();
  /** The majority's base is this node's own, clamped to these bounds, so `now` need not sort. */
  #bounds = { low: -Infinity, high: Infinity };

  constructor(deps: RegionClockDeps) {
    this.#deps = deps;
  }

  /** This node's wall clock if it agrees with the majority's time, and that time if it does not. */
  now(): EpochMs {
    const { clock } = this.#deps;
    const wall = clock.now();
    const own = wall - clock.monotonicMs();
    const skewMs = own - this.#majorityBase(own);
    return Math.abs(skewMs) <= toleratedSkewMs ? wall : epochMs(Math.round(wall - skewMs));
  }

  monotonicMs(): number {
    return this.#deps.clock.monotonicMs();
  }

  /** Records a peer's wall clock, which it has just reported. */
  record(from: NodeId, wallClockMs: number): void {
    this.#bases.set(from, wallClockMs - this.monotonicMs());
    this.#updateBounds();
  }

  /** Each member's clock minus the majority's time, for this node and the peers that reported. */
  skews(): ReadonlyMap<NodeId, number> {
    const { self, clock } = this.#deps;
    const own = clock.now() - clock.monotonicMs();
    const majority = this.#majorityBase(own);
    const bases = [[self, own] as const, ...this.#bases];
    return new Map(bases.map(([member, base]) => [member, Math.round(base - majority)]));
  }

  /** Whether a majority of the voters, and at least two, agree on the time. */
  isConfirmed(): boolean {
    const voters = this.#deps.voters();
    const agreeing = [...this.skews()].filter(
      ([member, skewMs]) => voters.has(member) && Math.abs(skewMs) <= toleratedSkewMs,
    );
    return agreeing.length >= Math.max(2, quorumSize(voters));
  }

  /** Called every second: forgets nodes that are no longer members, and announces skew. */
  check(members: ReadonlySet<NodeId>): void {
    for (const peer of this.#bases.keys()) if (!members.has(peer)) this.#bases.delete(peer);
    this.#updateBounds();
    for (const [member, skewMs] of this.skews()) this.#announce(member, skewMs);
  }

  #announce(member: NodeId, skewMs: number): void {
    const before = this.#skewedChecks.get(member) ?? 0;
    const checks = Math.abs(skewMs) > toleratedSkewMs ? before + 1 : 0;
    this.#skewedChecks.set(member, checks);
    if (checks === checksBeforeWarning) this.#deps.onSkew?.(member, skewMs);
    if (checks === 0 && before >= checksBeforeWarning) this.#deps.onSkew?.(member, undefined);
  }

  #majorityBase(own: number): number {
    return Math.min(Math.max(own, this.#bounds.low), this.#bounds.high);
  }

  /** With the voters' clocks sorted latest first, the majority's is the one completing a quorum. */
  #updateBounds(): void {
    const voters = this.#deps.voters();
    const peers = [...voters].flatMap((voter) => this.#bases.get(voter) ?? []);
    peers.sort((one, other) => other - one);
    const quorum = quorumSize(voters);
    const low = peers[quorum - 1];
    const high = voters.has(this.#deps.self) ? peers[quorum - 2] : low;
    this.#bounds = { low: low ?? -Infinity, high: high ?? Infinity };
  }
}

export interface StateClockDeps {
  readonly clock: Clock;
  /** The timestamp of the latest change to the state. */
  readonly lastAt: () => EpochMs;
  /** The wall clock is `ms` behind the state's time. Not called again until it has caught up. */
  readonly onBehind?: ((ms: number) => void) | undefined;
}

/** The rate of the state's time while the wall clock is behind, so that the latter catches up. */
const pace = 1 / 2;

/**
 * The wall clock, unless the state is ahead of it. Time then advances from the state's at half
 * speed until the wall clock catches up, never going back. Invariant: never earlier than `lastAt`.
 */
export class StateClock implements Clock {
  readonly #deps: StateClockDeps;
  /** Set while the wall clock is behind: a state time, and the monotonic time when it held. */
  #ahead: { readonly at: number; readonly sinceMs: number } | undefined;
  #isReported = false;

  constructor(deps: StateClockDeps) {
    this.#deps = deps;
  }

  now(): EpochMs {
    const { clock, lastAt } = this.#deps;
    const wall = clock.now();
    const last = lastAt();
    const nowMs = clock.monotonicMs();
    const { at, sinceMs } = this.#ahead ?? { at: last, sinceMs: nowMs };
    const reached = at + (nowMs - sinceMs) * pace;
    if (wall >= reached && wall >= last) {
      this.#ahead = undefined;
      this.#isReported = false;
      return wall;
    }
    // Another leader may have stamped a command since.
    this.#ahead = last > reached ? { at: last, sinceMs: nowMs } : { at, sinceMs };
    const state = epochMs(Math.floor(Math.max(last, reached)));
    this.#report(state - wall);
    return state;
  }

  monotonicMs(): number {
    return this.#deps.clock.monotonicMs();
  }

  #report(behindMs: number): void {
    if (this.#isReported || behindMs < toleratedSkewMs) return;
    this.#isReported = true;
    this.#deps.onBehind?.(behindMs);
  }
}
