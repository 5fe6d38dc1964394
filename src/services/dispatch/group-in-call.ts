// The Raft group as one call sees it: the same, but for what is noted or done otherwise as the call
// goes. Handlers need not know of it.
import type { LogIndex } from "../../base/ids.ts";
import type {
  AppliedOutcome,
  ForwardedAnswer,
  ForwardedRequest,
  Leadership,
  ProposalOptions,
  RaftGroup,
  BarrierOptions,
} from "../../consensus/raft-group.ts";
import type { Command, ReplyTo } from "../../machine/command.ts";

/** Passes on everything; whoever extends it does something besides. One is made for each call. */
export class GroupInCall implements RaftGroup {
  protected readonly group: RaftGroup;

  constructor(group: RaftGroup) {
    this.group = group;
  }

  get view(): RaftGroup["view"] {
    return this.group.view;
  }

  stateTime(): ReturnType<RaftGroup["stateTime"]> {
    return this.group.stateTime();
  }

  leadership(): Leadership {
    return this.group.leadership();
  }

  forward(request: ForwardedRequest): Promise<ForwardedAnswer> {
    return this.group.forward(request);
  }

  onApplied(listener: () => void): () => void {
    return this.group.onApplied(listener);
  }

  propose<C extends Command>(
    command: C,
    options: ProposalOptions,
  ): Promise<AppliedOutcome<ReplyTo<C>>> {
    return this.group.propose(command, options);
  }

  readBarrier(options: BarrierOptions): Promise<LogIndex> {
    return this.group.readBarrier(options);
  }
}
