// The result of applying a command of any kind.
import type { CommandOutcome } from "./command.ts";
import type { Counters, RowChange } from "./state-view.ts";

export interface Applied {
  /** Must be written atomically. */
  readonly changes: readonly RowChange[];
  readonly outcome: CommandOutcome;
}

/** For commands that may change the counters. `apply.ts` adds the counters row. */
export interface AppliedAndCounted extends Applied {
  readonly counters: Counters;
}
