// Decides whether the region has disk space for new data, from this node's own disk and the reports
// of its peers. No I/O.
import type { NodeId } from "../../../base/ids.ts";
import type { Step } from "../../machine/change-secrets.ts";
import type { Command, CommandKind } from "../../machine/command.ts";
import { quorumSize } from "../../raft/quorum.ts";
import type { Configuration } from "../../raft/configuration.ts";
import type { Space } from "../../storage/disk-space.ts";

/** Rejected when space is low. Commands that free space, move data or run the region are not. */
const growing: ReadonlySet<Step["kind"] | CommandKind> = new Set([
  "create_secret",
  "put_secret_value",
  "update_secret",
  "tag_resource",
  "put_resource_policy",
]);

export class RegionSpace {
  readonly #self: NodeId;
  #own: Space = "enough";
  readonly #lowPeers = new Set<NodeId>();

  constructor(self: NodeId) {
    this.#self = self;
  }

  get own(): Space {
    return this.#own;
  }

  note(own: Space): void {
    this.#own = own;
  }

  /** Records a peer's disk state. One that has not reported (dead or new) is not low. */
  take(peer: NodeId, space: Space): void {
    if (space === "low") this.#lowPeers.add(peer);
    else this.#lowPeers.delete(peer);
  }

  forget(peer: NodeId): void {
    this.#lowPeers.delete(peer);
  }

  isLow(node: NodeId): boolean {
    return node === this.#self ? this.#own === "low" : this.#lowPeers.has(node);
  }

  /**
   * Whether the leader must reject a command that adds data: its own disk is low, or no quorum has
   * space. One follower with a full disk is a single node failure, which the region tolerates.
   */
  refuses(command: Command, configuration: Configuration): boolean {
    return adds(command) && (this.#own === "low" || !this.hasQuorumRoom(configuration));
  }

  /** Whether a quorum of voters has the space to commit new data. */
  hasQuorumRoom({ voters: now, outgoingVoters }: Configuration): boolean {
    return [now, outgoingVoters].every((voters) => {
      if (voters.size === 0) return true;
      const roomy = [...voters].filter((voter) => !this.isLow(voter));
      return roomy.length >= quorumSize(voters);
    });
  }
}

/** Whether a command adds data. Of what other regions replicate, only values take notable space. */
function adds(command: Command): boolean {
  if (command.kind === "change_secrets") {
    return command.secrets.some(({ steps }) => steps.some(({ kind }) => growing.has(kind)));
  }
  if (command.kind !== "place_secrets") return growing.has(command.kind);
  return command.secrets.some(
    ({ change }) => change.kind === "document" && change.values.length > 0,
  );
}
