// What a node does by itself, and who is in its region, as its audit trail tells it: seen from how
// the node stands, each time that something has moved on.
import type { NodeId } from "../../base/ids.ts";
import type { StateView } from "../../machine/state-view.ts";
import { members, type Configuration } from "../../raft/configuration.ts";
import type { NodeTrail } from "../../services/parts.ts";

export interface NodeStanding {
  readonly role: string;
  readonly term: number;
  /** Whether this node can open the region's keys. */
  readonly isOpen: boolean;
  readonly view: Pick<StateView, "keyring" | "configuration">;
}

export class NodeEvents {
  readonly #tell: NodeTrail["tell"];
  #before: Omit<NodeStanding, "view"> | undefined;
  #members: Configuration | undefined;
  #hadKeys: boolean | undefined;

  constructor(tell: NodeTrail["tell"]) {
    this.#tell = tell;
  }

  /** Cheap when there is nothing to tell. */
  poll({ view, ...now }: NodeStanding): void {
    const before = this.#before;
    this.#before = now;
    const { role, term, isOpen } = now;
    const isLeader = role === "leader";
    const isNewLeader = isLeader && (before?.role !== role || before.term !== term);
    if (isNewLeader) this.#tell("BecomeLeader", { term });
    // Keys are made by a leader, once in the life of a region.
    if (this.#hasNewKeys(view) && isLeader) this.#tell("CreateKeyring");
    if (isOpen && before?.isOpen !== true) this.#tell("UnsealNode");
    this.#pollMembers(view.configuration());
  }

  #hasNewKeys(view: NodeStanding["view"]): boolean {
    if (this.#hadKeys === true) return false;
    const isFirstLook = this.#hadKeys === undefined;
    this.#hadKeys = view.keyring() !== undefined;
    return this.#hadKeys && !isFirstLook;
  }

  /** Every node tells of them: whoever lets a node in cannot hide it from the other trails. */
  #pollMembers(now: Configuration): void {
    const before = this.#members;
    if (before === now) return;
    this.#members = now;
    if (before === undefined) return;
    const known = members(before);
    const present = members(now);
    for (const nodeId of present) {
      if (!known.has(nodeId)) this.#tell("AddNode", { nodeId, standing: standingIn(now, nodeId) });
      else if (before.learners.has(nodeId) && !now.learners.has(nodeId)) {
        this.#tell("PromoteNode", { nodeId });
      }
    }
    for (const nodeId of known) if (!present.has(nodeId)) this.#tell("RemoveNode", { nodeId });
  }
}

function standingIn({ learners }: Configuration, node: NodeId): "learner" | "voter" {
  return learners.has(node) ? "learner" : "voter";
}
