// A state as it was at some moment, to begin a new one from: what a backup is, without its file.
import type { ClusterId, EpochMs } from "../../src/base/ids.ts";
import { MemoryState } from "./memory-state.ts";
import type { ForgottenTime, RowChange } from "../../src/core/machine/state-view.ts";
import type { Configuration } from "../../src/core/raft/configuration.ts";

export interface KeptState {
  /** All but those that speak of the nodes of its cluster. */
  readonly rows: readonly RowChange[];
  readonly forgotten: readonly ForgottenTime[];
  readonly keptAt: EpochMs;
}

export function keptState(state: MemoryState, sealedIn: ClusterId): KeptState {
  const forgotten = state.forgottenTimes();
  return { rows: rowsOf(state, sealedIn), forgotten, keptAt: state.counters().lastAt };
}

function rowsOf(state: MemoryState, sealedIn: ClusterId): readonly RowChange[] {
  const { secrets, values, policies, names, keyring, counters, records } = state.contents();
  return [
    ...[...secrets].map(([name, record]) => ({ row: "secret", name, record }) as const),
    ...[...values].flatMap(([name, versions]) =>
      [...versions].map(
        ([versionId, value]) => ({ row: "value", name, versionId, value }) as const,
      ),
    ),
    ...[...policies].map(([name, policy]) => ({ row: "policy", name, policy }) as const),
    ...[...names].map(([order, name]) => ({ row: "order", order, name }) as const),
    ...state.indexEntries().map(({ name, order, index, term }) => {
      return { row: "index", name, order, added: [{ index, term }], dropped: [] } as const;
    }),
    ...[...records].map(([key, record]) => {
      const [table = "", id = ""] = key.split("\0");
      return { row: "record", place: { table, id }, record } as const;
    }),
    ...(keyring === undefined
      ? []
      : [{ row: "keyring", record: { sealedIn, ...keyring } } as const]),
    { row: "counters", counters },
  ];
}

/** `restoredAt`: when the new state begins. */
export function stateFrom(
  { rows, forgotten, keptAt }: KeptState,
  founders: Configuration,
  restoredAt: EpochMs,
  lost = [{ after: keptAt, until: restoredAt }],
): MemoryState {
  const state = new MemoryState(founders, [...forgotten, ...lost]);
  state.absorb(rows);
  return state;
}
