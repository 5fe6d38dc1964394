// A region of one without a log: what is proposed is applied at once. It follows when it is told
// to, and then hands over to whomever the test names.
import type { Clock } from "../../src/base/clock.ts";
import { refuseCall } from "../../src/contract/errors/errors.ts";
import { AppliedListeners } from "../../src/core/consensus/runtime/applier.ts";
import { logIndex, nodeId, term, type EpochMs, type LogIndex } from "../../src/base/ids.ts";
import type {
  AppliedOutcome,
  ForwardedResponse,
  ForwardedRequest,
  Leadership,
  ProposalOptions,
  RaftGroup,
  ReceivedRequest,
} from "../../src/core/consensus/raft-group.ts";
import { StateClock } from "../../src/core/consensus/runtime/region-clock.ts";
import { applyCommand } from "../../src/core/machine/apply.ts";
import type { Command, ReplyTo } from "../../src/core/machine/command.ts";
import { historyStamp } from "../../src/core/machine/history.ts";
import { MemoryState } from "./memory-state.ts";

export type Leader = (request: ReceivedRequest) => Promise<ForwardedResponse>;

export class SoloRaftGroup implements RaftGroup {
  readonly view: MemoryState;
  /** Everything that was ever proposed here, in order. */
  readonly proposed: Command[] = [];
  /** Everything that was ever handed over, as it left. */
  readonly forwarded: ForwardedRequest[] = [];
  barriers = 0;
  /** Release 0.1.0 proposed every command without its author. */
  namesAuthors = true;

  readonly #clock: StateClock;
  readonly #regionClock: Clock;
  #leads = true;
  #term = 1;
  #leader: Leader | undefined;
  #beforeApply: (() => void) | undefined;
  #atBarrier: (() => Promise<void>) | undefined;
  readonly #onApplied = new AppliedListeners();

  /** Two groups with one state are a leader and a follower that never lags. */
  constructor(clock: Clock, view = new MemoryState()) {
    this.#clock = new StateClock({ clock, lastAt: () => view.counters().lastAt });
    this.#regionClock = clock;
    this.view = view;
  }

  lead(inTerm = 1): void {
    this.#leads = true;
    this.#term = inTerm;
  }

  /** Without a leader nothing can be handed over, and nothing read. */
  follow(leader?: Leader): void {
    this.#leads = false;
    this.#leader = leader;
  }

  /** Runs once, after the next proposal was planned and before it is applied. */
  beforeNextApply(happening: () => void): void {
    this.#beforeApply = happening;
  }

  stateTime(): EpochMs {
    return this.#clock.now();
  }

  /** Runs once, when a read barrier is waited for: what this node had not heard of until then. */
  atNextBarrier(happening: () => Promise<void>): void {
    this.#atBarrier = happening;
  }

  leadership(): Leadership {
    if (this.#leads) return { kind: "leader", term: term(this.#term) };
    return { kind: "follower", leader: this.#leader && nodeId("leader") };
  }

  async propose<C extends Command>(
    command: C,
    options?: ProposalOptions,
  ): Promise<AppliedOutcome<ReplyTo<C>>> {
    if (!this.#leads) throw refuseCall("no_leader", {});
    this.proposed.push(command);
    const happening = this.#beforeApply;
    this.#beforeApply = undefined;
    happening?.();
    const times = { state: this.stateTime(), clock: this.#regionClock.now() };
    const stamp = this.namesAuthors ? historyStamp(command, options ?? {}, times) : {};
    const applied = applyCommand(this.view, { at: this.#clock.now(), command, ...stamp });
    this.view.absorb(applied.changes);
    this.#onApplied.notify();
    return { ...applied.outcome, index: logIndex(this.proposed.length) };
  }

  async readBarrier(): Promise<LogIndex> {
    this.barriers += 1;
    if (!this.#leads && this.#leader === undefined) throw refuseCall("no_leader", {});
    const happening = this.#atBarrier;
    this.#atBarrier = undefined;
    await happening?.();
    return logIndex(this.proposed.length);
  }

  onApplied(listener: () => void): () => void {
    return this.#onApplied.add(listener);
  }

  async forward(request: ForwardedRequest): Promise<ForwardedResponse> {
    if (this.#leader === undefined) throw refuseCall("no_leader", {});
    const { body, principal } = request;
    const copy = () => ({
      ...request,
      body: Uint8Array.from(body),
      principal: Uint8Array.from(principal),
    });
    this.forwarded.push(copy());
    return this.#leader({ ...copy(), from: nodeId("n1") });
  }
}
