// An action event tells webhooks what the changed state cannot: for example, that a write overrode
// the protection of an environment. The event travels in the command of its action, so either both
// are stored or neither is. Each region has its own queue, which replication does not send.
import { enqueue, nextPosition } from "./journal.ts";
import type { RowChange, StateView } from "./state-view.ts";

export const actionQueue = "journal-action";

export interface WithActionEvents {
  /** Encoded `ActionEvent` records. From feature level 19. */
  readonly actionEvents?: readonly Uint8Array[];
}

/** A command without `changes` was rejected or had no effect, and so its events did not happen. */
export function actionEventRows(
  view: StateView,
  { actionEvents }: WithActionEvents,
  changes: readonly RowChange[],
): readonly RowChange[] {
  if (actionEvents === undefined || changes.length === 0) return [];
  const first = nextPosition(view, actionQueue);
  const records = actionEvents.map((content, at) => ({ id: String(first + at), content }));
  return enqueue(view, actionQueue, records);
}
