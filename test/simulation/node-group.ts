// A simulated node as its services see it.
import type { EpochMs, LogIndex } from "../../src/base/ids.ts";
import { AppliedListeners } from "../../src/core/consensus/runtime/applier.ts";
import type {
  AppliedOutcome,
  BarrierOptions,
  ForwardedResponse,
  ForwardedRequest,
  Leadership,
  ProposalOptions,
  RaftGroup,
} from "../../src/core/consensus/raft-group.ts";
import type { Command, ReplyTo } from "../../src/core/machine/command.ts";
import type { QueryView } from "../../src/core/machine/state-view.ts";
import type { SimNode } from "./node-machine.ts";

export class SimGroup implements RaftGroup {
  readonly #node: SimNode;
  readonly #listeners = new AppliedListeners();

  constructor(node: SimNode) {
    this.#node = node;
  }

  get view(): QueryView {
    const { running } = this.#node;
    if (running === undefined) throw new Error("the node is down");
    return running.store.state;
  }

  stateTime(): EpochMs {
    const [now, { lastAt }] = [this.#node.clock.now(), this.view.counters()];
    return lastAt > now ? lastAt : now;
  }

  leadership(): Leadership {
    return this.#node.leadership();
  }

  propose<C extends Command>(
    command: C,
    options: ProposalOptions,
  ): Promise<AppliedOutcome<ReplyTo<C>>> {
    return this.#node.propose(command, options);
  }

  readBarrier(options: BarrierOptions): Promise<LogIndex> {
    return this.#node.readBarrier(options);
  }

  forward(request: ForwardedRequest): Promise<ForwardedResponse> {
    return this.#node.forward(request);
  }

  onApplied(listener: () => void): () => void {
    return this.#listeners.add(listener);
  }

  notify(): void {
    this.#listeners.notify();
  }
}
