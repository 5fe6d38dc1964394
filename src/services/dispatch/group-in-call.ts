// The Raft group as one call sees it: the same, but for what is noted or done otherwise as the call
// goes. Handlers need not know of it.
import type { LogIndex, Term } from "../../base/ids.ts";
import type {
  AppliedOutcome,
  ForwardedAnswer,
  ForwardedRequest,
  Leadership,
  ProposalOptions,
  RaftGroup,
  BarrierOptions,
  WaitOptions,
} from "../../consensus/raft-group.ts";
import type { Command, ReplyTo } from "../../machine/command.ts";
import { refuseCall, RefusedError, type RefusalCode } from "../../contract/errors/errors.ts";

/** Passes on everything; whoever extends it does something besides. One is made for each call. */
class GroupInCall implements RaftGroup {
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

// Which log index an answer reflects, noted as its handler goes.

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

// A write needs no read round ahead of it: its own entry, once it is committed, proves that this
// node still led when the state was read. What is answered without an entry (most refusals) is
// proven by a round afterwards, which is as good: whoever leads in the same term then has led all
// the while (thesis 6.4 asks the same of a read, in the other order).

/** Whoever is told one of these takes it that nothing was done. */
const sayUnchanged: ReadonlySet<RefusalCode> = new Set([
  "low_space",
  "no_leader",
  "node_locked",
  "overloaded",
  "records_changed",
  "timed_out",
  "upgrade_under_way",
]);

/**
 * Runs one call, on the leader. `run` may do nothing but read and propose: what it did in any other
 * way would be done before it is known whether this node leads.
 *
 * Throws what `run` throws, and what `readBarrier` does; `outcome_unknown` where `run` says that
 * nothing has happened, and part of it has.
 */
export async function provenByEntry<Reply>(
  group: RaftGroup,
  options: WaitOptions,
  run: (group: RaftGroup) => Promise<Reply>,
): Promise<Reply> {
  const proving = new ProvingGroup(group);
  let reply: Reply;
  try {
    reply = await run(proving);
  } catch (error) {
    if (!(error instanceof RefusedError)) throw error;
    await proving.prove(options);
    if (proving.changes === 0 || !sayUnchanged.has(error.refusal.code)) throw error;
    throw refuseCall("outcome_unknown", { reason: "partly_done" });
  }
  await proving.prove(options);
  return reply;
}

class ProvingGroup extends GroupInCall {
  /** How many entries have changed something. */
  changes = 0;
  /** The term in which this node led when it read what is not proven yet. */
  #readIn: Term | undefined;
  #hasProposed = false;

  override async readBarrier(options: BarrierOptions): Promise<LogIndex> {
    const leadership = this.leadership();
    // To find out only later that another node leads is too late once something was proposed.
    if (leadership.kind === "follower" || this.#hasProposed) return super.readBarrier(options);
    const { deadlineMs } = options;
    const index = await super.readBarrier({ deadlineMs, isProvenLater: true });
    this.#readIn ??= leadership.term;
    return index;
  }

  override async propose<C extends Command>(
    command: C,
    { deadlineMs, principal }: ProposalOptions,
  ): Promise<AppliedOutcome<ReplyTo<C>>> {
    const inTerm = this.#readIn;
    this.#readIn = undefined;
    this.#hasProposed = true;
    const outcome = await super.propose(command, { deadlineMs, inTerm, principal });
    if (outcome.ok) this.changes += 1;
    return outcome;
  }

  async prove(options: WaitOptions): Promise<void> {
    if (this.#readIn === undefined) return;
    await super.readBarrier(options);
    const leadership = this.leadership();
    if (leadership.kind === "follower" || leadership.term !== this.#readIn) {
      throw refuseCall("no_leader", {});
    }
  }
}
