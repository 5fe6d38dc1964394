// A search, limited to the secrets that its caller may see.
import type { OperationCall } from "../../core/services/operation-call.ts";
import type { SortedSearch, PageRange, SecretPage } from "./sorted-search.ts";
import { WorkSlices } from "../../core/services/work-slices.ts";
import {
  isLimited,
  ownPrefixes,
  ownedBy,
  listableBy,
} from "../../core/services/listing/visible-secrets.ts";
import { searchSecrets, usualSearchLimits } from "./search-secrets.ts";

/** One page of the search, as the caller may see it. */
export async function searchVisible(
  call: OperationCall,
  search: SortedSearch,
  range: PageRange,
): Promise<SecretPage> {
  const { group, clock } = call.deps;
  const state = { view: group.view, slices: new WorkSlices(clock, call.caller.deadlineMs) };
  if (!isLimited(call)) return visiblePage(call, await searchSecrets(state, search, range));
  const values = await ownPrefixes(call);
  if (values.length === 0) return { secrets: [], places: [], next: undefined };
  const filters = [
    ...search.filters,
    ...(values[0] === "" ? [] : [{ key: "name", values } as const]),
  ];
  const own = { ...search, filters, only: ownedBy(call) };
  const page = await searchSecrets(state, own, range, {
    ...usualSearchLimits,
    maxSecretsVisited: Infinity,
  });
  return { ...page, next: page.next && page.places.at(-1) };
}

/** A page of a search without the secrets that do not exist for the caller. */
function visiblePage(call: OperationCall, page: SecretPage): SecretPage {
  const visible = page.secrets.map(listableBy(call));
  const isKept = (_entry: unknown, at: number): boolean => visible[at] === true;
  return { ...page, secrets: page.secrets.filter(isKept), places: page.places.filter(isKept) };
}
