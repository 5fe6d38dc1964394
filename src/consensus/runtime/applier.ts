// Applies committed entries to the state in time slices, so that a backlog does not block the event
// loop, and notifies listeners.
import { logIndex, type LogIndex } from "../../base/ids.ts";
import type { CommandOutcome } from "../../machine/command.ts";
import type { Configuration } from "../../raft/configuration.ts";
import type { Entry } from "../../raft/input.ts";
import { applyEntry } from "../../storage/state/apply-entry.ts";
import type { NodeStore } from "../../storage/node-store.ts";

export interface ApplierDeps {
  readonly store: NodeStore;
  readonly monotonicMs: () => number;
  /** After each change of the membership, refused or not, and before `onApplied` of the same. */
  readonly onMembership: (index: LogIndex, configuration: Configuration) => void;
  /**
   * Members, keys or records have changed. Nodes look at those without a read barrier: a credential
   * that was just made is of no use on one that has not heard of it.
   */
  readonly onRegionChanged: () => void;
  readonly onApplied: (entry: Entry, outcome: CommandOutcome | undefined) => void;
  readonly onAppliedUpTo: (index: LogIndex) => void;
}

/** How long the loop may be busy applying before others get their turn. */
const sliceMs = 4;

export class Applier {
  readonly #deps: ApplierDeps;

  constructor(deps: ApplierDeps) {
    this.#deps = deps;
  }

  get applied(): LogIndex {
    return this.#deps.store.state.appliedIndex;
  }

  /** Applies what is committed and durable here. `more`: the slice was not enough. */
  applyUpTo(last: LogIndex): "done" | "more" {
    const { log, state } = this.#deps.store;
    const { regionVersion } = state;
    const untilMs = this.#deps.monotonicMs() + sliceMs;
    const from = this.applied;
    for (let index = from + 1; index <= last; index += 1) {
      this.#apply(log.entry(logIndex(index)));
      if (this.#deps.monotonicMs() >= untilMs) break;
    }
    if (this.applied === from) return "done";
    if (state.regionVersion !== regionVersion) this.#deps.onRegionChanged();
    log.release(this.applied);
    this.#deps.onAppliedUpTo(this.applied);
    return this.applied < last ? "more" : "done";
  }

  #apply(entry: Entry): void {
    const { state } = this.#deps.store;
    const outcome = applyEntry(state, entry);
    if (entry.kind === "membership" || entry.kind === "leave_joint") {
      this.#deps.onMembership(entry.index, state.configuration());
    }
    this.#deps.onApplied(entry, outcome);
  }
}

export class AppliedListeners {
  readonly #listeners = new Set<() => void>();

  /** Returns how to be told no more. Whoever comes twice is told twice. */
  add(listener: () => void): () => void {
    const tell = (): void => {
      listener();
    };
    this.#listeners.add(tell);
    return () => {
      this.#listeners.delete(tell);
    };
  }

  tell(): void {
    for (const tell of this.#listeners) tell();
  }
}
