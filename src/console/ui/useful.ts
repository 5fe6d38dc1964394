// Nearly every user may call the listings that return only what the caller may see. A screen or a
// tab with such a list is offered only if the list has an item, or the user may act there.
import type { RequestOf } from "../api.ts";
import { useCan, useChecks, type Check, type Permission } from "./can.ts";
import { useWholeList, type Listing } from "./whole-list.ts";

export function useIsUseful<Op extends Listing>(
  listing: Op,
  request: RequestOf<Op>,
  actions: readonly Check[],
): Permission {
  const mayList = useCan(listing);
  const outcomes = useChecks(actions);
  const enabled = mayList === true && outcomes.every((each) => each === false);
  const query = useWholeList(listing, { request, enabled, refetchMs: 30_000 });
  if (mayList !== true || outcomes.includes(true)) return mayList;
  if (query.data !== undefined) return query.data.items.length > 0;
  // The screen itself shows why the listing fails.
  return query.errorUpdateCount > 0 || undefined;
}

/** A user who may list people manages or audits their requests. */
export function useHasRequests(): Permission {
  return useIsUseful("ListAccessRequests", {}, [["RequestAccess"], ["ListPeople"]]);
}
