// Which log index an answer reflects, noted as its handler goes.
import type { LogIndex } from "../../base/ids.ts";
import type {
  AppliedOutcome,
  BarrierOptions,
  ProposalOptions,
  RaftGroup,
} from "../../consensus/raft-group.ts";
import type { Command, ReplyTo } from "../../machine/command.ts";
import { GroupInCall } from "./group-in-call.ts";

export interface NotedIndex {
  /**
   * Where the call was applied, if it wrote; else up to where the state was applied that it read.
   * A listing that reads on in later turns reflects at least this. Nothing: it did neither.
   */
  index: LogIndex | undefined;
}

export class IndexNotingGroup extends GroupInCall {
  readonly #noted: NotedIndex;

  constructor(group: RaftGroup, noted: NotedIndex) {
    super(group);
    this.#noted = noted;
  }

  override async propose<C extends Command>(
    command: C,
    options: ProposalOptions,
  ): Promise<AppliedOutcome<ReplyTo<C>>> {
    const outcome = await super.propose(command, options);
    // Who answers as if a refused command had succeeded speaks of no one moment.
    this.#noted.index = outcome.ok ? outcome.index : undefined;
    return outcome;
  }

  override async readBarrier(options: BarrierOptions): Promise<LogIndex> {
    const index = await super.readBarrier(options);
    this.#noted.index = index;
    return index;
  }
}
