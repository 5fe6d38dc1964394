// The settings, collaborators and callbacks with which a Raft node is started.
import type { Clock } from "../../../base/clock.ts";
import type { Entropy } from "../../../base/entropy.ts";
import type { NodeId } from "../../../base/ids.ts";
import type { MemberAddresses } from "../../machine/member-record.ts";
import type { DiskSpaceDeps } from "../../storage/disk-space.ts";
import type { OpenOptions } from "../../storage/recovery.ts";
import type { EngineDeps } from "../membership/membership-engine.ts";
import type { PromotionSettings } from "../membership/membership-maintenance.ts";
import type { ForwardDeps } from "../peers/forward.ts";
import type { PeerCertificates } from "../peers/peer-identity.ts";
import type { CompactionLimits } from "./compaction.ts";
import type { WatchedNode } from "./self-watch.ts";

export interface RaftNodeDeps
  extends Omit<WatchedNode, "storage" | "clock">, Pick<EngineDeps, "site" | "preferLeader"> {
  readonly storage: OpenOptions;
  /** Peer addresses (`host:port`) of other nodes, as a fallback for those in the state. */
  readonly peers: readonly { readonly id: NodeId; readonly address: string }[];
  readonly listenAddress: string;
  /** The addresses that this node advertises. */
  readonly addresses: MemberAddresses;
  /** Overrides the feature level that this node announces, by default that of its release. */
  readonly featureLevel?: number | undefined;
  /** When a learner is automatically promoted to voter. */
  readonly promotion?: PromotionSettings | undefined;
  readonly certificates: PeerCertificates;
  readonly timing: RaftTiming;
  readonly compaction: CompactionLimits;
  /** The interval between checks for purged values. Set only by tests, to shorten it. */
  readonly shredEveryMs?: number | undefined;
  /** The free disk space to reserve; absent if the disk is not monitored. */
  readonly space?: Omit<DiskSpaceDeps, "directory"> | undefined;
  readonly clock: Clock;
  readonly entropy: Entropy;
  /** Serves a request that another node forwarded. */
  readonly onForwarded: ForwardDeps["answerHere"];
  /** The role, term or leader changed, or entries were applied. Called often, so keep it fast. */
  readonly onProgress: () => void;
  readonly requireLiveToken?: EngineDeps["requireLiveToken"];
  /** Receives the duration of each batch's write to disk. */
  readonly onSynced?: (ms: number) => void;
  /** This node is the leader, and the state's time is `ms` ahead of its wall clock. */
  readonly onClockBehind?: (ms: number) => void;
  readonly onPeerRefused: (reason: string) => void;
  readonly onHandshakeFailure?: (reason: string) => void;
  /** A message from a peer exceeded the size limit. */
  readonly onPeerTooLong?: () => void;
  readonly onInternalError: (error: unknown) => void;
  /** The node must stop. Called once. */
  readonly onFatal: (error: unknown) => void;
}

interface RaftTiming {
  readonly tickMs: number;
  readonly electionTicks: number;
}
