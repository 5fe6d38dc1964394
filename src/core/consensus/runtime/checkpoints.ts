// Detects state divergence within a region. Each node records its state digest at the same applied
// indexes and reports it to its peers. A node that disagrees with the majority must stop. No I/O.
import { logIndex, type LogIndex, type NodeId } from "../../../base/ids.ts";
import { quorumSize } from "../../raft/quorum.ts";
import type { StateDigest } from "../../storage/codecs/state-digest.ts";
import type { Checkpoint } from "../peers/peer-codec.ts";

/** Every node records its digest at each multiple of this index, without coordination. */
export const checkpointEvery = 1_000;

export function isCheckpoint(index: LogIndex): boolean {
  return index > 0 && index % checkpointEvery === 0;
}

/** A node may be this many checkpoints ahead of another one and still be compared with it. */
const ownMax = 128;
const peerMax = 8;
/** Each report repeats this many checkpoints, so that a broken stream loses none. */
const maxReported = 4;

export interface Divergence {
  readonly index: LogIndex;
  /** `outvoted`: a majority of voters agrees on another state. `undecided`: no majority agrees. */
  readonly kind: "outvoted" | "undecided";
  /** The majority's voters or, without a majority, the voters that differ from this node. */
  readonly others: readonly NodeId[];
}

export class Checkpoints {
  readonly #self: NodeId;
  /** How long voters that disagree wait for the remaining voters to report. */
  readonly #graceMs: number;
  readonly #own = new Map<LogIndex, StateDigest>();
  readonly #peers = new Map<NodeId, Map<LogIndex, StateDigest>>();
  /** When this node first saw a disagreement without a majority, by index. */
  readonly #undecidedSince = new Map<LogIndex, number>();

  constructor(self: NodeId, graceMs: number) {
    this.#self = self;
    this.#graceMs = graceMs;
  }

  /** Records this node's digest if `index` is a checkpoint. */
  note({ index, digest }: Checkpoint): void {
    if (isCheckpoint(index)) keep(this.#own, { index, digest }, ownMax);
  }

  /** The checkpoints to report to peers. */
  latest(): readonly Checkpoint[] {
    return [...this.#own].slice(-maxReported).map(([index, digest]) => ({ index, digest }));
  }

  /** Records the digests that a peer reported. */
  take(from: NodeId, reported: readonly Checkpoint[]): void {
    const known = this.#peers.get(from) ?? new Map<LogIndex, StateDigest>();
    this.#peers.set(from, known);
    for (const checkpoint of reported) keep(known, checkpoint, peerMax);
  }

  /** Discards the digests of a node that is no longer a peer. */
  forget(peer: NodeId): void {
    this.#peers.delete(peer);
  }

  /** The divergence for which this node must stop, if the reports so far show one. */
  verdict(voters: ReadonlySet<NodeId>, nowMs: number): Divergence | undefined {
    for (const [index, digest] of this.#own) {
      const found = this.#verdictAt({ index, digest }, voters, nowMs);
      if (found !== undefined) return found;
    }
    return undefined;
  }

  #verdictAt(own: Checkpoint, voters: ReadonlySet<NodeId>, nowMs: number): Divergence | undefined {
    const { index } = own;
    const nodesByDigest = this.#nodesByDigestAt(own, voters);
    const others = [...nodesByDigest].flatMap(([digest, nodes]) =>
      digest === own.digest ? [] : nodes,
    );
    const majority = [...nodesByDigest].find(([, nodes]) => nodes.length >= quorumSize(voters));
    if (others.length === 0 || majority?.[0] === own.digest) {
      this.#undecidedSince.delete(index);
      return undefined;
    }
    if (majority !== undefined) return { index, kind: "outvoted", others: majority[1] };
    const since = this.#undecidedSince.get(index) ?? nowMs;
    this.#undecidedSince.set(index, since);
    const isFullyReceived =
      others.length + (nodesByDigest.get(own.digest)?.length ?? 0) === voters.size;
    if (!isFullyReceived && nowMs - since < this.#graceMs) return undefined;
    return { index, kind: "undecided", others };
  }

  /** Groups the voters that reported at an index by their digest. */
  #nodesByDigestAt(
    { index, digest }: Checkpoint,
    voters: ReadonlySet<NodeId>,
  ): ReadonlyMap<StateDigest, readonly NodeId[]> {
    const nodesByDigest = new Map<StateDigest, NodeId[]>();
    for (const voter of voters) {
      const reported = voter === this.#self ? digest : this.#peers.get(voter)?.get(index);
      if (reported === undefined) continue;
      const nodes = nodesByDigest.get(reported) ?? [];
      nodesByDigest.set(reported, nodes);
      nodes.push(voter);
    }
    return nodesByDigest;
  }
}

/** A clause for the operator's error message: where the state differs, and from which nodes. */
export function describeDivergence({ index, kind, others }: Divergence): string {
  const names = others.map((node) => `"${node}"`).join(", ");
  return kind === "outvoted"
    ? `after entry ${index} this node's state differs from the one that ${names} agree on`
    : `after entry ${index} this node's state differs from that of ${names}, and no majority agrees`;
}

/** Keeps the newest `max` checkpoints. The first digest recorded for an index wins. */
function keep(map: Map<LogIndex, StateDigest>, checkpoint: Checkpoint, max: number): void {
  const { index, digest } = checkpoint;
  if (map.has(index)) return;
  map.set(index, digest);
  if (map.size > max) map.delete(logIndex(Math.min(...map.keys())));
}
