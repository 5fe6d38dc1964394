// Whether this node serves for the active region, the one that manages identities. A region
// that has been down may have been replaced, so its own record of that is not enough. After a start
// or an outage, a node needs the confirmation of a member that kept serving, or of every standby.
// Nothing is stored, because a stored confirmation would outlive the outage.
import type { ForwardedResponse, ReceivedRequest } from "../../core/consensus/raft-group.ts";
import type { Activity } from "../../core/feature/feature.ts";
import { BackgroundJob, jobCall, type ServiceJobDeps } from "../../core/services/background-job.ts";
import { decidesHere } from "../../core/services/regions/identity-home.ts";
import { memberIds, queryMember, responseOf } from "../../core/services/reports/member-queries.ts";
import { counterOf } from "../../core/storage/codecs/internal-codec.ts";
import { textOr } from "../../core/storage/codecs/message-fields.ts";
import { readRecord, recordsIn } from "../../core/storage/codecs/record-table.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import type { KnownRegion } from "../../generated/record-types.ts";
import { identityHome, isLater } from "./identity-source.ts";
import { isParticipant } from "./peer-gaps.ts";
import { isLinkError, type RegionWire } from "./region-wire.ts";

const intervalMs = 500;
const memberTimeoutMs = 2_000;
const minOutageMs = 4_000;
/** How long a node waits for a confirmation before it counts as active without one. */
const waitMs = 5_000;

/** A time during which this node could serve without an outage, on the monotonic clock. */
interface Uptime {
  readonly fromMs: number;
  untilMs: number;
  isConfirmed: boolean;
}

export class ActiveRegion implements Activity {
  readonly #node: ServiceJobDeps;
  readonly #wire: RegionWire;
  /** A node that could not serve for this long has had an outage. An election is shorter. */
  readonly #outageMs: number;
  readonly #checks: BackgroundJob;
  /** Separate, because a call to an unreachable region must not delay the checks. */
  readonly #confirmations: BackgroundJob;
  #uptime: Uptime = { fromMs: -Infinity, untilMs: -Infinity, isConfirmed: false };
  #lastVerdict = false;

  constructor(node: ServiceJobDeps, wire: RegionWire, electionTimeoutMs: number) {
    this.#node = node;
    this.#wire = wire;
    this.#outageMs = Math.max(minOutageMs, 5 * electionTimeoutMs);
    const start = (name: string, work: () => Promise<void>, nextMs: number): BackgroundJob => {
      const round = async (): Promise<number> => {
        await work().catch((error: unknown) => {
          if (!isLinkError(error)) throw error;
        });
        return nextMs;
      };
      return new BackgroundJob(node, { name, round, firstMs: Infinity, maxRetryMs: intervalMs });
    };
    this.#checks = start("active-region", () => this.#check(), intervalMs);
    this.#confirmations = start("active-confirmation", () => this.#confirm(this.#uptime), Infinity);
  }

  isActive(): boolean {
    const { isConfirmed, fromMs, untilMs } = this.#uptime;
    const mayPass = isConfirmed || untilMs - fromMs >= waitMs;
    const { known } = this.#node.services.access;
    return mayPass && this.#isUp() && this.#decides() && !known.isOnHold();
  }

  /** Called for every response, so it reads no record once the node is confirmed. */
  isUnconfirmed(): boolean {
    return !this.#uptime.isConfirmed && this.isActive();
  }

  /** Undefined for any other request of a member. */
  serve({ operation }: ReceivedRequest): Promise<ForwardedResponse> | undefined {
    if (operation !== "ConfirmActive") return undefined;
    return Promise.resolve(responseOf(this.#uptime.isConfirmed && this.isActive()));
  }

  poll(): void {
    if (!this.#isUp()) this.#checks.runNow();
  }

  async close(): Promise<void> {
    await Promise.all([this.#checks.close(), this.#confirmations.close()]);
  }

  async #check(): Promise<void> {
    const { group, keys, clock } = this.#node.services;
    if (keys.keyring() === undefined) return;
    await group.readBarrier({ deadlineMs: clock.monotonicMs() + memberTimeoutMs });
    const nowMs = clock.monotonicMs();
    if (this.#isUp()) this.#uptime.untilMs = nowMs;
    else this.#uptime = { fromMs: nowMs, untilMs: nowMs, isConfirmed: false };
    // A standby needs no confirmation: it can become active only by a later move.
    const decides = this.#decides();
    this.#uptime.isConfirmed ||= !decides || this.#standbys().length === 0;
    if (!this.#uptime.isConfirmed) this.#confirmations.runNow();
  }

  async #confirm(uptime: Uptime): Promise<void> {
    const call = jobCall(this.#node, memberTimeoutMs);
    const byMembers = await Promise.all(
      memberIds(call).map((member) => queryMember(call, member, "ConfirmActive", {})),
    );
    if (byMembers.includes(true) || !(await this.#isReplaced())) uptime.isConfirmed = true;
  }

  /** Throws if a standby does not respond. It is the leader's link that records a replacement. */
  async #isReplaced(): Promise<boolean> {
    for (const standby of this.#standbys()) {
      // An offer with a backlog and no names keeps the peer's last announcement.
      const { identities } = await this.#wire.ask(standby, "offer", { owed: 1 });
      const own = identityHome(this.#node.services.group.view);
      const epoch = counterOf(identities?.epoch, "an epoch");
      if (own && isLater({ region: textOr(identities?.region), epoch }, own)) return true;
    }
    return false;
  }

  /** The linked regions that have this one's identities, and so could have taken over. */
  #standbys(): readonly KnownRegion[] {
    const { view } = this.#node.services.group;
    return (identityHome(view)?.regions ?? [])
      .filter((region) => isParticipant(view, region))
      .flatMap((region) => readRecord(view, recordTables.region, region) ?? []);
  }

  #isUp(): boolean {
    return this.#node.services.clock.monotonicMs() - this.#uptime.untilMs < this.#outageMs;
  }

  /**
   * A region that is handing over keeps its last verdict until the successor has confirmed. If no
   * region were active meanwhile, a load balancer would send writes to any node: to the successor,
   * which does not yet know of the move and rejects them with an error that no client retries, or
   * to one node of this region after another, each of whose connections it then closes. Here, the
   * writes are told to retry.
   */
  #decides(): boolean {
    const { group, identity } = this.#node.services;
    const home = identityHome(group.view);
    const isHandingOver = home?.region === identity.region && home.givenTo !== undefined;
    if (!isHandingOver) this.#lastVerdict = decidesHere(recordsIn(group.view), identity.region);
    return this.#lastVerdict;
  }
}
