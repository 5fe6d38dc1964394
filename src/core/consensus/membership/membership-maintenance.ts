// The leader's automatic membership work, on each tick: it promotes learners that have caught up,
// and announces members whose address, feature level or site changed. Failures are retried. Peer
// activity is tracked here because the core clears its own flags at every quorum check.
import { RefusedError } from "../../../contract/errors/errors.ts";
import type { LogIndex, NodeId } from "../../../base/ids.ts";
import type { CommandOutcome } from "../../machine/command.ts";
import { featureLevel, requiredLevel } from "../../machine/feature-level.ts";
import {
  isAnnounced,
  type AnnounceMember,
  type ChangeMembership,
} from "../../machine/membership.ts";
import type { StateView } from "../../machine/state-view.ts";
import { members } from "../../raft/configuration.ts";
import { mayChangeMembership } from "../../raft/membership.ts";
import type { RaftState } from "../../raft/state.ts";
import type { PeerHandshake } from "../peers/peer-handshake.ts";
import type { WaitOptions } from "../raft-group.ts";

export interface MembershipMaintenanceDeps {
  readonly view: StateView;
  readonly state: () => RaftState;
  readonly applied: () => LogIndex;
  readonly monotonicMs: () => number;
  readonly activity: PeerActivity;
  readonly promotion: PromotionSettings;
  /** What a node sent in its handshake; for this node, what it would send. */
  readonly announcedBy: (node: NodeId) => PeerHandshake | undefined;
  readonly propose: (command: AnnounceMember, options: WaitOptions) => Promise<CommandOutcome>;
  readonly proposeChange: (
    command: ChangeMembership,
    options: WaitOptions,
  ) => Promise<CommandOutcome>;
  readonly onInternalError: (error: unknown) => void;
}

const timeoutMs = 5_000;
/** The delay after a proposal was rejected or lost. */
const restMs = 500;

export class MembershipMaintenance {
  readonly #deps: MembershipMaintenanceDeps;
  readonly #promotion: Promotion;
  #isBusy = false;
  #restUntilMs = 0;

  constructor(deps: MembershipMaintenanceDeps) {
    this.#deps = deps;
    this.#promotion = new Promotion(deps.promotion, deps.activity);
  }

  onTick(): void {
    const { view, monotonicMs, activity, applied } = this.#deps;
    const state = this.#deps.state();
    const nowMs = monotonicMs();
    activity.look(state, nowMs);
    const promote = this.#promotion.ready(state, view, nowMs);
    if (this.#isBusy || nowMs < this.#restUntilMs || !hasSettled(state, applied())) return;
    const options = { deadlineMs: nowMs + timeoutMs };
    const announcement = this.#announcement(state);
    if (announcement !== undefined) {
      this.#carryOut(this.#deps.propose(announcement, options));
    } else if (promote.length > 0 && mayChangeMembership(state)) {
      const change = { addLearners: [], promote, remove: [] };
      const command = { kind: "change_membership", change, newcomers: [] } as const;
      this.#carryOut(this.#deps.proposeChange(command, options));
    }
  }

  #announcement({ configuration }: RaftState): AnnounceMember | undefined {
    const { view, announcedBy } = this.#deps;
    const required = requiredLevel(view);
    const announcements = [...members(configuration)].flatMap((nodeId) => {
      const known = announcedBy(nodeId) ?? view.member(nodeId);
      if (known === undefined) return [];
      const { addresses } = known;
      // Level 17 added sites, so the stored site is kept until the required level is stored.
      const site = (featureLevel(view) < required ? view.member(nodeId) : known)?.site;
      // A member that is down counts at the required level, because it cannot return below that.
      const level = Math.max(known.featureLevel ?? required, required);
      return { kind: "announce_member", nodeId, addresses, site, featureLevel: level } as const;
    });
    // The lowest comes first, so that the data's level never passes that of any member.
    return announcements
      .sort((one, other) => one.featureLevel - other.featureLevel)
      .find((announcement) => !isAnnounced(view.member(announcement.nodeId), announcement));
  }

  #carryOut(proposed: Promise<CommandOutcome>): void {
    this.#isBusy = true;
    const rest = (): void => {
      this.#restUntilMs = this.#deps.monotonicMs() + restMs;
    };
    proposed
      .then(
        ({ ok }) => {
          if (!ok) rest();
        },
        (error: unknown) => {
          rest();
          if (!(error instanceof RefusedError)) this.#deps.onInternalError(error);
        },
      )
      .finally(() => {
        this.#isBusy = false;
      });
  }
}

/** Whether this node leads, is not transferring, and has applied an entry of its own term. */
function hasSettled({ role }: RaftState, applied: LogIndex): boolean {
  return role.kind === "leader" && role.transfer === undefined && applied >= role.firstOwnIndex;
}

export interface PromotionSettings {
  /** A learner that lacks this many entries of the leader's log has not caught up. */
  readonly lagEntries: number;
  /** How long a learner must stay caught up before it is promoted. */
  readonly stableMs: number;
}

export const promotionSettings: PromotionSettings = { lagEntries: 1_000, stableMs: 10_000 };

/** How many of the leader's entries the node has not acknowledged; undefined if not tracked. */
export function lagOf({ role, log }: RaftState, node: NodeId): number | undefined {
  if (role.kind !== "leader") return undefined;
  const progress = role.progress.get(node);
  return progress === undefined ? undefined : log.lastIndex - progress.matchIndex;
}

/** Whether the node is currently replicating closely enough to become a voter. */
export function hasCaughtUp(
  state: RaftState,
  node: NodeId,
  { lagEntries }: PromotionSettings,
): boolean {
  const lag = lagOf(state, node);
  if (lag === undefined || state.role.kind !== "leader") return false;
  return state.role.progress.get(node)?.mode === "replicate" && lag < lagEntries;
}

class Promotion {
  readonly #settings: PromotionSettings;
  readonly #activity: PeerActivity;
  readonly #sinceMs = new Map<NodeId, number>();

  constructor(settings: PromotionSettings, activity: PeerActivity) {
    this.#settings = settings;
    this.#activity = activity;
  }

  /** The learners to promote now. Called on every tick, whether or not this node is the leader. */
  ready(state: RaftState, view: StateView, nowMs: number): readonly NodeId[] {
    const { learners } = state.configuration;
    const fit = [...learners].filter(
      (node) =>
        view.member(node)?.intendedRole === "voter" &&
        hasCaughtUp(state, node, this.#settings) &&
        this.#activity.isActive(node, nowMs),
    );
    for (const node of this.#sinceMs.keys()) {
      if (!fit.includes(node)) this.#sinceMs.delete(node);
    }
    return fit.filter((node) => {
      const sinceMs = this.#sinceMs.get(node) ?? nowMs;
      this.#sinceMs.set(node, sinceMs);
      return nowMs - sinceMs >= this.#settings.stableMs;
    });
  }
}

export class PeerActivity {
  readonly #windowMs: number;
  readonly #lastContactMs = new Map<NodeId, number>();

  /** `windowMs`: a peer silent for longer is inactive. Two election timeouts is a good value. */
  constructor(windowMs: number) {
    this.#windowMs = windowMs;
  }

  /** Called with every tick. */
  look({ role }: RaftState, nowMs: number): void {
    if (role.kind !== "leader") {
      this.#lastContactMs.clear();
      return;
    }
    for (const [peer, { isActive }] of role.progress) {
      if (isActive) this.#lastContactMs.set(peer, nowMs);
    }
  }

  isActive(peer: NodeId, nowMs: number): boolean {
    const lastContactMs = this.#lastContactMs.get(peer);
    return lastContactMs !== undefined && nowMs - lastContactMs <= this.#windowMs;
  }
}
