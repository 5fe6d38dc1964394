// When a removed node may stop. A voter that starts without the removal on its disk goes by the
// joint configuration: it needs the removed node's vote, or the word of a voter that knows better.
import type { NodeId } from "../../base/ids.ts";
import { members, type Configuration } from "../../raft/configuration.ts";
import { quorumSize } from "../../raft/quorum.ts";

/** "You are removed", from a node that has it on its disk. */
export interface Dismissal {
  readonly from: NodeId;
  /** Who votes, by the same disk. */
  readonly voters: ReadonlySet<NodeId>;
}

export class Dismissals {
  readonly #tellers = new Set<NodeId>();

  /**
   * `go` once every quorum has a voter that has told this node: one alone may be the next to fail.
   * A voter that is not in its `own` configuration is never called, and so not waited for.
   */
  take({ from, voters }: Dismissal, own: Configuration): "go" | "stay" {
    // Nobody asks a learner for its vote, so nobody would learn anything from it.
    if (!voters.has(from)) return "stay";
    this.#tellers.add(from);
    const silent = [...members(own)].filter((node) => voters.has(node) && !this.#tellers.has(node));
    return silent.length < quorumSize(voters) ? "go" : "stay";
  }
}
