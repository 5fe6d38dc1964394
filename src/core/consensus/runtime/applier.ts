// Applies committed entries to the state in time slices, so that a backlog does not block the event
// loop, and notifies listeners.
import { logIndex, type LogIndex } from "../../../base/ids.ts";
import type { CommandOutcome } from "../../machine/command.ts";
import type { Configuration } from "../../raft/configuration.ts";
import type { Entry } from "../../raft/input.ts";
import { applyEntry } from "../../storage/state/apply-entry.ts";
import type { NodeStore } from "../../storage/node-store.ts";

export interface ApplierDeps {
  readonly store: NodeStore;
  readonly monotonicMs: () => number;
  /** Called after each membership entry, even a rejected one, and before its `onApplied`. */
  readonly onMembership: (index: LogIndex, configuration: Configuration) => void;
  /**
   * Members, keys or records changed. Nodes read those without a read barrier, so a new credential
   * does not work on a node that has not yet learned of the change.
   */
  readonly onRegionChanged: () => void;
  readonly onApplied: (entry: Entry, outcome: CommandOutcome | undefined) => void;
  readonly onAppliedUpTo: (index: LogIndex) => void;
}

/** How long applying may block the event loop before it yields. */
const sliceMs = 4;

export class Applier {
  readonly #deps: ApplierDeps;

  constructor(deps: ApplierDeps) {
    this.#deps = deps;
  }

  get applied(): LogIndex {
    return this.#deps.store.state.appliedIndex;
  }

  /** Applies up to `last` (committed and locally durable). `more`: the time slice ran out. */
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

  /** Returns an unsubscribe function. A listener added twice is called twice. */
  add(listener: () => void): () => void {
    const notify = (): void => {
      listener();
    };
    this.#listeners.add(notify);
    return () => {
      this.#listeners.delete(notify);
    };
  }

  notify(): void {
    for (const notify of this.#listeners) notify();
  }
}
