// Connects snapshot sending and receiving to a running node's driver, store and peer links.
import { setTimeout as pause } from "node:timers/promises";
import { later, type Clock } from "../../../base/clock.ts";
import type { Entropy } from "../../../base/entropy.ts";
import type { NodeId, Term } from "../../../base/ids.ts";
import { holdsUpTo } from "../../raft/snapshot.ts";
import type { NodeStore } from "../../storage/node-store.ts";
import type { RaftDriver } from "./driver.ts";
import type { PeerLink } from "../peers/peer-link.ts";
import { SnapshotReceiver } from "../peers/snapshot-receiver.ts";
import { SnapshotSender } from "../peers/snapshot-sender.ts";

export interface NodeSnapshotsDeps {
  readonly store: NodeStore;
  readonly driver: () => RaftDriver;
  readonly linkTo: (peer: NodeId) => Pick<PeerLink, "openSnapshot"> | undefined;
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly onPeerRefused: (reason: string) => void;
  readonly onFatal: (error: unknown) => void;
}

/** A busy leader sends one chunk for each turn of its event loop, and a follower syncs each. */
const chunkBytes = 1_000_000;

export class NodeSnapshots {
  readonly sender: SnapshotSender;
  readonly #deps: NodeSnapshotsDeps;
  /** The only stream whose snapshot is accepted. A newer stream replaces an older one. */
  #receiving: SnapshotReceiver | undefined;

  constructor(deps: NodeSnapshotsDeps) {
    const { store, linkTo, clock, entropy, onPeerRefused } = deps;
    this.#deps = deps;
    this.sender = new SnapshotSender({
      openSource: () => store.openSnapshot(entropy.uuid(), chunkBytes),
      offer: (to, term, source) => {
        const link = linkTo(to);
        if (link === undefined) throw new Error("the follower is no longer a member");
        return link.openSnapshot(term, source.meta);
      },
      pause: (ms) => pause(ms),
      later,
      monotonicMs: () => clock.monotonicMs(),
      onFailed: (to, reason) => {
        onPeerRefused(`a snapshot for node "${to}" failed: ${reason}`);
      },
    });
  }

  send(to: NodeId, term: Term): void {
    const { driver, onFatal } = this.#deps;
    const isWanted = (): boolean => {
      const { role, term: current } = driver().state;
      if (role.kind !== "leader" || current !== term) return false;
      return role.progress.get(to)?.mode === "snapshot";
    };
    this.sender.send(to, term, isWanted).then((outcome) => {
      driver().give({ kind: "snapshot_ended", to, term, outcome });
    }, onFatal);
  }

  receiver(): SnapshotReceiver {
    const { store, driver } = this.#deps;
    const receiver: SnapshotReceiver = new SnapshotReceiver({
      objectionTo: (term) => {
        const { state } = driver();
        // This node must first learn the term from a Raft message of the leader, and persist it.
        return term === state.term ? undefined : `this node is in term ${state.term}`;
      },
      isHeld: ({ position }) => holdsUpTo(driver().state, position),
      begin: () => {
        this.#receiving = receiver;
      },
      isCurrent: () => this.#receiving === receiver,
      stage: (meta) => store.stageSnapshot(meta),
      install: (stage) => driver().install(stage),
    });
    return receiver;
  }
}
