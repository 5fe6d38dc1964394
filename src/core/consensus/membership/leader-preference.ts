// Returns leadership to a node that is configured to prefer it. That node claims the lead in its
// reports while it is healthy, and the leader transfers once the claim has lasted.
import type { NodeId } from "../../../base/ids.ts";
import { quorumSize } from "../../raft/quorum.ts";
import type { RaftState } from "../../raft/state.ts";
import type { PeerReport } from "../peers/peer-codec.ts";
import { hasCaughtUp, type PromotionSettings } from "./membership-maintenance.ts";

/** A node whose disk was too slow for a leader claims nothing for this long. */
const slowDiskRestMs = 600_000;

type Claim = Pick<PeerReport, "wantsLead" | "chosenInTerm">;

export interface PreferenceDeps {
  readonly isPreferred: boolean;
  /** A claimant must be as current as a new voter, and for as long. */
  readonly promotion: PromotionSettings;
  readonly state: () => RaftState;
  readonly monotonicMs: () => number;
  /** The reports of the peers that are reachable. */
  readonly reports: () => ReadonlyMap<NodeId, Claim & Pick<PeerReport, "isLocked" | "space">>;
}

export class LeaderPreference {
  readonly #deps: PreferenceDeps;
  #claimedSinceMs = new Map<NodeId, number>();
  /** A peer stays in this set while it is down, which is when an operator looks for it. */
  readonly #preferredPeers = new Set<NodeId>();
  #restUntilMs = 0;
  /** The term in which this node leads by an operator's choice. */
  #heldTerm = 0;
  /** The successor that an operator has chosen, which learns of it from this node's reports. */
  #choice: { readonly node: NodeId; readonly term: number } | undefined;

  constructor(deps: PreferenceDeps) {
    this.#deps = deps;
  }

  claimFor(peer: NodeId): Claim {
    const chosenInTerm = this.#choice?.node === peer ? this.#choice.term : undefined;
    return { wantsLead: this.#wantsLead(), chosenInTerm };
  }

  take({ chosenInTerm = 0 }: Claim): void {
    this.#heldTerm = Math.max(this.#heldTerm, chosenInTerm);
  }

  notePreference(peer: NodeId, report: Pick<PeerReport, "prefersLead">): void {
    if (report.prefersLead === true) this.#preferredPeers.add(peer);
    else this.#preferredPeers.delete(peer);
  }

  /** Whether the node is configured as a preferred leader, according to its last report. */
  isPreferred(node: NodeId): boolean {
    const { state, isPreferred } = this.#deps;
    return node === state().self ? isPreferred : this.#preferredPeers.has(node);
  }

  /** Called on the leader before an operator's transfer, which may name the leader itself. */
  choose(node: NodeId): void {
    const { self, term } = this.#deps.state();
    if (node === self) this.#heldTerm = term;
    else this.#choice = { node, term: term + 1 };
  }

  onSlowDisk(): void {
    this.#restUntilMs = this.#deps.monotonicMs() + slowDiskRestMs;
  }

  /** Returns the node to which this one should transfer leadership now. Call on each tick. */
  successor(): NodeId | undefined {
    const nowMs = this.#deps.monotonicMs();
    const claims = this.#claimants().map(
      (node) => [node, this.#claimedSinceMs.get(node) ?? nowMs] as const,
    );
    const due = claims.find(([, sinceMs]) => nowMs - sinceMs >= this.#deps.promotion.stableMs);
    // A transfer pauses writes, so one that fails is not repeated immediately.
    this.#claimedSinceMs = new Map(due === undefined ? claims : []);
    return due?.[0];
  }

  #claimants(): readonly NodeId[] {
    const { isPreferred, promotion, reports } = this.#deps;
    const state = this.#deps.state();
    const { role, term, configuration } = state;
    if (role.kind !== "leader" || role.transfer !== undefined) return [];
    if (isPreferred || term === this.#heldTerm) return [];
    return [...reports()]
      .filter(([, { wantsLead, isLocked, space }]) => wantsLead && !isLocked && space === "enough")
      .map(([node]) => node)
      .filter((node) => configuration.voters.has(node) && hasCaughtUp(state, node, promotion));
  }

  /** A node that reaches no quorum would depose the leader, and then lose the election. */
  #wantsLead(): boolean {
    const { isPreferred, monotonicMs, state, reports } = this.#deps;
    if (!isPreferred || monotonicMs() < this.#restUntilMs) return false;
    const { voters } = state().configuration;
    return (
      1 + [...reports().keys()].filter((node) => voters.has(node)).length >= quorumSize(voters)
    );
  }
}
