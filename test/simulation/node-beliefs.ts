// What a node believes, held against its own disk and against what it has said itself. Most of what
// goes wrong here does harm only when others rely on it at the wrong moment: it is found at once.
import type { NodeId } from "../../src/base/ids.ts";
import type { Message } from "../../src/core/raft/input.ts";
import type { RaftState } from "../../src/core/raft/state.ts";
import type { SimNode } from "./node-machine.ts";
import { must } from "./node-world.ts";

interface Held {
  durableIndex: number;
  /** The last entry that it told the leader of a term it has. */
  promised: { readonly term: number; readonly index: number };
  /** When it last sent anything. Time is counted in messages here, of all nodes. */
  spokeAt: number;
  /** When this life asked for each read, and what was committed anywhere then, by its number. */
  readonly reads: Map<number, { readonly askedAt: number; readonly committed: number }>;
  /** The numbers it has given to reads, and those of the life before: from one up to another. */
  numbers: Numbers | undefined;
  numbersBefore: Numbers | undefined;
}

interface Numbers {
  readonly first: number;
  readonly last: number;
}

export class Beliefs {
  readonly #commitIndex: () => number;
  readonly #held = new Map<NodeId, Held>();
  #messages = 0;

  /** `commitIndex`: the last entry that anybody has ever committed. */
  constructor(commitIndex: () => number) {
    this.#commitIndex = commitIndex;
  }

  started(node: SimNode): void {
    const held = this.#heldBy(node);
    held.durableIndex = 0;
    held.reads.clear();
    held.numbersBefore = held.numbers;
    held.numbers = undefined;
  }

  sent(node: SimNode, to: NodeId, message: Message): void {
    const held = this.#heldBy(node);
    this.#messages += 1;
    held.spokeAt = this.#messages;
    if (message.kind === "read_index_response" && message.answer.kind === "at") {
      this.#checkProof(node, to, message.readId);
    }
    if (message.kind !== "append_response" || message.answer.kind !== "matched") return;
    const { term, answer } = message;
    const { promised } = held;
    const isLess =
      term < promised.term || (term === promised.term && answer.index < promised.index);
    if (!isLess) held.promised = { term, index: answer.index };
  }

  turned(node: SimNode, state: RaftState): void {
    checkWhoStands(node, state);
    checkChanges(node, state);
    if (node.disk.isDamaged) return;
    const held = this.#heldBy(node);
    const { promised } = held;
    const isKept = state.term !== promised.term || state.log.lastIndex >= promised.index;
    must(isKept, `${node.id} drops ${String(promised.index)}, which its leader counts on`);
    const { index } = state.durability;
    if (index === held.durableIndex) return;
    held.durableIndex = index;
    must(index <= state.log.lastIndex, `${node.id} takes for durable what is not in its log`);
    const log = node.running?.store.log;
    if (log === undefined || index <= log.start.index) return;
    const isDurable = node.disk.holds(index, log.entry(index).bytes);
    must(isDurable, `${node.id} takes ${String(index)} for durable, which has not landed`);
  }

  /** A node asks for a read: it must see all that is committed by now, whoever knows of it. */
  asks(node: SimNode, readId: number): void {
    const held = this.#heldBy(node);
    const { numbers, numbersBefore: before } = held;
    held.numbers = { first: numbers?.first ?? readId, last: readId };
    const isTaken = before !== undefined && readId >= before.first && readId <= before.last;
    must(!isTaken, `${node.id} numbers a read as it did in its life before`);
    held.reads.set(readId, { askedAt: this.#messages, committed: this.#commitIndex() });
  }

  /** 14, without waiting for a client that knows better. */
  isTold(node: SimNode, readId: number, index: number): void {
    const { reads } = this.#heldBy(node);
    const least = reads.get(readId)?.committed;
    reads.delete(readId);
    must(
      least === undefined || index >= least,
      `14: ${node.id} may read at ${String(index)}, and ${String(least)} was committed`,
    );
  }

  /** 14, without waiting for a second leader: who has been silent since vouches for no read. */
  #checkProof(leader: SimNode, asker: NodeId, readId: number): void {
    const read = this.#held.get(asker)?.reads.get(readId);
    if (read === undefined || leader.running === undefined) return;
    const { voters, outgoingVoters } = leader.running.driver.state.configuration;
    for (const half of [voters, outgoingVoters].filter(({ size }) => size > 0)) {
      const heard = [...half].filter((id) => (this.#held.get(id)?.spokeAt ?? 0) > read.askedAt);
      must(2 * heard.length > half.size, `14: ${leader.id} lets ${asker} read without a quorum`);
    }
  }

  #heldBy(node: SimNode): Held {
    let held = this.#held.get(node.id);
    if (held === undefined) {
      held = {
        durableIndex: 0,
        promised: { term: 0, index: 0 },
        spokeAt: 0,
        reads: new Map(),
        numbers: undefined,
        numbersBefore: undefined,
      };
      this.#held.set(node.id, held);
    }
    return held;
  }
}

/** Whoever stands knows of no newer configuration than the one by which it counts votes. */
function checkWhoStands(node: SimNode, state: RaftState): void {
  const { role, unappliedMemberships, commitIndex } = state;
  if (role.kind !== "pre_candidate" && role.kind !== "candidate") return;
  const [next] = unappliedMemberships;
  const isOutdated = next !== undefined && next <= commitIndex;
  must(!isOutdated, `10: ${node.id} stands by a configuration that it knows to be out of date`);
}

/** Two leaders could each begin a change otherwise (Ongaro, raft-dev, July 2015). */
function checkChanges(node: SimNode, { role, unappliedMemberships, commitIndex }: RaftState): void {
  if (role.kind !== "leader" || commitIndex >= role.firstOwnIndex) return;
  const isOwn = (unappliedMemberships.at(-1) ?? 0) > role.firstOwnIndex;
  must(!isOwn, `10: ${node.id} changes the membership before it has committed anything`);
}
