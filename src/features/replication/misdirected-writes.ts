// Helps a client's retries outlast a move, in which the active region hands its secrets over to a
// standby region. During a move both regions reject writes, and afterwards a load balancer needs a
// moment to switch to the new active region.
//
// AWS SDKs would use up their retries within a second. The node therefore delays its response to a
// rejected write for up to two seconds, and then returns `region_moving`, which the SDKs retry. The
// node never runs the write again: only the client's retry can apply it.
//
// Clients that use grpc-js do not get this delay. They get the original error code, with an
// indication that a move caused it. See `MoveHandling` in core/api/misdirected-writes.ts.
import type { MisdirectedWrites } from "../../core/api/misdirected-writes.ts";
import { refuseCall, type RefusedError } from "../../contract/errors/errors.ts";
import { secretNameIn } from "../../base/arn.ts";
import { isLinkedByRule } from "../../core/secrets/placement.ts";
import { owedTerm } from "../../core/secrets/queries/index-entries.ts";
import type { Caller } from "../../core/services/authorization/caller.ts";
import type { ServiceJobDeps } from "../../core/services/background-job.ts";
import { activeRegion } from "../../core/services/regions/new-secrets.ts";
import {
  isMatched,
  standbyRulesWith,
} from "../../core/services/authorization/replication-rules.ts";
import { identityHome } from "./identity-source.ts";
import { nextPrimaryOf } from "./move-primaries.ts";

const waitMs = 2_000;
/** The node delays at most this many writes at a time, and rejects any more immediately. */
const maxWaiting = 256;
/** A move counts as in progress for this long after the active region has changed. */
const afterMoveMs = 30_000;
/**
 * To detect a move, the node searches the secrets that await replication for one that is being
 * handed over to a new primary region. It examines at most this many secrets for each region.
 */
const maxExamined = 100;
const nextBatch = { withinMs: 1_000, pollMs: 20 };

type Deps = Pick<ServiceJobDeps, "services" | "later">;

export class StandbyWrites implements MisdirectedWrites {
  readonly #node: Deps;
  #recordRevision: number | undefined;
  #activeRegion: string | undefined;
  #movedMs = -Infinity;
  #waiting = 0;

  constructor(node: Deps) {
    this.#node = node;
    this.poll();
  }

  /** Notes when the active region changes. It reads a record only if some record has changed. */
  poll(): void {
    const { group, clock } = this.#node.services;
    const { recordRevision } = group.view.counters();
    if (recordRevision === this.#recordRevision) return;
    this.#recordRevision = recordRevision;
    const active = activeRegion(group.view);
    const hasMoved = this.#activeRegion !== undefined && active !== this.#activeRegion;
    if (hasMoved) this.#movedMs = clock.monotonicMs();
    this.#activeRegion = active;
  }

  /**
   * Returns whether a move could explain the error. That is so if this region is not active, or if
   * the secret is one that the active region replicates to its standby. Any other replica rejects
   * writes at all times, so a move does not explain its error.
   */
  includes({ refusal: { code, facts } }: RefusedError, { subject }: Caller): boolean {
    if (code !== "replica_read_only") return code === "region_inactive";
    const { view } = this.#node.services.group;
    const { secretName }: { secretName?: string } = facts as object;
    const secret = view.secret(secretName ?? secretNameIn(subject?.secret ?? ""));
    if (secret === undefined) return false;
    return (identityHome(view)?.regions ?? []).some(
      (each) => isLinkedByRule(secret, each) && isMatched(standbyRulesWith(view, each), secret),
    );
  }

  async hold(caller: Caller): Promise<RefusedError> {
    if (this.#waiting < maxWaiting) await this.#pause(Math.min(waitMs, this.#spareMs(caller)));
    return refuseCall("region_moving", {});
  }

  /**
   * Returns whether a move is in progress or has just ended.
   *
   * A large move hands its secrets over in batches, and changes the active region only at the end.
   * Between two batches no handover is pending, so the node cannot tell whether the move will
   * continue or was meant for only some secrets. A node in the active region therefore waits up to
   * a second for another batch before it returns false.
   */
  async isMoving(caller: Caller): Promise<boolean> {
    const { group, identity } = this.#node.services;
    // The leader rejected the write, and this node may not have applied the move yet.
    await group.readBarrier({ deadlineMs: caller.deadlineMs });
    const isActive = activeRegion(group.view) === identity.region;
    const watchMs = isActive ? Math.min(nextBatch.withinMs, this.#spareMs(caller)) : 0;
    for (let waitedMs = 0; ; waitedMs += nextBatch.pollMs) {
      if (await this.#showsMove()) return true;
      if (waitedMs >= watchMs) return false;
      // The node cannot delay another write, so it assumes a move. A move is the likeliest reason
      // why so many writes are waiting, and a needless retry does less harm than a failed write.
      if (this.#waiting >= maxWaiting) return true;
      await this.#pause(nextBatch.pollMs);
    }
  }

  /** Returns how long a write may wait: half of its remaining time, leaving half for a retry. */
  #spareMs({ deadlineMs }: Caller): number {
    return Math.max(0, deadlineMs - this.#node.services.clock.monotonicMs()) / 2;
  }

  async #pause(ms: number): Promise<void> {
    this.#waiting += 1;
    await new Promise<void>((resolve) => void this.#node.later(ms, resolve));
    this.#waiting -= 1;
  }

  async #showsMove(): Promise<boolean> {
    const { group } = this.#node.services;
    // Secrets are handed over before the active region changes.
    for (const region of identityHome(group.view)?.regions ?? []) {
      const range = { index: "owed", prefix: owedTerm(region), direction: "ascending" } as const;
      const owed = await group.view.indexed({ ...range, after: undefined, limit: maxExamined });
      const secrets = owed.flatMap(({ name }) => group.view.secret(name) ?? []);
      if (secrets.some(nextPrimaryOf)) return true;
    }
    return this.hasJustMoved();
  }

  hasJustMoved(): boolean {
    this.poll();
    return this.#node.services.clock.monotonicMs() - this.#movedMs < afterMoveMs;
  }
}
