// Everything in a running node that follows from the membership: connections to peers, which
// callers are accepted, the leader's membership work, leadership transfer at shutdown, and stopping
// after removal or abandonment.
import { setTimeout as pause } from "node:timers/promises";
import type { Clock } from "../../../base/clock.ts";
import type { Entropy } from "../../../base/entropy.ts";
import { logIndex, type LogIndex, type NodeId } from "../../../base/ids.ts";
import { upgradeAdvice } from "../../../contract/feature-levels.ts";
import type { Command, CommandOutcome, ReplyTo } from "../../machine/command.ts";
import { requiredLevel, requireSupportedData } from "../../machine/feature-level.ts";
import type { MemberAddresses } from "../../machine/member-record.ts";
import type { ChangeMembership } from "../../machine/membership.ts";
import { isVoter, members } from "../../raft/configuration.ts";
import { hearsLeader } from "../../raft/election.ts";
import type { Input } from "../../raft/input.ts";
import { knownLeader, type RaftState } from "../../raft/state.ts";
import type { NodeStore } from "../../storage/node-store.ts";
import type { NodeIdentity } from "../../storage/recovery.ts";
import {
  PeerActivity,
  MembershipMaintenance,
  type PromotionSettings,
} from "./membership-maintenance.ts";
import type { CallerStanding, PeerHandshake } from "../peers/peer-handshake.ts";
import type { PeerCertificates } from "../peers/peer-identity.ts";
import { PeerLinks } from "../peers/peer-links.ts";
import type { JoinReply, SuccessionReply, SuccessionRequest } from "../peers/peer-service.ts";
import { answerSuccession, SuccessorWatch } from "../peers/succession.ts";
import { isOnHold } from "../../storage/recovery-hold.ts";
import type { WaitOptions } from "../raft-group.ts";
import type { JoinAttempt } from "../peers/peer-listener.ts";
import { Dismissals } from "../peers/peer-link.ts";
import { admit, type AdmissionDeps, mintJoinToken } from "./join-admission.ts";
import type { PeerReport } from "../peers/peer-codec.ts";
import { RoundTrips } from "../peers/round-trips.ts";
import { LeaderPreference } from "./leader-preference.ts";
import { MembershipChanges } from "./membership-changes.ts";
import { NodeRemovedError } from "./region-membership.ts";

export interface EngineDeps extends Pick<AdmissionDeps, "requireLiveToken"> {
  readonly identity: NodeIdentity;
  readonly certificates: PeerCertificates;
  readonly incarnation: string;
  /** The addresses that this node advertises. */
  readonly ownAddresses: MemberAddresses;
  /** The feature level that this node's release supports. */
  readonly featureLevel: number;
  readonly site?: string | undefined;
  readonly preferLeader?: boolean | undefined;
  /** The reports of the peers that are reachable. */
  readonly reports: () => ReadonlyMap<NodeId, PeerReport>;
  /** Sends this node's report now, ahead of any later Raft message. */
  readonly reportTo: (peers: Iterable<NodeId>) => void;
  /** Peer addresses from the configuration or the join, as a fallback. */
  readonly given: ReadonlyMap<NodeId, string>;
  readonly store: NodeStore;
  /** The data directory. */
  readonly directory: string;
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly pause: (ms: number) => Promise<void>;
  readonly electionTimeoutMs: number;
  readonly promotion: PromotionSettings;
  readonly state: () => RaftState;
  readonly isLeading: () => boolean;
  readonly give: (input: Input) => void;
  readonly readBarrier: (options: WaitOptions) => Promise<unknown>;
  readonly propose: <C extends Command>(
    command: C,
    options: WaitOptions,
  ) => Promise<CommandOutcome<ReplyTo<C>>>;
  readonly proposeChange: (
    command: ChangeMembership,
    options: WaitOptions,
  ) => Promise<CommandOutcome>;
  readonly onInternalError: (error: unknown) => void;
  readonly onFatal: (error: unknown) => void;
}

export class MembershipEngine {
  readonly links: PeerLinks;
  readonly changes: MembershipChanges;
  readonly preference: LeaderPreference;
  readonly roundTrips: RoundTrips;
  readonly successors: SuccessorWatch;
  readonly #deps: EngineDeps;
  readonly #upkeep: MembershipMaintenance;
  readonly #dismissals = new Dismissals();
  #membersVersion = -1;
  /** No applied entry after this index has changed the membership. */
  #membersIndex = logIndex(0);

  constructor(deps: EngineDeps) {
    this.#deps = deps;
    const { store, clock, entropy } = deps;
    const view = store.state;
    const monotonicMs = (): number => clock.monotonicMs();
    const activity = new PeerActivity(2 * deps.electionTimeoutMs);
    const announcedBy = (node: NodeId): PeerHandshake | undefined =>
      node === deps.identity.nodeId ? ownHandshake(deps) : this.links.greetingOf(node);
    this.roundTrips = new RoundTrips(monotonicMs);
    this.preference = new LeaderPreference({
      ...deps,
      monotonicMs,
      isPreferred: deps.preferLeader === true,
    });
    this.links = new PeerLinks({
      ...deps,
      view,
      book: store.addressBook,
      onBook: (book) => {
        store.rememberAddresses(book);
      },
      onBroken: (peer) => {
        deps.give({ kind: "peer_unreachable", peer });
      },
      onRemoved: (dismissal) => {
        if (this.#dismissals.take(dismissal, view.configuration()) === "go") this.#park();
      },
    });
    this.changes = new MembershipChanges({
      ...deps,
      view,
      monotonicMs,
      activity,
      mintToken: () => mintJoinToken(entropy, deps.certificates.ca),
      addressesOf: (node) => this.#addressesOf(node),
      siteOf: (node) => (announcedBy(node) ?? view.member(node))?.site,
      roundTripOf: (node) => this.#roundTripOf(node),
      isPreferred: (node) => this.preference.isPreferred(node),
      onChosen: (node) => {
        this.preference.choose(node);
        deps.reportTo([node]);
      },
      startTransfer: (to) => {
        deps.give({ kind: "transfer", to });
      },
      successor: () => furthestFollower(deps.state()),
    });
    this.successors = new SuccessorWatch({
      ...deps,
      monotonicMs,
      silentAddresses: () => this.#silentAddresses(),
    });
    this.#upkeep = new MembershipMaintenance({
      ...deps,
      view,
      monotonicMs,
      activity,
      announcedBy,
      applied: () => view.appliedIndex,
    });
  }

  /** Opens the peer links; call before sending. A removed node starts like any other. */
  start(): void {
    this.onApplied();
  }

  /** Called after an entry or a snapshot is applied. Throws `UnsupportedDataError`. */
  onApplied(): void {
    const { membersVersion, appliedIndex } = this.#deps.store.state;
    if (membersVersion === this.#membersVersion) return;
    requireSupportedData(this.#view, this.#deps.featureLevel);
    this.#membersVersion = membersVersion;
    this.#membersIndex = appliedIndex;
    this.links.refresh();
  }

  onTick(): void {
    for (const peer of this.links.gone()) this.#deps.give({ kind: "peer_gone", peer });
    this.#upkeep.onTick();
    this.successors.onTick();
    const to = this.preference.successor();
    if (to !== undefined) this.#deps.give({ kind: "transfer", to });
  }

  /** The fields of this node's report that concern distance and leadership. */
  reportFor(peer: NodeId): Partial<PeerReport> {
    const leaderRoundTripMs = this.#roundTripOf(this.#deps.identity.nodeId);
    return {
      leaderRoundTripMs,
      ...this.roundTrips.stampsFor(peer),
      ...this.preference.claimFor(peer),
      prefersLead: this.#deps.preferLeader === true,
    };
  }

  onReport(from: NodeId, report: PeerReport): void {
    this.roundTrips.take(from, report);
    this.preference.take(report);
    this.preference.notePreference(from, report);
  }

  /** Returns the reason if the node is rejected. */
  onHandshake(node: NodeId, handshake: PeerHandshake | undefined): string | undefined {
    if (handshake === undefined) return undefined;
    const level = requiredLevel(this.#view);
    if (handshake.featureLevel < level) {
      this.links.suspend(node);
      return `node "${node}" runs at feature level ${handshake.featureLevel}, but this region needs level ${level}. ${upgradeAdvice}`;
    }
    this.links.onHandshake(node, handshake);
    return undefined;
  }

  standingOf(node: NodeId): CallerStanding {
    if (this.#view.removedNode(node) !== undefined) return "removed";
    if (members(this.#view.configuration()).has(node)) return "member";
    const isLinked = this.links.get(node) !== undefined;
    const state = this.#deps.state();
    // A node in contact with a leader learns every member from it, so it can reject unknown nodes.
    return isLinked || !hearsLeader(state) || knownLeader(state) === node ? "known" : "stranger";
  }

  /** Undefined until the last membership change is durable: a crash could still lose it. */
  votersOnDisk(appliedDurably: LogIndex): ReadonlySet<NodeId> | undefined {
    return appliedDurably >= this.#membersIndex ? this.#view.configuration().voters : undefined;
  }

  admit(attempt: JoinAttempt): Promise<JoinReply> {
    const deps: AdmissionDeps = {
      ...this.#deps,
      view: this.#view,
      monotonicMs: () => this.#nowMs,
      linkTo: (node) => this.links.get(node),
      addressesOf: (node) => this.#addressesOf(node),
    };
    return admit(deps, attempt);
  }

  answerSuccession(request: SuccessionRequest): SuccessionReply {
    const { identity, ownAddresses } = this.#deps;
    const own = {
      clusterId: identity.clusterId,
      address: ownAddresses.peer,
      lineage: this.#view.lineage(),
      isOnHold: isOnHold(this.#view),
    };
    return answerSuccession(own, request);
  }

  close(): void {
    this.links.close();
    this.successors.close();
    this.changes.close();
  }

  get #view() {
    return this.#deps.store.state;
  }

  get #nowMs(): number {
    return this.#deps.clock.monotonicMs();
  }

  #addressesOf(node: NodeId): MemberAddresses | undefined {
    const { identity, ownAddresses } = this.#deps;
    return node === identity.nodeId ? ownAddresses : this.links.addressesOf(node);
  }

  #silentAddresses(): readonly string[] {
    const { identity, reports } = this.#deps;
    const reporting = reports();
    return [...members(this.#view.configuration())]
      .filter((node) => node !== identity.nodeId && !reporting.has(node))
      .flatMap((node) => this.links.addressesOf(node)?.peer ?? []);
  }

  #roundTripOf(node: NodeId): number | undefined {
    const { identity, state, reports } = this.#deps;
    const leader = knownLeader(state());
    if (leader === undefined || leader === node) return undefined;
    if (node === identity.nodeId) return this.roundTrips.to(leader);
    const report = reports().get(node);
    return (
      report && (leader === identity.nodeId ? this.roundTrips.to(node) : report.leaderRoundTripMs)
    );
  }

  #park(): void {
    this.#deps.onFatal(new NodeRemovedError(this.#deps.identity.nodeId));
  }
}

function ownHandshake({ ownAddresses, featureLevel, site }: EngineDeps): PeerHandshake {
  return { addresses: ownAddresses, featureLevel, site };
}

/** The most up-to-date eligible voter; on a tie, one that was recently active. */
export function furthestFollower(
  { role, configuration }: RaftState,
  isFit: (peer: NodeId) => boolean = () => true,
): NodeId | undefined {
  if (role.kind !== "leader") return undefined;
  const fit = [...role.progress].filter(
    ([peer, { mode }]) => mode === "replicate" && isVoter(configuration, peer) && isFit(peer),
  );
  fit.sort(
    ([, one], [, other]) =>
      other.matchIndex - one.matchIndex || Number(other.isActive) - Number(one.isActive),
  );
  return fit[0]?.[0];
}

/** The interval for polling a leadership transfer, which takes a few milliseconds. */
const resignPollMs = 2;

export interface ResigningNode {
  readonly state: () => RaftState;
  readonly give: (input: Input) => void;
  readonly monotonicMs: () => number;
  /** The core's own transfer timeout. The core counts ticks, which a stopped node does not get. */
  readonly patienceMs: number;
}

/** See `RaftNode.resign`. */
export async function resign(node: ResigningNode): Promise<void> {
  const successor = furthestFollower(node.state());
  if (successor === undefined) return;
  node.give({ kind: "transfer", to: successor });
  const isHandingOver = (): boolean => {
    const { role } = node.state();
    return role.kind === "leader" && role.transfer !== undefined;
  };
  const untilMs = node.monotonicMs() + node.patienceMs;
  while (isHandingOver() && node.monotonicMs() < untilMs) await pause(resignPollMs);
}
