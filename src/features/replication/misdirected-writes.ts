// During a move both regions reject writes, and a load balancer needs a moment to follow. AWS SDKs
// use up their retries within a second, so such a write waits before it gets an error that they
// retry. The node never runs it again: only the client's retry can apply it. Clients of grpc-js do
// not wait here, and are only told that a move is the cause.
import type { MisdirectedWrites } from "../../core/api/misdirected-writes.ts";
import { refuseCall, type RefusedError } from "../../contract/errors/errors.ts";
import { secretNameIn } from "../../base/arn.ts";
import { isLinkedByRule } from "../../core/secrets/placement.ts";
import { owedTerm } from "../../core/secrets/queries/index-entries.ts";
import type { Caller } from "../../core/services/authorization/caller.ts";
import type { ServiceJobDeps } from "../../core/services/background-job.ts";
import { activeRegion } from "../../core/services/regions/new-secrets.ts";
import { isMatched, standbyRulesWith } from "../../core/services/authorization/protection-rules.ts";
import { identityHome } from "./identity-source.ts";
import { nextPrimaryOf } from "./move-primaries.ts";

const waitMs = 2_000;
/** Further writes get their error without waiting. */
const maxWaiting = 256;
/** A move counts as in progress for this long after the active region has changed. */
const afterMoveMs = 30_000;
/** How many secrets of the backlog are examined for a handover. */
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
    if (active !== (this.#activeRegion ?? active)) this.#movedMs = clock.monotonicMs();
    this.#activeRegion = active;
  }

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
   * A large move hands its secrets over in batches before the active region changes. Between two
   * batches, the region looks as if a move of only some secrets had ended. So an active region
   * watches for up to a second for the next batch, before it lets the write fail.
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
      // A full queue is most likely a move's, and a needless retry does less harm than an error.
      if (this.#waiting >= maxWaiting) return true;
      await this.#pause(nextBatch.pollMs);
    }
  }

  /** The caller keeps half of its time for the retry. */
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
