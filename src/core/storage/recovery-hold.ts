// A restored or forced cluster starts on hold, because the original may still be running and its
// state may be out of date. It serves requests, but does nothing that reaches outside it or cannot
// be undone: no rotation, purge, key maintenance, scheduled backup, webhook or contact with
// other regions.
import { refuseCall } from "../../contract/errors/errors.ts";
import type { StateView } from "../machine/state-view.ts";
import { holdPlace } from "./new-cluster.ts";

type RecordView = Pick<StateView, "record">;

export function isOnHold(view: RecordView): boolean {
  return view.record(holdPlace) !== undefined;
}

/** Throws `cluster_on_hold`. */
export function requireNotOnHold(view: RecordView): void {
  if (isOnHold(view)) throw refuseCall("cluster_on_hold", {});
}
