// Operators' membership changes, run on the leader: it checks that the region would keep a quorum,
// proposes the change, and waits until it is complete.
import { RefusedError, refuseCall } from "../../../contract/errors/errors.ts";
import type { NodeId } from "../../../base/ids.ts";
import type { CommandOutcome } from "../../machine/command.ts";
import type { MemberAddresses, IntendedRole } from "../../machine/member-record.ts";
import type {
  ChangeMembership,
  CreateJoinToken,
  CreateJoinTokenReply,
} from "../../machine/membership.ts";
import type { StateView } from "../../machine/state-view.ts";
import { isVoter, members, type Configuration } from "../../raft/configuration.ts";
import { isJoint, type MembershipChange } from "../../raft/membership-change.ts";
import { quorumSize } from "../../raft/quorum.ts";
import { knownLeader, type RaftState } from "../../raft/state.ts";
import type { NodeIdentity } from "../../storage/recovery.ts";
import { tokenDigest } from "./join-admission.ts";
import {
  type PeerActivity,
  hasCaughtUp,
  lagOf,
  type PromotionSettings,
} from "./membership-maintenance.ts";
import type { WaitOptions } from "../raft-group.ts";
import type {
  JoinTicket,
  Member,
  MembersView,
  MemberStanding,
  RegionMembership,
} from "./region-membership.ts";

export interface MembershipDeps {
  readonly identity: NodeIdentity;
  readonly view: StateView;
  readonly state: () => RaftState;
  readonly isLeading: () => boolean;
  readonly monotonicMs: () => number;
  readonly pause: (ms: number) => Promise<void>;
  /** Generates a new join token. */
  readonly mintToken: () => string;
  readonly activity: PeerActivity;
  readonly electionTimeoutMs: number;
  readonly promotion: PromotionSettings;
  readonly addressesOf: (node: NodeId) => MemberAddresses | undefined;
  readonly siteOf: (node: NodeId) => string | undefined;
  readonly roundTripOf: (node: NodeId) => number | undefined;
  readonly isPreferred: (node: NodeId) => boolean;
  /** Called with the leader that an operator has chosen, before any transfer begins. */
  readonly onChosen: (node: NodeId) => void;
  readonly readBarrier: (options: WaitOptions) => Promise<unknown>;
  readonly propose: (
    command: CreateJoinToken,
    options: WaitOptions,
  ) => Promise<CommandOutcome<CreateJoinTokenReply>>;
  readonly proposeChange: (
    command: ChangeMembership,
    options: WaitOptions,
  ) => Promise<CommandOutcome>;
  /** Asks the core to start one leadership transfer, without retries. */
  readonly startTransfer: (to: NodeId) => void;
  /** The voter best suited to be the next leader. */
  readonly successor: () => NodeId | undefined;
}

/** The polling interval of `#comesAbout`. */
const pollMs = 5;
/** With fewer voters the loss of one stops the region. */
const votersMin = 3;

export class MembershipChanges implements RegionMembership {
  readonly #deps: MembershipDeps;
  #isClosed = false;

  constructor(deps: MembershipDeps) {
    this.#deps = deps;
  }

  /** Ends all polling, for shutdown. */
  close(): void {
    this.#isClosed = true;
  }

  members(): MembersView {
    const { identity, view } = this.#deps;
    const state = this.#deps.state();
    const configuration = view.configuration();
    return {
      clusterId: identity.clusterId,
      leader: knownLeader(state),
      lastIndex: state.log.lastIndex,
      isChanging: isJoint(configuration) || state.unappliedMemberships.length > 0,
      members: [...members(configuration)].sort().map((node) => this.#member(state, node)),
    };
  }

  async invite(
    node: NodeId,
    options: WaitOptions & {
      readonly lifetimeMs: number;
      readonly becomes?: IntendedRole | undefined;
    },
  ): Promise<JoinTicket> {
    const token = this.#deps.mintToken();
    const command: CreateJoinToken = {
      kind: "create_join_token",
      digest: tokenDigest(token),
      nodeId: node,
      lifetimeMs: options.lifetimeMs,
      intendedRole: options.becomes ?? "voter",
    };
    const outcome = await this.#deps.propose(command, options);
    if (!outcome.ok) throw new RefusedError(outcome.refusal);
    return { token, expiresAt: outcome.reply.expiresAt };
  }

  async promote(
    node: NodeId,
    options: WaitOptions & { readonly replacing: NodeId | undefined },
  ): Promise<void> {
    const configuration = await this.#settled(options);
    const { replacing } = options;
    if (!members(configuration).has(node)) throw refuseCall("unknown_node", { node });
    if (!configuration.learners.has(node)) throw refuseCall("not_a_learner", { node });
    if (replacing !== undefined && !members(configuration).has(replacing)) {
      throw refuseCall("unknown_node", { node: replacing });
    }
    await this.#needCaughtUp(node, options);
    const voters = new Set([...configuration.voters, node]);
    if (replacing !== undefined) voters.delete(replacing);
    await this.#needQuorum(voters, options);
    if (replacing === this.#deps.identity.nodeId) await this.#leaveLead(options);
    const remove = replacing === undefined ? [] : [replacing];
    await this.#change({ addLearners: [], promote: [node], remove }, options);
  }

  async remove(
    node: NodeId,
    options: WaitOptions & { readonly safety: "kept" | "forced" },
  ): Promise<void> {
    const configuration = await this.#settled(options);
    if (!members(configuration).has(node)) throw refuseCall("unknown_node", { node });
    if (configuration.voters.has(node)) {
      const voters = new Set(configuration.voters);
      voters.delete(node);
      await this.#needQuorum(voters, options);
      if (options.safety === "kept" && voters.size < votersMin) {
        throw refuseCall("quorum_at_risk", this.#countsOf(voters));
      }
    }
    const isLast = configuration.voters.size === 1;
    if (node === this.#deps.identity.nodeId && !isLast) await this.#leaveLead(options);
    await this.#change({ addLearners: [], promote: [], remove: [node] }, options);
  }

  async transfer(node: NodeId, options: WaitOptions): Promise<void> {
    const configuration = await this.#settled(options);
    if (!members(configuration).has(node)) throw refuseCall("unknown_node", { node });
    if (!isVoter(configuration, node)) throw refuseCall("not_a_voter", { node });
    this.#deps.onChosen(node);
    if (node !== this.#deps.identity.nodeId) await this.#handLeadTo(node, options);
  }

  #member(state: RaftState, node: NodeId): Member {
    const { view, addressesOf, siteOf, roundTripOf, identity } = this.#deps;
    return {
      nodeId: node,
      standing: standingOf(view.configuration(), node),
      addresses: addressesOf(node),
      site: siteOf(node),
      roundTripMs: roundTripOf(node),
      ...(this.#deps.isPreferred(node) && { isPreferredLeader: true }),
      progress: node === identity.nodeId ? ownProgress(state) : this.#progressOf(state, node),
    };
  }

  #progressOf({ role }: RaftState, node: NodeId): Member["progress"] {
    const known = role.kind === "leader" ? role.progress.get(node) : undefined;
    if (known === undefined) return undefined;
    const isActive = this.#deps.activity.isActive(node, this.#deps.monotonicMs());
    return { matchIndex: known.matchIndex, mode: known.mode, isActive };
  }

  /** The configuration after a read barrier. Throws unless this node leads and it is not joint. */
  async #settled(options: WaitOptions): Promise<Configuration> {
    if (!this.#deps.isLeading()) throw refuseCall("no_leader", {});
    await this.#deps.readBarrier(options);
    if (!this.#deps.isLeading()) throw refuseCall("no_leader", {});
    const configuration = this.#deps.view.configuration();
    if (isJoint(configuration)) throw refuseCall("membership_changing", {});
    return configuration;
  }

  /** Waits up to an election timeout: a new learner can catch up before a tick marks it active. */
  async #needCaughtUp(node: NodeId, { deadlineMs }: WaitOptions): Promise<void> {
    const { state, activity, monotonicMs, promotion, electionTimeoutMs } = this.#deps;
    const isFit = (): boolean =>
      hasCaughtUp(state(), node, promotion) && activity.isActive(node, monotonicMs());
    const untilMs = Math.min(deadlineMs, monotonicMs() + electionTimeoutMs);
    if (await this.#comesAbout(isFit, { deadlineMs: untilMs })) return;
    throw refuseCall("learner_behind", { node, behind: lagOf(state(), node) ?? 0 });
  }

  /** Throws unless a quorum of `voters` is active: the change could never complete without one. */
  async #needQuorum(voters: ReadonlySet<NodeId>, { deadlineMs }: WaitOptions): Promise<void> {
    // The state machine rejects removing the last voter, with its own error message.
    if (voters.size === 0) return;
    const hasResponse = (): boolean => this.#countsOf(voters).active >= quorumSize(voters);
    // Wait up to an election timeout: a new leader has not had contact with every voter yet.
    const { monotonicMs, electionTimeoutMs } = this.#deps;
    const untilMs = Math.min(deadlineMs, monotonicMs() + electionTimeoutMs);
    if (await this.#comesAbout(hasResponse, { deadlineMs: untilMs })) return;
    throw refuseCall("quorum_at_risk", this.#countsOf(voters));
  }

  #countsOf(voters: ReadonlySet<NodeId>): { readonly voters: number; readonly active: number } {
    const { identity, activity, monotonicMs } = this.#deps;
    const nowMs = monotonicMs();
    const active = [...voters].filter(
      (node) => node === identity.nodeId || activity.isActive(node, nowMs),
    );
    return { voters: voters.size, active: active.length };
  }

  /** Proposes the change; resolves once any resulting joint configuration has ended. */
  async #change(change: MembershipChange, options: WaitOptions): Promise<void> {
    const command = { kind: "change_membership", change, newcomers: [] } as const;
    const outcome = await this.#deps.proposeChange(command, options);
    if (!outcome.ok) throw new RefusedError(outcome.refusal);
    const isLeft = (): boolean => !isJoint(this.#deps.view.configuration());
    if (await this.#comesAbout(isLeft, options)) return;
    throw refuseCall("outcome_unknown", { reason: "timed_out" });
  }

  /** Transfers leadership before this node's removal; `no_leader` makes the caller retry there. */
  async #leaveLead(options: WaitOptions): Promise<never> {
    const successor = this.#deps.successor();
    const { nodeId } = this.#deps.identity;
    if (successor === undefined) throw refuseCall("transfer_failed", { node: nodeId });
    await this.#handLeadTo(successor, options);
    throw refuseCall("no_leader", {});
  }

  async #handLeadTo(node: NodeId, options: WaitOptions): Promise<void> {
    const { term } = this.#deps.state();
    this.#deps.startTransfer(node);
    const isDecided = (): boolean => {
      const { role, term: current } = this.#deps.state();
      return role.kind !== "leader" || role.transfer === undefined || current !== term;
    };
    await this.#comesAbout(isDecided, options);
    const hasLed = (): boolean => knownLeader(this.#deps.state()) === node;
    const hasStayed = (): boolean => this.#deps.isLeading();
    await this.#comesAbout(() => hasLed() || hasStayed(), options);
    if (!hasLed()) throw refuseCall("transfer_failed", { node });
  }

  /** Polls `check`. Returns false if the deadline passes or `close` is called before it holds. */
  async #comesAbout(check: () => boolean, { deadlineMs }: WaitOptions): Promise<boolean> {
    while (!check()) {
      if (this.#isClosed || this.#deps.monotonicMs() >= deadlineMs) return false;
      await this.#deps.pause(pollMs);
    }
    return true;
  }
}

function standingOf(configuration: Configuration, node: NodeId): MemberStanding {
  const { voters, outgoingVoters, learners } = configuration;
  if (learners.has(node)) return "learner";
  if (outgoingVoters.size === 0) return "voter";
  if (!outgoingVoters.has(node)) return "joining";
  return voters.has(node) ? "voter" : "leaving";
}

function ownProgress({ durability }: RaftState): Member["progress"] {
  return { matchIndex: durability.index, isActive: true, mode: "replicate" };
}
